/**
 * Decides when the holder (the member that has the volumes) sends a *round*, a copy of their files,
 * to the standby: soon after a change, regularly without one, and at once for a response that
 * waits, or when the master raises the record's `barrier`. It does that in a *handover*, in which
 * the two members swap roles.
 */
import {
  CannotRun,
  ClusterError,
  diskMessageOf,
  firstWords,
  type ProcessFence,
  Semaphore,
  Signal,
  sleep,
} from "../../../../base/core/mod.ts";
import { standbyOptionsOf } from "../../config/mod.ts";
import { nextEvent } from "../../dependencies.ts";
import { DEPLOY_TICK_MS, ROUND_ERROR_CHARACTERS } from "../../limits.ts";
import type { StandbyRecord } from "../../records.ts";
import { STAGED_ROUND } from "../../volumes/mod.ts";
import { HANDOVER_COMMAND_MS, HANDOVER_POLL_MS } from "../limits.ts";
import { type HolderReport, type RoundFailure, UNWRITABLE } from "../messages.ts";
import { generationOf, markersOf } from "../rules/mod.ts";
import type { AppContext } from "./dependencies.ts";
import type { LocalCopies } from "./local_copies.ts";
import { RoundSchedule } from "./round_schedule.ts";
import { StandbyLink } from "./standby_link.ts";

/** What rounds need of the holder's lease. */
export interface RoundEvents {
  /** A round has succeeded or failed. */
  ended(): void;
  /** The programs have stopped for the handover at this barrier. */
  giveUpLease(barrier: number): void;
}

/** Schedules the rounds of one application. */
export class OutgoingRounds {
  readonly #context: AppContext;
  readonly #copies: LocalCopies;
  readonly #fence: ProcessFence;
  readonly #events: RoundEvents;
  readonly #turn = new Semaphore(1);
  /** The standby that rounds go to now. */
  #link: StandbyLink | undefined;
  /** Resolves once a restarted holder has compared its files with the standby's, if it can. */
  readonly #compared: Promise<unknown>;
  /** Whether this member was the standby in the previous assignment. */
  #wasStandby = false;
  /** The next round, while callers of `catchUp` wait for its start. */
  #awaited: Promise<void> | undefined;
  #failure: RoundFailure | undefined;
  #triedBarrier: number | undefined;
  /** The barrier of the handover for which the lease was given up. */
  #releasedBarrier: number | undefined;
  /** Pending while the feed of changes starts after a handover. No program should start before. */
  #watching: Promise<unknown> | undefined;
  readonly #schedule = new RoundSchedule();
  readonly #onChange = new Signal();

  constructor(context: AppContext, copies: LocalCopies, fence: ProcessFence, events: RoundEvents) {
    this.#context = context;
    this.#copies = copies;
    this.#fence = fence;
    this.#events = events;
    this.#followRecord();
    this.#compared = Promise.resolve(this.#link?.compare()).catch(() => {});
  }

  /** The largest file of the round in progress or of the last one, if it is large. */
  get largest(): StandbyLink["largest"] {
    return this.#link?.largest;
  }

  /** What the master needs to know of the files and their rounds. */
  async status(): Promise<Pick<HolderReport, "round" | "failure" | "loss">> {
    await this.#compared;
    await this.#watching;
    const standby = this.#heldStandby();
    const isMissing = standby !== undefined && await this.#isMissing(standby);
    const round = this.#link?.confirmed();
    return {
      ...round && { round },
      ...this.#failure && { failure: this.#failure },
      ...this.#link?.isBehind && { loss: "are older than the standby's" },
      ...this.#link?.isUnwritable && { loss: UNWRITABLE },
      ...isMissing && { loss: "are missing" },
    };
  }

  /** Sends a round now, after any that is in progress. */
  async flush(): Promise<void> {
    await this.#turn.run(() => this.#attempt(false));
  }

