import {
  type JsonObject,
  type Metric,
  type NodeId,
  type Ports,
  SEE_NEEDS,
} from "../../base/core/mod.ts";
import { reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import { ConsensusService } from "../consensus/mod.ts";
import type { CallTracer, ServedCall, SystemServices } from "../../base/rpc/mod.ts";
import { BACKUP, Backups } from "./backups.ts";
import {
  EmbeddedEngine,
  HeldLeases,
  isForLeader,
  KEY_VALUE_SERVICE,
  type KvClient,
  kvClientOf,
  MEMBER_VALUES,
  PROBE_SERVICE,
  RequestWindow,
} from "./access/mod.ts";
import {
  type EngineDependencies,
  type EngineParts,
  servedBy,
  type SharedState,
  type StateHandler,
} from "./shared_state.ts";
import { KeyMirror } from "./key_mirror.ts";
import { stateService } from "./state_operations.ts";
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

/** Replies once the master and a majority have answered. It reveals nothing. */
const PROBE = singleService(PROBE_SERVICE, { from: "anyone" }, {
  request: unchecked(),
  reply: reply<null>(),
  rights: [],
});

/** The embedded backend: wires up this node's replica, the route to the leader and the API. */
export class EmbeddedState implements SharedState {
  /** Its section of `status`. */
  readonly name = "state";
  /** The key-value API. */
  readonly kv: KvClient;
  /** The leases and locks that this node holds for its application. */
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
  /** `#engine` with tracing, for application requests. */
  readonly #asked: TracedEngine;
  readonly #route: MemberRoute;
  readonly #replica: StateReplica;
  readonly #backups: Backups;
  readonly #path: ReroutedCalls;

  /**
   * Creates the backend.
   *
   * @param rpc a `LeaderPath`, or direct calls.
   * @param tables extension tables, in addition to the four built-in ones.
   */
  constructor(
    id: NodeId,
    ports: Ports,
    consensus: ConsensusService,
    rpc: ReroutedCalls,
    tables: readonly TableKind[] = [],
    addressOf: (node: NodeId) => string | undefined = () => undefined,
    tracer?: () => CallTracer | undefined,
    isGroupLock?: (name: string) => boolean,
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
    this.#asked = new TracedEngine(engine, tracer);
    this.kv = kvClientOf(this.#asked, undefined, MEMBER_VALUES);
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
      ...stateService(STATE_SERVICE, "member", undefined, registry.carried)
        .offer((request, call: ServedCall) => service.serve(request, call.signal)),
      // A copy of the probe does not bypass the window, unlike this member's own.
      ...PROBE.offer(() => engine.get({ ...WINDOW_PROBE }).then(() => null)),
      ...BACKUP.offer((request) => this.#backups.serve(request)),
      ...stateService(KEY_VALUE_SERVICE, "anyone", isGroupLock, registry.carried).offer(
        tellingLeader(servedBy(this.#asked, holders), () => {
          const { leader } = consensus;
          return leader === undefined || leader === id ? undefined : addressOf(leader);
        }),
      ),
      ...new LockReport(this.#replica, consensus, this.leaderCalls).services,
    };
  }

  /** Returns an extension table. Throws a `TypeError` if it was not registered. */
  table<Table extends ReplicatedTable, Command extends object>(
    kind: TableKind,
  ): PartTable<Table, Command> {
    return new PartTable(kind, this.#replica, this.#consensus, this.#engine);
  }

  /** Creates a local cache of the keys with a prefix. */
  mirror(prefix: string): KeyMirror {
    const mirror = new KeyMirror(this.#engine, prefix, this.#consensus);
    this.#consensus.onChange.subscribe(() => mirror.look());
    return mirror;
  }

  /** The leases of token-authenticated clients, according to this replica. */
  ownedLeases(): Iterable<OwnedLease> {
    return this.#replica.state.ownedLeases();
  }

  /** Executes a command with this node's own rights. */
  readonly apply: SharedState["apply"] = (command) => this.#engine.apply(command);

  /** Revokes any holder's lease, deleting its keys and releasing its locks. */
  async endLease(lease: number): Promise<void> {
    await this.#engine.apply({ type: "lease-revoke", lease });
  }

  /** This replica's status; `null` if the node is no replica or has not caught up yet. */
  status(): JsonObject | null {
    const isShown = this.#consensus.hasCopyHere && this.#consensus.raft.readiness.isReady;
    return isShown ? this.#engine.status() : null;
  }

  /** The number of watches and, on a replica, the size of the state. */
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

  /** Fails all requests and watches, and marks leases and locks as lost. */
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
 * Adds the leader's address to replies to clients, so that busy ones can connect to it directly.
 *
 * @param leaderElsewhere returns the leader's address, or `undefined` on the leader itself.
 */
function tellingLeader(
  serve: StateHandler,
  leaderElsewhere: () => string | undefined,
): StateHandler {
  return async (request, context) => {
    const answer = await serve(request, context);
    const isToldOf = context.from === undefined && context.rights?.isProgram !== true &&
      maySee(context) &&
      isForLeader(request);
    const master = isToldOf ? leaderElsewhere() : undefined;
    return master === undefined ? answer : { ...answer, master };
  };
}

/** Whether the caller has the right to see member addresses. */
function maySee(context: ServedCall): boolean {
  const rights = context.rights;
  return rights === undefined || SEE_NEEDS.every((need) => rights.allows(need));
}

/** The embedded engine: the members replicate the state with Raft. */
export function embeddedEngine(dependencies: EngineDependencies): EngineParts {
  const { node, profile, names, membership, peers, rpc, tables, electorate, tracer } = dependencies;
  const consensus = new ConsensusService(node, profile, names, membership, peers, rpc, electorate);
  const addressOf = (id: NodeId) => membership.record(id)?.address;
  const path = new LeaderPath(node.id, node.ports.clock, rpc, consensus, membership);
  const state = new EmbeddedState(
    node.id,
    node.ports,
    consensus,
    path,
    tables,
    addressOf,
    tracer,
    dependencies.isGroupLock,
  );
  return { consensus, state };
}
