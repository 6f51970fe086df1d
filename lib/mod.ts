/**
 * The Muster library. `join` makes a program a cluster member that offers and calls services;
 * `connect` uses a cluster as a client.
 *
 * On Deno it needs only `--allow-net`. `connect` and `serve` also run on Node.js.
 *
 * ```ts
 * import { join } from "@muster/muster";
 *
 * await using first = await join({ port: 0, clusterip: [], makeMasterOnError: true });
 * await using second = await join({ port: 0, clusterip: [first.address] });
 *
 * second.handle("greet", (body: { name: string }) => `Hello ${body.name}`);
 * first.on((event) => console.log(event.event));
 *
 * console.log(await first.call("greet", { name: "Ada" }, { node: second.name })); // Hello Ada
 * console.log(first.members.map((member) => member.role)); // ["master", "member"]
 * ```
 *
 * `Node`, `ClusterClient`, `KvClient`, `Lease`, `Lock` and `CallContext` are interfaces. A program
 * that follows one release's manual keeps working with the next, unless the changelog gives an
 * upgrade step. Nothing is kept only for older programs. This library works with nodes of its own
 * release, of the one before and of the one after. What is not exported here may change at any
 * time, as may the commands that `KvClient.apply` takes.
 *
 * @module
 */
import {
  type Address,
  checkCallback,
  checkOptions,
  ClusterError,
  DEFAULT_PORT,
  type OptionNames,
  parseTypedAddress,
  type Ports,
  rethrowWithoutSecrets,
} from "./base/core/mod.ts";
import { environmentVariable, IS_DENO, systemPorts } from "./base/io/mod.ts";
import {
  type ClusterClient,
  connectAs,
  type ConnectOptions,
  tokenOf,
  withSchemas,
} from "./messaging/client/mod.ts";
import { connect as connectClient } from "./connect/mod.ts";
import {
  completeOptions,
  type FirstTokens,
  type FurtherPart,
  isSecuredNode,
  type Node,
  type NodeOptions,
  startNode,
  startSecuredNode,
} from "./node/mod.ts";
import type { EventListener } from "./base/wire/mod.ts";
import type { Engine } from "./cluster/state/mod.ts";
import type { StateChoice } from "./messaging/etcd/mod.ts";
import { tokenText } from "./cluster/security/rules/mod.ts";

// Everything that a client or a worker uses. `connect` below adds the JSON Schema validator.
export * from "./connect/mod.ts";

// Nodes, and the programs that they supervise.
export type {
  ForwardAuthOptions,
  HttpOptions,
  LeaveOptions,
  MemberState,
  Node,
  NodeOptions,
  ProfileName,
  ProgramOptions,
  ServedProgram,
  Stopped,
  StopSignal,
  WorkerProtocol,
} from "./node/mod.ts";
export type { StateChoice } from "./messaging/etcd/mod.ts";

/** Options for `join`, named after the command-line flags. */
export interface JoinOptions extends Omit<NodeOptions, "join" | "advertise"> {
  /**
   * Members to join through, as `HOST[:PORT]`, dialled concurrently. If none admits the node, it
   * rejoins former peers that dial it meanwhile (unless it left them gracefully and lists other
   * nodes here). Empty: it dials no one. Default `["127.0.0.1:8001"]`; with `data`, only the
   * members that it remembers.
   */
  clusterip?: readonly string[];
  /**
   * The data directory, for identity, log and state. A node restarted with it rejoins as the same
   * member. Needs `--allow-read` and `--allow-write` for it. Default: memory only.
   */
  data?: string;
  /**
   * The state backend: `embedded` (default; the members store the state), or an existing etcd as
   * `etcd://HOST:PORT[,HOST:PORT…][/PREFIX]` (`etcds` for TLS), where PREFIX precedes all keys of
   * this cluster. The object form adds TLS files and a user.
   */
  state?: string | StateChoice;
  /**
   * Where queues and schedules are stored: `embedded` (default), or a database, as
   * `postgres://USER:PASSWORD@HOST:PORT[,HOST:PORT…]/DATABASE` or `env:NAME`. All members must
   * agree. The driver needs `--allow-env='PG*'`.
   */
  queues?: string;
  /** The address that others dial, as `HOST[:PORT]`. Default: inferred, with the node's port. */
  advertise?: string;
  /**
   * With `makeMasterOnError`, creates a secured cluster, which only token holders can join. Default
   * false: anyone who reaches the port can join and call.
   */
  secure?: boolean;
  /** A join token for a secured cluster, from `muster token create --join`. */
  token?: string;
  /**
   * Called once if the node creates a secured cluster. The `admin` token allows everything; the
   * `voter` token admits the next machine within an hour.
   */
  onTokens?: (tokens: { readonly admin: string; readonly voter: string }) => void;
  /**
   * Exports call traces to an OpenTelemetry collector: `http://HOST:4318[,RATIO]`. RATIO is the
   * fraction of untraced calls that start a trace, 0.01 by default. Default: no tracing.
   */
  trace?: string;
  /**
   * Serves the web console and the HTTP API at a port or `HOST:PORT`. The `page` event reports the
   * address, which is useful with port 0. Default: no HTTP.
   */
  http?: number | string;
  /** Host names, as `HOST[:PORT]`, that a proxy may use to reach `http`; others are refused. */
  httpName?: readonly string[];
  /**
   * The databases in which this node finishes transactions, and which its handlers can `enlist`:
   * `postgres://…`, `mysql://…` or `env:VARIABLE`, by name. They need `--allow-env=PG*,TZ`.
   */
  resources?: Readonly<Record<string, string>>;
  /** For development: allows transactions although voters have no `data`. Default: false. */
  volatileTransactions?: boolean;
  /** Receives every event, from startup on. */
  onEvent?: EventListener;
}

