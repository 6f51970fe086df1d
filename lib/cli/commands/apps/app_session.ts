import {
  type AppRequest,
  FOLLOW_WAIT_MS,
  type RolloutView,
} from "../../../hosting/apps/protocol/mod.ts";
import { FailoverClient } from "../../../messaging/client/mod.ts";
import {
  clusterPrograms,
  type MemberProgram,
  type SurveyAccess,
} from "../../../messaging/client/surveys/mod.ts";
import {
  type Clock,
  ClusterError,
  formatAge,
  isInDoubt,
  type JsonObject,
  legibleLine,
  type NodeId,
} from "../../../base/core/mod.ts";
import { type Activity, MASTER_OUTAGE_MS, type Session } from "../../../hosting/procedures/mod.ts";
import { Doubt } from "../../../cluster/state/access/mod.ts";
import { membersOf, withClient } from "../../access/with_client.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, exitCodeOf } from "../../exit_code.ts";
import { APP_REQUEST_MS, LIVE_CHECK_MS, ROLLOUT_REDRAW_MS } from "./limits.ts";
import { reportError } from "../../output/error_report.ts";
import { appWarnings, warningLine } from "../../programs/app_warnings.ts";
import { keptOverrides } from "../../programs/overrides.ts";
import { exitCodeOfSignal } from "../../process/mod.ts";
import { formatBytes, jsonLine, type ProgressLine, sanitize } from "../../terminal/mod.ts";
import { AppClient } from "./app_client.ts";
import {
  briefLines,
  changeLines,
  isOver,
  liveLine,
  rolloutError,
  unfinishedLines,
  unguardedError,
} from "./app_text.ts";

/** A request that starts a rollout. */
type Start = AppRequest<"deploy" | "rollback" | "undeploy">;

/** An `AppClient` for a command, which also follows rollouts and prints the report. */
export class AppSession extends AppClient implements Session {
  /** Fields for the JSON report, besides `app`, `live` and `rollout`. */
  readonly facts: JsonObject = {};
  readonly #args: ParsedArguments;
  readonly #context: CommandContext;
  readonly #warnings: string[];
  /** The activity on the terminal's last line, which branches share. */
  readonly #shown: { step?: string; line?: ProgressLine };
  /** Aborted by Ctrl-C or `--timeout` during `attempt`. */
  readonly #abort: AbortController;
  /** Set in a branch, whose lines start with it. */
  readonly #label: string | undefined;
  /** The rollout as it was last seen; `unknown` while its start is unconfirmed. */
  #rollout: RolloutView | "unknown" | undefined;

  private constructor(
    client: FailoverClient,
    args: ParsedArguments,
    context: CommandContext,
    branch?: { readonly parent: AppSession; readonly label: string },
  ) {
    const abort = branch ? branch.parent.#abort : new AbortController();
    super(client, timeoutOf(args), abort.signal);
    this.#abort = abort;
    this.#label = branch?.label;
    this.#shown = branch ? branch.parent.#shown : {};
    this.#warnings = branch ? branch.parent.#warnings : [];
    this.#args = args;
    this.#context = context;
  }

  /** Connects, or throws `NO_CLUSTER`. */
  static async open(args: ParsedArguments, context: CommandContext): Promise<AppSession> {
    const bounds = { withinMs: timeoutOf(args) };
    const client = await FailoverClient.connect(context.ports(), membersOf(args), bounds);
    return new AppSession(client, args, context);
  }

