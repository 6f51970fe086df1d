/**
 * Makes an application's clients on this member wait while its programs move with their volumes. A
 * planned move to the standby, the member with a copy of those, is a *handover*. The clients are
 * HTTP requests, new connections to its private ports, and calls of its services.
 *
 * Every member does so by itself, from what the master tells it. One that hears of a handover late
 * loses nothing, because clients always wait a few seconds for a worker.
 */
import type { Millis, NodeId, Timer } from "../../../base/core/mod.ts";
import type { Move, ProgramPlan } from "../../workers/mod.ts";
import { isSupervised, programsOf } from "../config/mod.ts";
import type { Assignment } from "../rollout/mod.ts";
import { named } from "../volumes/mod.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** Follows the moves, handovers and failovers of one application. */
export class AppMove {
  readonly #app: string;
  readonly #dependencies: AgentDependencies;
  /** The member that had the volumes in the last assignment. */
  #holder: NodeId | undefined;
  #stage: Move["stage"] | undefined;
  /**
   * Ends the stage. Without it, a member that loses the master during a handover would hold
   * requests forever.
   */
  #stageTimer: Timer | undefined;

  constructor(app: string, dependencies: AgentDependencies) {
    this.#app = app;
    this.#dependencies = dependencies;
  }

  /**
   * Applies an assignment from the master, which says who has the volumes and whether they are
   * being handed over.
   */
  record({ run, standby, volumes = {} }: Assignment): void {
    const before = this.#holder;
    this.#holder = standby?.holder.id;
    if (run === null || (before !== undefined && standby === undefined)) return this.end();
    const isStopping = standby?.handover?.step === "stop" ||
      Object.keys(run.release.application.volumes ?? {}).some((name) => {
        const { movingTo, replacement } = named(volumes, name) ?? {};
        return movingTo && !movingTo.isPreparing && !replacement;
      });
    const wasStopping = this.#stage === "stopping";
    const hasMoved = before !== undefined && before !== this.#holder;
    if (isStopping === wasStopping && !hasMoved) return;
    const plans = programsOf(run.release.application).filter(isSupervised).map(({ plan }) => plan);
    // "starting" also follows a failed handover, whose programs start again where they were.
    this.#enter(isStopping ? "stopping" : "starting", plans);
  }

  /** Returns to the ordinary waits. */
  end(): void {
    if (this.#stage !== undefined) this.#publish(undefined);
  }

  #enter(stage: Move["stage"], plans: readonly ProgramPlan[]): void {
    const startMs = totalMs(plans, "startTimeoutMs");
    const holdMs = totalMs(plans, "drainTimeoutMs") + totalMs(plans, "stopTimeoutMs") + startMs;
    const services = plans.flatMap((plan) => plan.services);
    this.#publish({ app: this.#app, stage, holdMs, services });
    const stageMs = stage === "starting" ? startMs : holdMs;
    this.#stageTimer = this.#dependencies.node.ports.clock.setTimer(stageMs, () => this.end());
  }

  #publish(move: Move | undefined): void {
    this.#stage = move?.stage;
    this.#stageTimer?.cancel();
    // This fails only if the member can run no programs, which the application's start reports.
    this.#dependencies.workers.setMove(this.#app, move).catch(() => {});
  }
}

/** The sum of the programs' timeouts, since they start, and may stop, one after another. */
function totalMs(
  plans: readonly ProgramPlan[],
  timeout: "drainTimeoutMs" | "stopTimeoutMs" | "startTimeoutMs",
): Millis {
  return plans.reduce((sum, { supervision }) => sum + supervision[timeout], 0);
}
