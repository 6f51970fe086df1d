import { type Clock, LatencyHistogram, type Millis, type NodeId } from "../../core/mod.ts";
import {
  type MemberMetrics,
  type MemberView,
  type MetricSample,
  readMemberMetrics,
  readMembersView,
} from "../../wire/mod.ts";
import { askEach, type SurveyAccess } from "./asked_members.ts";
import { type ClusterHealth, clusterHealth, timeOfView } from "./cluster_health.ts";
import { ROUND_TRIP_MEMBERS } from "./limits.ts";
import { type QueueNumbers, queueNumbers } from "./queue_numbers.ts";

/**
 * What a member does, or all of them together. Rates are of the time since the last look; at the
 * first look they are of the last ten seconds. What a member does not tell is `null`.
 */
export interface MemberNumbers {
  /** Calls that it served a second. */
  readonly callsPerSecond: number;
  /** Those of them that failed. */
  readonly failuresPerSecond: number;
  /**
   * Half of the calls since the last look took no longer; `null` without any. At the first look: of
   * all calls since it started.
   */
  readonly p50Ms: Millis | null;
  /** 99 of 100 of them took no longer. */
  readonly p99Ms: Millis | null;
  /** Calls that run. */
  readonly running: number;
  /** Calls that wait to be started. */
  readonly waiting: number;
  /**
   * Half of the changes of the state took no longer to be agreed on: those since the last look, or
   * all before when there were none. `null` but for the master.
   */
  readonly commitMs: Millis | null;
  /** The last entry of the log that its copy of the state has; `null` without a copy. */
  readonly appliedIndex: number | null;
  /** Entries that the master has and it lacks; `null` without a copy. */
  readonly lag: number | null;
  /** How late it came to what was due, in the last ten seconds; `null` when first asked. */
  readonly loopLagMs: Millis | null;
  /** Memory of its process. */
  readonly residentBytes: number | null;
  /** The share of one core that its process takes: 1 is all of it. `null` at the first look. */
  readonly cpu: number | null;
  /** Its programs whose workers end again and again; of all: nothing. */
  readonly crashLooping: readonly string[];
  /**
   * How long its probes of other members take, by their names; of all, and of more than 24 members:
   * nothing.
   */
  readonly roundTripsMs: Readonly<Record<string, Millis>>;
  /** Open links. */
  readonly links: number;
  /**
   * Since it last heard from the master whom a secured cluster lets in; of all: the longest. `null`
   * in a plain cluster.
   */
  readonly policyAgeMs: Millis | null;
  /** Since it started; of all: the longest. */
  readonly uptimeMs: Millis;
  /** The version that it runs; of all: each that there is, with commas. */
  readonly version: string | null;
}

/** A member with its numbers. */
export interface NumberedMember {
  /** As the asked member sees it. */
  readonly member: MemberView;
  /** `null` when it is gone, does not answer, or is of a version that does not count. */
  readonly numbers: MemberNumbers | null;
  /** Why it did not answer; `null` when it did, or was not asked. */
  readonly error: string | null;
}

/** A cluster with its numbers: what `top`, `status --cluster` and the status page show. */
export interface NumbersView {
  /** When they were asked for, in ISO 8601. */
  readonly time: string;
  /** How the cluster is. */
  readonly health: ClusterHealth;
  /** The master, unless there is none. */
  readonly master: NodeId | null;
  /** The master's term. */
  readonly term: number;
  /** All members together. */
  readonly totals: MemberNumbers;
  /** In the order in which they joined. */
  readonly members: readonly NumberedMember[];
  /** The fullest first; absent if the master reports none. */
  readonly queues?: readonly QueueNumbers[];
  /** Subscribers that have lost events, the worst first; absent if there are none. */
  readonly losses?: readonly { member: string; subscriber: string; lost: number }[];
}

/** Looks at the numbers of a whole cluster again and again, and makes rates of what is counted. */
export class ClusterNumbers {
  readonly #clock: Clock;
  /** What each member had counted at the last look. */
  #before: ReadonlyMap<NodeId, Reading> = new Map();

  /** Has not looked yet. */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The raw metrics of a member at the last look. */
  samplesOf(member: NodeId): readonly MetricSample[] {
    return this.#before.get(member)?.metrics.samples ?? [];
  }

