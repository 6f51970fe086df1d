import {
  AdminApi,
  Isolation,
  LeaderReport,
  MembersReport,
  nodeInfo,
  relayedRequests,
  type RequestTarget,
} from "../admin/mod.ts";
import { APP_TABLE, Apps } from "../apps/mod.ts";
import { Bootstrap, OtherClusters, Reception } from "../bootstrap/mod.ts";
import { type Leadership, VoterNames } from "../consensus/mod.ts";
import { MembershipService } from "../membership/mod.ts";
import { MetricsService } from "../metrics/mod.ts";
import type { HostNode, Part } from "../part/mod.ts";
import { COMPENSATION_GATE, QUEUE_TABLE, Queues, WORKFLOWS_GATE } from "../queues/mod.ts";
import { Rpc } from "../rpc/mod.ts";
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
} from "../services/mod.ts";
import {
  embeddedEngine,
  type Engine,
  EPOCH_TABLE,
  INTERRUPTED_ROTATION_GATE,
  ROLE_ACTIONS_GATE,
  type SharedState,
  type TableKind,
} from "../state/mod.ts";
import {
  Acceptor,
  Connections,
  Listening,
  OutOfFiles,
  PeerPool,
  RateLimitedWarnings,
  Router,
} from "../transport/mod.ts";
import { Tutorial } from "../tutorial/mod.ts";
import { Workers } from "../workers/mod.ts";
import type { Lifecycle } from "./lifecycle.ts";
import { TRANSACTION_TABLE, Transactions } from "../transactions/mod.ts";
import { PubSub } from "../pubsub/mod.ts";
import { FeaturesPart } from "../middleware/mod.ts";

/** The replicated tables that every node has, in addition to the four built into the state. */
export const OWN_TABLES: readonly TableKind[] = [
  POLICY_TABLE,
  INTERRUPTED_ROTATION_GATE,
  ROLE_ACTIONS_GATE,
  EPOCH_TABLE,
  QUEUE_TABLE,
  ROUTE_TABLE,
  TRANSACTION_TABLE,
  APP_TABLE,
  WORKFLOWS_GATE,
  COMPENSATION_GATE,
];

/** The parts that every node has. */
export interface OwnParts {
  /** Routes messages to parts. */
  readonly router: Router;
  /** Reports file descriptor exhaustion. */
  readonly outOfFiles: OutOfFiles;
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
  /** Job queues and schedules. */
  readonly queues: Queues;
  /** Distributed transactions. */
  readonly transactions: Transactions;
  /** Deployed applications. */
  readonly apps: Apps;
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
  /** The optional parts. */
  readonly more: readonly Part[];
}

/** An optional part, or a factory that builds it from the standard parts. */
export type FurtherPart = Part | ((below: OwnParts, node: HostNode) => Part);

/** What `compose` needs besides the node. */
export interface Composition {
  /** The target of operator requests. */
  readonly target: RequestTarget;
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
  { target, more = [], tables = [], engine = embeddedEngine }: Composition,
): NodeParts {
  const parts = composeParts(node, target, [...OWN_TABLES, ...tables], engine);
  const added = more.map((part) => typeof part === "function" ? part(parts, node) : part);
  const { registry } = parts.rpc;
  const all: Part[] = [
    parts.acceptor,
    parts.rpc,
    parts.connections,
    parts.peers,
    parts.listening,
    parts.membership,
    // Before consensus, so that it records the leader from before this node takes part.
    parts.leader,
    parts.consensus,
    parts.state,
    parts.policies,
    parts.routes,
    queries(node.ports.clock, parts.membership, parts.rpc),
    new ServiceStats(node.ports.clock, registry, parts.services),
    parts.members,
    parts.admin,
    new Isolation(node, parts),
    parts.bootstrap,
    parts.reception,
    parts.tutorial,
    nodeInfo(node, registry),
    parts.pubsub,
    new FeaturesPart(node, parts.rpc, parts.pubsub.client),
    parts.workers,
    parts.queues,
    parts.transactions,
    parts.apps,
    relayedRequests(target, node.options.certified?.kind, () => parts.workers.applyConfig()),
    new MetricsService(node.ports, () => all),
    ...added,
  ];
  for (const part of all) {
    parts.router.register(part);
    registry.register(part);
  }
  return { ...parts, all, more: added };
}

