/**
 * Decides when the holder (the member that has the volumes) holds responses for its standby.
 *
 * While the record says `isInSync`, the standby has every change that was made before a released
 * response. So the holder releases a response without a *round* (a transfer of the changes) only in
 * the phase `behind`, which it enters once the master has answered a report of `leaving`.
 *
 *     holding ── a round has followed ──► in-sync
 *      ▲  │                                  │
 *      │  └─────────► leaving ◄──────────────┘  a response's round has failed, or is late
 *      │                 │ the master has committed that
 *      └───────────── behind
 *     rounds are quick again
 */
import type { Millis } from "../../../../base/core/mod.ts";
import {
  RESYNC_FACTOR,
  RESYNC_FIRST_MS,
  RESYNC_MAX_MS,
  RESYNC_REST_MS,
  STABLE_SYNC_MS,
} from "../limits.ts";

/** A holder's phase. Each change makes a new object, so a late answer can tell that it is late. */
export interface HolderSync {
  /** See the diagram above. */
  readonly phase: "holding" | "in-sync" | "leaving" | "behind";
  /** When it last began or ceased to hold responses. */
  readonly since: Millis;
  /** For how long it stays behind, at least. */
  readonly backoffMs: Millis;
  /** While it is behind: when it may next try a round. */
  readonly retryAt: Millis;
}

/**
 * The first phase for a standby. It is never `behind`: the record that the holder knows may be
 * outdated, and a report of an earlier run may still be in flight.
 */
export function beginSync(isInSync: boolean, now: Millis): HolderSync {
  return { phase: isInSync ? "holding" : "leaving", since: now, backoffMs: 0, retryAt: now };
}

/** Whether responses wait for rounds, and no report asks to end that. */
export function isHolding({ phase }: HolderSync): boolean {
  return phase === "holding" || phase === "in-sync";
}

/** Asks to stop holding. The back-off grows if the standby was in sync only briefly. */
export function leaveSync(sync: HolderSync, now: Millis): HolderSync {
  if (!isHolding(sync)) return sync;
  const lastMs = now - sync.since < STABLE_SYNC_MS ? sync.backoffMs : 0;
  const backoffMs = Math.min(Math.max(RESYNC_FIRST_MS, RESYNC_FACTOR * lastMs), RESYNC_MAX_MS);
  return { phase: "leaving", since: now, backoffMs, retryAt: now + backoffMs };
}

/** The master has granted the lease for a report that was made in the state `reported`. */
export function afterGrant(sync: HolderSync, reported: HolderSync): HolderSync {
  return sync === reported && sync.phase === "leaving" ? { ...sync, phase: "behind" } : sync;
}

/** Whether a round could bring the next phase. */
export function wantsRound({ phase, retryAt }: HolderSync, now: Millis): boolean {
  return phase === "holding" || (phase === "behind" && now >= retryAt);
}

/** The standby has confirmed a round that was requested in the state `asked`. */
export function afterRound(
  sync: HolderSync,
  asked: HolderSync,
  isQuick: boolean,
  now: Millis,
): HolderSync {
  if (sync !== asked) return sync;
  if (sync.phase === "holding") return { ...sync, phase: "in-sync" };
  if (isQuick) return { ...sync, phase: "holding", since: now };
  // A slow round may pause the programs, so the longer it is behind, the longer it rests.
  return { ...sync, retryAt: now + Math.min(now - sync.since, RESYNC_REST_MS) };
}