  /**
   * Asks the members now: all that live, so many at once.
   *
   * @throws {ClusterError} when the member does not answer through which they are asked.
   */
  async look(access: SurveyAccess): Promise<NumbersView> {
    const view = readMembersView(await access.ask({ type: "members" }));
    const living = view.members.filter(({ state }) => state === "alive" || state === "suspect");
    const { answers, silent } = await askEach(access, living, async ({ id: node }, timeoutMs) => {
      const question = { service: "muster.metrics", node, body: null, timeoutMs };
      return new Reading(readMemberMetrics(await access.client.call(question)));
    });
    const readings = new Map(answers.map(({ member, answer }) => [member.id, answer]));
    const errors = new Map(silent.map(({ member, error }) => [member.id, error.message]));
    const lags = view.master === null ? undefined : readings.get(view.master)?.lags;
    const before = this.#before;
    this.#before = readings;
    const members = view.members.map((member): NumberedMember => {
      const reading = readings.get(member.id);
      const lag = member.id === view.master ? 0 : lags?.get(member.name) ?? null;
      const numbers = reading === undefined ? null : {
        ...reading.since(before.get(member.id)),
        ...living.length > ROUND_TRIP_MEMBERS ? { roundTripsMs: {} } : {},
        lag: reading.appliedIndex === null ? null : lag,
      };
      return { member, numbers, error: errors.get(member.id) ?? null };
    });
    const queues = view.master === null
      ? []
      : queueNumbers(readings.get(view.master)?.metrics, before.get(view.master)?.metrics);
    const losses = answers.flatMap(({ member, answer }) =>
      answer.of("muster_subscriber_lost_events").map(({ labels, value }) => ({
        member: member.name,
        subscriber: String(labels["subscriber"]),
        lost: Number(value),
      }))
    ).sort((a, b) => b.lost - a.lost);
    const wallTime = this.#clock.wallTime();
    return {
      time: new Date(wallTime).toISOString(),
      health: clusterHealth(view, timeOfView(view, wallTime)),
      master: view.master,
      term: view.term,
      totals: totalsOf(members, readings, before),
      members,
      ...queues.length > 0 && { queues },
      ...losses.length > 0 && { losses },
    };
  }
}

/** What one member had counted at one look. */
class Reading {
  /** Entries that others lack, by their names, as the master says. */
  readonly lags: ReadonlyMap<string, number>;
  readonly appliedIndex: number | null;
  /** How long all its calls took. */
  readonly calls = new LatencyHistogram();
  readonly commits = new LatencyHistogram();
  readonly metrics: MemberMetrics;

  constructor(metrics: MemberMetrics) {
    this.metrics = metrics;
    this.appliedIndex = this.first("muster_applied_index");
    this.lags = new Map(
      this.of("muster_follower_lag_entries")
        .map(({ labels, value }) => [String(labels["name"]), Number(value)]),
    );
    for (const { value } of this.of("muster_call_seconds")) {
      if (typeof value !== "number") this.calls.merge(value.counts);
    }
    for (const { value } of this.of("muster_commit_seconds")) {
      if (typeof value !== "number") this.commits.merge(value.counts);
    }
  }

