import {
  isJsonObject,
  type JsonObject,
  type Metric,
  NO_NEEDS,
  type NodeId,
  OPERATE_NEEDS,
  type Ports,
  SEE_NEEDS,
} from "../core/mod.ts";
import { ConsensusService } from "../consensus/mod.ts";
import type { CallTracer, ServedCall, SystemService, SystemServices } from "../rpc/mod.ts";
import { Backups } from "./backups.ts";
import {
  BACKUP_SERVICE,
  EmbeddedEngine,
  HeldLeases,
  isForLeader,
  KEY_VALUE_SERVICE,
  type KvClient,
  kvClientOf,
  parseStateRequest,
  PROBE_SERVICE,
  RequestWindow,
} from "./access/mod.ts";
import { type EngineGround, type EngineParts, servedBy, type SharedState } from "./shared_state.ts";
import { KeyMirror } from "./key_mirror.ts";
import { needsOf } from "./access_needs.ts";
import { LeaderCalls, type ReroutedCalls } from "./leader_calls.ts";
import { LeaderPath } from "./leader_path.ts";
import { LockReport } from "./lock_report.ts";
import { MasterLog } from "./master_log.ts";
import { MemberRoute, WINDOW_PROBE } from "./member_route.ts";
import { PartTable } from "./part_table.ts";
import { StateReplica } from "./state_replica.ts";
import { STATE_SERVICE, StateService } from "./state_service.ts";
import { TracedEngine } from "./traced_engine.ts";
import {
  type OwnedLease,
  type ReplicatedTable,
  type TableKind,
  TableRegistry,
} from "./store/mod.ts";
import { LeaseHolders } from "./lease_holders.ts";

/**
 * The shared state that the members keep themselves. It puts together this node's copy, the way to
 * the leader, and what programs use.
 */
export class EmbeddedState implements SharedState {
  /** Its section of `status`. */
  readonly name = "state";
  /** Keys and values, for programs. */
  readonly kv: KvClient;
  /** The leases and locks that this node holds for its program. */
  readonly leases: HeldLeases;
  /**
   * `muster.state` and `muster.leases` for members, `muster.kv`, `muster.locks` and `muster.backup`
   * for clients.
   */
  readonly services: SystemServices;
  /** Calls system services of the leader. */
  readonly leaderCalls: LeaderCalls;
  readonly log: MasterLog;
  readonly #consensus: ConsensusService;
  readonly #engine: EmbeddedEngine;
  /** The same, for programs. */
  readonly #asked: TracedEngine;
  readonly #route: MemberRoute;
  readonly #replica: StateReplica;
  readonly #backups: Backups;
  readonly #path: ReroutedCalls;

