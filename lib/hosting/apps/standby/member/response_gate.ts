/**
 * Output commit, for a standby with `wait`: the *holder* (the member with the volumes) holds each
 * response until a *round* (one transfer of the changes) has reached the standby. If rounds fail or
 * are late, the phase goes from `in-sync` to `leaving`, and to `behind` once the master has
 * recorded that. Responses then wait only for the local disk, until quick rounds lead through
 * `holding` to `in-sync` again. `../rules/holder_sync.ts` decides the phases.
 */
import { ClusterError, firstWords, type Millis } from "../../../../base/core/mod.ts";
import { type Application, standbyOptionsOf } from "../../config/mod.ts";
import { nextEvent } from "../../dependencies.ts";
import { DEPLOY_TICK_MS, ROUND_ERROR_CHARACTERS } from "../../limits.ts";
import {
  HOLD_MS,
  QUICK_ROUND_MS,
  SLOW_FILE_MS,
  SLOW_HOLD_MS,
  STALLED_HOLD_MS,
  STALLS,
  STALLS_MS,
} from "../limits.ts";
import type { HolderReport } from "../messages.ts";
import {
  afterGrant,
  afterRound,
  beginSync,
  canSync,
  generationOf,
  type HolderSync,
  isHolding,
  leaveSync,
  wantsRound,
} from "../rules/mod.ts";
import type { AppContext } from "./dependencies.ts";
import type { HolderLease } from "./holder_lease.ts";
import type { OutgoingRounds } from "./outgoing_rounds.ts";

/** The gate's part of a report, and what to call if the master grants the lease for it. */
interface SyncReport {
  readonly fields: Pick<HolderReport, "isInSync" | "slowFile">;
  granted(): void;
}

/** The held responses of one application. */
export class ResponseGate {
  readonly #context: AppContext;
  readonly #rounds: OutgoingRounds;
  readonly #lease: HolderLease;
  readonly #reportSoon: () => void;
  readonly #held = new Set<PromiseWithResolvers<boolean>>();
  #sync: HolderSync = beginSync(false, 0);
  /** The standby and the generation that `#sync` is about. */
  #standbyKey: string | undefined;
  /** What the last report said of the rounds. */
  #reported: Pick<HolderReport, "round" | "failure"> = {};
  /** The end times of the latest *stalls*: long waits for a large file. */
  #stalls: Millis[] = [];
  /** The next sync of the holder's disk, while responses wait for its start, and the latest. */
  #nextFlush: Promise<void> | undefined;
  #lastFlush: Promise<unknown> = Promise.resolve();
  #slow: { readonly file: NonNullable<HolderReport["slowFile"]>; readonly at: Millis } | undefined;

  constructor(
    context: AppContext,
    rounds: OutgoingRounds,
    lease: HolderLease,
    reportSoon: () => void,
  ) {
    this.#context = context;
    this.#rounds = rounds;
    this.#lease = lease;
    this.#reportSoon = reportSoon;
  }