  /** Resolves once the standby has every change from before the call. Callers share rounds. */
  catchUp(): Promise<void> {
    return this.#awaited ??= this.#turn.run(async () => {
      // A free turn starts this at once, before `#awaited` is assigned.
      await Promise.resolve();
      this.#awaited = undefined;
      if (await this.#isCurrent() || await this.#attempt(true)) return;
      throw new Error(this.#failure?.message ?? "there is no standby");
    });
  }

  /** Sends the rounds that are due, until `context.over` aborts. */
  async run(): Promise<void> {
    const { node: { ports: { clock } }, onAssigned, over } = this.#context;
    const unsubscribe = onAssigned.subscribe(() => {
      this.#followRecord();
      this.#onChange.emit();
    });
    await this.#compared;
    while (!over.aborted) {
      const standby = this.#link && this.#heldStandby();
      const isStopping = standby?.handover?.step === "stop";
      const dueInMs = standby && !isStopping ? this.#schedule.dueAt - clock.now() : DEPLOY_TICK_MS;
      if (standby && standby.barrier !== this.#triedBarrier) await this.#answerBarrier(standby);
      else if (dueInMs > 0) await nextEvent(clock, this.#onChange, dueInMs, over);
      else await this.#turn.run(() => this.#sendIfDue());
    }
    unsubscribe();
    await this.#turn.run(async () => await this.#link?.close());
  }

  /** The standby's record, while this member is the holder and no restore is replacing a volume. */
  #heldStandby(): StandbyRecord | undefined {
    const { standby, volumes } = this.#context.assignment();
    if (standby?.holder.id !== this.#context.node.id || standby.needsAdoption) return undefined;
    const recorded = markersOf(Object.keys(standby.volumes), volumes);
    return generationOf(recorded) === generationOf(standby.volumes) ? standby : undefined;
  }

  /** Drops the link, with any round in progress, when the standby or the volumes are replaced. */
  #followRecord(): void {
    const { app, node, assignment, volumes: { disk } } = this.#context;
    const standby = this.#heldStandby();
    const isHandedOver = this.#wasStandby && standby?.handedOver !== undefined;
    this.#wasStandby = assignment().standby?.member?.id === node.id;
    const old = this.#link;
    if (standby !== undefined && old?.serves(standby)) return;
    old?.abort();
    this.#failure = undefined;
    this.#link = standby?.member &&
      new StandbyLink(this.#context, this.#fence, standby.member, standby.volumes, () => {
        this.#schedule.noteChange(node.ports.clock.now());
        this.#onChange.emit();
      });
    // If the feed cannot start now, the first round compares the files instead.
    const watching = this.#watching = isHandedOver
      ? this.#link?.startFromHandover(this.#copies.settle()).catch(() => {})
      : undefined;
    // If the holder's temporary copies cannot be deleted, the next assignment tries again.
    this.#turn.run(async () => {
      await watching;
      await old?.close();
      if (this.#link === undefined) await disk.delete({ app, name: STAGED_ROUND });
    }).catch(() => {});
  }

  /** Sends the round that the master has asked for. In a handover, the programs first stop. */
  async #answerBarrier(standby: StandbyRecord): Promise<void> {
    const { barrier, handover } = standby;
    const link = this.#link as StandbyLink;
    this.#triedBarrier = barrier;
    try {
      // Responses that wait for rounds keep the programs running, so rounds go on meanwhile.
      if (handover?.step === "stop" && !await this.#releaseOnceStopped(standby)) return;
    } catch (error) {
      this.#noteFailure(link, error, { barrier, hasBegun: false });
      return this.#events.ended();
    }
    await this.flush();
  }

  /** A round for a response may have sent the change, and a closed file may have none. */
  async #sendIfDue(): Promise<void> {
    const { clock } = this.#context.node.ports;
    if (clock.now() < this.#schedule.dueAt) return;
    if (clock.now() >= this.#schedule.regularAt || !await this.#isCurrent()) {
      await this.#attempt(false);
    }
  }

  async #isCurrent(): Promise<boolean> {
    this.#schedule.forgetChange();
    const isCurrent = this.#failure === undefined && await this.#link?.isCurrent() === true;
    if (!isCurrent) this.#schedule.noteChange(this.#context.node.ports.clock.now());
    return isCurrent;
  }

  async #isMissing({ volumes }: StandbyRecord): Promise<boolean> {
    const { app, volumes: { disk } } = this.#context;
    for (const [name, { id }] of Object.entries(volumes)) {
      if ((await disk.find({ app, name }))?.marker?.id !== id) return true;
    }
    return false;
  }

  /** Sends one round, and returns whether the standby has confirmed it. It never rejects. */
  async #attempt(isAwaited: boolean): Promise<boolean> {
    const { app, node: { ports: { clock } }, assignment, log } = this.#context;
    const standby = this.#heldStandby();
    const link = this.#link;
    if (standby === undefined || link === undefined) return false;
    const isFinal = standby.barrier === this.#releasedBarrier;
    // At the barrier of a handover's stop, only a round after the programs' end may be reported.
    const isEarly = standby.handover?.step === "stop" && !isFinal;
    const barrier = isEarly ? link.confirmed()?.barrier ?? 0 : standby.barrier;
    const options = standbyOptionsOf(assignment().run?.release.application);
    const startedAt = clock.now();
    if (!isEarly) this.#triedBarrier = barrier;
    this.#schedule.forgetChange();
    let hasBegun = false;
    let round;
    try {
      if (options === undefined) throw new Error("the application is not running");
      await this.#copies.settle();
      await link.compare();
      await link.verify();
      hasBegun = true;
      round = await link.send(barrier, { pauseMs: options.pauseMs, isFinal, isAwaited });
      if (this.#failure) log(app, "info", `Rounds reach the standby on ${link.member.name} again`);
      this.#failure = undefined;
    } catch (error) {
      this.#noteFailure(link, error, { barrier, hasBegun });
    }
    if (hasBegun && options && !link.isUnwritable) {
      this.#schedule.noteRound(startedAt, clock.now(), round?.pausedMs, options.maxLossMs);
    } else this.#schedule.retryAt(clock.now() + DEPLOY_TICK_MS);
    this.#events.ended();
    return round !== undefined;
  }

  #noteFailure(
    link: StandbyLink,
    error: unknown,
    attempt: Pick<RoundFailure, "barrier" | "hasBegun">,
  ): void {
    const { app, log, over } = this.#context;
    if (link !== this.#link || over.aborted) return;
    const reason = `a round to ${link.member.name} failed: ${diskMessageOf(error)}`;
    const message = firstWords(reason.replace(/\s+/g, " "), ROUND_ERROR_CHARACTERS);
    if (message !== this.#failure?.message) {
      log(app, "warning", `The standby is falling behind: ${message}`);
    }
    const isRemote = error instanceof ClusterError && !(error instanceof CannotRun);
    this.#failure = { ...attempt, message, ...isRemote && { isRemote } };
  }

  /** Gives up the lease when the programs have stopped. Returns `false` if the handover ended. */
  async #releaseOnceStopped({ volumes, barrier }: StandbyRecord): Promise<boolean> {
    const { app, node, useOf, over } = this.#context;
    const giveUpAt = node.ports.clock.now() + HANDOVER_COMMAND_MS;
    while (!over.aborted && this.#heldStandby()?.barrier === barrier) {
      const uses = Object.keys(volumes).flatMap((name) => useOf({ app, name }) ?? []);
      if (uses.length === 0 && this.#fence.isEmpty) {
        this.#events.giveUpLease(barrier);
        this.#releasedBarrier = barrier;
        return true;
      }
      if (uses.includes("commands") && node.ports.clock.now() >= giveUpAt) {
        throw new Error("a command or cron run is using the volumes");
      }
      await sleep(node.ports.clock, HANDOVER_POLL_MS, over);
    }
    return false;
  }
}
