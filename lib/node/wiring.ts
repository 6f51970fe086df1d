import {
  AdminApi,
  DiskWatch,
  Isolation,
  LeaderReport,
  MembersReport,
  nodeInfo,
  relayedRequests,
  type RequestTarget,
} from "../cluster/admin/mod.ts";
import { APP_TABLE, Apps } from "../hosting/apps/mod.ts";
import { OPERATION_TABLE, Projects } from "../hosting/projects/mod.ts";
import { Bootstrap, OtherClusters, Reception } from "../cluster/bootstrap/mod.ts";
import { type Leadership, VoterNames } from "../cluster/consensus/mod.ts";
import { MembershipService } from "../cluster/membership/mod.ts";
import { HEALTH_TABLE, HealthWatch } from "../monitoring/health_watch/mod.ts";
import { HistoryPart } from "../monitoring/history/mod.ts";
import { MetricsService } from "../monitoring/metrics/mod.ts";
import type { AccessPolicy, HostNode, Part } from "../base/part/mod.ts";
import { type ExternalEngine, QUEUE_TABLE, Queues } from "../messaging/queues/mod.ts";
import { type CallTracer, Rpc } from "../base/rpc/mod.ts";
import {
  Policies,
  POLICY_KIND,
  POLICY_TABLE,
  queries,
  type Route,
  ROUTE_KIND,
  ROUTE_TABLE,
  ServiceCalls,
  ServiceStats,
} from "../cluster/services/mod.ts";
import {
  ClusterVersion,
  embeddedEngine,
  type Engine,
  EPOCH_TABLE,
  Hold,
  type SharedState,
  type TableKind,
} from "../cluster/state/mod.ts";
import { HOLD_TABLE } from "../cluster/state/store/mod.ts";
import {
  Acceptor,
  type Backends,
  Connections,
  Listening,
  OutOfFiles,
  PeerPool,
  type QueueStore,
  RateLimitedWarnings,
  Router,
} from "../base/transport/mod.ts";
import { Tutorial } from "../cluster/tutorial/mod.ts";
import { type LockingPart, type ReadPlans, Workers } from "../hosting/workers/mod.ts";
import { GROUP_LOCK_PREFIX } from "../base/wire/mod.ts";
import { composeAccess, type NodeSecurity } from "./access.ts";
import { clientEviction, isDeployedGroup } from "./group_locks.ts";
import type { Lifecycle } from "./lifecycle.ts";
import {
  TRANSACTION_TABLE,
  Transactions,
  type TransactionSettings,
} from "../messaging/transactions/mod.ts";
import { RETIRED_GATES } from "../base/migrations/mod.ts";
import { featureGate, VERSION_TABLE } from "../cluster/state/store/mod.ts";
import { PubSub } from "../messaging/pubsub/mod.ts";
import { FeaturesPart } from "../messaging/middleware/mod.ts";

/** The replicated tables that every node has, in addition to the four built into the state. */
export const OWN_TABLES: readonly TableKind[] = [
  POLICY_TABLE,
  EPOCH_TABLE,
  QUEUE_TABLE,
  ROUTE_TABLE,
  TRANSACTION_TABLE,
  APP_TABLE,
  HOLD_TABLE,
  VERSION_TABLE,
  HEALTH_TABLE,
  OPERATION_TABLE,
  ...RETIRED_GATES.map(featureGate),
];

/** The parts that every node has. */
export interface OwnParts {
  /** The node's access policy. */
  readonly access: AccessPolicy;
  /** Where the node stores its data. */
  readonly backends: Backends;
  /** Routes messages to parts. */
  readonly router: Router;
  /** Reports file descriptor exhaustion. */
  readonly outOfFiles: OutOfFiles;
  /** Reserves disk space, and reports its exhaustion. */
  readonly disk: DiskWatch;
  /** All open connections. */
  readonly connections: Connections;
  /** Connections to members. */
  readonly peers: PeerPool;
  /** Accepts incoming connections. */
  readonly acceptor: Acceptor;
  /** The listening socket. */
  readonly listening: Listening;
  /** Calls to and from specific members. */
  readonly rpc: Rpc;
  /** Membership and failure detection. */
  readonly membership: MembershipService;
  /** Leader election and replication. */
  readonly consensus: Leadership;
  /** The shared state. */
  readonly state: SharedState;
  /** Whether the cluster is held after a restore. */
  readonly hold: Hold;
  /** The cluster version, which a new feature asks. */
  readonly version: ClusterVersion;
  /** Load-balanced service calls. */
  readonly services: ServiceCalls;
  /** Cluster-wide call policies. */
  readonly policies: Policies;
  /** Routing rules for service variants. */
  readonly routes: Policies<Route>;
  /** Supervised worker programs. */
  readonly workers: Workers;
  /** Events. */
  readonly pubsub: PubSub;
  /** Validation, reply caches and subscriptions of services. */
  readonly features: FeaturesPart;
  /** Job queues and schedules. */
  readonly queues: Queues;
  /** Distributed transactions. */
  readonly transactions: Transactions;
  /** Deployed applications. */
  readonly apps: Apps;
  /** Operations on projects. */
  readonly projects: Projects;
  /** Counts the calls served. */
  readonly stats: ServiceStats;
  /** Remembers when problems began. */
  readonly health: HealthWatch;
  /** Records a week of figures for the console's charts. */
  readonly history: HistoryPart;
  /** Builds member listings. */
  readonly members: MembersReport;
  /** Reports on the master and the voters. */
  readonly leader: LeaderReport;
  /** Answers operator requests. */
  readonly admin: AdminApi;
  /** Tracks other clusters that the node encounters. */
  readonly others: OtherClusters;
  /** Joins or creates a cluster. */
  readonly bootstrap: Bootstrap;
  /** Admits or rejects incoming members. */
  readonly reception: Reception;
  /** The tutorial's nodes. */
  readonly tutorial: Tutorial;
}

