import { messageOf, type Metric, type Millis, type NodeId } from "../../../../base/core/mod.ts";
import type { NodeContext } from "../../../../base/part/mod.ts";
import {
  type CopiedVolume,
  copiedVolume,
  copyOf,
  copyViews,
  postgresUpdateNote,
  primaryOf,
  withCopy,
  withoutCopy,
} from "../../copies/mod.ts";
import { type Application, programsOf } from "../../config/mod.ts";
import type { AppDependencies } from "../../dependencies.ts";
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
  readonly key: string;
  failures: number;
  retryAt: Millis;
  problem?: string;
  created?: { readonly member: NamedMember; readonly epoch: number };
}

/** Records the primary of each volume with `copies`, and keeps their number. */
export class CopyKeeper {
  readonly #dependencies: KeeperDependencies;
  readonly #roster: Roster;
  readonly #placer: Placer;
  readonly #wake: () => void;
  readonly #since: Millis;
  /** By application. */
  readonly #additions = new Map<string, Addition>();
  /** By application, when its primary may be restarted again. */
  readonly #handOverAt = new Map<string, Millis>();

  /** `wake` asks for another `step`. */
  constructor(dependencies: KeeperDependencies, roster: Roster, placer: Placer, wake: () => void) {
    this.#dependencies = dependencies;
    this.#roster = roster;
    this.#placer = placer;
    this.#wake = wake;
    this.#since = dependencies.node.ports.clock.now();
  }

  /** The states of an application's copies. */
  views(record: AppRecord): CopyView[] {
    return copyViews(record, (id) => this.#roster.host(id));
  }

  /** Why the last attempt to add a copy failed, and whether a database needs an update. */
  notes(record: AppRecord): string[] {
    const live = copiedVolume(record) && releaseOf(record, record.live);
    const update = live && postgresUpdateNote(record.name, live.message);
    return [this.#additions.get(record.name)?.problem, update].filter((note) => note !== undefined);
  }

  /** The primary, the lag and the missing copies of each volume that is in use. */
  *metrics(): Iterable<Metric> {
    for (const [app, record] of this.#dependencies.table.copy.apps) {
      const [volume = "", copied] = copiedVolume(record) ?? [];
      const isUsed = named(releaseOf(record, record.live)?.application.volumes, volume);
      if (copied === undefined || !isUsed) continue;
      const copies = this.views(record);
      const missing = copied.copies.wanted - copies.filter(({ isReady }) => isReady).length;
      yield ["muster_volume_copies_missing", missing, { app, volume }];
      yield ["muster_volume_has_primary", Number(primaryOf(copies) !== undefined), { app, volume }];
      for (const { number, member: { name }, role, lagBytes } of copies) {
        const labels = { app, volume, copy: String(number), name };
        yield ["muster_volume_copy_primary", Number(role === "primary"), labels];
        if (lagBytes !== undefined) yield ["muster_volume_copy_lag_bytes", lagBytes, labels];
      }
    }
  }

  /** Returns the same record if nothing changes. */
  step(record: AppRecord): AppRecord {
    const [name, volume] = copiedVolume(record) ?? [];
    if (name === undefined || volume === undefined) {
      this.#additions.delete(record.name);
      this.#handOverAt.delete(record.name);
      return record;
    }
    if (volume.movingTo || volume.copies.needsAdoption) return record;
    const next = this.#decide(record, name, volume);
    return next === undefined ? record : withVolume(record, name, next);
  }

  #decide(record: AppRecord, name: string, volume: CopiedVolume): CopiedVolume | undefined {
    const copies = this.views(record);
    const primary = primaryOf(copies);
    if (primary === undefined) {
      const removed = copies.find(({ member }) => this.#isRemoved(member.id));
      return removed && withoutCopy(volume, removed.member.id);
    }
    const gone = copies.find(({ member }) =>
      this.#isRemoved(member.id) || this.#isWiped(member) ||
      this.#isForgotten(member.id)
    );
    if (gone !== undefined) return withoutCopy(volume, gone.member.id);
    if (!volume.copies.hasBegun || volume.holder?.id !== primary.member.id) {
      const former = copies.find((copy) =>
        copy !== primary && copy.member.id === volume.holder?.id
      );
      if (former !== undefined && this.#awaitsReport(former)) return undefined;
      const failover = former && this.#failover(record, former, primary);
      const begun = { ...volume.copies, hasBegun: true, ...failover && { failover } };
      return { ...volume, holder: primary.member, copies: begun };
    }
    const live = releaseOf(record, record.live)?.application;
    if (rolloutOf(record) || live === undefined || !named(live.volumes, name)) return undefined;
    this.#handOver(live, primary, copies);
    if (copies.length < volume.copies.wanted) return this.#add(record, name, volume);
    this.#additions.delete(record.name);
    return undefined;
  }

  /**
   * A new master may know nothing yet of the former primary's member, and so cannot tell a failover
   * from a switchover. That ends with its first report, a suspicion, or `MEMBER_SILENT_MS`.
   */
  #awaitsReport({ member, isUnreported = false }: CopyView): boolean {
    return isUnreported && this.#dependencies.membership.member(member.id)?.state === "alive";
  }

  /** Returns `undefined` for a switchover, as in a deploy, a drain or a clean stop. */
  #failover(record: AppRecord, former: CopyView, primary: CopyView): Failover | undefined {
    const { membership, table, node: { ports: { clock } } } = this.#dependencies;
    const { id, name } = former.member;
    const state = membership.member(id)?.state;
    if (state === "left" || table.copy.drains.has(id)) return undefined;
    const isLost = state !== "alive" || former.role === "away";
    const hasCrashed = former.isFailing && rolloutOf(record) === undefined;
    if (!isLost && !hasCrashed) return undefined;
    return { at: Math.floor(clock.wallTime()), from: name, to: primary.member.name };
  }

  #isRemoved(id: NodeId): boolean {
    return this.#dependencies.membership.member(id)?.removed === true;
  }

