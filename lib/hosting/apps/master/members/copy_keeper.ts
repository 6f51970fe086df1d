/**
 * The master's reconciler for replicated volumes (those with `copies`). A *copy* is one member's
 * replica of such a volume, like a PostgreSQL server's data. The reconciler drops the copies of
 * members that are gone for good, records which copy is the primary, moves that role off drained
 * members, and adds copies until there are enough.
 *
 * In a volume's record, `holder` is the member of the last known primary, `hasBegun` says that the
 * first copy has become the primary, and `epoch` is a number that grows with each new copy.
 */
import { messageOf, type Metric, type Millis, type NodeId } from "../../../../base/core/mod.ts";
import type { Send } from "../../../../base/core/shapes/mod.ts";
import { SERVING_SERVICE } from "../../../workers/mod.ts";
import type { NodeContext } from "../../../../base/part/mod.ts";
import {
  type CopiedVolume,
  copiedVolume,
  copyOf,
  copyViews,
  primaryOf,
  withCopy,
  withoutCopy,
} from "../../copies/mod.ts";
import { type Application, postgresUpdateNote, programsOf } from "../../config/mod.ts";
import type { AppDependencies } from "../../dependencies.ts";
import { hasOneCopyByChoice } from "../../first_host.ts";
import { COPY_FAILOVER_MS, DEPLOY_TICK_MS, UNKNOWN_MEMBER_MS } from "../../limits.ts";
import { holderCandidates } from "../../placement/mod.ts";
import type { CopyView, Failover } from "../../protocol/mod.ts";
import { type AppRecord, type NamedMember, releaseOf, rolloutOf } from "../../records.ts";
import { askMember, named, withVolume } from "../../volumes/mod.ts";
import type { Placer, PlacerDependencies } from "./placer.ts";
import type { Roster } from "./roster.ts";

/** What a keeper uses of the master. */
export interface KeeperDependencies
  extends Pick<AppDependencies, "membership" | "rpc">, Pick<PlacerDependencies, "table"> {
  /** This node. */
  readonly node: NodeContext;
}

/** This master's attempts to add a copy, while the volume stays at one epoch. */
interface Addition {
  /** The volume's id and epoch. When either changes, the attempts start again. */
  readonly key: string;
  failures: number;
  /** `Infinity` while a request is in flight. */
  retryAt: Millis;
  /** Why the last attempt failed. */
  problem?: string;
  /** Set once a member has created the directory, which the next `step` then records. */
  created?: { readonly member: NamedMember; readonly epoch: number };
}

/** Reconciles the copies of all applications, for one term of the master. */
export class CopyKeeper {
  readonly #dependencies: KeeperDependencies;
  readonly #roster: Roster;
  readonly #placer: Placer;
  readonly #wake: () => void;
  readonly #masterSince: Millis;
  /** By application. */
  readonly #additions = new Map<string, Addition>();
  /** By application, the earliest time at which a drain may restart one of its copies again. */
  readonly #nextSwitchoverAt = new Map<string, Millis>();

  /** The keeper calls `wake` when it has a result for the next `step` to record. */
  constructor(dependencies: KeeperDependencies, roster: Roster, placer: Placer, wake: () => void) {
    this.#dependencies = dependencies;
    this.#roster = roster;
    this.#placer = placer;
    this.#wake = wake;
    this.#masterSince = dependencies.node.ports.clock.now();
  }

