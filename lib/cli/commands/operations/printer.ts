import { ClusterError } from "../../../base/core/mod.ts";
import type { RolloutView } from "../../../hosting/apps/protocol/mod.ts";
import { MASTER_OUTAGE_MS } from "../../../hosting/procedures/mod.ts";
import { isRestoring, type StepView } from "../../../hosting/projects/protocol/mod.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { type AppSession, isOver, rolloutError } from "../apps/mod.ts";

/** Prints one step of a project's operation. Each poll passes it in, and only changes are shown. */
export class StepPrinter {
  /** The step's rollout, as it was last seen. */
  rollout: RolloutView | undefined;
  readonly #session: AppSession;
  readonly #args: ParsedArguments;
  #before: StepView | undefined;

  /** `session` labels the lines. */
  constructor(session: AppSession, args: ParsedArguments) {
    this.#session = session;
    this.#args = args;
  }

  /** Prints the changes. Returns true if a restore step has failed again, and is being retried. */
  async print(step: StepView): Promise<boolean> {
    const session = this.#session;
    const before = this.#before;
    this.#before = step;
    const printed = before?.lines?.at(-1)?.number ?? 0;
    for (const { text, isWarning } of step.lines?.filter(({ number }) => number > printed) ?? []) {
      if (isWarning) session.warn([text]);
      else session.say(text);
    }
    if (step.rollout !== undefined) await this.#printRollout(step.app, step.rollout);
    if (step.state === "done" && before?.state !== "done") await this.#printEnd(step);
    return before !== undefined && step.failures !== before.failures && step.state === "running";
  }

  /** Why the step has failed. A rollout's error has the output of what has failed. */
  errorOf({ app, error }: StepView): ClusterError {
    if (this.rollout?.failure) return rolloutError(this.rollout);
    return ClusterError.from(error ?? { code: "FAILED", message: `A step of ${app} has failed` });
  }

  /** The rollout is read with the command's own rights, which decide whether it has output. */
  async #printRollout(app: string, rollout: number): Promise<void> {
    if (this.rollout !== undefined && isOver(this.rollout)) return;
    const view = await this.#session.ask({ op: "follow", app, rollout }, MASTER_OUTAGE_MS)
      .catch((error) => {
        if (ClusterError.from(error).code !== "APP_NOT_FOUND") throw error;
      });
    if (view === undefined) return;
    this.#session.printRollout(this.rollout, view);
    this.rollout = view;
  }

  async #printEnd(step: StepView): Promise<void> {
    const { app, name, loaded } = step;
    if (loaded !== undefined) {
      (await import("../postgres/mod.ts")).reportLoad(this.#session, this.#args, app, loaded);
    }
    if (isRestoring(step)) this.#session.say(`Restored ${name}`);
    if (step.type === "record") this.#session.say("It is ready");
    if (step.type === "resume") await this.#session.sayOverrides(app);
    if (!this.rollout?.to) return;
    await this.#session.reportLive(this.rollout);
    this.#session.say(`Release ${this.rollout.to} is live`);
  }
}
