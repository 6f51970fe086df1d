import {
  ClusterError,
  type JsonObject,
  LEASE_TTL_MS,
  MEMBERS_SILENT_MS,
  type Millis,
  retry,
  WATCH_POLL_MS,
} from "../../core/mod.ts";
import { CallerDeadline } from "./caller_deadline.ts";
import { withoutDoubt } from "./doubt.ts";
import type { AskOptions, StateEngine, WatchRequest } from "./engine.ts";
import { HeldLease, isOtherCluster, type Lease } from "./lease.ts";
import { GIVE_BACK_MS, LEASE_RETRY_MS } from "./limits.ts";
import { resultOf } from "./outcomes.ts";
import type { KeyEvent, LockAcquire } from "../store/mod.ts";

/** Errors that mean that no member has answered at all. */
const SILENCE: ReadonlySet<string> = new Set(["NO_CLUSTER", "TIMEOUT", "UNREACHABLE"]);

/** How a lock is acquired. */
export interface LockOptions {
  /** Milliseconds that the lock outlives a holder that died. Default: 10,000; at least 500. */
  ttlMs?: Millis | undefined;
  /**
   * Milliseconds before another may have the lock at which it counts as lost here: the time that it
   * takes to end what it protects. Default: 200.
   */
  marginMs?: Millis | undefined;
  /** Whether to wait while another holds the lock. Default: true. */
  wait?: boolean | undefined;
  /**
   * Milliseconds to wait for the lock. Then it fails with `NO_QUORUM` when there is no majority,
   * else with `TIMEOUT`. Default: no bound.
   */
  timeoutMs?: Millis | undefined;
  /** Ends the waiting, with `CANCELLED`. */
  signal?: AbortSignal | undefined;
}

/**
 * A lock that is held until it is released or lost.
 *
 * Whatever the lock protects should check the token. A holder that was stopped for long may still
 * rely on its lock in the moment when it goes on.
 */
export interface Lock extends AsyncDisposable {
  /** The name of the lock. */
  readonly name: string;
  /** The fencing token: greater than that of every holder before. */
  readonly token: number;
  /** The lease that the lock lives with. Keys that are put with it are deleted with the lock. */
  readonly lease: Lease;
  /** Resolves to the reason when the lock is lost; never when it is released. */
  readonly lost: Promise<ClusterError>;
  /** Aborted when the lock is lost, with the error as its reason. */
  readonly signal: AbortSignal;
  /** Whether the lock can be relied on at this very moment, also when timers are late. */
  readonly isHeld: boolean;
  /**
   * Gives the lock to the next that waits for it.
   *
   * @returns whether the cluster has confirmed it. Otherwise the lock ends after its TTL.
   */
  release(): Promise<boolean>;
}

/** A lock whose lease this process keeps alive. */
export class HeldLock implements Lock {
  /** See {@linkcode Lock.name}. */
  readonly name: string;
  /** See {@linkcode Lock.token}. */
  readonly token: number;
  /** See {@linkcode Lock.lease}. */
  readonly lease: HeldLease;

  /** Made by {@linkcode acquireLock}. */
  constructor(name: string, token: number, lease: HeldLease) {
    this.name = name;
    this.token = token;
    this.lease = lease;
  }

  /** See {@linkcode Lock.lost}. */
  get lost(): Promise<ClusterError> {
    return this.lease.lost;
  }

  /** See {@linkcode Lock.signal}. */
  get signal(): AbortSignal {
    return this.lease.signal;
  }

  /** See {@linkcode Lock.isHeld}. */
  get isHeld(): boolean {
    return this.lease.isHeld;
  }

  /** See {@linkcode Lock.release}. */
  release(): Promise<boolean> {
    return this.lease.revoke();
  }

