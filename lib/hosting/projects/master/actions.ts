/** The code for each kind of step in a project's deploy, rollback or restore. `run.ts` calls it. */
import { ClusterError } from "../../../base/core/mod.ts";
import { type AppRequest, FOLLOW_WAIT_MS } from "../../apps/protocol/mod.ts";
import { awaitCopies, awaitReady } from "../../procedures/mod.ts";
import type { Action } from "../protocol/mod.ts";
import { moveData, redirect, tryMove } from "./move.ts";
import { endPause } from "./pauses.ts";
import { restoreDatabase, restoreVolume } from "./restore.ts";
import { recordServer, setUpServer } from "./servers.ts";
import type { StepSession } from "./step_session.ts";

/** The steps that a cancellation waits for, since they would leave a change half made. */
const UNCUT: readonly Action["type"][] = ["deploy", "rollback", "undeploy", "set-up", "record"];

/** Whether a cancellation may end a step at any moment. */
export function canBeCut(type: Action["type"]): boolean {
  return !UNCUT.includes(type);
}

/** The operation was canceled before the step had changed anything. */
export class NotBegun extends Error {}

/** Carries out a step. That is safe to repeat, wherever an earlier attempt has stopped. */
export async function perform(session: StepSession, action: Action): Promise<void> {
  const { app } = session.step;
  switch (action.type) {
    case "deploy":
      return await rollOut(session, { ...action.request, op: "deploy" });
    case "rollback":
      return await rollOut(session, { op: "rollback", app, release: action.release, undo: true });
    case "undeploy":
      return await rollOut(session, { op: "undeploy", app });
    case "resume":
      return await resume(session);
    case "await-server":
      return session.warn((await awaitCopies(session, app)).warnings);
    case "set-up":
      return await setUpServer(session, action);
    case "try-move":
      return await tryMove(session, action);
    case "move":
      return await moveData(session, action);
    case "redirect":
      return await redirect(session, action);
    case "record":
      return await recordServer(session, action);
    case "restore-volume":
      return await restoreVolume(session, action);
    case "restore-database":
      return await restoreDatabase(session, action);
  }
}

/** With the same request id, a repeated attempt finds the rollout that an earlier one started. */
async function rollOut(
  session: StepSession,
  request: AppRequest<"deploy" | "rollback" | "undeploy">,
): Promise<void> {
  const { index, step: { app }, operation: { number, by: { user } } } = session;
  const author = { requestId: `${number}-${index}`, ...user !== null && { user } };
  if (session.operation.canceled && session.step.rollout === undefined) {
    const { apps } = session.dependencies;
    await apps.onMaster();
    const rollouts = apps.records.get(app)?.rollouts ?? [];
    if (!rollouts.some(({ id }) => id === author.requestId)) throw new NotBegun();
  }
  const rollout = session.step.rollout ?? (await session.ask({ ...request, ...author })).number;
  await session.save({ rollout });
  let view = await session.ask({ op: "follow", app, rollout });
  while (view.endedAt === null) {
    const seen = view.version;
    view = await session.ask({ op: "follow", app, rollout, seen, waitMs: FOLLOW_WAIT_MS });
  }
  if (view.step === "done") return;
  throw new ClusterError("ROLLOUT_FAILED", view.failure?.message ?? "The rollout failed");
}

async function resume(session: StepSession): Promise<void> {
  const { apps } = session.dependencies;
  const { app } = session.step;
  await endPause((await apps.onMaster()).driver, session.operation.project, app);
  if (apps.records.get(app)?.live) await awaitReady(session, app);
}
