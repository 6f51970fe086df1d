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
import { entryOf } from "../placement/mod.ts";
import type { Assignment } from "../rollout/mod.ts";
import { named } from "../volumes/mod.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** Follows the moves, handovers and failovers of one application. */
export class AppMove {
  readonly #app: string;
  readonly #dependencies: AgentDependencies;
  /** The member that had the volumes in the last assignment. */
  #holder: NodeId | undefined;
  #move: Move | undefined;
  #stages = 0;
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
    const wasStopping = this.#move?.stage === "stopping";
    const hasMoved = before !== undefined && before !== this.#holder;
    const isNewStage = isStopping !== wasStopping || hasMoved;
    if (!isNewStage && this.#move === undefined) return;
    const programs = programsOf(run.release.application).filter(isSupervised);
    // A program that an operator has stopped will not start, so its clients must not wait.
    const plans = programs.filter((each) => !entryOf(run.placement, each).stoppedOn)
      .map(({ plan }) => plan);
    // "starting" also follows a failed handover, whose programs start again where they were.
    if (isNewStage) this.#enter(isStopping ? "stopping" : "starting", plans);
    else this.#follow(plans);
  }

  /** Returns to the ordinary waits. */
  end(): void {
    this.#stageTimer?.cancel();
    if (this.#move !== undefined) this.#publish(undefined);
  }

  #enter(stage: Move["stage"], plans: readonly ProgramPlan[]): void {
    const startMs = totalMs(plans, "startTimeoutMs");
    const holdMs = totalMs(plans, "drainTimeoutMs") + totalMs(plans, "stopTimeoutMs") + startMs;
    this.#publish({ app: this.#app, id: ++this.#stages, stage, holdMs, ...this.#awaited(plans) });
    const stageMs = stage === "starting" ? startMs : holdMs;
    this.#stageTimer?.cancel();
    this.#stageTimer = this.#dependencies.node.ports.clock.setTimer(stageMs, () => this.end());
  }

  /** Drops the programs that were stopped during the stage. */
  #follow(plans: readonly ProgramPlan[]): void {
    const awaited = this.#awaited(plans);
    if (this.#move?.programs.some((program) => !awaited.programs.includes(program))) {
      this.#publish({ ...this.#move, ...awaited });
    }
  }

  #awaited(plans: readonly ProgramPlan[]): Pick<Move, "programs" | "services"> {
    return {
      programs: plans.map(({ name }) => `${this.#app}/${name}`),
      services: plans.flatMap((plan) => plan.services),
    };
  }

  #publish(move: Move | undefined): void {
    this.#move = move;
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