/** Each part depends only on parts built before it. */
function composeParts(
  node: Lifecycle,
  target: RequestTarget,
  tables: readonly TableKind[],
  engine: Engine,
): OwnParts {
  const { ports, events, local, kept, given, options } = node;
  const { tags, profile } = options;
  const router = new Router();
  const outOfFiles = new OutOfFiles(ports.clock, events);
  const warnings = new RateLimitedWarnings(ports.clock, events);
  const connections = new Connections(ports.clock, router);
  const peers = new PeerPool(ports, local, connections, warnings);
  const acceptor = new Acceptor(ports.clock, local, connections, peers);
  const listening = new Listening(local, acceptor, outOfFiles);
  const rpc = new Rpc(node, peers);
  const membership = new MembershipService(node, profile, peers);
  const names = new VoterNames(kept?.voters);
  const ground = { node, profile, names, membership, peers, rpc: rpc.client, tables };
  const { consensus, state, identity } = engine(ground);
  local.engine = identity;
  const services = new ServiceCalls(node, membership, peers, rpc);
  const policies = new Policies(node, membership, consensus, state, POLICY_KIND);
  const routes = new Policies(node, membership, consensus, state, ROUTE_KIND);
  const pubsub = new PubSub(node, membership, rpc);
  const workers = new Workers(node, rpc, services, state.leases);
  const queues = new Queues(node, { membership, consensus, state, rpc });
  const members = new MembersReport(node, membership, consensus);
  const leader = new LeaderReport(node, membership, consensus, members, rpc);
  const admin = new AdminApi(target, consensus);
  const others = new OtherClusters(node, membership, options, local);
  const plan = { ...options, named: given.join, joinsNobody: given.join?.length === 0 };
  const { registry } = rpc;
  const below = { local, connections, peers, registry, membership, consensus, names };
  const bootstrap = new Bootstrap(node, plan, kept, below);
  const founds = options.makeMasterOnError;
  const reception = new Reception(node, founds, membership, bootstrap, others, warnings);
  const tutorial = new Tutorial(node, membership, members);

  // Lower parts reach higher ones only through these subscriptions and fields.
  acceptor.gatekeeper = reception;
  registry.chooser = services;
  workers.isOfferedElsewhere = (service) =>
    node.phase === "member" && membership.directory.offering(service).some((id) => id !== node.id);
  pubsub.store = queues.bindings;
  policies.onChange.subscribe((all) => services.follow(all));
  routes.existedBeforeRestart = kept?.routed !== undefined;
  routes.onChange.subscribe((all) => {
    services.followRoutes(all);
    bootstrap.setRouted([...all.keys()]);
  });
  routes.onLoading.subscribe((loaded) => services.awaitRoutes(loaded, kept?.routed));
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
  membership.calls = rpc.client;
  registry.onChange((offered) => membership.offer(offered));
  events.listen(({ event }) => ["member", "voters"].includes(event) && bootstrap.keeper.changed());
  return {
    router,
    outOfFiles,
    connections,
    peers,
    acceptor,
    listening,
    rpc,
    membership,
    consensus,
    state,
    services,
    policies,
    routes,
    pubsub,
    workers,
    queues,
    transactions: new Transactions(node, { membership, consensus, state, rpc, services, queues }),
    apps: new Apps(node, tags, { membership, consensus, state, rpc, connections, workers, queues }),
    members,
    leader,
    admin,
    others,
    bootstrap,
    reception,
    tutorial,
  };
}