  /** The states of an application's copies. */
  views(record: AppRecord): CopyView[] {
    return copyViews(record, (id) => this.#roster.host(id));
  }

  /** Why the last attempt to add a copy failed, and whether `muster postgres update` is due. */
  notes(record: AppRecord): string[] {
    const live = copiedVolume(record) && releaseOf(record, record.live);
    const update = live && postgresUpdateNote(live);
    return [this.#additions.get(record.name)?.problem, update].filter((note) => note !== undefined);
  }

  /** The primary, the lag and the missing copies of each volume that is in use. */
  *metrics(): Iterable<Metric> {
    for (const [app, record] of this.#dependencies.table.copy.apps) {
      const [volume = "", copied] = copiedVolume(record) ?? [];
      const isUsed = named(releaseOf(record, record.live)?.application.volumes, volume);
      if (copied === undefined || !isUsed) continue;
      const copies = this.views(record);
      const isAlone = hasOneCopyByChoice(record, this.#roster.hosts(), copies);
      const expected = isAlone ? 1 : copied.copies.wanted;
      const missing = expected - copies.filter(({ isReady }) => isReady).length;
      yield ["muster_volume_copies_missing", missing, { app, volume }];
      yield ["muster_volume_has_primary", Number(primaryOf(copies) !== undefined), { app, volume }];
      for (const { number, member: { name }, role, lagBytes } of copies) {
        const labels = { app, volume, copy: String(number), name };
        yield ["muster_volume_copy_primary", Number(role === "primary"), labels];
        if (lagBytes !== undefined) yield ["muster_volume_copy_lag_bytes", lagBytes, labels];
      }
    }
  }

  /**
   * Makes at most one change to an application's copies. Returns the same record if none is due.
   */
  step(record: AppRecord): AppRecord {
    const [name, volume] = copiedVolume(record) ?? [];
    if (name === undefined || volume === undefined) {
      this.#additions.delete(record.name);
      this.#nextSwitchoverAt.delete(record.name);
      return record;
    }
    // No copy runs while the files move, or until an operator picks one with `muster volume adopt`.
    if (volume.movingTo || volume.copies.needsAdoption) return record;
    const next = this.#decide(record, name, volume);
    return next === undefined ? record : withVolume(record, name, next);
  }

  /** Returns the changed volume, or `undefined` if there is nothing to record. */
  #decide(record: AppRecord, name: string, volume: CopiedVolume): CopiedVolume | undefined {
    const copies = this.views(record);
    const primary = primaryOf(copies);
    const gone = copies.find(({ member }) => this.#isGone(member, primary !== undefined));
    if (gone !== undefined) return withoutCopy(volume, gone.member.id);
    if (primary === undefined) return undefined;

    const isPrimaryRecorded = volume.copies.hasBegun && volume.holder?.id === primary.member.id;
    if (!isPrimaryRecorded) return this.#withPrimary(record, volume, primary, copies);

    const live = releaseOf(record, record.live)?.application;
    if (rolloutOf(record) || live === undefined || !named(live.volumes, name)) return undefined;
    this.#switchOverIfDrained(live, primary, copies);
    if (copies.length < volume.copies.wanted) return this.#add(record, name, volume);
    this.#additions.delete(record.name);
    return undefined;
  }

  /** Records a new primary. Returns `undefined` until it is known whether that was a failover. */
  #withPrimary(
    record: AppRecord,
    volume: CopiedVolume,
    primary: CopyView,
    copies: readonly CopyView[],
  ): CopiedVolume | undefined {
    const former = copies.find((copy) => copy !== primary && copy.member.id === volume.holder?.id);
    if (former !== undefined && this.#awaitsReport(former)) return undefined;
    const failover = former && this.#failoverBetween(record, former, primary);
    const begun = { ...volume.copies, hasBegun: true, ...failover && { failover } };
    return { ...volume, holder: primary.member, copies: begun };
  }

  /**
   * Whether to wait for the former primary's member, without whose report a new master cannot tell
   * a failover from a planned switchover. The wait ends when that member reports, is suspected by
   * the failure detector, or has been silent for `MEMBER_SILENT_MS`.
   */
  #awaitsReport({ member, isUnreported = false }: CopyView): boolean {
    return isUnreported && this.#dependencies.membership.member(member.id)?.state === "alive";
  }

  /**
   * Describes an unplanned change of primary, for alerts. Returns `undefined` for a planned
   * switchover, as in a deploy, a drain or a clean stop.
   */
  #failoverBetween(record: AppRecord, former: CopyView, primary: CopyView): Failover | undefined {
    const { membership, table, node: { ports: { clock } } } = this.#dependencies;
    const { id, name } = former.member;
    const state = membership.member(id)?.state;
    if (state === "left" || table.copy.drains.has(id)) return undefined;
    const isLost = state !== "alive" || former.role === "away";
    const hasCrashed = former.isFailing && rolloutOf(record) === undefined;
    if (!isLost && !hasCrashed) return undefined;
    return { at: Math.floor(clock.wallTime()), from: name, to: primary.member.name };
  }

  /** Whether a member is gone for good, so that its copy should be replaced. */
  #isGone(member: NamedMember, hasPrimary: boolean): boolean {
    if (this.#dependencies.membership.member(member.id)?.removed === true) return true;
    // Without a primary, the copy may have the latest data, so only `muster remove` drops it.
    return hasPrimary && (this.#isReinstalled(member) || this.#isForgotten(member.id));
  }

  /**
   * The member list drops a member that has been dead for a day. A new master waits first, because
   * an unknown member may still be booting.
   */
  #isForgotten(id: NodeId): boolean {
    return this.#dependencies.membership.member(id) === undefined &&
      this.#roster.awake.since(this.#masterSince) >= UNKNOWN_MEMBER_MS;
  }

  /** A machine that was set up again has the same name and a new id. */
  #isReinstalled({ id, name }: NamedMember): boolean {
    const hosts = this.#roster.hosts();
    return !hosts.some((host) => host.id === id) &&
      hosts.some((host) => host.name === name && host.isTrusted && host.isPresent);
  }