  /** The calls since then, or all. */
  callsSince(before: Reading | undefined): LatencyHistogram {
    return difference(this.calls, this.#follows(before) ? before.calls : undefined);
  }

  /** What the member did since then, or lately. */
  since(before: Reading | undefined): Omit<MemberNumbers, "lag"> {
    const { uptimeMs, version } = this.metrics;
    const last = this.#follows(before) ? before : undefined;
    const elapsedMs = uptimeMs - (last?.metrics.uptimeMs ?? 0);
    const isFailed = ({ outcome }: MetricSample["labels"]) => outcome !== "ok";
    const rate = (name: string, lately: string, isMeant?: typeof isFailed) =>
      last === undefined
        ? this.sum(lately, isMeant)
        : Math.max(0, this.sum(name, isMeant) - last.sum(name, isMeant)) * 1_000 / elapsedMs;
    const calls = this.callsSince(before);
    const commits = difference(this.commits, last?.commits);
    const isMaster = this.first("muster_is_master") === 1;
    const [cpu, cpuBefore] = [this, last].map((each) => each?.first("process_cpu_seconds_total"));
    const lag = this.first("muster_loop_lag_seconds");
    const policyAge = this.first("muster_policy_age_seconds");
    return {
      callsPerSecond: rate("muster_calls_total", "muster_calls_per_second"),
      failuresPerSecond: rate("muster_calls_total", "muster_calls_per_second", isFailed),
      p50Ms: calls.quantile(0.5) ?? null,
      p99Ms: calls.quantile(0.99) ?? null,
      running: this.sum("muster_calls_in_flight", ({ state }) => state !== "waiting"),
      waiting: this.sum("muster_calls_in_flight", ({ state }) => state === "waiting"),
      commitMs: isMaster ? commits.quantile(0.5) ?? this.commits.quantile(0.5) ?? null : null,
      appliedIndex: this.appliedIndex,
      loopLagMs: lag === null ? null : lag * 1_000,
      residentBytes: this.first("process_resident_memory_bytes"),
      cpu: typeof cpu === "number" && typeof cpuBefore === "number"
        ? Math.max(0, cpu - cpuBefore) * 1_000 / elapsedMs
        : null,
      crashLooping: this.of("muster_program_crash_looping")
        .filter(({ value }) => value === 1)
        .map(({ labels }) => String(labels["program"])),
      roundTripsMs: Object.fromEntries(
        this.of("muster_round_trip_seconds")
          .map(({ labels, value }) => [String(labels["name"]), Number(value) * 1_000]),
      ),
      links: this.sum("muster_links"),
      policyAgeMs: policyAge === null ? null : policyAge * 1_000,
      uptimeMs,
      version,
    };
  }

  /** Whether the same process had told that, some time before. */
  #follows(before: Reading | undefined): before is Reading {
    return before !== undefined && before.metrics.uptimeMs < this.metrics.uptimeMs;
  }

  of(name: string): MetricSample[] {
    return this.metrics.samples.filter((sample) => sample.name === name);
  }

  first(name: string): number | null {
    const value = this.of(name)[0]?.value;
    return typeof value === "number" ? value : null;
  }

  sum(name: string, isMeant: (labels: MetricSample["labels"]) => boolean = () => true): number {
    return this.of(name).filter(({ labels }) => isMeant(labels))
      .reduce((sum, { value }) => typeof value === "number" ? sum + value : sum, 0);
  }
}

/** What was counted since an earlier count. */
function difference(now: LatencyHistogram, before?: LatencyHistogram): LatencyHistogram {
  const known = new Map(before?.toJSON());
  const left = new LatencyHistogram();
  left.merge(now.toJSON().map(([bucket, count]) => [bucket, count - (known.get(bucket) ?? 0)]));
  return left;
}

function totalsOf(
  members: readonly NumberedMember[],
  readings: ReadonlyMap<NodeId, Reading>,
  before: ReadonlyMap<NodeId, Reading>,
): MemberNumbers {
  const all = members.flatMap(({ numbers }) => numbers === null ? [] : [numbers]);
  const calls = new LatencyHistogram();
  for (const [id, reading] of readings) calls.merge(reading.callsSince(before.get(id)).toJSON());
  const told = (of: (each: MemberNumbers) => number | null) =>
    all.map(of).filter((value) => value !== null);
  const sum = (of: (each: MemberNumbers) => number | null) =>
    told(of).reduce((total, value) => total + value, 0);
  const sumOrNull = (of: (each: MemberNumbers) => number | null) =>
    told(of).length === 0 ? null : sum(of);
  const most = (of: (each: MemberNumbers) => number | null) =>
    told(of).reduce<number | null>((top, value) => Math.max(top ?? value, value), null);
  const versions = new Set(all.flatMap(({ version }) => version === null ? [] : [version]));
  return {
    callsPerSecond: sum((each) => each.callsPerSecond),
    failuresPerSecond: sum((each) => each.failuresPerSecond),
    p50Ms: calls.quantile(0.5) ?? null,
    p99Ms: calls.quantile(0.99) ?? null,
    running: sum((each) => each.running),
    waiting: sum((each) => each.waiting),
    commitMs: most((each) => each.commitMs),
    appliedIndex: most((each) => each.appliedIndex),
    lag: most((each) => each.lag),
    loopLagMs: most((each) => each.loopLagMs),
    residentBytes: sumOrNull((each) => each.residentBytes),
    cpu: sumOrNull((each) => each.cpu),
    crashLooping: [],
    roundTripsMs: {},
    links: sum((each) => each.links),
    policyAgeMs: most((each) => each.policyAgeMs),
    uptimeMs: most((each) => each.uptimeMs) ?? 0,
    version: versions.size === 0 ? null : [...versions].toSorted().join(", "),
  };
}
