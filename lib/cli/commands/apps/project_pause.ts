/** Pauses applications in the cluster's state, so that not even a restarted member runs them. */
import { ClusterError, invariant, sleep } from "../../../base/core/mod.ts";
import type { Pause, ProjectLock } from "../../../hosting/apps/protocol/mod.ts";
import type { AppSession } from "./app_session.ts";
import { PAUSE_CHECK_MS, PAUSE_WAIT_MS, ROLLOUT_OUTAGE_MS } from "./limits.ts";

/**
 * Pauses one application after the other, and waits for every member to confirm it. The pauses end
 * with the session's lock, unless they are for a `restore`. `kind` has those fields of `Pause`.
 *
 * @returns the id of each application's pause.
 */
export async function pauseApps(
  session: AppSession,
  apps: readonly string[],
  kind: Pick<Pause, "restore" | "keepsPrograms"> = {},
): Promise<Map<string, number | undefined>> {
  const ids = new Map<string, number | undefined>();
  for (const app of apps) {
    const request = { op: "pause", app, lock: lockOf(session), ...kind } as const;
    const giveUpAt = session.clock.now() + PAUSE_WAIT_MS;
    while (true) {
      const { id, running, away } = await session.ask(request, ROLLOUT_OUTAGE_MS);
      ids.set(app, id);
      if (running.length === 0) break;
      if (away.length > 0) throw awayError(app, away);
      if (session.clock.now() >= giveUpAt) {
        const reason = `${app} still has a program, a cron run or a muster exec on `;
        throw new ClusterError("TIMEOUT", reason + running.join(", "));
      }
      await sleep(session.clock, PAUSE_CHECK_MS, session.signal);
    }
  }
  return ids;
}

/** A member that is cut off keeps running its programs, and one that returns starts them. */
export function awayError(app: string, members: readonly string[]): ClusterError {
  const reason = `Cannot pause ${app} without ${members.join(", ")}: bring that back, or use ` +
    "muster remove for a member that is gone for good";
  return new ClusterError("UNAVAILABLE", reason, { retryable: false });
}

/** Ends an application's pause. It does not wait for the programs. */
export async function unpauseApp(session: AppSession, app: string): Promise<void> {
  await session.ask({ op: "pause", app, lock: lockOf(session), off: true }, ROLLOUT_OUTAGE_MS);
}

/** The lock that `lockProject` has taken, for a request that needs one. */
export function lockOf({ fence: { lock } }: AppSession): ProjectLock {
  invariant(lock !== undefined, "the project is locked");
  return lock;
}
