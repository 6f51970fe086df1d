import { type Clock, ClusterError, MachineRunner, onAbort } from "../../../base/core/mod.ts";
import { isExclusive, Switch } from "../switching/mod.ts";
import type { Failure, Outcome, Procedure, Step, SwitchInput } from "../switching/mod.ts";
import type { RunningProgram } from "./running_program.ts";
import { holdMsFor } from "./web_workers.ts";

/** What a switch between versions needs from the node's programs. */
export interface SwitchHost {
  /** Signals that cancel the switch, by the reason to give. */
  readonly cancels: Readonly<Record<string, AbortSignal | undefined>>;
  takeOver(from: readonly RunningProgram[], to: readonly RunningProgram[]): void;
  commit(): Promise<unknown>;
}

/** Performs the steps of a `Switch`, and resolves to its outcome. It decides nothing itself. */
export async function runSwitch(
  clock: Clock,
  procedure: Procedure<RunningProgram>,
  host?: SwitchHost,
): Promise<Outcome> {
  const { fresh, outgoing } = procedure;
  const verdict = Promise.withResolvers<Outcome>();
  const holdMs = holdMsFor([...outgoing, ...fresh].map(({ plan }) => plan));
  let holds: (() => Promise<void>)[] = [];
  async function perform(step: Step<RunningProgram>): Promise<unknown> {
    if (step.type === "take-over") return host?.takeOver(step.from, step.to);
    if (step.type === "commit") return host?.commit();
    if (step.type === "verdict") return verdict.resolve(step.outcome);
    if (step.type === "open") return await step.version.web?.open();
    if (step.type === "replace" || step.type === "restart") return await step.version.replace(step);
    if (step.type !== "hold") return await step.version[step.type]();
    const released = Promise.all(holds.map((release) => release()));
    holds = step.versions.map((version) => version.hold(holdMs));
    return await released;
  }
  function begin(step: Step<RunningProgram>): void {
    const done = (failure?: Failure) => machine.input({ type: "done", step, failure });
    const version = "version" in step ? step.version : undefined;
    perform(step).then(() => done(), (error) => done(failureOf(error, version)));
  }
  const tick: SwitchInput<RunningProgram> = { type: "tick" };
  const machine = new MachineRunner(clock, new Switch(procedure), tick, begin);
  const fail = (failure: Failure) => machine.input({ type: "failed", failure });
  for (const version of fresh) version.onFailure = (error) => fail(failureOf(error, version));
  const cleanups = Object.entries(host?.cancels ?? {}).map(([reason, signal]) => {
    if (signal?.aborted) fail({ reason });
    return onAbort(signal, () => fail({ reason }));
  });
  machine.input(tick);
  const outcome = await verdict.promise;
  machine.stop();
  for (const version of fresh) {
    version.onFailure = undefined;
    version.mustBeClosed = false;
  }
  for (const cleanup of cleanups) cleanup();
  await perform({ type: "hold", versions: [] });
  return outcome;
}

function failureOf(error: unknown, version?: RunningProgram): Failure {
  const { message: reason, details } = ClusterError.from(error);
  return { ...version && { program: version.plan.name }, reason, details };
}

/** Puts a failed switch into words. The `cause` omits the verdict, which is about one member. */
export function errorOf(
  { result, failure: { program, reason, details }, down }: Extract<Outcome, { down: unknown }>,
  old: readonly RunningProgram[],
  code: "RELOAD_FAILED" | "UNAVAILABLE" = "RELOAD_FAILED",
): ClusterError {
  const isNamed = result !== "halted" && program !== undefined;
  const previous = old.find(({ plan, idle }) => plan.name === program && idle === undefined);
  const why = [
    isNamed ? `the new "${program}" failed: ${reason}` : reason,
    ...previous && code === "RELOAD_FAILED" ? notesOn(previous, !isNamed, details?.["log"]) : [],
    ...down.map((one) =>
      `the previous "${one.program}" is down too, and being retried: ${one.reason}`
    ),
  ].join("; ");
  const isBack = result === "reverted" && isNamed;
  const isStopped = old.some(({ plan, idle }) => plan.name === program && idle === "stopped");
  const undone = isStopped ? "The change was undone" : "The previous version is back";
  const verdict = isBack ? undone : "Nothing has changed";
  const message = result === "halted" ? why : `${verdict}${isNamed ? ", because" : ":"} ${why}`;
  return new ClusterError(code, message, { cause: new Error(why), ...details && { details } });
}

function notesOn(previous: RunningProgram, isInPlace: boolean, log: unknown): string[] {
  const { name, http, supervision: { protocol } } = previous.plan;
  if (!isExclusive(previous) && /\block|in use|already running/i.test(String(log))) {
    return ['if two versions of it cannot run at once, set "replace": "stop-first"'];
  }
  if (!isInPlace || protocol !== "none" || http !== undefined) return [];
  const isPartly = previous.view().workers.some(({ state }) => state === "ready");
  const what = isPartly ? `one process of ${name}` : name;
  return [`${what} is down: the old process was stopped first, and the new one is being retried`];
}
