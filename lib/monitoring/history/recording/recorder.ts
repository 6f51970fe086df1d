/**
 * Records this member's part of the console's history: its *figures* (metrics for each minute, or
 * *step*), and its *marks* (events such as a deploy or an outage).
 */
import {
  type FileSystem,
  isLive,
  type Metric,
  type Millis,
  type Timer,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { NodeEvent } from "../../../base/wire/mod.ts";
import { loadUsageMeter } from "../../metrics/mod.ts";
import {
  HISTORY_STOP_MS,
  IDLE_USAGE_MS,
  MARK_COPIES,
  OUTAGE_CHECK_MS,
  SHARE_MARK_MS,
} from "../limits.ts";
import type { Mark } from "../mark.ts";
import { type Range, RANGES, startOf } from "../series.ts";
import { type HistoryReply, MARK_SERVICE } from "../services.ts";
import { HistoryFile } from "./history_file.ts";
import { MarkWatch, memberMark, outageMark } from "./mark_watch.ts";
import { Sampler } from "./sampler.ts";
import type { HistorySources } from "./sources.ts";

const STEP_MS = RANGES["3h"].stepMs;

/** The time since the figures were last recorded. */
interface Interval {
  /** Its start, on the wall clock and on the monotonic one. */
  readonly from: number;
  readonly startedAt: Millis;
  /** The highest counts of what was down in it. */
  readonly outages: Record<string, number>;
}

/** Checks for outages every few seconds, and records this member's figures once a minute. */
export class Recorder {
  readonly #node: HostNode;
  readonly #sources: HistorySources;
  readonly #file: HistoryFile;
  readonly #watch: MarkWatch;
  readonly #sampler = new Sampler();
  readonly #stopListening: () => void;
  #meter: ReturnType<typeof loadUsageMeter> | undefined;
  /** The last measurement of CPU and memory, which is recorded again until there is a new one. */
  #usage: readonly Metric[] = [];
  #measuredAt: Millis;
  #interval: Interval;
  #refreshing: Promise<void> | undefined;
  #timer: Timer | undefined;
  /** Whether `#timer` skips the checks until the next step, because there is nothing to watch. */
  #isSleeping = false;
  #isStopPlanned = false;

  /** Starts recording. */
  constructor(node: HostNode, sources: HistorySources, files: FileSystem, directory: string) {
    this.#node = node;
    this.#sources = sources;
    this.#file = new HistoryFile(files, directory);
    this.#watch = new MarkWatch(node.self.name, sources, (mark) => this.#mark(mark));
    this.#interval = this.#newInterval();
    this.#measuredAt = this.#interval.startedAt;
    this.#stopListening = node.events.listen((event) => this.#handleEvent(event));
    sources.health.onOutage.subscribe((change) => this.share(outageMark(change)));
    this.#markRestart().catch(() => {});
    this.#schedule(false);
  }

  /** @internal Answers with the `steps` of a subject, or without one with the `marks`. */
  async answer(
    range: Range,
    subject: string | undefined,
    signal: AbortSignal,
  ): Promise<HistoryReply> {
    const start = startOf(range, this.#time);
    if (subject === undefined) {
      this.#watch.readRecords();
      return { marks: (await this.#file.marks()).filter(({ time }) => time >= start) };
    }
    await (this.#refreshing ??= this.#refresh().finally(() => this.#refreshing = undefined));
    const steps = await this.#file.steps(range, subject, signal);
    return { steps: steps.filter(([time]) => time >= start) };
  }

  /** Records a mark, and sends it to other voting members, to outlive this one. */
  share(mark: Mark): void {
    const { consensus, membership, rpc } = this.#sources;
    this.#mark(mark);
    const others = membership.members().filter(({ id, state }) =>
      id !== this.#node.id && state === "alive" && consensus.electorate.mayVote(id)
    );
    for (const { id } of others.slice(0, MARK_COPIES)) {
      MARK_SERVICE.call(
        mark,
        (service, body) => rpc.client.call(id, { service, body, timeoutMs: SHARE_MARK_MS }),
      ).catch(() => {});
    }
  }

  /**
   * Records a mark that another member has shared, unless that member may not vote (is untrusted).
   */
  accept(mark: Mark, from: string): void {
    if (this.#sources.consensus.electorate.mayVote(from)) this.#mark(mark);
  }

  /** Begins a planned stop. Records now, since the programs' counters are lost when they stop. */
  drain(): void {
    this.#isStopPlanned = true;
    this.#record();
  }

  /** Records the current interval, and begins the next. */
  #record(): void {
    if (this.#node.phase === "stopped") return;
    const { consensus, stats, workers, disk, queues } = this.#sources;
    const parts = [consensus, stats, workers, disk, ...consensus.isLeading ? [queues] : []];
    const metrics = [...this.#usage, ...parts.flatMap((part) => [...part.metrics?.() ?? []])];
    const { from, outages } = this.#interval;
    // The duration is capped, so that a time in which the process was suspended shows as a gap.
    const durationMs = Math.round(Math.min(this.#elapsedMs, STEP_MS + OUTAGE_CHECK_MS));
    this.#interval = this.#newInterval();
    const figures = this.#sampler.sample(this.#node.self.name, metrics, outages);
    this.#file.addFigures(from, durationMs, figures);
  }

  /** Marks the stop, and waits a moment for the disk. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#stopListening();
    const change = this.#isStopPlanned ? "stopped" : "down";
    this.#file.addMark(memberMark(this.#node.self.name, change, this.#time));
    const overdue = Promise.withResolvers<void>();
    const deadline = this.#node.ports.clock.setTimer(HISTORY_STOP_MS, overdue.resolve);
    await Promise.race([this.#file.settled(), overdue.promise]);
    deadline.cancel();
  }

  get #time(): number {
    return Math.floor(this.#node.ports.clock.wallTime());
  }

  get #elapsedMs(): Millis {
    return this.#node.ports.clock.now() - this.#interval.startedAt;
  }

  #newInterval(): Interval {
    const outages = this.#watch.counts();
    return { from: this.#time, startedAt: this.#node.ports.clock.now(), outages };
  }

  #mark(mark: Mark): void {
    const isRecent = mark.time >= startOf("7d", this.#time);
    if (isRecent && this.#node.phase !== "stopped") this.#file.addMark(mark);
  }

  /** A member marks its own absence too, because no other may have been up to see it. */
  async #markRestart(): Promise<void> {
    const { self: { name }, store } = this.#node;
    const now = this.#time;
    const last = await this.#file.lastRecorded(now);
    if (last === 0) return;
    if (store.followsCrash) this.#mark(memberMark(name, "down", last));
    this.#mark(memberMark(name, "back", now));
  }

  #handleEvent(event: NodeEvent): void {
    if (event.event !== "member" && event.event !== "master" && event.event !== "program") return;
    this.#watch.hear(event, this.#time);
    if (event.event === "member" && !isLive(event.member.state)) this.#countOutages();
    if (!this.#isSleeping) return;
    this.#timer?.cancel();
    this.#schedule(false);
  }

  /**
   * Whether there is a master and no program, and so no outage to check for. An event wakes the
   * recorder when that changes.
   */
  #isIdle(): boolean {
    const { consensus, workers, apps } = this.#sources;
    return consensus.leader !== undefined && !this.#watch.hasOutages &&
      apps.records.size === 0 && !workers.processGroups?.().length;
  }

  #schedule(isIdle: boolean): void {
    if (this.#node.phase === "stopped") return;
    this.#isSleeping = isIdle;
    const delayMs = isIdle ? STEP_MS - this.#time % STEP_MS : OUTAGE_CHECK_MS;
    this.#timer = this.#node.ports.clock.setTimer(delayMs, () => {
      this.#isSleeping = false;
      // A failure costs one sample, and must not end the node.
      void this.#tick().catch(() => {}).then(() => this.#schedule(this.#isIdle()));
    });
  }

  async #tick(): Promise<void> {
    if (this.#node.phase === "member") this.#watch.checkOutages(this.#time);
    this.#watch.readRecords();
    if (this.#watch.hasOutages) this.#countOutages();
    if (this.#isUsageDue()) await this.#measureUsage();
    if (Math.floor(this.#time / STEP_MS) !== Math.floor(this.#interval.from / STEP_MS)) {
      this.#record();
    }
  }

  #countOutages(): void {
    const { outages } = this.#interval;
    for (const [field, count] of Object.entries(this.#watch.counts())) {
      outages[field] = Math.max(outages[field] ?? 0, count);
    }
  }

  /** Brings the current step up to date for a reader, who may be watching a deploy. */
  async #refresh(): Promise<void> {
    if (this.#elapsedMs < OUTAGE_CHECK_MS) return;
    await this.#measureUsage();
    this.#record();
  }

  #isUsageDue(): boolean {
    const ageMs = this.#node.ports.clock.now() - this.#measuredAt;
    if (ageMs < STEP_MS) return false;
    const hasWorkers = Boolean(this.#sources.workers.processGroups?.().length);
    const hadWorkers = this.#usage.some(([, , labels]) => labels?.["program"] !== undefined);
    return hasWorkers || hadWorkers || this.#usage.length === 0 || ageMs >= IDLE_USAGE_MS;
  }

  async #measureUsage(): Promise<void> {
    const { ports } = this.#node;
    this.#measuredAt = ports.clock.now();
    const measure = await (this.#meter ??= loadUsageMeter(ports, 2 * IDLE_USAGE_MS));
    this.#usage = await measure(new Map(this.#sources.workers.processGroups?.()));
  }
}
