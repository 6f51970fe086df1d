/** Waits for an application's programs to run again, as after a move, a restore or a start. */
import { ClusterError, type Millis, type NodeId, sleep } from "../../base/core/mod.ts";
import type { MemberProgram } from "../../messaging/client/surveys/mod.ts";
import type { AppView } from "../apps/protocol/mod.ts";
import {
  LOOK_MS,
  MASTER_OUTAGE_MS,
  NO_PRIMARY_MS,
  START_STALL_MS,
  STAYED_UP_MS,
} from "./limits.ts";
import type { Session } from "./session.ts";

/** Why an application does not run yet. */
interface Obstacle {
  readonly reason: string;
  /** Whether an install or a first start is in progress. Those have their own time limits. */
  readonly isStarting: boolean;
}

/** Waits until each program that is not stopped has stayed up on some member, or throws. */
export async function awaitReady(session: Session, app: string): Promise<void> {
  const reason = await awaitPrograms(session, app, Infinity);
  if (reason === undefined) return;
  throw new ClusterError("FAILED", `${app} does not run: ${reason}. See muster logs ${app}`);
}

/**
 * Waits until an application's programs have stayed up on `holder`, the member that has its volume,
 * or else on any member. Returns the reason if they do not.
 */
export async function awaitPrograms(
  session: Session,
  app: string,
  endAt: Millis,
  holder?: NodeId,
): Promise<string | undefined> {
  const { clock } = session;
  let stalledMs = 0;
  while (true) {
    const polledAt = clock.now();
    const view = await session.ask({ op: "show", app }, MASTER_OUTAGE_MS);
    // Also ask the volume's member: the master's view may predate the restart, and often lacks the
    // state of individual programs.
    const programs = await session.programs(holder).catch(() => []);
    const obstacle = obstacleOn(holder, view, programs);
    const hasCopies = view.placement.some(({ mode }) => mode === "copies");
    const limitMs = hasCopies ? NO_PRIMARY_MS : START_STALL_MS;
    if (obstacle === undefined || stalledMs >= limitMs) return obstacle?.reason;
    if (clock.now() >= endAt) return `${obstacle.reason}, and --timeout has expired`;
    session.show({ step: `starting ${app}` });
    await sleep(clock, LOOK_MS, session.signal);
    if (!obstacle.isStarting) stalledMs += clock.now() - polledAt;
  }
}

/** Why the application is not up on `holder`, the member with its volume; `undefined` if it is. */
function obstacleOn(
  holder: NodeId | undefined,
  { name: app, members, placement }: AppView,
  programs: readonly MemberProgram[],
): Obstacle | undefined {
  const { state = "away", problem } = members.find(({ id }) => id === holder) ?? {};
  // A "current" member runs what it should, one that is "behind" is catching up, and one that is
  // "away" is down or silent.
  if (holder !== undefined && state !== "current") {
    const isStarting = state === "behind" && problem === undefined;
    return { reason: problem ?? `that member is ${state}`, isStarting };
  }
  const pending = placement.flatMap(({ program, mode, minHealthyMs }): Obstacle | [] => {
    const instances = programs.filter((each) => each.program === `${app}/${program}`);
    const unstopped = instances.filter(({ state }) => state !== "stopped");
    if (mode === "cron" || (instances.length > 0 && unstopped.length === 0)) return [];
    // Of a replicated program, only the primary serves.
    const serving = unstopped.filter(({ copy }) =>
      mode !== "copies" || (copy?.isPrimary && copy.isReady)
    );
    const [found] = unstopped;
    const workers = serving.flatMap(({ workers }) => workers);
    const hasStayedUp = workers.some(({ state, sinceMs }) =>
      state === "ready" && sinceMs >= Math.max(minHealthyMs, STAYED_UP_MS)
    );
    if (hasStayedUp) return [];
    return {
      reason: problem ?? `${program} is not ready${found?.reason ? ` (${found.reason})` : ""}`,
      isStarting: workers.some(({ state, restarts }) =>
        restarts === 0 && (state === "starting" || state === "ready")
      ),
    };
  });
  return pending.find(({ isStarting }) => isStarting) ?? pending[0];
}
