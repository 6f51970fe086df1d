import { heightOf, LAYERS, withoutLayer } from "../support/layers.ts";
import type { SourceFile } from "../support/source_tree.ts";
import { importsOf, loadsOf } from "./source.ts";

/** The directories and files that use no I/O, time or randomness. */
export const PURE_PATHS: readonly string[] = [
  "lib/base/core/",
  "lib/base/io/disk/held.ts",
  "lib/base/rpc/pending_calls.ts",
  "lib/base/simulation/",
  "lib/base/wire/",
  "lib/cluster/bootstrap/join_machine.ts",
  "lib/cluster/consensus/raft/",
  "lib/cluster/membership/swim/",
  "lib/cluster/rehearsal/",
  "lib/cluster/security/rules/",
  "lib/cluster/services/routing/",
  "lib/cluster/state/store/",
  "lib/hosting/apps/patroni_store/master/operations.ts",
  "lib/hosting/apps/placement/",
  "lib/hosting/apps/rollout/",
  "lib/hosting/apps/standby/rules/",
  "lib/hosting/certificates/schedule.ts",
  "lib/hosting/routes/",
  "lib/hosting/web/http2/",
  "lib/hosting/workers/process_setting.ts",
  "lib/hosting/workers/supervision/",
  "lib/hosting/workers/switching/",
  "lib/messaging/etcd/engine/election.ts",
  "lib/messaging/etcd/engine/errors.ts",
  "lib/messaging/etcd/engine/key_names.ts",
  "lib/messaging/etcd/engine/operations.ts",
  "lib/messaging/etcd/engine/order_compares.ts",
  "lib/messaging/etcd/engine/plans.ts",
  "lib/messaging/etcd/engine/replay.ts",
  "lib/messaging/etcd/engine/stamps.ts",
  "lib/messaging/etcd/engine/values.ts",
  "lib/messaging/etcd/engine/watch_feed.ts",
  "lib/messaging/pubsub/fanout/",
  "lib/messaging/queues/table/",
  "lib/messaging/sql/",
  "lib/messaging/transactions/coordinator/",
  "lib/messaging/transactions/protocol/",
  "lib/monitoring/alerts/ledger/",
  "lib/monitoring/health/",
  "lib/monitoring/tracing/spans/",
  "tests/support/simulation/",
];

/** The exceptions within `PURE_PATHS`. */
export const IMPURE_FILES: readonly string[] = [
  "lib/monitoring/health/mod.ts",
  "lib/monitoring/health/gather.ts",
];

/**
 * The library modules that pure code may import. Each only computes: it uses no I/O, time or
 * randomness, not even while it loads. A module of `std` is named by its path.
 */
const PURE_LIBRARIES: ReadonlySet<string> = new Set([
  "lib/base/std/data_structures/binary_heap.ts",
  "npm:leven@4.1.0",
]);

/** The only files that choose real sockets, disks and clocks: they alone import `io`. */
export const COMPOSITION_ROOTS: ReadonlySet<string> = new Set([
  "main.ts",
  "lib/mod.ts",
  "lib/connect/mod.ts",
  "lib/cli/system_context.ts",
  "lib/hosting/web/proxy/node_channel.ts",
  "lib/testing/fake/fake_cluster.ts",
]);

/**
 * Directories that only group a capability's files by job, and have no entry point. That way a
 * command loads just the files that it uses, and `core` has one `mod.ts`.
 */
export const FILE_GROUPS: ReadonlySet<string> = new Set([
  ...["access", "arguments", "output", "programs", "startup"].map((name) => `lib/cli/${name}`),
  ...["collections", "json", "masking", "members", "ports", "text", "waiting"].map((name) =>
    `lib/base/core/${name}`
  ),
]);

/** The capabilities that any other may import. */
const EVERYWHERE: readonly string[] = ["core", "migrations", "previous_release", "whole_files"];

/**
 * What each capability may import besides `EVERYWHERE` and `std`, separated by spaces. A row
 * names only rows above it. A subdirectory with its own row counts as a capability.
 */