  /**
   * Puts the parts together.
   *
   * @param rpc calls other members: a `LeaderPath`, or direct calls.
   * @param tables replicated tables beyond the first four. Default: none.
   * @param addressOf where a member listens. Default: nobody knows.
   */
  constructor(
    id: NodeId,
    ports: Ports,
    consensus: ConsensusService,
    rpc: ReroutedCalls,
    tables: readonly TableKind[] = [],
    addressOf: (node: NodeId) => string | undefined = () => undefined,
  ) {
    const { clock } = ports;
    this.#consensus = consensus;
    this.leaderCalls = new LeaderCalls(clock, consensus, rpc);
    const registry = new TableRegistry(tables);
    this.#replica = new StateReplica(clock, consensus, registry);
    const window = new RequestWindow(clock, () => this.#engine.get(WINDOW_PROBE));
    this.log = new MasterLog(this.#replica, consensus, ports.random, window);
    const service = new StateService(this.#replica, consensus, registry, ports.random);
    this.#route = new MemberRoute(id, clock, consensus, service, rpc, window);
    const engine = new EmbeddedEngine(
      clock,
      this.#route,
      (type) => registry.find(type)?.rule.isRepeatable === true,
    );
    this.#engine = engine;
    this.#asked = new TracedEngine(engine);
    this.kv = kvClientOf(this.#asked);
    this.leases = new HeldLeases(engine);
    const noLeaderError = (cause: unknown) => this.#route.noLeaderError(cause);
    this.#backups = new Backups(id, ports, this.#replica, consensus, rpc, noLeaderError);
    consensus.onChange.subscribe(({ leader }, previous) => {
      if (leader !== previous.leader) window.reset();
      if (leader !== undefined && leader !== previous.leader) engine.leaderChanged(leader);
    });
    this.#path = rpc;
    rpc.onDetour?.subscribe(() => engine.leaderChanged());
    const holders = new LeaseHolders(this.leases);
    this.services = {
      ...holders.services,
      [STATE_SERVICE]: {
        from: "member",
        needs: (body) => needsOf(parseStateRequest(body, STATE_SERVICE)),
        serve: (body, context) => service.serve(body, context),
      },
      [PROBE_SERVICE]: {
        from: "anyone",
        needs: () => NO_NEEDS,
        // Unlike this member's own probe, a copy waits its turn in the window.
        serve: () => engine.get({ ...WINDOW_PROBE }).then(() => null),
      },
      [BACKUP_SERVICE]: {
        from: "anyone",
        needs: () => OPERATE_NEEDS,
        serve: (body) => this.#backups.serve(body),
      },
      [KEY_VALUE_SERVICE]: {
        from: "anyone",
        needs: (body) => needsOf(parseStateRequest(body, KEY_VALUE_SERVICE)),
        serve: tellingLeader(servedBy(this.#asked, holders), () => {
          const { leader } = consensus;
          return leader === undefined || leader === id ? undefined : addressOf(leader);
        }),
      },
      ...new LockReport(this.#replica, consensus, this.leaderCalls).services,
    };
  }

  /** Records what programs ask of the state, where the node traces. */
  set tracer(tracer: CallTracer) {
    this.#asked.tracer = tracer;
  }

  /**
   * A table beyond the first four, for the part that brings it.
   *
   * @throws {TypeError} when the state was made without it.
   */
  table<Table extends ReplicatedTable, Command extends object>(
    kind: TableKind,
  ): PartTable<Table, Command> {
    return new PartTable(kind, this.#replica, this.#consensus, this.#engine);
  }

  /** A copy of the keys with a prefix, for a part whose node goes by them. */
  mirror(prefix: string): KeyMirror {
    const mirror = new KeyMirror(this.#engine, prefix, this.#consensus);
    this.#consensus.onChange.subscribe(() => mirror.look());
    return mirror;
  }

  /** The leases of programs that showed a token, as this node's copy has them. */
  ownedLeases(): Iterable<OwnedLease> {
    return this.#replica.state.ownedLeases();
  }

  /** Ends a lease, also another's: its keys go, and its locks go to the next. */
  async endLease(lease: number): Promise<void> {
    await this.#engine.apply({ type: "lease-revoke", lease });
  }

  /**
   * What this node's copy holds; `null` where there is none, or what it has applied may lack what
   * it holds.
   */
  status(): JsonObject | null {
    const isShown = this.#consensus.hasCopyHere && this.#consensus.raft.readiness.isReady;
    return isShown ? this.#engine.status() : null;
  }

  /** How much this node's copy holds, where there is one. */
  *metrics(): Iterable<Metric> {
    const { state, watches } = this.#replica;
    yield ["muster_watches", watches.size];
    if (!this.#consensus.hasCopyHere) return;
    const { keys, bytes, leases, locks } = state.status();
    yield ["muster_keys", keys];
    yield ["muster_state_bytes", bytes];
    yield ["muster_leases", leases];
    yield ["muster_locks_held", locks];
  }

  /** Ends it: all requests and watches fail, and leases and locks are lost. */
  stop(): void {
    this.leases.stop();
    this.leaderCalls.stop();
    this.#route.stop();
    this.#path.stop?.();
    this.#engine.stop();
    this.#backups.stop();
    this.#replica.stop();
  }
}

/**
 * Tells clients with each answer where the leader is, when it is elsewhere: a client that asks
 * often does better to ask there.
 *
 * @param leaderElsewhere the address of the leader, unless that is this node.
 */
function tellingLeader(
  serve: SystemService["serve"],
  leaderElsewhere: () => string | undefined,
): SystemService["serve"] {
  return async (body, context) => {
    const answer = await serve(body, context);
    const isToldOf = context.from === undefined && maySee(context) &&
      isForLeader(parseStateRequest(body, KEY_VALUE_SERVICE));
    const master = isToldOf ? leaderElsewhere() : undefined;
    return master === undefined || !isJsonObject(answer) ? answer : { ...answer, master };
  };
}

/** Whether a program may know where members are: in a secured cluster its token says so. */
function maySee(context: ServedCall): boolean {
  const rights = context.rights;
  return rights === undefined || SEE_NEEDS.every((need) => rights.allows(need));
}

/** The members themselves: a majority of the voters among them agrees on everything. */
export function embeddedEngine(ground: EngineGround): EngineParts {
  const { node, profile, names, membership, peers, rpc, tables } = ground;
  const consensus = new ConsensusService(node, profile, names, membership, peers, rpc);
  const addressOf = (id: NodeId) => membership.record(id)?.address;
  const path = new LeaderPath(node.id, node.ports.clock, rpc, consensus, membership);
  const state = new EmbeddedState(node.id, node.ports, consensus, path, tables, addressOf);
  return { consensus, state };
}