const JOIN_OPTIONS: OptionNames<JoinOptions> = {
  clusterip: true,
  data: true,
  state: true,
  queues: true,
  advertise: true,
  secure: true,
  token: true,
  onTokens: true,
  trace: true,
  http: true,
  httpName: true,
  resources: true,
  volatileTransactions: true,
  onEvent: true,
  port: true,
  host: true,
  makeMasterOnError: true,
  expect: true,
  forceNewCluster: true,
  name: true,
  tags: true,
  voter: true,
  profile: true,
  insecure: true,
  drainTimeoutMs: true,
  certified: false,
};

/**
 * Joins a cluster or, with `makeMasterOnError`, creates one if no member answers. Deno only: on
 * Node.js it fails with `NOT_SUPPORTED`.
 *
 * @returns the node; stop it with `await node.leave()` or `await using`.
 * @throws {TypeError} if an option is invalid.
 * @throws {ClusterError} `NO_CLUSTER`, `ADDRESS_TAKEN`, `NAME_TAKEN`, …; for `data`,
 * `NOT_PERMITTED` (which names the missing permission) or `STORE_FAILED`.
 */
export async function join(options: JoinOptions = {}): Promise<Node> {
  return await joinWith(options).catch(rethrowWithoutSecrets);
}

async function joinWith(options: JoinOptions): Promise<Node> {
  if (!IS_DENO) {
    throw new ClusterError(
      "NOT_SUPPORTED",
      "join() needs Deno: on Node.js, start a node with the muster command and connect() to it",
    );
  }
  checkOptions("join", options, JOIN_OPTIONS);
  const { clusterip, advertise, onEvent, data, secure, token, onTokens, ...others } = options;
  const {
    trace,
    http,
    httpName = [],
    state,
    queues = "embedded",
    resources,
    volatileTransactions = false,
    ...rest
  } = others;
  const nodeOptions: NodeOptions = { ...rest };
  if (clusterip !== undefined) nodeOptions.join = addressesOf(clusterip);
  if (advertise !== undefined) {
    nodeOptions.advertise = parseTypedAddress(advertise, nodeOptions.port ?? DEFAULT_PORT);
  }
  // Validate before touching the data directory.
  checkTogether(options, nodeOptions);
  const shown = token === undefined ? undefined : tokenOf(token, "voter", "join");
  const further = {
    more: [
      ...trace === undefined ? [] : await tracingOf(trace),
      ...queues === "embedded" ? [] : [await queuesOf(queues)],
      ...resources === undefined && !volatileTransactions
        ? []
        : [await resourcesOf(resources ?? {}, volatileTransactions)],
      ...http === undefined ? [] : [await httpOf(String(http), httpName)],
    ],
    startEngine: state === undefined ? undefined : await engineFor(state),
  };
  if (further.startEngine !== undefined && nodeOptions.forceNewCluster === true) {
    throw new ClusterError("NOT_SUPPORTED", "The state is stored in etcd: use etcdctl snapshot");
  }
  const ports = data === undefined ? systemPorts() : await portsWithFolder(data, onEvent);
  const wantsSecurity = secure === true || shown !== undefined;
  if (!isSecuredNode(ports.store, wantsSecurity, nodeOptions)) {
    return await startNode(ports, nodeOptions, onEvent, undefined, further);
  }
  const { securedPorts } = await import("./base/io/tls/mod.ts");
  const start = {
    secured: securedPorts(),
    founds: secure === true,
    token: shown,
    founded: ({ admin, voter }: FirstTokens) =>
      onTokens?.({ admin: tokenText(admin), voter: tokenText(voter) }),
  };
  return await startSecuredNode(start, ports, nodeOptions, onEvent, undefined, further);
}