export const MAY_IMPORT: Readonly<Record<string, string>> = {
  // base
  core: "",
  migrations: "",
  previous_release: "",
  etcd_protocol: "",
  simulation: "",
  streams: "",
  whole_files: "",
  wire: "",
  io: "etcd_protocol wire",
  transport: "wire",
  rpc: "streams wire transport",
  part: "wire transport rpc",

  // cluster
  "consensus/raft": "",
  "membership/swim": "",
  membership: "transport rpc part membership/swim",
  consensus: "wire transport rpc part consensus/raft membership/swim membership",
  rehearsal: "simulation membership/swim",
  "security/rules": "",
  "services/routing": "",
  "state/store": "",
  bootstrap: `wire transport rpc part consensus/raft membership/swim membership consensus
    state/store`,
  state: "wire transport rpc part membership/swim membership consensus state/store",
  security: `wire transport rpc part membership/swim membership consensus security/rules state/store
    state`,
  services: `streams wire transport rpc part membership/swim membership consensus services/routing
    state/store state`,
  admin: "wire transport rpc part membership/swim membership consensus state services",
  tutorial: "wire transport membership admin",

  // messaging
  sql: "",
  "pubsub/fanout": "",
  pubsub: "streams transport rpc part membership/swim membership pubsub/fanout",
  middleware: "rpc part pubsub/fanout pubsub",
  queues: `transport rpc part membership/swim membership consensus state/store state pubsub/fanout
    pubsub sql`,
  transactions: `wire transport rpc part membership consensus state/store state services queues
    sql`,
  client: `streams wire transport rpc security/rules state security pubsub middleware queues
    transactions`,
  contracts: "streams rpc state pubsub/fanout pubsub queues transactions client",
  etcd: `etcd_protocol wire transport rpc part membership/swim membership consensus state/store
    state transactions`,

  // hosting
  routes: "",
  "apps/placement": "wire",
  logs: "wire part client",
  secrets: "rpc part consensus state/store state security",
  exclusions: "",
  web: "exclusions routes",
  certificates: "rpc part consensus state/store state security web",
  "workers/supervision": "",
  "workers/switching": "workers/supervision",
  workers: `streams wire transport rpc part security/rules state middleware web workers/supervision
    workers/switching routes`,
  "apps/config": "rpc queues apps/placement web workers routes",
  "apps/files": "streams rpc part exclusions web apps/config routes",
  apps: `streams wire transport rpc part membership/swim membership consensus state/store state
    queues apps/placement logs secrets web certificates workers apps/config apps/files routes`,
  backups: `streams transport rpc part membership/swim membership consensus state/store state
    security secrets certificates apps/config apps/files apps/placement apps workers`,
  postgres: "apps/config apps/files",
  procedures: "streams rpc client apps postgres",
  projects:
    `streams wire rpc part consensus state/store state client secrets apps/files apps backups
    procedures`,

  // monitoring
  metrics: "wire part",
  health: "wire client apps backups",
  health_watch: "wire rpc part consensus state/store state client health",
  history: "wire rpc part membership consensus client apps metrics health health_watch",
  alerts: `wire rpc part membership consensus state/store state security secrets health
    health_watch history`,
  "tracing/spans": "",
  tracing: "rpc part tracing/spans",

  // entry points
  connect: "streams wire rpc state pubsub queues transactions client contracts",
  console_api: `streams wire rpc part consensus state pubsub queues client logs apps metrics
    health history`,
  node: `streams wire transport rpc part membership/swim membership consensus state/store bootstrap
    state security services admin tutorial pubsub middleware queues transactions secrets
    certificates workers apps backups projects metrics health_watch history alerts`,
  cli: `streams wire rehearsal security/rules state/store state pubsub/fanout pubsub queues
    transactions client etcd logs secrets certificates workers apps/config apps/files apps backups
    postgres procedures projects health alerts tracing console_api node routes exclusions`,
  "main.ts": "web apps backups cli",
  "mod.ts": `wire security/rules state queues transactions client etcd tracing connect console_api
    node`,
  testing: "wire transport rpc state pubsub/fanout queues client connect",
};

/** The names in a capability's row of `MAY_IMPORT`. */
export function allowedImports(capability: string): string[] {
  return MAY_IMPORT[capability]?.match(/\S+/g) ?? [];
}

/** The capability that a file of the program belongs to, by its name in `MAY_IMPORT`. */
export function capabilityOf(path: string): string {
  const [top, directory, inner] = withoutLayer(path).split("/");
  if (top !== "lib" || directory === undefined) return path;
  return `${directory}/${inner}` in MAY_IMPORT ? `${directory}/${inner}` : directory;
}

/** Whether a file may touch no IO, time, randomness or event loop. */
export function isPure(path: string): boolean {
  return PURE_PATHS.some((pure) => path.startsWith(pure)) && !IMPURE_FILES.includes(path);
}

/** The folder of a file. */
function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}

/** The files of the tree that a file imports, by their paths. */
function targetsOf(file: SourceFile): string[] {
  return importsOf(file).filter((specifier) => specifier.startsWith("."))
    .map((specifier) => new URL(specifier, `file:///${file.path}`).pathname.slice(1));
}