  /**
   * A session for one of several applications that a command changes. It labels its lines and omits
   * details. It shares this session's connection and signal, so it must not be disposed of.
   */
  branch(label: string): AppSession {
    return new AppSession(this.client, this.#args, this.#context, { parent: this, label });
  }

  /** The warnings so far, including those of branches. */
  get warnings(): readonly string[] {
    return this.#warnings;
  }

  /** The command's clock. */
  get clock(): Clock {
    return this.#context.ports().clock;
  }

  /** Prints a line of progress, unless the output is JSON. */
  say(line: string): void {
    const labeled = this.#label === undefined ? line : `${this.#label}: ${line.trimStart()}`;
    this.#shown.line?.[Symbol.dispose]();
    if (!this.#args.isOn("json")) this.#context.output.out(legibleLine(labeled));
  }

  /** Shows an activity on a terminal, until the next one or the next line. */
  show({ step, bytes = 0, totalBytes = 0 }: Activity): void {
    const shown = this.#shown;
    if (shown.step !== step) {
      shown.line?.[Symbol.dispose]();
      shown.step = step;
      shown.line = this.#context.progress(sanitize(step));
    }
    shown.line?.tell(bytes, totalBytes, bytes > 0 ? formatBytes(bytes) : "");
  }

  /** The programs of one member, or of all that answer. */
  async programs(member?: NodeId): Promise<readonly MemberProgram[]> {
    const ask = (access: SurveyAccess) => clusterPrograms(access, member);
    return (await withClient(this.#args, this.#context, ask, { wholeMs: APP_REQUEST_MS })).programs;
  }

  /** Like `say`, except that a branch prints nothing. */
  sayDetail(line: string): void {
    if (this.#label === undefined) this.say(line);
  }

  /** Prints warnings, and adds them to the JSON report. */
  warn(warnings: readonly string[] = []): void {
    if (this.#warnings.push(...warnings) > 0) this.facts["warnings"] = this.#warnings;
    for (const warning of warnings) this.say(warningLine(warning));
  }

  /** Starts a rollout and prints its progress. It throws unless the rollout succeeds. */
  async rollOut(request: Start): Promise<void> {
    const requestId = this.#context.ports().ids.next();
    this.signal.throwIfAborted();
    this.#rollout = "unknown";
    const first = await this.#start({ ...request, ...this.user, requestId });
    const view = await this.#follow(request.op, first);
    if (view.unguarded) throw unguardedError(view.unguarded);
    if (view.step !== "done") throw rolloutError(view);
    if (view.to !== null) await this.reportLive(view);
  }

  /** Prints what stays to be known about a release that has gone live. */
  async reportLive({ kind, app }: RolloutView): Promise<void> {
    // A deploy's plan has them already.
    if (kind === "rollback") this.warn(await appWarnings(this.#args, this.#context, app));
    await this.sayOverrides(app);
  }

  /**
   * Asks the master to start a rollout. If the outcome is unknown, it retries for as long as a
   * running rollout would be followed through an outage. The request ID makes retries idempotent.
   */
  async #start(request: Start): Promise<RolloutView> {
    try {
      return await this.ask(request);
    } catch (error) {
      if (this.signal.aborted) throw error;
      if (!isInDoubt(error)) {
        this.#rollout = undefined;
        throw error;
      }
      if (!ClusterError.from(error).retryable) throw error;
    }
    this.say("The cluster has not confirmed the rollout yet; still trying");
    const doubt = new Doubt();
    doubt.isUnknown = true;
    return await this.ask(request, MASTER_OUTAGE_MS).catch((error) => {
      throw doubt.explain(error);
    });
  }

  /** Names the programs that stay stopped or scaled, and those that listen beyond loopback. */
  async sayOverrides(app: string): Promise<void> {
    const { overrides, lines, warnings } = await keptOverrides(this.#args, this.#context, app);
    if (overrides.length > 0) this.facts["overrides"] = overrides;
    this.warn(warnings);
    for (const line of lines) this.say(line);
  }

  /** Cancels the rollout in progress, if any, and prints how the members go back. */
  async cancel(app: string): Promise<void> {
    const seen = await this.ask({ op: "show", app }).then(({ rollout }) => rollout, (error) => {
      // A `migrate` may outlive an undeploy.
      if (ClusterError.from(error).code === "APP_NOT_FOUND") return null;
      throw error;
    });
    const latest = seen && { rollout: seen.number };
    const { rollout, notes } = await this.ask({ op: "cancel", app, ...latest, ...this.user });
    if (rollout !== null && !isOver(rollout)) return void await this.#follow("cancel", rollout);
    for (const note of this.facts["notes"] = [...notes]) this.say(`Note: ${note}`);
    this.say("No rollout is in progress");
  }

  /** Waits for the end of a rollout that another command has started, whatever its outcome. */
  async awaitRollout(view: RolloutView): Promise<void> {
    const { app } = view;
    this.say(`Waiting for the rollout of ${app}; muster rollback ${app} --cancel stops it`);
    const branch = this.branch(app);
    const { failure } = await branch.#follow("wait", view);
    if (failure !== null) branch.say(failure.message);
  }

  /** Prints what has happened between two views of a rollout. */
  printRollout(before: RolloutView | undefined, view: RolloutView): void {
    const lines = this.#label === undefined ? changeLines(before, view) : briefLines(before, view);
    for (const line of [...lines, ...isOver(view) ? unfinishedLines(view) : []]) this.say(line);
  }

  /** The field of a request that names who runs the command. */
  get user(): { user?: string } {
    const { environment } = this.#context;
    const name = ["USER", "USERNAME", "LOGNAME"].map((each) => environment(each)).find(Boolean);
    return name === undefined ? {} : { user: sanitize(name).slice(0, 128) };
  }

  /** Prints a rollout's progress, and returns it once it has ended. */
  async #follow(title: string, view: RolloutView): Promise<RolloutView> {
    const waitMs = this.#context.output.isTerminal ? ROLLOUT_REDRAW_MS : FOLLOW_WAIT_MS;
    for (let before: RolloutView | undefined;;) {
      this.printRollout(before, this.#rollout = view);
      if (isOver(view)) return view;
      this.show({ step: `${title}: ${view.step}` });
      const { app, number: rollout, version: seen } = before = view;
      view = await this.ask({ op: "follow", app, rollout, seen, waitMs }, MASTER_OUTAGE_MS);
    }
  }

  /** Erases the activity, and disconnects. */
  override async [Symbol.asyncDispose](): Promise<void> {
    this.#shown.line?.[Symbol.dispose]();
    await super[Symbol.asyncDispose]();
  }

  /**
   * Runs what changes an application, and returns the exit code. However that ends, the last line
   * says which release is live, unless `lastLine` supplies another.
   */
  async report(app: string, change: () => Promise<void>, lastLine?: () => string): Promise<number> {
    const code = await this.attempt(change);
    const rollout = typeof this.#rollout === "object" ? this.#rollout : null;
    const live = rollout === null ? await this.#liveRelease(app) : rollout.live;
    if (this.#args.isOn("json")) {
      this.#context.output.out(jsonLine({ app, live, rollout, ...this.facts }));
    } else this.say(lastLine?.() ?? liveLine(app, live, this.#rollout, this.#args.isOn("dry-run")));
    return code;
  }

  /** Runs a change until Ctrl-C or `--timeout`, prints its error, and returns the exit code. */
  async attempt(change: () => Promise<void>): Promise<number> {
    const { output } = this.#context;
    const isJson = this.#args.isOn("json");
    let code: number = EXIT.done;
    const stop = (exitCode: number, reason: ClusterError) => {
      if (!this.signal.aborted) code = exitCode;
      this.#abort.abort(reason);
    };
    const stopListening = this.#context.onEndSignal((signal) =>
      stop(exitCodeOfSignal(signal), new ClusterError("CANCELLED", "Interrupted"))
    );
    const limitMs = timeoutOf(this.#args);
    const timer = limitMs === undefined ? undefined : this.#context.ports().clock.setTimer(
      limitMs,
      () => stop(EXIT.failed, new ClusterError("TIMEOUT", `Timed out after ${formatAge(limitMs)}`)),
    );
    try {
      await change();
      code = EXIT.done;
    } catch (error) {
      this.#shown.line?.[Symbol.dispose]();
      await output.flush();
      reportError(output, this.signal.aborted ? this.signal.reason : error, isJson);
      if (code === EXIT.done) code = exitCodeOf(this.signal.aborted ? this.signal.reason : error);
      await output.flush();
    } finally {
      this.#shown.line?.[Symbol.dispose]();
      timer?.cancel();
      stopListening();
    }
    return code;
  }

  /** `undefined` if the cluster does not say. */
  async #liveRelease(app: string): Promise<number | null | undefined> {
    try {
      const { signal } = new AbortController();
      return (await this.ask({ op: "show", app }, LIVE_CHECK_MS, signal)).live;
    } catch (error) {
      return ClusterError.from(error).code === "APP_NOT_FOUND" ? null : undefined;
    }
  }
}