/** The parts of one node. */
export interface NodeParts extends OwnParts {
  /** All parts, in start order. */
  readonly all: readonly Part[];
  /** The parts that a leave drains before the programs: the history and the optional parts. */
  readonly more: readonly Part[];
}

/** What optional parts can supply to the standard ones. Each comes from at most one part. */
export interface Supplies {
  /** Traces calls and state operations. */
  readonly tracer?: CallTracer;
  /** Rereads the node's services file. */
  readonly readPlans?: ReadPlans | undefined;
  /** If set, only observers may join, and other nodes are refused with this reason. */
  readonly voterRefusal?: string;
  /** Whether a request can make the node run any command. See `OwnUser`. */
  readonly runsCommands?: boolean;
  /** Replaces the embedded queue engine. */
  readonly queueEngine?: ExternalEngine;
  /** Identifies the database of `queueEngine` to other members. */
  readonly queueStore?: QueueStore;
  /** The databases for transactions. */
  readonly transactions?: TransactionSettings;
}

/** A part that only some nodes have. */
export interface OptionalPart extends Part {
  /** Read once, when the node is composed. */
  readonly supplies?: Supplies;
}

/** An optional part, or a factory that builds it from the standard parts without calling them. */
export type FurtherPart = OptionalPart | ((below: OwnParts, node: HostNode) => OptionalPart);

/** What `compose` needs besides the node. */
export interface Composition {
  /** The target of operator requests. */
  readonly target: RequestTarget;
  /** Builds the access policy and its parts. There is no default: pass `unsecured` for none. */
  readonly security: (below: OwnParts, node: HostNode) => NodeSecurity;
  /** Optional parts, started last. */
  readonly more?: readonly FurtherPart[];
  /** The replicated tables of the optional parts. */
  readonly tables?: readonly TableKind[];
  /** The backend for state and leadership. Default: embedded. */
  readonly engine?: Engine | undefined;
}

/** Builds a node's parts and registers their messages and services, without starting them. */
export function compose(
  node: Lifecycle,
  { target, security, more = [], tables = [], engine = embeddedEngine }: Composition,
): NodeParts {
  const later: LaterParts = { security: () => secured, supplies: () => supplies };
  const parts = composeParts(node, target, [...OWN_TABLES, ...tables], engine, later);
  const secured = security(parts, node);
  const optional = more.map((part) => typeof part === "function" ? part(parts, node) : part);
  const supplies = suppliesOf(optional);
  const added = [...secured.parts, ...optional];
  const { registry } = parts.rpc;
  const all: Part[] = [
    // First, so that it stops last: it waits for the disk.
    parts.history,
    parts.acceptor,
    parts.rpc,
    parts.connections,
    parts.peers,
    parts.listening,
    ...supplies.runsCommands || node.kept?.ownUser ? ownUserOnly(node) : [],
    parts.membership,
    // Before consensus, so that it records the leader from before this node takes part.
    parts.leader,
    parts.consensus,
    parts.state,
    parts.hold,
    parts.version,
    parts.policies,
    parts.routes,
    queries(node.ports.clock, parts.membership, parts.rpc),
    parts.stats,
    parts.members,
    parts.disk,
    parts.admin,
    new Isolation(node, parts),
    parts.bootstrap,
    parts.reception,
    parts.tutorial,
    nodeInfo(node, registry),
    parts.pubsub,
    parts.features,
    parts.workers,
    parts.queues,
    parts.transactions,
    parts.apps,
    parts.projects,
    relayedRequests(target, node.options.certified?.kind, () => parts.workers.applyConfig()),
    parts.health,
    new MetricsService(node.ports, () => all, () => parts.health.wake()),
    ...added,
  ];
  for (const part of all) {
    parts.router.register(part);
    registry.register(part);
  }
  return { ...parts, all, more: [parts.history, ...added] };
}