  /** Releases it. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}

/**
 * Acquires a lock. Those that wait for it get it in the order in which they asked.
 *
 * @param onOver called once, when the lease of the lock is revoked or lost.
 * @param onGranted called with that lease, before the wait begins.
 * @throws {ClusterError} `LOCKED` when another holds the lock and `wait` is off, `CANCELLED` by the
 * signal, `TIMEOUT` after `timeoutMs`, `LEASE_NOT_FOUND` when the lease was lost meanwhile,
 * `OTHER_CLUSTER` when another cluster answers than at first, `NO_QUORUM`, `TOO_MANY`.
 */
export async function acquireLock(
  engine: StateEngine,
  name: string,
  options: LockOptions = {},
  onOver?: (lease: HeldLease) => void,
  onGranted?: (lease: HeldLease) => void,
): Promise<HeldLock> {
  const { ttlMs = LEASE_TTL_MS, wait = true, timeoutMs = Infinity, signal, marginMs } = options;
  const giveUpAt = engine.clock.now() + timeoutMs;
  const givenUp = () =>
    new ClusterError("CANCELLED", `Stopped waiting for the lock "${name}"`, {
      cause: signal?.reason,
    });
  const withinMs = Math.min(ttlMs, timeoutMs);
  const lease = await HeldLease.grant(engine, ttlMs, signal, onOver, withinMs, marginMs)
    .catch((error) => {
      throw signal?.aborted === true ? givenUp() : error;
    });
  onGranted?.(lease);
  try {
    const giveUp = signal === undefined ? lease.signal : AbortSignal.any([signal, lease.signal]);
    return await claim({ engine, name, giveUp, giveUpAt }, lease, wait);
  } catch (error) {
    const isCancelled = signal?.aborted === true;
    // The other cluster has nothing of ours that could be revoked.
    if (isOtherCluster(error)) lease.lose(error);
    // The place in the queue goes with the lease. Without a leader nobody can revoke it now, and it
    // ends after its TTL.
    const revoked = lease.revoke();
    const isLeaderless = error instanceof ClusterError &&
      (error.code === "NO_QUORUM" || error.code === "UNREACHABLE");
    const patience = new CallerDeadline(engine.clock, { timeoutMs: GIVE_BACK_MS });
    if (!isLeaderless) await patience.wait(revoked);
    if (isCancelled) throw givenUp();
    throw lease.signal.aborted ? lease.signal.reason : error;
  }
}

/** The wish for a lock. */
interface Claim {
  readonly engine: StateEngine;
  readonly name: string;
  /** Aborted when the caller gives up, or the lease is lost. */
  readonly giveUp: AbortSignal;
  /** When the caller's time is over, on the clock of `engine`; `Infinity`: never. */
  readonly giveUpAt: Millis;
}

/** Queues for the lock, and waits until it is held. */
async function claim(wanted: Claim, lease: HeldLease, wait: boolean): Promise<HeldLock> {
  const { name } = wanted;
  while (true) {
    const acquire: LockAcquire = { type: "lock-acquire", name, lease: lease.id, wait };
    const outcome = await askAgain(
      wanted,
      lease.ttlMs,
      (options) => wanted.engine.apply(acquire, options),
    );
    const standing = resultOf(outcome);
    if (standing.token !== undefined) return new HeldLock(name, standing.token, lease);
    if (standing.state === "none") {
      throw new ClusterError("LOCKED", `Another holder has the lock "${name}"`, {
        details: { holder: standing.holder },
      });
    }
    const token = await turnOf(wanted, standing.key, outcome.revision + 1);
    if (token !== undefined) return new HeldLock(name, token, lease);
  }
}

/**
 * Waits until a claim in the queue becomes the holder's.
 *
 * @param key shows the claim: see `LockResult.key`.
 * @returns the token; `undefined` when it is better to ask again where the claim stands.
 */
async function turnOf(
  wanted: Claim,
  key: string,
  fromRevision: number,
): Promise<number | undefined> {
  let from = fromRevision;
  while (true) {
    const leftMs = wanted.giveUpAt - wanted.engine.clock.now();
    if (leftMs < 1) {
      throw new ClusterError("TIMEOUT", `Another holder still has the lock "${wanted.name}"`);
    }
    const waitMs = Math.floor(Math.min(WATCH_POLL_MS, leftMs));
    const question: WatchRequest = { op: "watch", key, fromRevision: from, waitMs };
    const outcome = await askAgain(
      wanted,
      WATCH_POLL_MS,
      (options) => wanted.engine.watch(question, options),
    );
    // For example, history was compacted meanwhile.
    if (!outcome.ok) return undefined;
    const { events, nextRevision } = outcome;
    const last = events.at(-1);
    if (last !== undefined) return isHolder(last) ? last.revision : undefined;
    from = nextRevision;
  }
}

function isHolder(event: KeyEvent): boolean {
  return event.type === "put" && (event.value as JsonObject | null)?.["state"] === "held";
}

/**
 * Repeats a request until there is an answer. It goes on while there is no leader, but not when all
 * members have been silent for `MEMBERS_SILENT_MS`.
 */
async function askAgain<Answer>(
  wanted: Claim,
  withinMs: Millis,
  ask: (options: AskOptions) => Promise<Answer>,
): Promise<Answer> {
  const { engine: { clock }, giveUp, giveUpAt } = wanted;
  const once = async () => {
    giveUp.throwIfAborted();
    const leftMs = Math.max(1, giveUpAt - clock.now());
    const options = { timeoutMs: Math.min(withinMs, leftMs), signal: giveUp };
    return await ask(options).catch((error) => {
      // It is asked again, or its place in the queue goes with the lease.
      throw withoutDoubt(error);
    });
  };
  let silentSince = clock.now();
  const mayPass = (error: unknown) => {
    if (!(error instanceof ClusterError) || !error.retryable) return false;
    if (error.code === "SHUTTING_DOWN") return false;
    if (!SILENCE.has(error.code)) silentSince = clock.now();
    else if (clock.now() - silentSince >= MEMBERS_SILENT_MS) throw allSilent(error);
    return true;
  };
  return await retry(clock, once, {
    pauseMs: LEASE_RETRY_MS,
    giveUpAt,
    signals: [giveUp],
    mayPass,
  });
}

function allSilent(cause: ClusterError): ClusterError {
  const seconds = MEMBERS_SILENT_MS / 1_000;
  return new ClusterError(
    "UNREACHABLE",
    `No member has answered for ${seconds} s: ${cause.message}`,
    {
      cause,
    },
  );
}
