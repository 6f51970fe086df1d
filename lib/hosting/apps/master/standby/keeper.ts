/**
 * Connects the pure rules in `../../standby/rules/` to the master. A *holder* (the member that has
 * an application's volumes) may run programs only under a lease, and sends *rounds* (copies of the
 * files) to a *standby*. This file grants the leases, and collects both members' reports for the
 * rules.
 */
import { ClusterError, type Millis, type NodeId, sleep } from "../../../../base/core/mod.ts";
import { awaitsHosts } from "../../first_host.ts";
import { DEPLOY_RETRY_MS, DEPLOY_TICK_MS } from "../../limits.ts";
import { holderCandidates } from "../../placement/mod.ts";
import type { StandbyView } from "../../protocol/mod.ts";
import {
  type AppRecord,
  holdersOf,
  type NamedMember,
  releaseOf,
  rolloutOf,
} from "../../records.ts";
import {
  afterReport,
  awaitsRound,
  describeStandby,
  FAILED_STANDBY_AVOID_MS,
  generationOf,
  HOLDER_SILENT_MS,
  type HolderReport,
  isHolderWorking,
  mayHaveLease,
  STANDBY_START_MS,
  type StandbyHost,
  type StandbyObserved,
  standbyView,
  stepStandby,
  type StoredRound,
} from "../../standby/mod.ts";
import { mismatchOn } from "../../volumes/mod.ts";
import type { Host, KeeperDependencies, Placer, Roster } from "../members/mod.ts";

/** What standbys use of the master's `Driver`. */
export interface StandbyDriver {
  /** The members that accept deploys. */
  readonly roster: Roster;
  /** Decides where programs run. */
  readonly placer: Placer;
  /** Grants the leases. */
  readonly standbys: StandbyKeeper;
  /** Returns the records after a quorum read. */
  read(): Promise<ReadonlyMap<string, AppRecord>>;
  /** Replaces a record, or throws `COMPARE_FAILED` if it is no longer `before`. */
  write(before: AppRecord, after: AppRecord): Promise<void>;
}

/** What this master has heard since the volumes were last restored or moved: a *generation*. */
interface Watch {
  readonly generation: string;
  report?: HolderReport;
  reportedAt: Millis;
  /** What `StandbyObserved.waitedMs` counts from. */
  wait?: { readonly key: string; readonly since: Millis };
  /** The standby's last answer, and when it was asked for. */
  stored?: { readonly answer: StoredRound; readonly member: NodeId; readonly at: Millis };
  /** When the standby may be asked again. */
  askAt: Millis;
  /** Since when every round has failed on this standby, although it is up. */
  failing?: { readonly member: NodeId; readonly since: Millis } | undefined;
  /** When rounds last failed in that way on each member, unless one has succeeded since. */
  readonly failedAt: Map<NodeId, Millis>;
}

/** Grants the holders' leases, and gives the rules of standbys what this master observes. */
export class StandbyKeeper {
  readonly #dependencies: KeeperDependencies;
  readonly #driver: StandbyDriver;
  readonly #wake: () => void;
  readonly #since: Millis;
  /** By application. */
  readonly #watches = new Map<string, Watch>();

  /** Starts with the master's term. `wake` asks for another `step`. */
  constructor(dependencies: KeeperDependencies, driver: StandbyDriver, wake: () => void) {
    this.#dependencies = dependencies;
    this.#driver = driver;
    this.#wake = wake;
    this.#since = dependencies.node.ports.clock.now();
  }

