import { ClusterError, isInDoubt, isoTime, type Millis } from "../../../base/core/mod.ts";
import { PROJECTS_NEED_UPGRADE } from "../../../base/previous_release/mod.ts";
import type { RolloutView } from "../../../hosting/apps/protocol/mod.ts";
import { MASTER_OUTAGE_MS } from "../../../hosting/procedures/mod.ts";
import {
  type Cancellation,
  FOLLOW_MS,
  type OperationView,
  type ProjectRequest,
  PROJECTS_SERVICE,
  type StepView,
} from "../../../hosting/projects/protocol/mod.ts";
import { contextSuffix } from "../../arguments/context_flag.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { type AppSession, unguardedError } from "../apps/mod.ts";
import { StepPrinter } from "./printer.ts";

/** The command that starts each kind of operation, and follows it again. */
const COMMANDS = { deploy: "deploy", rollback: "rollback", restore: "volume restore" } as const;

/** @internal What a command wants the master to run. */
export type Wanted = Omit<ProjectRequest<"start">, "op" | "project" | "id" | "user" | "after">;

/**
 * A command's handle on a project's *operations*: the deploys, rollbacks and restores that the
 * master runs in steps. To *follow* one is to poll it and print its progress. Ending the command
 * ends none of them. Call `awaitIdle` before planning: `start` is refused if another began since.
 */
export class ProjectOperation {
  /** The one that was last followed; `unknown` while the start of one is unconfirmed. */
  view: OperationView | "unknown" | undefined;
  readonly #session: AppSession;
  readonly #args: ParsedArguments;
  readonly #context: CommandContext;
  readonly #project: string;
  readonly #labelOf: (app: string) => string;
  /** One for each step of `view`. */
  #printers: readonly StepPrinter[] = [];
  /** The number of the project's last operation when `awaitIdle` returned. */
  #after = 0;

  /** `labelOf` says what the output calls an application. */
  constructor(
    session: AppSession,
    args: ParsedArguments,
    context: CommandContext,
    project: string,
    labelOf: (app: string) => string = String,
  ) {
    this.#labelOf = labelOf;
    this.#session = session;
    this.#args = args;
    this.#context = context;
    this.#project = project;
  }

  /** The project's last operation, in progress or not. */
  latest(): Promise<OperationView | null> {
    return this.#ask({ op: "follow", project: this.#project });
  }

  /** Follows operations until none is in progress. Returns the last of those, if any. */
  async awaitIdle(): Promise<OperationView | undefined> {
    let followed: OperationView | undefined;
    while (true) {
      const latest = await this.latest();
      this.#after = latest?.number ?? 0;
      if (!latest || latest.endedAt !== null) {
        if (latest && followed === undefined) this.#reportPastFailure(latest);
        return followed;
      }
      followed = await this.attach(latest);
      for (const failure of this.#failures()) {
        this.#session.say(`${failure.label}: ${failure.error.message}`);
      }
    }
  }

