import { ClusterError, otherMaster, type Ports } from "../../base/core/mod.ts";
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { CallTracer, MemberCalls, SystemServices } from "../../base/rpc/mod.ts";
import {
  HeldLeases,
  KEY_VALUE_SERVICE,
  type KvClient,
  kvClientOf,
  resultOf,
} from "../../cluster/state/access/mod.ts";
import {
  type AgreedTable,
  BACKUP,
  KeyMirror,
  LeaderCalls,
  LeaseHolders,
  servedBy,
  type SharedState,
  stateService,
  TracedEngine,
} from "../../cluster/state/mod.ts";
import type { EtcdEngine, TableCopy } from "./engine/mod.ts";
import type { OwnedLease, ReplicatedTable, TableKind } from "../../cluster/state/store/mod.ts";
import type { EtcdLockReport } from "./etcd_lock_report.ts";
import type { TransactionBackend } from "../transactions/mod.ts";

/** The shared state with the etcd backend: every member queries etcd, and none is a replica. */
export class EtcdState implements SharedState {
  readonly name = "state";
  readonly kv: KvClient;
  readonly leases: HeldLeases;
  readonly leaderCalls: LeaderCalls;
  readonly transactions: TransactionBackend;
  readonly services: SystemServices;
  readonly #engine: EtcdEngine;
  readonly #asked: TracedEngine;
  readonly #tables: ReadonlySet<TableKind>;
  /** The tables that are not stored as keys, by name. */
  readonly #copies = new Map<string, TableCopy>();
  readonly #leadership: Leadership;
  readonly #stopped: () => void;

  /** @param stopped called after the last request. */
  constructor(
    { clock }: Pick<Ports, "clock">,
    leadership: Leadership,
    rpc: MemberCalls,
    engine: EtcdEngine,
    locks: EtcdLockReport,
    tables: readonly TableKind[],
    stopped: () => void,
    tracer?: () => CallTracer | undefined,
    isGroupLock?: (name: string) => boolean,
  ) {
    this.#engine = engine;
    this.transactions = engine.transactions();
    this.#asked = new TracedEngine(engine, tracer);
    this.#tables = new Set(tables);
    this.#leadership = leadership;
    this.#stopped = stopped;
    this.kv = kvClientOf(this.#asked);
    this.leases = new HeldLeases(engine);
    this.leaderCalls = new LeaderCalls(clock, leadership, rpc);
    const holders = new LeaseHolders(this.leases);
    this.services = {
      ...holders.services,
      ...stateService(KEY_VALUE_SERVICE, "anyone", isGroupLock).offer(
        servedBy(this.#asked, holders),
      ),
      ...BACKUP.offer(() => {
        throw new ClusterError(
          "NOT_SUPPORTED",
          "The state is stored in etcd: use etcdctl snapshot",
        );
      }),
      ...locks.services,
    };
  }

  table<Table extends ReplicatedTable, Command extends object>(
    kind: TableKind,
  ): AgreedTable<Table, Command> {
    if (!this.#tables.has(kind)) {
      throw new TypeError(`The state has no table "${kind.name}": give it to compose, in "tables"`);
    }
    const copy = kind.livesUnder === undefined ? this.#copyOf(kind) : undefined;
    const apply: AgreedTable<Table, Command>["apply"] = async (command, options) =>
      resultOf<unknown>(
        await (copy?.apply(command, options) ?? this.#engine.applyTo(kind, command, options)),
      );
    const leadership = this.#leadership;
    const noCopy = () =>
      new ClusterError(
        "NOT_SUPPORTED",
        `The table "${kind.name}" is stored as keys: read those instead`,
      );
    return {
      get copy(): Table {
        if (copy === undefined) throw noCopy();
        return copy.table as Table;
      },
      read: async () => {
        if (copy === undefined) throw noCopy();
        return await copy.read() as Table;
      },
      apply,
      propose: async (command) => {
        if (leadership.isLeading) return await apply(command);
        throw otherMaster(leadership.leader);
      },
    };
  }

  mirror(prefix: string): KeyMirror {
    return new KeyMirror(this.#engine, prefix, { hasCopyHere: true });
  }

  ownedLeases(): Promise<Iterable<OwnedLease>> {
    return this.#engine.ownedLeases();
  }

  readonly apply: SharedState["apply"] = (command) => this.#engine.apply(command);

  async endLease(lease: number): Promise<void> {
    await this.#engine.apply({ type: "lease-revoke", lease });
  }

  /** Loads every table before the node becomes a member. */
  start(): Promise<void> | undefined {
    if (this.#copies.size === 0) return undefined;
    return Promise.all(Array.from(this.#copies.values(), (copy) => copy.start())).then(() => {});
  }

  stop(): void {
    for (const copy of this.#copies.values()) copy.stop();
    this.leases.stop();
    this.leaderCalls.stop();
    this.#engine.stop();
    this.#stopped();
  }

  #copyOf(kind: TableKind): TableCopy {
    const known = this.#copies.get(kind.name);
    if (known !== undefined) return known;
    const copy = this.#engine.copyOf(kind);
    copy.onChange.subscribe(() => this.#leadership.onApplied.emit());
    this.#copies.set(kind.name, copy);
    return copy;
  }
}