  /** Takes a holder's report, and answers whether its lease is renewed. */
  async renew(from: NodeId, report: HolderReport): Promise<boolean> {
    while (true) {
      // This quorum read sees any takeover that was committed before the request was sent.
      const record = (await this.#driver.read()).get(report.app);
      if (record === undefined) return false;
      const isHolder = record.standby?.holder.id === from;
      if (isHolder) this.#recordReport(record, report);
      const next = isHolder ? afterReport(record, report) : record;
      try {
        if (next !== record) await this.#driver.write(record, next);
        return report.loss === undefined && mayHaveLease(next, from);
      } catch (error) {
        if (ClusterError.from(error).code !== "COMPARE_FAILED") throw error;
      }
    }
  }

  /** Returns the record with the next change of its standby, or else the same record. */
  step(record: AppRecord): AppRecord {
    const { name, standby, live } = record;
    if (!standby) this.#watches.delete(name);
    if (!standby && !releaseOf(record, live)?.application.standby) return record;
    const observed = this.observe(record);
    const isDue = this.#driver.roster.awake.now() >= this.#watchOf(record).askAt;
    if (standby && isDue && !isHolderWorking(standby, observed)) void this.askStandby(record);
    return stepStandby(record, observed);
  }

  /** Whether an application's rollouts must wait for a planned move, or for a round. */
  holdsRollouts(record: AppRecord): boolean {
    if (!record.standby) return false;
    return record.standby.handover !== undefined || awaitsRound(record, this.observe(record));
  }

  /** Describes an application's standby, if its live release has one. */
  view(record: AppRecord): StandbyView | undefined {
    const view = standbyView(record, this.observe(record));
    const isUnplaced = view?.state === "unplaced";
    if (!isUnplaced || !awaitsHosts(record, this.#driver.roster.hosts())) return view;
    const { problem: _problem, ...rest } = view;
    return { ...rest, awaitsHosts: true };
  }

  /** What the rules need besides the record. */
  observe(record: AppRecord): StandbyObserved {
    const { awake } = this.#driver.roster;
    const { report, reportedAt, wait, stored } = this.#watchOf(record);
    const isFresh = stored !== undefined && stored.member === record.standby?.member?.id &&
      awake.now() - stored.at < HOLDER_SILENT_MS;
    return {
      wallTime: Math.floor(this.#dependencies.node.ports.clock.wallTime()),
      waitedMs: wait?.key === waitKeyOf(record) ? awake.since(wait.since) : 0,
      report,
      silentMs: awake.since(reportedAt),
      stored: isFresh ? stored.answer : undefined,
      host: (id) => this.#hostOf(record, id),
      candidates: () => this.#candidates(record),
    };
  }

  /** Like `observe`, but first gives the holder time to report to a new master. */
  async observeReported(record: AppRecord): Promise<StandbyObserved> {
    const { clock } = this.#dependencies.node.ports;
    const watch = this.#watchOf(record);
    while (watch.report === undefined && clock.now() < watch.reportedAt + HOLDER_SILENT_MS) {
      await sleep(clock, DEPLOY_RETRY_MS);
    }
    return this.observe(record);
  }

  /** Asks the standby which round it has, for `StandbyObserved.stored`. It never rejects. */
  async askStandby(record: AppRecord): Promise<void> {
    const member = record.standby?.member?.id;
    if (member === undefined) return;
    const watch = this.#watchOf(record);
    const at = this.#driver.roster.awake.now();
    const wanted = { app: record.name, generation: watch.generation };
    watch.askAt = Infinity;
    try {
      const answer = await describeStandby(this.#dependencies.rpc.client, member, wanted);
      watch.stored = { answer, member, at };
    } catch {
      delete watch.stored;
    }
    watch.askAt = at + DEPLOY_TICK_MS;
  }

  #recordReport(record: AppRecord, report: HolderReport): void {
    const watch = this.#watchOf(record);
    watch.report = report;
    watch.reportedAt = this.#driver.roster.awake.now();
    this.#noteFailure(watch, record.standby?.member?.id, report);
    if (record.standby?.handover || !record.standby?.member) this.#wake();
  }

  #noteFailure(watch: Watch, member: NodeId | undefined, { failure }: HolderReport): void {
    if (member === undefined) return;
    if (failure?.isRemote && this.#driver.roster.host(member)?.isPresent) {
      if (watch.failing?.member !== member) watch.failing = { member, since: watch.reportedAt };
      watch.failedAt.set(member, watch.reportedAt);
    } else {
      watch.failing = undefined;
      watch.failedAt.delete(member);
    }
  }

  /**
   * The `Watch` of a record's generation. Only the latest committed record may replace it, since a
   * request in flight may hold an older one.
   */
  #watchOf(record: AppRecord): Watch {
    const now = this.#driver.roster.awake.now();
    const generation = generationOf(record.standby?.volumes ?? {});
    const known = this.#watches.get(record.name);
    const watch: Watch = known?.generation === generation
      ? known
      : { generation, reportedAt: now, askAt: now, failedAt: new Map() };
    const isLatest = this.#dependencies.table.copy.apps.get(record.name) === record;
    if (!isLatest || !record.standby) return watch;
    const key = waitKeyOf(record);
    if (watch.wait?.key !== key) watch.wait = { key, since: now };
    this.#watches.set(record.name, watch);
    return watch;
  }

  #hostOf(record: AppRecord, id: NodeId): StandbyHost {
    const { roster } = this.#driver;
    const { membership, table } = this.#dependencies;
    const host = roster.host(id);
    const { removed, state, since = this.#since } = membership.member(id) ?? {};
    const release = host?.reports.find(({ app }) => app === record.name)?.release ?? 0;
    const { failing, failedAt } = this.#watchOf(record);
    const lastFailedAt = failedAt.get(id);
    return {
      isPresent: host?.isPresent === true,
      hasLeft: host?.hasLeft === true,
      isStarting: state === "alive" && roster.awake.since(since) < STANDBY_START_MS,
      isDrained: table.copy.drains.has(id),
      silentMs: removed ? Infinity : host?.silentMs ?? roster.awake.since(since),
      unfit: host?.boot === undefined ? undefined : whyUnfit(record, host),
      failingMs: failing?.member === id ? roster.awake.since(failing.since) : 0,
      hasFailedRounds: lastFailedAt !== undefined &&
        roster.awake.since(lastFailedAt) < FAILED_STANDBY_AVOID_MS,
      hasRelease: release === record.live?.release || release === rolloutOf(record)?.to?.release,
    };
  }

  /**
   * The members that could become the standby. One that has recently failed, as the holder or the
   * standby, comes last, since its disk may be faulty.
   */
  #candidates(record: AppRecord): NamedMember[] {
    const { placer, roster } = this.#driver;
    const rank = ({ id, name }: NamedMember) =>
      Number(name === record.standby?.failover?.from || this.#hostOf(record, id).hasFailedRounds);
    return holderCandidates(placer.liveInput(record)).flatMap((id) => {
      const { isPresent, isDrained, unfit, hasRelease } = this.#hostOf(record, id);
      const isAble = isPresent && !isDrained && unfit === undefined && hasRelease;
      if (!isAble || id === record.standby?.holder.id) return [];
      return { id, name: roster.host(id)?.name ?? id };
    }).sort((one, other) => rank(one) - rank(other));
  }
}

function waitKeyOf(record: AppRecord): string {
  const holders = holdersOf(record, releaseOf(record, record.live)?.application);
  return [record.standby?.barrier, record.standby?.hasRound, ...holders.map(({ id }) => id)].join();
}

function whyUnfit(record: AppRecord, host: Host): string | undefined {
  if (!host.isTrusted) return "it may not vote";
  if (!host.isolates) return "it lacks --isolate";
  const live = releaseOf(record, record.live)?.application;
  return live && mismatchOn(live, host);
}