  /** Whether another command has started an operation, or is about to, since `awaitIdle`. */
  async wasOvertaken(error: unknown): Promise<boolean> {
    if (this.#session.signal.aborted || !(error instanceof ClusterError)) return false;
    if (error.details?.["isOvertaken"] === true) return true;
    return (await this.latest().catch(() => null))?.endedAt === null;
  }

  /** Has the master run an operation, and follows it to its end, whatever that is. */
  async start(wanted: Wanted): Promise<OperationView> {
    const id = this.#context.ports().ids.next();
    const fields = { project: this.#project, id, after: this.#after, ...this.#session.user };
    this.#session.signal.throwIfAborted();
    this.view = "unknown";
    const view = await this.#ask({ op: "start", ...fields, ...wanted }, MASTER_OUTAGE_MS).catch(
      (error) => {
        if (!this.#session.signal.aborted && !isInDoubt(error)) this.view = undefined;
        throw error;
      },
    );
    return await this.#follow(view as OperationView);
  }

  /** Follows an operation that another run has started. */
  attach(view: OperationView): Promise<OperationView> {
    const { kind, project, by, startedAt } = view;
    const who = by.user ?? by.principal;
    const origin = `${who === null ? "" : `by ${who} `}at ${isoTime(startedAt)}`;
    this.#session.say(`Following the ${kind} of ${project}, started ${origin}`);
    return this.#follow(view);
  }

  /**
   * Asks the master to stop an operation, and follows it until it has. A restore that has replaced
   * only part of the data needs `halfRestored`: `serve` starts the project, `hold` keeps it paused.
   */
  async cancel(
    { number }: OperationView,
    halfRestored?: Cancellation["halfRestored"],
  ): Promise<OperationView> {
    const fields = { number, ...this.#session.user, ...halfRestored && { halfRestored } };
    const view = await this.#ask({ op: "cancel", project: this.#project, ...fields });
    if (view === null) throw forgottenError(this.#project);
    for (const { app } of view.steps.filter((step) => step.state === "running" && step.rollout)) {
      this.#session.say(
        `The rollout of ${app} ends first; muster rollback ${app} --cancel stops it`,
      );
    }
    return await this.#follow(view);
  }

  /** Cancels the deploy or rollback in progress. Returns the words for the last line. */
  async cancelRollouts(): Promise<string> {
    const latest = await this.latest();
    if (!latest || latest.endedAt !== null) return "no deploy or rollback is in progress";
    if (latest.kind === "restore") {
      const reason = `${this.#project} is being restored: see ${this.commandFor(latest)} --cancel`;
      throw new ClusterError("BAD_REQUEST", reason);
    }
    const { kind } = await this.cancel(latest);
    const { remaining } = this.progress;
    if (remaining.length === 0) return `the ${kind} has finished all the same`;
    return `the ${kind} is canceled; not finished: ${remaining.join(", ")}`;
  }

  /**
   * Throws unless the operation that was last followed has done all its steps.
   *
   * @param about adds to the error of an application's step.
   */
  checkSucceeded(about = (error: ClusterError, _app: string): unknown => error): void {
    const { kind, steps, canceled } = this.view as OperationView;
    const [first, ...others] = this.#failures();
    for (const { label, error } of others) this.#session.say(`${label}: ${error.message}`);
    if (first !== undefined) throw about(first.error, first.app);
    if (steps.some(({ state }) => state !== "done")) {
      const who = canceled?.by.user ?? canceled?.by.principal ?? "an operator";
      throw new ClusterError("FAILED", `The ${kind} was canceled by ${who}`);
    }
    // `unguarded` members have missed a rollout, and may still serve without its new access rules.
    const rollout = this.#printers.find((each) => each.rollout?.unguarded)?.rollout;
    if (rollout?.unguarded) throw about(unguardedError(rollout.unguarded), rollout.app);
  }

  /** The rollout that the last operation has started for an application. */
  rolloutOf(app: string): RolloutView | undefined {
    return this.#printers.find(({ rollout }) => rollout?.app === app)?.rollout;
  }

  /** The applications, volumes and databases of its steps, by whether they are done. */
  get progress(): { done: string[]; remaining: string[] } {
    const steps = typeof this.view === "object" ? this.view.steps : [];
    const partOf = ({ app, name }: StepView) => name === undefined ? app : `${app}/${name}`;
    const remaining = new Set(steps.filter(({ state }) => state !== "done").map(partOf));
    return {
      done: [...new Set(steps.map(partOf)).difference(remaining)],
      remaining: [...remaining],
    };
  }

  /** Says how to go on with the operation that the command has left running, if there is one. */
  get detachedAdvice(): string | undefined {
    const { view } = this;
    if (view === "unknown") return "It may have started: to see, repeat the command without --yes";
    if (view === undefined || view.endedAt !== null) return undefined;
    // With --yes, a restore that has ended meanwhile would run a second time.
    const again = view.kind === "restore" ? "again without --yes" : "again";
    return `The master goes on with the ${view.kind}. To follow it, run the command ${again}; ` +
      `to stop it, run ${this.commandFor(view)} --cancel`;
  }

  /** The command for an operation's kind and project. */
  commandFor({ kind, project }: Pick<OperationView, "kind" | "project">): string {
    return `muster ${COMMANDS[kind]} --project ${project}${contextSuffix(this.#args)}`;
  }

  /** Reports a failed step outside a rollout, which a user who has detached would miss. */
  #reportPastFailure({ kind, steps, endedAt }: OperationView): void {
    const error = steps.find(({ state, rollout }) => state === "failed" && !rollout)?.error;
    if (!error) return;
    this.#session.say(`The last ${kind} failed at ${isoTime(endedAt ?? 0)}: ${error.message}`);
  }

  #failures(): { app: string; label: string; error: ClusterError }[] {
    return (this.view as OperationView).steps.flatMap((step, at) => {
      if (step.state !== "failed") return [];
      const error = (this.#printers[at] as StepPrinter).errorOf(step);
      return { app: step.app, label: this.#labelOf(step.app), error };
    });
  }

  async #follow(first: OperationView): Promise<OperationView> {
    const session = this.#session;
    this.#printers = first.steps
      .map(({ app }) => new StepPrinter(session.branch(this.#labelOf(app)), this.#args));
    for (let view: OperationView | null = first; view !== null;) {
      this.view = view;
      for (const [at, step] of view.steps.entries()) {
        const hasFailedAgain = await this.#printers[at]?.print(step);
        if (hasFailedAgain) throw stuckError(step);
      }
      if (view.endedAt !== null) return view;
      if (view.activity !== undefined) session.show(view.activity);
      const { project, number, version: seen }: OperationView = view;
      const request = { op: "follow", project, number, seen, waitMs: FOLLOW_MS } as const;
      view = await this.#ask(request, MASTER_OUTAGE_MS);
    }
    this.view = undefined;
    throw forgottenError(this.#project);
  }

  async #ask(request: ProjectRequest, timeoutMs?: Millis): Promise<OperationView | null> {
    const waitMs = request.op === "follow" ? request.waitMs : 0;
    try {
      return await PROJECTS_SERVICE.call(request, this.#session.toMaster(timeoutMs, waitMs));
    } catch (cause) {
      if (ClusterError.from(cause).code !== "UNKNOWN_SERVICE") throw cause;
      throw new ClusterError("NOT_SUPPORTED", PROJECTS_NEED_UPGRADE, { cause });
    }
  }
}

/** The master retries a half-done restore forever, so the command fails rather than hang. */
function stuckError({ app, name, error }: StepView): ClusterError {
  const reason = `Cannot restore ${app}/${name}${error ? `: ${error.message}` : ""}`;
  return new ClusterError("FAILED", `${reason}. The project stays paused, and the master retries`);
}

function forgottenError(project: string): ClusterError {
  return new ClusterError(
    "FAILED",
    `The operation is no longer on record: see muster releases --project ${project}`,
  );
}
