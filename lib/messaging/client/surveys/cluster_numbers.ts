import { type Clock, LatencyHistogram, type Millis, type NodeId } from "../../../base/core/mod.ts";
import {
  type MemberMetrics,
  type MemberView,
  type MetricSample,
  readMemberMetrics,
  readMembersView,
} from "../../../base/wire/mod.ts";
import { askEach, type SurveyAccess } from "./asked_members.ts";
import { type ClusterHealth, clusterHealth, timeOfView } from "./cluster_health.ts";
import { ROUND_TRIP_MEMBERS } from "./limits.ts";
import { type QueueNumbers, queueNumbers } from "./queue_numbers.ts";
import {
  type HostNumbers,
  hostNumbers,
  type ProgramNumbers,
  programNumbers,
} from "./usage_numbers.ts";
import { type WebNumbers, webNumbers } from "./web_numbers.ts";

/**
 * Statistics of one member, or totals. Rates cover the time since the previous poll, or the last
 * ten seconds at the first poll. Unreported values are `null`.
 */
export interface MemberNumbers {
  /** Calls served per second. */
  readonly callsPerSecond: number;
  /** Failed calls per second. */
  readonly failuresPerSecond: number;
  /** Median call latency since the previous poll, or else since startup; `null` without calls. */
  readonly p50Ms: Millis | null;
  /** Call latency, p99. */
  readonly p99Ms: Millis | null;
  /** Running calls. */
  readonly running: number;
  /** Queued calls. */
  readonly waiting: number;
  /**
   * Median commit latency since the previous poll, or since startup if nothing was committed
   * meanwhile. `null` except on the master.
   */
  readonly commitMs: Millis | null;
  /** The last log index applied to its replica; `null` without a replica. */
  readonly appliedIndex: number | null;
  /** Log entries by which it is behind the master; `null` without a replica. */
  readonly lag: number | null;
  /** Event loop lag in the last ten seconds; `null` when first polled. */
  readonly loopLagMs: Millis | null;
  /** Resident memory of its process. */
  readonly residentBytes: number | null;
  /** CPU use, where 1 is one core. `null` at the first poll. */
  readonly cpu: number | null;
  /** Its host. Absent if it reports nothing about it, and in totals: members may share one. */
  readonly host?: HostNumbers;
  /** Probe round-trip times by member name. Empty in totals, and with over 24 members. */
  readonly roundTripsMs: Readonly<Record<string, Millis>>;
  /** Open connections. */
  readonly links: number;
  /**
   * Time since it last received the access policy from the master; the maximum in totals. `null` in
   * an unsecured cluster.
   */
  readonly policyAgeMs: Millis | null;
  /** Its uptime; the maximum in totals. */
  readonly uptimeMs: Millis;
  /** Its version; in totals, all distinct versions, comma-separated. */
  readonly version: string | null;
}

/** A member with its statistics. */
export interface NumberedMember {
  /** As the connected member sees it. */
  readonly member: MemberView;
  /** `null` if it is gone, did not answer, or is too old to report metrics. */
  readonly numbers: MemberNumbers | null;
  /** Why the request to it failed, or `null`. */
  readonly error: string | null;
}

/** The cluster statistics that `top`, `status --cluster` and the web console show. */
export interface NumbersView {
  /** The time of the poll, in ISO 8601. */
  readonly time: string;
  /** The cluster's health. */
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
  /** Web programs, the busiest first; absent if there are none. */
  readonly web?: readonly WebNumbers[];
  /** Running programs on each member, the largest first; absent if none is reported. */
  readonly programs?: readonly ProgramNumbers[];
  /** Subscribers that have lost events, the worst first; absent if there are none. */
  readonly losses?: readonly { member: string; subscriber: string; lost: number }[];
}

/** Polls all members' metrics, and derives rates from their counters. */
export class ClusterNumbers {
  readonly #clock: Clock;
  /** Each member's metrics at the previous poll. */
  #before: ReadonlyMap<NodeId, Reading> = new Map();

  /** Starts without a previous poll. */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A member's raw metrics at the last poll. */
  samplesOf(member: NodeId): readonly MetricSample[] {
    return this.#before.get(member)?.metrics.samples ?? [];
  }

  /**
   * Polls all live members. Throws a `ClusterError` if the member list cannot be fetched.
   *
   * @param withUsage whether they measure their hosts and programs, which starts processes.
   */
  async look(access: SurveyAccess, withUsage: boolean = true): Promise<NumbersView> {
    const body = withUsage ? null : { usage: false };
    const view = readMembersView(await access.ask({ type: "members" }));
    const living = view.members.filter(({ state }) => state === "alive" || state === "suspect");
    const { answers, silent } = await askEach(access, living, async ({ id: node }, timeoutMs) => {
      const question = { service: "muster.metrics", node, body, timeoutMs };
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
    const web = webNumbers([...readings].map(([id, reading]) => {
      const last = before.get(id);
      return [reading.metrics, reading.follows(last) ? last.metrics : undefined];
    }));
    const programs = answers
      .flatMap(({ member, answer }) => programNumbers(member.name, answer.metrics.samples))
      .sort((a, b) => b.memoryBytes - a.memoryBytes);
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
      ...web.length > 0 && { web },
      ...programs.length > 0 && { programs },
      ...losses.length > 0 && { losses },
    };
  }
}

/** One member's metrics at one poll. */
class Reading {
  /** On the master: each follower's lag in log entries, by name. */
  readonly lags: ReadonlyMap<string, number>;
  readonly appliedIndex: number | null;
  /** The latency of all its services' calls. */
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

  /** Call latency since `before`, or since startup. */
  callsSince(before: Reading | undefined): LatencyHistogram {
    return this.calls.since(this.follows(before) ? before.calls : undefined);
  }

  /** The statistics since `before`, or the member's own recent rates without it. */
  since(before: Reading | undefined): Omit<MemberNumbers, "lag"> {
    const { uptimeMs, version } = this.metrics;
    const last = this.follows(before) ? before : undefined;
    const elapsedMs = uptimeMs - (last?.metrics.uptimeMs ?? 0);
    const isFailed = ({ outcome }: MetricSample["labels"]) => outcome !== "ok";
    const rate = (name: string, lately: string, isMeant?: typeof isFailed) =>
      last === undefined
        ? this.sum(lately, isMeant)
        : Math.max(0, this.sum(name, isMeant) - last.sum(name, isMeant)) * 1_000 / elapsedMs;
    const calls = this.callsSince(before);
    const commits = this.commits.since(last?.commits);
    const isMaster = this.first("muster_is_master") === 1;
    const [cpu, cpuBefore] = [this, last].map((each) => each?.first("process_cpu_seconds_total"));
    const lag = this.first("muster_loop_lag_seconds");
    const policyAge = this.first("muster_policy_age_seconds");
    const host = hostNumbers((metric) => this.first(metric));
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
      ...host && { host },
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

  /** Whether `before` is an earlier reading of the same process, judging by uptime. */
  follows(before: Reading | undefined): before is Reading {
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
    roundTripsMs: {},
    links: sum((each) => each.links),
    policyAgeMs: most((each) => each.policyAgeMs),
    uptimeMs: most((each) => each.uptimeMs) ?? 0,
    version: versions.size === 0 ? null : [...versions].toSorted().join(", "),
  };
}