/** Throws a `TypeError` if options contradict each other. */
function checkTogether(options: JoinOptions, nodeOptions: NodeOptions): void {
  const { data, secure, token, http, httpName = [], onEvent, onTokens } = options;
  for (const [name, callback] of Object.entries({ onEvent, onTokens })) {
    if (callback !== undefined) checkCallback(name, callback);
  }
  if (data === "") throw new TypeError("Invalid data: expected the path of a directory");
  if (data === undefined && options.forceNewCluster === true) {
    throw new TypeError("forceNewCluster needs data: the directory to recover from");
  }
  if (secure === true && token !== undefined) {
    throw new TypeError("secure creates a cluster and token joins one: use only one of them");
  }
  if (secure === true && options.makeMasterOnError !== true) {
    throw new TypeError("secure creates a cluster: it needs makeMasterOnError");
  }
  if (http === undefined && httpName.length > 0) {
    throw new TypeError("httpName needs the http option");
  }
  // A secured node may listen anywhere, and the data directory may turn out to be a secured one.
  const mayBeSecured = secure === true || token !== undefined || data !== undefined;
  completeOptions(mayBeSecured ? { ...nodeOptions, insecure: true } : nodeOptions);
}

async function portsWithFolder(data: string, onEvent?: EventListener): Promise<Ports> {
  const { openDataFolder } = await import("./base/io/disk/mod.ts");
  const waits = (message: string) => onEvent?.({ event: "warning", code: "STORE_FAILED", message });
  return { ...systemPorts(), store: await openDataFolder(data, { waits }) };
}

/** Loads the etcd backend lazily. Returns `undefined` for the embedded backend. */
async function engineFor(
  state: string | StateChoice,
): Promise<(() => Promise<Engine>) | undefined> {
  const { engineOnEtcd, readEtcdAccess } = await import("./messaging/etcd/mod.ts");
  const { readFile } = await import("./base/io/disk/mod.ts");
  const choice = typeof state === "string" ? { url: state } : state;
  const found = await readEtcdAccess(choice, readFile);
  if (found === undefined) return undefined;
  const { HttpEtcdClient } = await import("./base/io/etcd/mod.ts");
  return (listener?: EventListener) =>
    engineOnEtcd(new HttpEtcdClient(found.access), systemPorts(), found.prefix, listener);
}

async function tracingOf(text: string): Promise<FurtherPart[]> {
  const { readTracePlan, tracingParts } = await import("./monitoring/tracing/mod.ts");
  const plan = readTracePlan(text);
  const { postJson } = await import("./base/io/http/mod.ts");
  const read = (variable: string) =>
    Deno.permissions.querySync({ name: "env", variable }).state === "granted"
      ? Deno.env.get(variable)
      : undefined;
  return tracingParts(plan, read, postJson);
}

async function resourcesOf(urls: unknown, allowsVolatile: boolean): Promise<FurtherPart> {
  const { resourcesPart } = await import("./messaging/transactions/resources/mod.ts");
  const { openSqlPool } = await import("./base/io/databases/mod.ts");
  return await resourcesPart(urls, allowsVolatile, await secretReader(), openSqlPool);
}

async function queuesOf(url: string): Promise<FurtherPart> {
  const { postgresQueuesPart } = await import("./messaging/queues/postgres/mod.ts");
  const { openSqlPool } = await import("./base/io/databases/mod.ts");
  return await postgresQueuesPart(url, await secretReader(), openSqlPool, systemPorts().clock);
}

/** Reads environment variables, and hides them from the programs that the node runs. */
async function secretReader(): Promise<(variable: string) => string | undefined> {
  const { hideFromPrograms } = await import("./base/io/processes/mod.ts");
  return (variable: string): string | undefined => {
    hideFromPrograms(variable);
    return environmentVariable(variable);
  };
}

async function httpOf(text: string, names: readonly string[]): Promise<FurtherPart> {
  const { HttpPart, readHttpPlan } = await import("./console_api/mod.ts");
  const plan = readHttpPlan(text, names);
  const { listenForHttp: listen } = await import("./base/io/http/mod.ts");
  const secured = async () => (await import("./base/io/tls/mod.ts")).securedPorts();
  const connect = connectAs(systemPorts, secured);
  return (below, node) => new HttpPart(node, below, plan, { listen, connect });
}

/**
 * Connects to a cluster as a client, without becoming a member.
 *
 * @example Through whichever of two members is up
 * ```ts ignore
 * await using cluster = await connect({ clusterip: ["10.0.0.7:8001", "10.0.0.8:8001"] });
 * await cluster.kv.put("colour", "blue");
 * console.log(await cluster.call("greet", { name: "Ada" }), await cluster.members());
 * ```
 * @param options or just the addresses, as for `clusterip`.
 * @returns the client; close it with `await cluster.close()` or `await using`.
 * @throws {TypeError} if an option is invalid.
 * @throws {ClusterError} `NO_CLUSTER`, with the failure of each address. For a secured cluster:
 * `SECURED` without a token, `TOKEN_INVALID`, `TOKEN_EXPIRED` or `WRONG_AUTHORITY`.
 */
export async function connect(options: string | ConnectOptions = {}): Promise<ClusterClient> {
  return withSchemas(await connectClient(options));
}

function addressesOf(clusterip: readonly string[]): Address[] {
  if (Array.isArray(clusterip)) return clusterip.map((text) => parseTypedAddress(text));
  throw new TypeError('Invalid clusterip: expected an array of strings, like ["127.0.0.1:8001"]');
}