/** Turns the check of users on before the node listens, and returns the part that tests it. */
function ownUserOnly({ ownUser, options, ports, local }: Lifecycle): Part[] {
  if (ownUser === undefined || options.insecure) return [];
  ownUser.turnOn();
  return [{ name: "own-user", start: () => ownUser.test(ports.network, local.ownAddress.local) }];
}

/** Throws a `TypeError` if two parts supply the same, because their order would decide. */
function suppliesOf(parts: readonly OptionalPart[]): Supplies {
  const supplies: Supplies = {};
  for (const part of parts) {
    const taken = Object.keys(part.supplies ?? {}).find((key) => key in supplies);
    if (taken !== undefined) throw new TypeError(`${part.name} supplies a second "${taken}"`);
    Object.assign(supplies, part.supplies);
  }
  return supplies;
}

/** What is built from the standard parts, and used by them. */
interface LaterParts {
  security(): NodeSecurity;
  supplies(): Supplies;
}

/**
 * A part reaches one that is built after it only through a closure or a subscription made here. No
 * constructor may call such a closure: that throws, so no part ever acts on a missing policy.
 */
function composeParts(
  node: Lifecycle,
  target: RequestTarget,
  tables: readonly TableKind[],
  engine: Engine,
  later: LaterParts,
): OwnParts {
  const { ports, events, local, kept, given, options } = node;
  const { tags, profile } = options;
  const access = composeAccess(() => later.security().access);
  const tracer = () => later.supplies().tracer;
  const router = new Router();
  const outOfFiles = new OutOfFiles(ports.clock, events);
  const warnings = new RateLimitedWarnings(ports.clock, events);
  const connections = new Connections(ports.clock, router);
  const peers: PeerPool = new PeerPool(ports, local, connections, warnings, {
    addressOf: (id) => membership.addressBook.addressOf(id),
    hasLeftInOrder: (id) => membership.addressBook.hasLeftInOrder(id),
    isGone: (id) => membership.addressBook.isGone(id),
  });
  const acceptor: Acceptor = new Acceptor(ports.clock, local, connections, peers, {
    isRemoved: (id) => reception.isRemoved(id),
    checkOpen: (hello) => reception.checkOpen(hello),
    authenticate: access.authenticate,
    userCheck: node.ownUser,
  });
  const listening = new Listening(local, acceptor, outOfFiles);
  const rpc: Rpc = new Rpc(node, peers, access, {
    get chooser() {
      return services;
    },
    get tracer() {
      return tracer();
    },
    get transactions() {
      return transactions.host;
    },
    followForward: (...forwarded) => services.forward(...forwarded),
    intercept: (service, wanted) => features.intercept(service, wanted),
    isExpected: (service) => workers.isExpected(service),
    isStarting: (service) => workers.isStarting(service),
  });
  const membership: MembershipService = new MembershipService(node, profile, peers, {
    access,
    calls: rpc.client,
    isVoter: (id) => consensus.view.voters.includes(id),
  });
  const names = new VoterNames(kept?.voters);
  const electorate = {
    mayVote: access.mayVote,
    // A leaving voter is demoted first, so with certificates its `left` is only one member's claim.
    get isLeftBelieved() {
      return !access.isSecured;
    },
  };
  const dependencies = { node, profile, names, membership, peers, tables, electorate, tracer };
  const isGroupLock = (lock: string): boolean => {
    if (!lock.startsWith(GROUP_LOCK_PREFIX)) return false;
    const group = lock.slice(GROUP_LOCK_PREFIX.length);
    return workers.hasGroup(group) || (consensus.hasCopyHere && isDeployedGroup(state, group));
  };
  const { consensus, state, identity } = engine({ ...dependencies, rpc: rpc.client, isGroupLock });
  const backends = {
    engine: identity,
    get queues() {
      return later.supplies().queueStore;
    },
  };
  const services = new ServiceCalls(node, membership, peers, rpc);
  const policies = new Policies(node, membership, consensus, state, POLICY_KIND);
  const wasRouted = kept?.routed !== undefined;
  const routes = new Policies(node, membership, consensus, state, ROUTE_KIND, wasRouted);
  const groupLocks: LockingPart = {
    lock(name, options) {
      const evict = access.isSecured ? clientEviction(name, node.id, rpc.client, state) : undefined;
      return state.leases.lock(name, options, evict);
    },
  };
  const workers = new Workers(node, rpc, services, groupLocks, {
    readPlans: () => later.supplies().readPlans,
    isOfferedElsewhere: (service) =>
      node.phase === "member" &&
      membership.directory.offering(service).some((id) => id !== node.id),
    peers: {
      alive: () =>
        membership.members().flatMap(({ id, state }) =>
          state === "alive" && id !== node.id ? id : []
        ),
      isTrusted: (id) => consensus.electorate.mayVote(id),
      call: (id, service, body, timeoutMs) => rpc.client.call(id, { service, body, timeoutMs }),
    },
  });
  membership.onChange.subscribe(({ type, member: { id } }) => {
    if ((type === "joined" || type === "alive") && id !== node.id) workers.memberReturned(id);
  });
  const hold = new Hold(node, consensus, state, rpc.client);
  const absent = () => bootstrap.former.absent;
  const version: ClusterVersion = new ClusterVersion(node, membership, consensus, state, absent);
  const cluster = { membership, consensus, state, rpc, hold };
  const queues: Queues = new Queues(node, { ...cluster, version }, {
    transact: (...job) => transactions.transactJob(...job),
    database: (resource) => transactions.jobDatabase(resource),
    external: () => later.supplies().queueEngine,
  });
  const pubsub = new PubSub(node, membership, rpc, queues.bindings);
  const features = new FeaturesPart(node, rpc, pubsub.client);
  const members = new MembersReport(node, membership, consensus);
  const leader = new LeaderReport(node, membership, consensus, members, rpc);
  const admin = new AdminApi(target, consensus);
  const others = new OtherClusters(node, membership, options, local);
  const plan = {
    ...options,
    named: given.join,
    joinsNobody: given.join?.length === 0,
    voterRefusal: () => later.supplies().voterRefusal,
  };
  const { registry } = rpc;
  const below = { local, connections, peers, registry, membership, consensus, names, version };
  const bootstrap = new Bootstrap(node, plan, kept, below);
  const founds = options.makeMasterOnError;
  const reception = new Reception(node, founds, bootstrap, others, warnings);
  const tutorial = new Tutorial(node, membership, members);

  policies.onChange.subscribe((all) => services.follow(all));
  routes.onChange.subscribe((all) => {
    services.followRoutes(all);
    bootstrap.setRouted([...all.keys()]);
  });
  routes.onLoading.subscribe((loaded) => services.awaitRoutes(loaded, kept?.routed));
  node.ownUser?.onAdopted.subscribe(() => {
    for (const connection of [...connections.open]) connection.close("it now checks users");
  });
  acceptor.onDialled.subscribe((address) => bootstrap.addressCheck.dialled(address));
  acceptor.onRejected.subscribe((...rejected) => reception.rejected(...rejected));
  peers.onLinkMade.subscribe((member) => consensus.link(member, "link-made"));
  peers.onLinkBroken.subscribe((member, kind) => {
    // Notify consensus first: if this was the master, the election is what takes time.
    consensus.link(member, "link-broken");
    membership.step({ type: "link-broken", node: member, kind });
  });
  peers.onUnreachable.subscribe((member, kind) =>
    membership.step({ type: "unreachable", node: member, kind })
  );
  peers.onOtherCluster.subscribe((...met) => others.answered(...met));
  peers.onRefused.subscribe((error) => node.fail(error));
  registry.onChange((offered) => membership.offer(offered));
  events.listen(({ event }) => ["member", "voters"].includes(event) && bootstrap.keeper.changed());

  const settings = () => later.supplies().transactions;
  const transactions = new Transactions(node, { ...cluster, services, queues }, settings);
  const secrets = () => later.security().secrets;
  const certificates = () => later.security().certificates;
  const apps: Apps = new Apps(
    node,
    tags,
    {
      ...cluster,
      version,
      connections,
      workers,
      queues,
      certificates,
      projects: () => projects,
      identity: () => later.security().identity,
      unrecovered: async (app) => await later.security().unrecovered?.(app) ?? [],
      hasExternalQueues: () => later.supplies().queueEngine !== undefined,
    },
    secrets,
  );
  const data = () => later.security().projectData;
  const projects = new Projects(node, { ...cluster, version, apps, members, data });
  const disk = new DiskWatch(node, membership);
  const stats = new ServiceStats(ports.clock, registry, services);
  const health = new HealthWatch(node, { ...cluster, members, version, apps });
  const history = new HistoryPart(node, { ...cluster, stats, workers, queues, disk, apps, health });
  return {
    access,
    backends,
    router,
    outOfFiles,
    disk,
    connections,
    peers,
    acceptor,
    listening,
    rpc,
    membership,
    consensus,
    state,
    hold,
    version,
    services,
    policies,
    routes,
    pubsub,
    features,
    workers,
    queues,
    transactions,
    apps,
    projects,
    stats,
    health,
    history,
    members,
    leader,
    admin,
    others,
    bootstrap,
    reception,
    tutorial,
  };
}