  /** Resolves when a response may go to its client: see `MemberStandbys.awaitStandby`. */
  async pass(): Promise<void> {
    const { node: { ports: { clock } }, over } = this.#context;
    if (over.aborted) throw this.#refusal();
    this.#follow();
    if (!this.#isUsed) return;
    if (this.#sync.phase === "behind") return await this.#flush();
    // A round may be late because the disk is slow, and the response should not wait for it twice.
    let flushed: Promise<void> | undefined;
    const late = clock.setTimer(SLOW_HOLD_MS, () => flushed = this.#flush());
    const isCopied = await this.#awaitRound().finally(() => late.cancel());
    if (!isCopied) await (flushed ?? this.#flush());
  }

  /** Returns its part of a report to the master. `status` is the part about the rounds. */
  report(status: Pick<HolderReport, "round" | "failure">): SyncReport | undefined {
    const { clock } = this.#context.node.ports;
    this.#follow();
    // The standby has lost a round, as when its disk was restored.
    if ((status.round?.number ?? 0) < (this.#reported.round?.number ?? 0)) this.#leave();
    this.#reported = status;
    // A master of 0.8.0 would refuse these fields, but it has no release that waits.
    if (!this.#isUsed) return undefined;
    const sync = this.#sync;
    const { file: slowFile, at = -Infinity } = this.#slow ?? {};
    const fields = {
      ...sync.phase === "in-sync" && { isInSync: true },
      ...sync.phase === "leaving" && { isInSync: false },
      ...slowFile && clock.now() - at < SLOW_FILE_MS && { slowFile },
    };
    const granted = () => {
      this.#sync = afterGrant(this.#sync, sync);
      if (this.#sync.phase === "behind") this.#held.forEach(({ resolve }) => resolve(false));
    };
    return { fields, granted };
  }

  /** Brings the standby back in sync whenever it can, until `context.over` aborts. */
  async run(): Promise<void> {
    const { node: { ports: { clock } }, onAssigned, over } = this.#context;
    const refuse = () => this.#held.forEach(({ reject }) => reject(this.#refusal()));
    let trial: Promise<void> | undefined;
    while (!over.aborted) {
      this.#follow();
      if (this.#sync.phase === "leaving" && this.#lease.leftMs === 0) refuse();
      trial ??= this.#tryRounds().finally(() => trial = undefined);
      await nextEvent(clock, onAssigned, DEPLOY_TICK_MS, over);
    }
    refuse();
  }

  /** Resolves with `true` after a round, or with `false` once the standby is recorded as behind. */
  async #awaitRound(): Promise<boolean> {
    const { clock } = this.#context.node.ports;
    const startedAt = clock.now();
    const response = Promise.withResolvers<boolean>();
    const giveUp = () => this.#held.has(response) && this.#leave();
    const limit = clock.setTimer(HOLD_MS, giveUp);
    this.#held.add(response);
    this.#rounds.catchUp().then(() => response.resolve(true), giveUp);
    try {
      return await response.promise;
    } finally {
      limit.cancel();
      this.#held.delete(response);
      if (this.#noteWait(startedAt)) this.#countStall(startedAt);
    }
  }

  /**
   * Syncs the local disk, which without a round has the only copy of a write. It cannot sync single
   * files, since changes are tracked only for a standby that answers.
   */
  #flush(): Promise<void> {
    const { app, volumes: { disk } } = this.#context;
    this.#nextFlush ??= this.#lastFlush.then(() => {
      this.#nextFlush = undefined;
      return disk.flush(app);
    });
    this.#lastFlush = this.#nextFlush.catch(() => {});
    return this.#nextFlush;
  }

  /** Sends the rounds that lead from `behind` to `in-sync`. */
  async #tryRounds(): Promise<void> {
    const { clock } = this.#context.node.ports;
    while (wantsRound(this.#sync, clock.now()) && this.#mayTry()) {
      const asked = this.#sync;
      const startedAt = clock.now();
      const isConfirmed = await this.#rounds.catchUp().then(() => true, () => false);
      this.#follow();
      if (!isConfirmed) return;
      const isQuick = !this.#noteWait(startedAt) && clock.now() - startedAt < QUICK_ROUND_MS;
      this.#sync = afterRound(this.#sync, asked, isQuick, clock.now());
      if (this.#sync.phase === "in-sync") this.#reportSoon();
    }
  }

  #mayTry(): boolean {
    const { standby } = this.#context.assignment();
    return standby?.hasRound === true && standby.handover?.step !== "stop" && this.#canSync() &&
      this.#reported.failure === undefined;
  }

  /** Starts over for another standby or generation, and stops holding if a release cannot sync. */
  #follow(): void {
    const { node: { ports: { clock } }, assignment } = this.#context;
    const { member, volumes = {}, isInSync = false } = assignment().standby ?? {};
    const key = `${member?.id} ${generationOf(volumes)}`;
    if (key !== this.#standbyKey) {
      this.#standbyKey = key;
      this.#reported = {};
      // A held response may have given up on its round, and then only `leaving` releases it.
      this.#sync = beginSync(isInSync && this.#held.size === 0, clock.now());
    }
    if (isHolding(this.#sync) && !this.#canSync()) this.#leave();
  }

  #leave(): void {
    this.#stalls = [];
    this.#sync = leaveSync(this.#sync, this.#context.node.ports.clock.now());
    this.#reportSoon();
  }

  #canSync(): boolean {
    const { standby } = this.#context.assignment();
    return standby?.holder.id === this.#context.node.id &&
      this.#releases().every((application) => canSync(standby, application));
  }

  /** Whether a release here has `wait`. */
  get #isUsed(): boolean {
    return this.#releases().some((application) => standbyOptionsOf(application)?.wait);
  }

  /** The releases that have workers here, or are about to. */
  #releases(): Application[] {
    const { assignment, releases } = this.#context;
    return releases().concat(assignment().run?.release.application ?? []);
  }

  /** Remembers the large file that has made a wait long, and returns whether that was a stall. */
  #noteWait(startedAt: Millis): boolean {
    const at = this.#context.node.ports.clock.now();
    const slowest = this.#rounds.largest;
    if (slowest === undefined || at - startedAt < SLOW_HOLD_MS) return false;
    const path = firstWords(slowest.path, ROUND_ERROR_CHARACTERS);
    this.#slow = { file: { path, bytes: slowest.bytes }, at };
    return at - startedAt >= STALLED_HOLD_MS;
  }

  /** Responses that overlap share their rounds, so they count as one stall. */
  #countStall(startedAt: Millis): void {
    if (startedAt < (this.#stalls.at(-1) ?? 0)) return;
    this.#stalls = this.#stalls.filter((endedAt) => startedAt - endedAt < STALLS_MS);
    this.#stalls.push(this.#context.node.ports.clock.now());
    if (this.#stalls.length >= STALLS) this.#leave();
  }

  #refusal(): ClusterError {
    const { app, node } = this.#context;
    return new ClusterError("NOT_READY", `${node.self.name} has lost the lease of ${app}`);
  }
}
