/**
 * Decides when the holder (the member that has the volumes) sends a *round*, a copy of their files,
 * to the standby. It does so regularly, and at once when the master raises the record's `barrier`,
 * as in a *handover*, in which the two members swap roles.
 */
import {
  CannotRun,
  ClusterError,
  diskMessageOf,
  firstWords,
  type Millis,
  type ProcessFence,
  Semaphore,
  sleep,
} from "../../../../base/core/mod.ts";
import { standbyOptionsOf } from "../../config/mod.ts";
import { nextEvent } from "../../dependencies.ts";
import { DEPLOY_TICK_MS, ROUND_ERROR_CHARACTERS } from "../../limits.ts";
import type { StandbyRecord } from "../../records.ts";
import { STAGED_ROUND } from "../../volumes/mod.ts";
import {
  HANDOVER_COMMAND_MS,
  HANDOVER_POLL_MS,
  ROUND_INTERVAL_MS,
  ROUND_REST_FACTOR,
} from "../limits.ts";
import { type HolderReport, type RoundFailure, UNWRITABLE } from "../messages.ts";
import { generationOf, markersOf } from "../rules/mod.ts";
import type { AppContext } from "./dependencies.ts";
import type { LocalCopies } from "./local_copies.ts";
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
  /** The last round that had changes, and the file that took longest in it or in the next. */
  lastRound: { durationMs: Millis; slowest?: { path: string; bytes: number } } | undefined;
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
  #dueAt: Millis = 0;
  #lastDurationMs: Millis = 0;

  constructor(context: AppContext, copies: LocalCopies, fence: ProcessFence, events: RoundEvents) {
    this.#context = context;
    this.#copies = copies;
    this.#fence = fence;
    this.#events = events;
    this.#followRecord();
    this.#compared = Promise.resolve(this.#link?.compare()).catch(() => {});
  }

  /** What the master needs to know of the files and their rounds. */
  async status(): Promise<Pick<HolderReport, "round" | "failure" | "loss">> {
    await this.#compared;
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
  flush(): Promise<void> {
    return this.#turn.run(() => this.#attempt());
  }

  /** Resolves once the standby has every change from before the call. Callers share rounds. */
  catchUp(): Promise<void> {
    return this.#awaited ??= this.#turn.run(async () => {
      this.#awaited = undefined;
      const { clock } = this.#context.node.ports;
      const before = this.#link?.confirmed()?.number;
      const startedAt = clock.now();
      await this.#attempt();
      const hasSent = this.#link?.confirmed()?.number !== before && this.#failure === undefined;
      if (!hasSent) throw new Error(this.#failure?.message ?? "there is no standby");
      this.lastRound = { durationMs: clock.now() - startedAt };
    });
  }

  /** Sends the rounds that are due, until `context.over` aborts. */
  async run(): Promise<void> {
    const { node: { ports: { clock } }, onAssigned, over } = this.#context;
    const unsubscribe = onAssigned.subscribe(() => this.#followRecord());
    await this.#compared;
    while (!over.aborted) {
      if (this.#isDue()) await this.flush();
      else {
        const dueInMs = this.#dueAt - clock.now();
        await nextEvent(clock, onAssigned, dueInMs > 0 ? dueInMs : DEPLOY_TICK_MS, over);
      }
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
      new StandbyLink(this.#context, this.#fence, standby.member, standby.volumes);
    if (isHandedOver) this.#link?.startFromHandover();
    // If the holder's temporary copies cannot be deleted, the next assignment tries again.
    this.#turn.run(async () => {
      await old?.close();
      if (this.#link === undefined) await disk.delete({ app, name: STAGED_ROUND });
    }).catch(() => {});
  }

  #isDue(): boolean {
    const standby = this.#heldStandby();
    if (standby === undefined || this.#link === undefined) return false;
    if (standby.barrier !== this.#triedBarrier) return true;
    return standby.handover?.step !== "stop" && this.#context.node.ports.clock.now() >= this.#dueAt;
  }

  async #isMissing({ volumes }: StandbyRecord): Promise<boolean> {
    const { app, volumes: { disk } } = this.#context;
    for (const [name, { id }] of Object.entries(volumes)) {
      if ((await disk.find({ app, name }))?.marker?.id !== id) return true;
    }
    return false;
  }

  /** Sends one round, and records how it went. It never rejects. */
  async #attempt(): Promise<void> {
    const { app, node: { ports: { clock } }, assignment, log, over } = this.#context;
    const standby = this.#heldStandby();
    const link = this.#link;
    if (standby === undefined || link === undefined) return;
    const { barrier, handover } = standby;
    const options = standbyOptionsOf(assignment().run?.release.application);
    const startedAt = clock.now();
    this.#triedBarrier = barrier;
    let hasBegun = false;
    try {
      if (options === undefined) throw new Error("the application is not running");
      await this.#copies.settle();
      if (handover?.step === "stop" && !await this.#releaseOnceStopped(standby)) return;
      await link.compare();
      await link.verify();
      hasBegun = true;
      await link.send(barrier, options.pauseMs);
      if (this.#failure) log(app, "info", `Rounds reach the standby on ${link.member.name} again`);
      this.#failure = undefined;
    } catch (error) {
      if (link !== this.#link || over.aborted) return;
      const reason = `a round to ${link.member.name} failed: ${diskMessageOf(error)}`;
      const message = firstWords(reason.replace(/\s+/g, " "), ROUND_ERROR_CHARACTERS);
      if (message !== this.#failure?.message) {
        log(app, "warning", `The standby is falling behind: ${message}`);
      }
      const isRemote = error instanceof ClusterError && !(error instanceof CannotRun);
      this.#failure = { barrier, message, hasBegun, ...isRemote && { isRemote } };
    } finally {
      this.#dueAt = hasBegun && options && !link.isUnwritable
        ? this.#scheduleAfter(startedAt, options.maxLossMs)
        : clock.now() + DEPLOY_TICK_MS;
      this.#events.ended();
    }
  }

  /** Returns when the next round is due. One long round, like the first, does not delay it. */
  #scheduleAfter(startedAt: Millis, maxLossMs: Millis): Millis {
    const durationMs = this.#context.node.ports.clock.now() - startedAt;
    const usualMs = Math.min(durationMs, this.#lastDurationMs);
    this.#lastDurationMs = durationMs;
    // Slow rounds are spaced out, but not so far that the standby falls behind `maxLossMs`.
    const restedMs = Math.min(ROUND_REST_FACTOR * usualMs, maxLossMs / 3);
    return startedAt + Math.max(ROUND_INTERVAL_MS, restedMs);
  }

  /** Gives up the lease when the programs have stopped. Returns `false` if the handover ended. */
  async #releaseOnceStopped({ volumes, barrier }: StandbyRecord): Promise<boolean> {
    const { app, node, useOf, over } = this.#context;
    const giveUpAt = node.ports.clock.now() + HANDOVER_COMMAND_MS;
    while (!over.aborted && this.#heldStandby()?.barrier === barrier) {
      const uses = Object.keys(volumes).flatMap((name) => useOf({ app, name }) ?? []);
      if (uses.length === 0 && this.#fence.isEmpty) {
        this.#events.giveUpLease(barrier);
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
