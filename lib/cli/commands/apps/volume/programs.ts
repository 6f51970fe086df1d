/**
 * Waits for an application's programs to run again after `muster volume move`, `restore` or
 * `adopt`, or a command on its project.
 */
import type { AppView } from "../../../../hosting/apps/protocol/mod.ts";
import {
  clusterPrograms,
  type MemberProgram,
  type SurveyAccess,
} from "../../../../messaging/client/surveys/mod.ts";
import { ClusterError, type Millis, type NodeId, sleep } from "../../../../base/core/mod.ts";
import { withClient } from "../../../access/with_client.ts";
import type { ParsedArguments } from "../../../arguments/flags.ts";
import type { CommandContext } from "../../../context.ts";
import type { AppSession } from "../app_session.ts";
import {
  APP_REQUEST_MS,
  MOVE_CHECK_MS,
  NO_PRIMARY_MS,
  ROLLOUT_OUTAGE_MS,
  START_STALL_MS,
  STAYED_UP_MS,
} from "../limits.ts";

/** A `muster volume` command that is running. */
export interface VolumeRun {
  readonly session: AppSession;
  readonly args: ParsedArguments;
  readonly context: CommandContext;
  /** When `--timeout` expires. */
  readonly endAt: Millis;
}

/** Why an application does not run yet. */
interface Obstacle {
  readonly reason: string;
  /** Whether an install or a first start is in progress. Those have their own time limits. */
  readonly isStarting: boolean;
}

/** Waits until each program that is not stopped has stayed up on some member, or throws. */
export async function awaitReady(run: Omit<VolumeRun, "endAt">, app: string): Promise<void> {
  const { session, args, context } = run;
  const reason = await awaitPrograms({ session, args, context, endAt: Infinity }, app);
  if (reason === undefined) return;
  throw new ClusterError("FAILED", `${app} does not run: ${reason}. See muster logs ${app}`);
}

/**
 * Waits until an application's programs have stayed up on `holder`, the member that has its volume,
 * or else on any member. Returns the reason if they do not.
 */
export async function awaitPrograms(
  { session, args, context, endAt }: VolumeRun,
  app: string,
  holder?: NodeId,
): Promise<string | undefined> {
  const { clock } = context.ports();
  const askHolder = (access: SurveyAccess) => clusterPrograms(access, holder);
  using line = context.progress("starting");
  let stalledMs = 0;
  while (true) {
    const polledAt = clock.now();
    const view = await session.ask({ op: "show", app }, ROLLOUT_OUTAGE_MS);
    // Also ask the volume's member: the master's view may predate the restart, and often lacks the
    // state of individual programs.
    const programs = await withClient(args, context, askHolder, { wholeMs: APP_REQUEST_MS })
      .then(({ programs }) => programs, () => []);
    const obstacle = obstacleOn(holder, view, programs);
    const hasCopies = view.placement.some(({ mode }) => mode === "copies");
    const limitMs = hasCopies ? NO_PRIMARY_MS : START_STALL_MS;
    if (obstacle === undefined || stalledMs >= limitMs) return obstacle?.reason;
    if (clock.now() >= endAt) return `${obstacle.reason}, and --timeout has expired`;
    line.tell(0, 0, app);
    await sleep(clock, MOVE_CHECK_MS);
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