  /**
   * Adds a copy in two steps: one call asks a member to create the directory, and a later call
   * records it. Because of that order, a recorded copy without a directory must have been lost.
   */
  #add(record: AppRecord, name: string, volume: CopiedVolume): CopiedVolume | undefined {
    const { clock } = this.#dependencies.node.ports;
    const key = `${volume.id} ${volume.epoch}`;
    const known = this.#additions.get(record.name);
    const addition: Addition = known?.key === key ? known : { key, failures: 0, retryAt: 0 };
    this.#additions.set(record.name, addition);
    if (addition.created) return withCopy(volume, addition.created.member, addition.created.epoch);
    if (clock.now() < addition.retryAt) return undefined;
    // `next` is the target of a `muster volume move`. It is not a candidate until it has reported
    // to this master, so without this wait the copy could go to another member.
    if (volume.copies.next !== undefined && !this.#roster.hasAllReports()) return undefined;
    const candidates = this.candidates(record).filter(({ id }) => !copyOf(volume, id));
    const member = candidates.find(({ id }) => id === volume.copies.next) ??
      candidates[addition.failures % candidates.length];
    if (member !== undefined) this.#createDirectory(record.name, name, volume, member, addition);
    return undefined;
  }

  /**
   * Asks a member for an empty directory in the background, and notes the outcome in `addition`.
   */
  #createDirectory(
    app: string,
    name: string,
    volume: CopiedVolume,
    member: NamedMember,
    addition: Addition,
  ): void {
    const { rpc, node: { ports: { clock } } } = this.#dependencies;
    // The member writes the epoch to the directory's marker file, where it must exceed any earlier
    // one. The record's epoch plus one may not: after a restore of the cluster's state, the record
    // can be older than the disk. The current time in milliseconds is later than either.
    const epoch = Math.max(volume.epoch + 1, Math.floor(clock.wallTime()));
    // The request `renew` gives the member an empty directory with this marker.
    const marker = { id: volume.id, epoch };
    addition.retryAt = Infinity;
    askMember(rpc.client, member.id, { op: "renew", app, name, marker }).then(() => {
      addition.created = { member, epoch };
      this.#wake();
    }, (error) => {
      addition.failures++;
      addition.retryAt = clock.now() + DEPLOY_TICK_MS;
      addition.problem = `Cannot add a copy of ${name}: ${messageOf(error)}`;
    });
  }

  /** The members that can run a copy now, the least loaded first. */
  candidates(record: AppRecord): NamedMember[] {
    const input = this.#placer.liveInput(record);
    return holderCandidates(input).flatMap((id) => {
      const member = input.members.find((each) => each.id === id);
      const isAble = member?.isTrusted && member.presence === "up" && member.hasRelease;
      return isAble && !input.drained.includes(id) ? { id, name: member.name } : [];
    });
  }

  /** A primary that stops cleanly gives up its role, so a restart moves it off a drained member. */
  #switchOverIfDrained(live: Application, primary: CopyView, copies: readonly CopyView[]): void {
    const { rpc, table: { copy: { drains } }, node: { ports: { clock } } } = this.#dependencies;
    if (!drains.has(primary.member.id)) return;
    const successors = copies.filter(({ isReady, member }) => isReady && !drains.has(member.id));
    if (successors.length === 0) return;
    // If only a standby on another drained member can take over, that standby is restarted first,
    // so that the program chooses another one to succeed the primary.
    const toRestart = successors.some(({ canTakeOver }) => canTakeOver)
      ? primary
      : copies.find(({ canTakeOver }) => canTakeOver);
    if (toRestart === undefined) return;
    if (clock.now() < (this.#nextSwitchoverAt.get(live.name) ?? 0)) return;
    this.#nextSwitchoverAt.set(live.name, clock.now() + COPY_FAILOVER_MS);
    const program = programsOf(live).find(({ plan }) => plan.tcp?.primary)?.plan.name;
    const send: Send = (service, body) =>
      rpc.client.call(toRestart.member.id, { service, body, timeoutMs: COPY_FAILOVER_MS });
    // An error is ignored: if the reports still show this primary, a later step tries again.
    SERVING_SERVICE.call({ op: "restart", program: `${live.name}/${program}` }, send).catch(
      () => {},
    );
  }
}