/** What is wrong with an import in a file of the program. */
export function importFaults(path: string, specifier: string): string[] {
  const capability = capabilityOf(path);
  if (capability === "std") return [];
  if (!(capability in MAY_IMPORT)) return [`give "${capability}" a row in MAY_IMPORT`];
  const target = new URL(specifier, `file:///${path}`).pathname.slice(1);
  const imported = capabilityOf(target);
  // `Buffer` does no I/O, and only it decodes Latin-1 quickly.
  if (capability === "web" && specifier === "node:buffer") return [];
  if (!specifier.startsWith(".") || imported === "std") {
    if (!isPure(path) || PURE_LIBRARIES.has(imported === "std" ? target : specifier)) return [];
    return [`${capability} is pure, and ${specifier} is not in PURE_LIBRARIES`];
  }
  if (heightOf(target) > heightOf(path)) {
    return [`${imported} is above the layer ${LAYERS[heightOf(path)]}`];
  }
  const isAllowed = [capability, ...EVERYWHERE, ...allowedImports(capability)].includes(imported) ||
    (imported === "io" && COMPOSITION_ROOTS.has(path));
  return [
    ...isAllowed ? [] : [`${capability} may not import ${imported}`],
    ...isPastDoor(path, target) ? [`enter ${folderOf(target)} by its mod.ts`] : [],
  ];
}

/** The rows of `MAY_IMPORT` that match no file, and the entries that no import needs. */
export function staleImportRules(files: readonly SourceFile[]): string[] {
  const byCapability = Map.groupBy(files, ({ path }) => capabilityOf(path));
  return Object.keys(MAY_IMPORT).flatMap((capability) => {
    const own = byCapability.get(capability);
    if (own === undefined) return [`${capability} has no files`];
    const used = new Set(own.flatMap(targetsOf).map(capabilityOf));
    const unused = allowedImports(capability).filter((name) => !used.has(name));
    return unused.map((name) => `${capability} does not import ${name}`);
  });
}

/** A folder is entered by its door, but from inside of it and from the folders that it holds. */
function isPastDoor(from: string, target: string): boolean {
  if (!target.startsWith("lib/") || target.endsWith("/mod.ts")) return false;
  if (/\.(?:json|html|css|js|svg)$/.test(target)) return false;
  if (FILE_GROUPS.has(folderOf(target))) return capabilityOf(from) !== capabilityOf(target);
  return !`${folderOf(from)}/`.startsWith(`${folderOf(target)}/`);
}

/**
 * The files that import each other in a circle, by however many steps and be it for a type, sorted.
 */
export function circularFiles(files: readonly SourceFile[]): string[] {
  const targets = new Map(files.map((file) => [file.path, targetsOf(file)]));
  // Whoever nobody of the rest imports, or imports nobody of it, is in no circle: take them away
  // until none is left.
  for (let before = Infinity; targets.size < before;) {
    before = targets.size;
    const imported = new Set([...targets.values()].flat());
    for (const [path, of] of targets) {
      if (!imported.has(path) || !of.some((target) => targets.has(target))) targets.delete(path);
    }
  }
  const reached = (from: string) => {
    const seen = new Set(targets.get(from));
    for (const path of seen) for (const target of targets.get(path) ?? []) seen.add(target);
    return seen;
  };
  return [...targets.keys()].filter((path) => reached(path).has(path)).toSorted();
}

/**
 * All that a program loads as soon as some of its files are: what those import, and what these
 * import, and so on, without what is loaded when it is used. Files of the tree are named by their
 * paths, others by their specifiers.
 */
export function allLoadedWith(
  roots: readonly string[],
  files: readonly SourceFile[],
): ReadonlySet<string> {
  const byPath = new Map(files.map((file) => [file.path, file]));
  const missing = roots.find((root) => !byPath.has(root));
  if (missing !== undefined) throw new Error(`${missing} does not exist`);
  const seen = new Set(roots);
  for (const path of seen) {
    const file = byPath.get(path);
    for (const specifier of file === undefined ? [] : loadsOf(file)) {
      const isOurs = specifier.startsWith(".");
      seen.add(isOurs ? new URL(specifier, `file:///${path}`).pathname.slice(1) : specifier);
    }
  }
  return seen;
}

/** What a program loads from elsewhere as soon as some of its files are, sorted. */
export function loadedWith(roots: readonly string[], files: readonly SourceFile[]): string[] {
  const paths = new Set(files.map(({ path }) => path));
  return [...allLoadedWith(roots, files)]
    .filter((each) => !paths.has(each) && /^(?:npm|node|jsr):|^@/.test(each)).toSorted();
}
