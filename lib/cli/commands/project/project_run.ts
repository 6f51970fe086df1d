/** What the commands on a project share: its lock, its applications in order, and the report. */
import { ClusterError, onAbort } from "../../../base/core/mod.ts";
import {
  type AppView,
  isPostgresRelease,
  pauseNote,
  type ProjectView,
} from "../../../hosting/apps/protocol/mod.ts";
import { contextSuffix } from "../../arguments/context_flag.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { AppSession, clientsFirst, findProject, isOver, lockProject } from "../apps/mod.ts";

/** One run of a command, which holds the project's lock. */
export interface ProjectRun {
  readonly session: AppSession;
  readonly args: ParsedArguments;
  readonly context: CommandContext;
  readonly project: string;
  readonly view: ProjectView;
  /** The deployed applications, clients first. None is in a rollout. */
  readonly apps: readonly AppView[];
  /** The steps that are done. The command adds to them. */
  readonly done: string[];
  /** The steps that are left, which the command sets once it begins to change something. */
  readonly remaining: string[];
  /** The flags with which another run continues this one. The command adds to them. */
  readonly flagsToContinue: string[];
  /** The servers that a restore has started for its plan. They keep running if it ends there. */
  readonly started: string[];
}

/** Runs `work`, which returns the words for the last line. Returns the exit code. */
export async function runOnProject(
  { args, context, project }: Pick<ProjectRun, "args" | "context" | "project">,
  command: string,
  work: (run: ProjectRun) => Promise<string>,
): Promise<number> {
  await using session = await AppSession.open(args, context);
  const unlocked = await findProject(session, project);
  const progress: Pick<ProjectRun, "done" | "remaining"> = { done: [], remaining: [] };
  const flagsToContinue: string[] = [];
  const started: string[] = [];
  let outcome = "nothing has changed";
  const code = await session.attempt(async () => {
    await using _lock = await lockProject(session, project, unlocked);
    const apps = await idleApps(session, project);
    const view = await session.ask({ op: "project", project });
    const run = {
      session,
      args,
      context,
      project,
      view,
      apps,
      flagsToContinue,
      started,
      ...progress,
    };
    outcome = await untilAborted(work(run), session.signal);
  });
  if (code !== EXIT.done && started.length > 0) {
    outcome = `no data was replaced, but ${started.join(", ")} has been started`;
  }
  if (code !== EXIT.done && progress.done.length > 0) outcome = "done, but not all of it runs";
  if (code !== EXIT.done && progress.remaining.length > 0) {
    const flags = ["--project", project, ...flagsToContinue].join(" ");
    const again = `muster ${command} ${flags}${contextSuffix(args)}`;
    outcome = `not finished (${progress.remaining.join(", ")} left); to continue, run ${again}`;
  }
  if (args.isOn("json")) context.output.out(jsonLine({ project, ...progress, ...session.facts }));
  session.say(`${project}: ${outcome}`);
  return code;
}

/** Waits for the rollouts that an interrupted command has left. */
async function idleApps(session: AppSession, project: string): Promise<AppView[]> {
  while (true) {
    const apps = (await session.ask({ op: "list" })).apps.filter((app) => app.project === project);
    const rollout = apps.find(({ rollout }) => rollout && !isOver(rollout))?.rollout;
    if (!rollout) return clientsFirst(apps);
    const { app, number } = rollout;
    session.say(`Waiting for the rollout of ${app}; muster rollback ${app} --cancel stops it`);
    await session.branch(app).awaitRollout(app, number);
  }
}

/** Some waits take no signal, such as that for an answer at the terminal. */
function untilAborted<Result>(work: Promise<Result>, signal: AbortSignal): Promise<Result> {
  const aborted = Promise.withResolvers<never>();
  const stopListening = onAbort(signal, () => aborted.reject(signal.reason));
  return Promise.race([work, aborted.promise]).finally(stopListening);
}

/** Moves a step from `remaining` to `done`. */
export function finishStep({ done, remaining }: ProjectRun, step: string): void {
  done.push(...remaining.splice(remaining.indexOf(step), 1));
}

/** Throws unless the project is deployed, and may run. */
export function checkRunnable({ project, view, apps }: ProjectRun): void {
  const { name, pause } = view.apps.find(({ pause }) => pause?.restore) ?? {};
  if (pause) throw new ClusterError("ROLLOUT_CONFLICT", `${name} is ${pauseNote(project, pause)}`);
  if (apps.some(({ isHeld }) => isHeld)) {
    throw new ClusterError("BAD_REQUEST", `${project} is held after a restore: run muster resume`);
  }
  if (apps.every(({ live }) => live === null)) {
    throw new ClusterError("APP_NOT_FOUND", `${project} has no live application: deploy it first`);
  }
}

/** Whether an application is a server of `muster postgres`. */
export function isServer({ releases, live }: AppView): boolean {
  return releases.some((release) => release.number === live && isPostgresRelease(release));
}