  /** A member that has been dead for a day can no longer be named in `muster remove`. */
  #isForgotten(id: NodeId): boolean {
    return this.#dependencies.membership.member(id) === undefined &&
      this.#roster.awake.since(this.#since) >= UNKNOWN_MEMBER_MS;
  }

  /** A machine that was set up again has the same name and a new id. */
  #isWiped({ id, name }: NamedMember): boolean {
    const hosts = this.#roster.hosts();
    return !hosts.some((host) => host.id === id) &&
      hosts.some((host) => host.name === name && host.isTrusted && host.isPresent);
  }

  /** A directory is made before its record, so one that is missing later has been lost. */
  #add(record: AppRecord, name: string, volume: CopiedVolume): CopiedVolume | undefined {
    const { rpc, node: { ports: { clock } } } = this.#dependencies;
    const key = `${volume.id} ${volume.epoch}`;
    const known = this.#additions.get(record.name);
    const addition: Addition = known?.key === key ? known : { key, failures: 0, retryAt: 0 };
    this.#additions.set(record.name, addition);
    if (addition.created) return withCopy(volume, addition.created.member, addition.created.epoch);
    if (clock.now() < addition.retryAt) return undefined;
    // The target of a move is no candidate until it has reported.
    if (volume.copies.next !== undefined && !this.#roster.hasAllReports()) return undefined;
    const candidates = this.candidates(record).filter(({ id }) => !copyOf(volume, id));
    const member = candidates.find(({ id }) => id === volume.copies.next) ??
      candidates[addition.failures % candidates.length];
    if (member === undefined) return undefined;
    // After a restore of the cluster's state, a disk may have a later epoch than the record.
    const epoch = Math.max(volume.epoch + 1, Math.floor(clock.wallTime()));
    const marker = { id: volume.id, epoch };
    addition.retryAt = Infinity;
    askMember(rpc.client, member.id, { op: "renew", app: record.name, name, marker }).then(() => {
      addition.created = { member, epoch };
      this.#wake();
    }, (error) => {
      addition.failures++;
      addition.retryAt = clock.now() + DEPLOY_TICK_MS;
      addition.problem = `Cannot add a copy of ${name}: ${messageOf(error)}`;
    });
    return undefined;
  }

  /** The members that can run a copy now, the best first. */
  candidates(record: AppRecord): NamedMember[] {
    const input = this.#placer.liveInput(record);
    return holderCandidates(input).flatMap((id) => {
      const member = input.members.find((each) => each.id === id);
      const isAble = member?.isTrusted && member.presence === "up" && member.hasRelease;
      return isAble && !input.drained.includes(id) ? { id, name: member.name } : [];
    });
  }

  /** A primary that stops cleanly gives up its role, so a restart moves it off a drained member. */
  #handOver(live: Application, primary: CopyView, copies: readonly CopyView[]): void {
    const { rpc, table: { copy: { drains } }, node: { ports: { clock } } } = this.#dependencies;
    if (!drains.has(primary.member.id)) return;
    const others = copies.filter(({ isReady, member }) => isReady && !drains.has(member.id));
    // The right to take over may have to leave another drained member first.
    const leaving = others.some(({ canTakeOver }) => canTakeOver)
      ? primary
      : others[0] && copies.find(({ canTakeOver }) => canTakeOver);
    if (leaving === undefined) return;
    if (clock.now() < (this.#handOverAt.get(live.name) ?? 0)) return;
    this.#handOverAt.set(live.name, clock.now() + COPY_FAILOVER_MS);
    const program = programsOf(live).find(({ plan }) => plan.tcp?.primary)?.plan.name;
    const body = { op: "restart", program: `${live.name}/${program}` };
    const call = { service: "muster.serving", body, timeoutMs: COPY_FAILOVER_MS };
    // The reports show whether it has worked.
    rpc.client.call(leaving.member.id, call).catch(() => {});
  }
}
