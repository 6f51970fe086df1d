/**
 * What the `--project` commands share: waiting for other commands, reading the applications, and
 * the last line. An *operation* is a deploy, rollback or restore that the master runs in steps.
 */
import { ClusterError, onAbort } from "../../../base/core/mod.ts";
import {
  type AppView,
  clientsFirst,
  isPostgresRelease,
  pauseNote,
  type ProjectView,
} from "../../../hosting/apps/protocol/mod.ts";
import { isRestoring } from "../../../hosting/projects/protocol/mod.ts";
import { contextSuffix } from "../../arguments/context_flag.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { AppSession, findProject, isOver } from "../apps/mod.ts";
import { ProjectOperation } from "../operations/mod.ts";

/** One run of a command. */
export interface ProjectCommand {
  readonly session: AppSession;
  readonly args: ParsedArguments;
  readonly context: CommandContext;
  readonly project: string;
  readonly operation: ProjectOperation;
  /** The applications that the command itself has dealt with. */
  readonly done: string[];
  /** The applications that it has yet to change. Empty until it begins to change something. */
  readonly remaining: string[];
  /** The servers that a restore has started for its plan. They keep running if it ends there. */
  readonly started: string[];
}

/** A command, with the project's state as read when no operation or rollout was in progress. */
export interface ProjectRun extends ProjectCommand {
  readonly view: ProjectView;
  /** The deployed applications, clients first. */
  readonly apps: readonly AppView[];
}

/** Runs `work`, which returns the words for the last line. Returns the exit code. */
export async function runOnProject(
  { args, context, project }: Pick<ProjectCommand, "args" | "context" | "project">,
  name: string,
  work: (command: ProjectCommand) => Promise<string>,
): Promise<number> {
  await using session = await AppSession.open(args, context);
  await findProject(session, project);
  const operation = new ProjectOperation(session, args, context, project);
  const lists = { done: [], remaining: [], started: [] };
  const command: ProjectCommand = { session, args, context, project, operation, ...lists };
  let outcome: string | undefined;
  const code = await session.attempt(async () => {
    outcome = await untilAborted(work(command), session.signal);
  });
  const { done, remaining } = operation.view === undefined ? command : operation.progress;
  if (args.isOn("json")) {
    context.output.out(jsonLine({ project, done, remaining, ...session.facts }));
  }
  const again = `muster ${name} --project ${project}${contextSuffix(args)}`;
  if (code !== EXIT.done) outcome = failureText({ ...command, done, remaining }, again);
  session.say(`${project}: ${outcome}`);
  return code;
}

function failureText(
  { operation, done, remaining, started }: ProjectCommand,
  again: string,
): string {
  const { view, detachedAdvice } = operation;
  if (detachedAdvice !== undefined) return detachedAdvice;
  const data = typeof view === "object" ? view.steps.filter(isRestoring) : [];
  const restored = data.filter(({ state }) => state === "done").length;
  if (data.length > 0 && restored === data.length) return "restored, but not all of it runs";
  if (remaining.length > 0 && (data.length === 0 || restored > 0)) {
    return `not finished (${remaining.join(", ")} left); to continue, run ${again}`;
  }
  if (done.length > 0) return "done, but not all of it runs";
  if (started.length === 0) return "nothing has changed";
  return `no data was replaced, but ${started.join(", ")} has been started`;
}

/** Waits for the operations and rollouts of other commands, and reads the project. */
export async function whenIdle(command: ProjectCommand): Promise<ProjectRun> {
  const { session, project, operation } = command;
  await operation.awaitIdle();
  operation.view = undefined;
  while (true) {
    const apps = (await session.ask({ op: "list" })).apps.filter((app) => app.project === project);
    const rollout = apps.find(({ rollout }) => rollout && !isOver(rollout))?.rollout;
    if (!rollout) {
      const view = await session.ask({ op: "project", project });
      return { ...command, view, apps: clientsFirst(apps) };
    }
    await session.awaitRollout(rollout);
  }
}

/** Some waits take no signal, such as that for an answer at the terminal. */
function untilAborted<Result>(work: Promise<Result>, signal: AbortSignal): Promise<Result> {
  const aborted = Promise.withResolvers<never>();
  const stopListening = onAbort(signal, () => aborted.reject(signal.reason));
  return Promise.race([work, aborted.promise]).finally(stopListening);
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
