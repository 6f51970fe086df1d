/**
 * `muster volume restore --project`. The applications are paused in the cluster's state until all
 * is restored. The pause names the backup and the parts that are done, so another run can continue.
 */
import { ClusterError } from "../../../base/core/mod.ts";
import type { ProjectRestore } from "../../../hosting/apps/protocol/mod.ts";
import { exactTime, type RunChoice } from "../../../hosting/backups/protocol/mod.ts";
import { confirm } from "../../arguments/confirm.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { runChoice } from "../../arguments/repository_flags.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { awaitReady, counted, lockOf, pauseApps, unpauseApp } from "../apps/mod.ts";
import { runTask, timeText } from "../backups/mod.ts";
import { runLoad } from "../postgres/mod.ts";
import { finishStep, type ProjectRun, runOnProject } from "./project_run.ts";
import { type DatabaseRestore, pausedApps, planRestore, type RestorePlan } from "./restore_plan.ts";

/** Restores a volume or a database. */
interface Step {
  /** `APP/NAME`. */
  readonly part: string;
  /** What the plan says about it. */
  readonly line: string;
  /** `pauses` has the id of each application's pause. */
  run(pauses: ReadonlyMap<string, number | undefined>): Promise<void>;
}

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
  return runOnProject(
    { args, context, project },
    "volume restore",
    (run) => args.isOn("cancel") ? cancel(run) : restore(run, choice),
  );
}

/** The first application has the progress, since it is paused first and started last. */
function interruptedRestore(run: ProjectRun): ProjectRestore | undefined {
  return pausedApps(run)
    .flatMap((app) => run.view.apps.find(({ name }) => name === app)?.pause?.restore ?? [])[0];
}

async function restore(run: ProjectRun, choice: RunChoice): Promise<string> {
  const { session, args, context, project } = run;
  const interrupted = interruptedRestore(run);
  const startsOver = choice.id !== undefined && choice.id !== interrupted?.backup;
  const continued = startsOver ? undefined : interrupted;
  const done = continued?.done ?? [];
  const wanted = continued && choice.at === undefined ? { id: continued.backup } : choice;
  const plan = await planRestore(run, wanted, done);
  const { id: backup, startedAt } = plan.backup;
  // A repeated `--at 3h` may mean another backup by now, so only `--backup` starts over.
  if (continued && continued.backup !== backup) {
    const reason = `The restore of ${project} is unfinished, and --at selects another backup. ` +
      `Use --backup ${continued.backup} to continue, or --backup ${backup} to start over`;
    throw new ClusterError("BAD_REQUEST", reason);
  }
  if (continued) session.say(`Continuing the restore of the backup ${backup}`);
  run.flagsToContinue.push("--backup", backup);
  if (args.text("to") !== undefined) run.flagsToContinue.push(`--to ${args.text("to")}`);
  const title = `the backup ${backup} of ${timeText(startedAt)}`;
  session.facts["backup"] = backup;
  const steps = stepsOf(run, plan);
  if (steps.length === 0 && !continued) {
    throw new ClusterError("BAD_REQUEST", `Nothing of ${project} is in ${title}`);
  }
  for (const { line } of steps) session.say(line);
  if (args.isOn("dry-run")) return "dry run, nothing was restored";

  if (steps.length > 0) {
    const what = counted(steps.length, "part");
    await confirm(args, context, `stop ${project}, and replace ${what} of its data with ${title}`);
    run.remaining.push(...steps.map(({ part }) => part));
    await runPaused(run, steps, { backup, done });
  }
  if (plan.volumes.length > 0) {
    session.say("The replaced files stay as previous copies: see muster volume list");
  }
  await unpause(run);
  return `restored from ${title}`;
}

/** Pauses the project, and records each finished step in the pause. */
async function runPaused(
  run: ProjectRun,
  steps: readonly Step[],
  { backup, done }: ProjectRestore,
): Promise<void> {
  const { session, project } = run;
  const pauses = await pauseApps(session, pausedApps(run), { restore: { backup, done } });
  session.say(`${project} is paused until the restore has finished`);
  for (const { part, run: restorePart } of steps) {
    await restorePart(pauses);
    done = [...done, part];
    await pauseApps(session, pausedApps(run).slice(0, 1), { restore: { backup, done } });
    finishStep(run, part);
    session.say(`${part}: Restored`);
  }
}

function stepsOf(run: ProjectRun, { backup, volumes, databases }: RestorePlan): Step[] {
  const { session, args, context } = run;
  const volumeSteps = volumes.map(({ app, volume, member }): Step => ({
    part: `${app}/${volume}`,
    line: `The volume ${app}/${volume} returns to the backup ${backup.id}`,
    async run(pauses): Promise<void> {
      const request = { app, volume, id: backup.id, node: member, pause: pauses.get(app) };
      await runTask(args, context, "restore-volume", request, session.signal);
    },
  }));
  const databaseSteps = databases.map((database): Step => {
    const { replay: { app, at }, load: { database: name } } = database;
    const line = `The database ${name} in ${app} returns to ${exactTime(at)}`;
    return { part: `${app}/${name}`, line, run: () => restoreDatabase(run, database) };
  });
  return [...volumeSteps, ...databaseSteps];
}

async function restoreDatabase(
  { session, args, context }: ProjectRun,
  { replay, load }: DatabaseRestore,
): Promise<void> {
  const request = { ...replay, args: [load.database] };
  const { member, path, output } = await runTask(args, context, "replay", request, session.signal);
  session.warn(JSON.parse(output).warnings);
  session.signal.throwIfAborted();
  await runLoad(load, { type: "directory", member, path });
}

/** Starts each application once those that it needs are ready. */
async function unpause(run: ProjectRun): Promise<void> {
  const { session } = run;
  const apps = pausedApps(run).toReversed();
  const failures: unknown[] = [];
  run.remaining.push(...apps);
  for (const app of apps) {
    await unpauseApp(session, app);
    finishStep(run, app);
    if (run.apps.some(({ name, live }) => name === app && live !== null)) {
      // The data is whole again, and a paused application could take no deploy that fixes this.
      await awaitReady(run, app).catch((error) => failures.push(error));
      session.signal.throwIfAborted();
      await session.branch(app).sayOverrides(app);
    }
  }
  if (failures.length > 0) throw failures[0];
}

async function cancel(run: ProjectRun): Promise<string> {
  const { session, args, context, project } = run;
  const interrupted = interruptedRestore(run);
  if (interrupted === undefined) return "no restore is in progress";
  const { backup, done } = interrupted;
  const finished = done.length > 0 ? ` (finished: ${done.join(", ")})` : "";
  await confirm(args, context, `start ${project}, which may be half restored${finished}`);
  run.flagsToContinue.push("--cancel");
  // Once a program runs, no part is as in the backup, so a later run must skip none of them.
  const [app = ""] = pausedApps(run);
  await session.ask({ op: "pause", app, lock: lockOf(session), restore: { backup, done: [] } });
  await unpause(run);
  return "the restore is given up";
}
