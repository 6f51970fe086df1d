/** `muster volume restore --project`: plans a restore, has the master run it, and follows it. */
import { ClusterError, isoTime } from "../../../base/core/mod.ts";
import { exactTime, type RunChoice } from "../../../hosting/backups/protocol/mod.ts";
import type {
  OperationView,
  RestoreSubject,
  Step,
} from "../../../hosting/projects/protocol/mod.ts";
import { confirm } from "../../arguments/confirm.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { runChoice } from "../../arguments/repository_flags.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { counted } from "../apps/mod.ts";
import { runTask, timeText } from "../backups/mod.ts";
import { type ProjectCommand, type ProjectRun, runOnProject, whenIdle } from "./project_run.ts";
import { pausedApps, planRestore, type RestoreStep } from "./restore_plan.ts";

/** A restore that is in progress. */
type Running = OperationView & { readonly restore: RestoreSubject };

/** The `backedUpAt` of an operation that restores nothing, and only ends a failed one's pause. */
const GIVEN_UP = 0;

/** Returns the exit code. */
export function restoreProject(
  args: ParsedArguments,
  context: CommandContext,
  project: string,
): Promise<number> {
  const choice = runChoice(args, context);
  const other = ["dry-run", "at", "backup", "to"].find((flag) => args.text(flag) !== undefined);
  if (args.isOn("cancel") && other !== undefined) {
    throw new UsageError(`--cancel takes no ${args.sourceOf(other)}`);
  }
  return runOnProject({ args, context, project }, "volume restore", async (command) => {
    const latest = await command.operation.latest();
    const running = latest?.endedAt === null && latest.restore ? latest as Running : undefined;
    if (args.isOn("cancel")) return await cancel(command, running);
    if (running === undefined) {
      if (latest?.restore) command.session.say(endedLine(latest, latest.restore));
      return await restore(await whenIdle(command), choice);
    }
    if (args.isOn("dry-run")) {
      return `dry run; the restore of ${titleOf(running.restore)} is in progress`;
    }
    if (await shouldStartOver(command, running, choice)) {
      await command.operation.cancel(running, "hold");
      command.session.say(
        `The restore of the backup ${running.restore.backup} is stopped. If it has replaced any ` +
          `data, ${project} stays paused until a restore finishes`,
      );
      return await restore(await whenIdle(command), choice);
    }
    await command.operation.attach(running);
    return finish(command, running.restore);
  });
}

/** Somebody who has stopped following a restore may not know that it has ended. */
function endedLine({ steps, endedAt }: OperationView, subject: RestoreSubject): string {
  const isWhole = subject.backedUpAt !== GIVEN_UP && steps.every(({ state }) => state === "done");
  const outcome = isWhole ? "finished" : "ended unfinished";
  return `The restore of the backup ${subject.backup} ${outcome} at ${isoTime(endedAt ?? 0)}`;
}

/** A repeated `--at 3h` may mean another backup by now, so only `--backup` starts over. */
async function shouldStartOver(
  { args, context, project, session }: ProjectCommand,
  { restore: { backup, at } }: Running,
  choice: RunChoice,
): Promise<boolean> {
  if (choice.at !== undefined && args.text("at") !== at) {
    const reason = `${project} is being restored from the backup ${backup}. Omit --at to follow ` +
      "that, or use --backup to start over";
    throw new ClusterError("BAD_REQUEST", reason);
  }
  if (choice.id === undefined || choice.id === backup) return false;
  const { runs } = await runTask(args, context, "list", {}, session.signal);
  if (!runs.some(({ id }) => id === choice.id)) {
    const reason = `There is no backup ${choice.id}. The restore of the backup ${backup} goes on`;
    throw new ClusterError("BAD_REQUEST", reason);
  }
  await confirm(args, context, `stop the restore of ${project} from the backup ${backup}`);
  return true;
}

async function restore(run: ProjectRun, choice: RunChoice): Promise<string> {
  const { session, args, context, project } = run;
  const unfinished = unfinishedBackup(run);
  const hasChoice = choice.id !== undefined || choice.at !== undefined;
  const plan = await planRestore(run, hasChoice || !unfinished ? choice : { id: unfinished });
  const at = args.text("at");
  const subject = {
    backup: plan.backup.id,
    backedUpAt: plan.backup.startedAt,
    apps: pausedApps(run),
    ...at && { at },
  };
  session.facts["backup"] = subject.backup;
  if (plan.steps.length === 0) {
    throw new ClusterError("BAD_REQUEST", `Nothing of ${project} is in ${titleOf(subject)}`);
  }
  for (const step of plan.steps) session.say(lineOf(step, subject));
  if (args.isOn("dry-run")) return "dry run, nothing was restored";
  const what = `${counted(plan.steps.length, "part")} of its data`;
  await confirm(args, context, `stop ${project}, and replace ${what} with ${titleOf(subject)}`);
  await start(run, subject, plan.steps);
  return finish(run, subject);
}

/** The backup of a restore that has ended halfway, and has left the project paused. */
function unfinishedBackup({ view }: ProjectRun): string | undefined {
  return view.apps.find(({ pause }) => pause?.restore)?.pause?.restore?.backup;
}

/** Restores the parts, and then starts each application once those that it needs are ready. */
async function start(
  { operation }: ProjectRun,
  subject: RestoreSubject,
  parts: readonly RestoreStep[],
): Promise<void> {
  const starts = subject.apps.toReversed().map((
    app,
  ) => ({ app, action: { type: "resume" } } as const));
  const steps = [...parts, ...starts]
    .map((step, at): Step => ({ ...step, after: at === 0 ? [] : [at - 1] }));
  await operation.start({
    kind: "restore",
    steps,
    restore: { ...subject, apps: [...subject.apps] },
  });
}

function finish({ session, operation }: ProjectCommand, subject: RestoreSubject): string {
  session.facts["backup"] = subject.backup;
  const { steps } = operation.view as OperationView;
  if (steps.some(({ type, state }) => type === "restore-volume" && state === "done")) {
    session.say("The replaced files stay as previous copies: see muster volume list");
  }
  operation.checkSucceeded();
  return `restored from ${titleOf(subject)}`;
}

async function cancel(command: ProjectCommand, running: Running | undefined): Promise<string> {
  const { args, context, project, operation } = command;
  const confirmServing = () =>
    confirm(args, context, `start ${project}, which may be half restored`);
  if (running === undefined) {
    const run = await whenIdle(command);
    const backup = unfinishedBackup(run);
    if (backup === undefined) return "no restore is in progress";
    await confirmServing();
    await start(run, { backup, backedUpAt: GIVEN_UP, apps: pausedApps(run) }, []);
    operation.checkSucceeded();
    return "the restore is given up";
  }
  try {
    await operation.cancel(running);
  } catch (error) {
    if (ClusterError.from(error).details?.["isHalfRestored"] !== true) throw error;
    await confirmServing();
    await operation.cancel(running, "serve");
    return "the restore is given up";
  }
  return operation.progress.done.length === 0
    ? "the restore is canceled, and no data was replaced"
    : "all data was restored already";
}

function titleOf({ backup, backedUpAt }: RestoreSubject): string {
  return `the backup ${backup} of ${timeText(backedUpAt)}`;
}

function lineOf({ app, action }: RestoreStep, { backup }: RestoreSubject): string {
  return action.type === "restore-volume"
    ? `The volume ${app}/${action.name} returns to the backup ${backup}`
    : `The database ${action.name} in ${app} returns to ${exactTime(action.at)}`;
}
