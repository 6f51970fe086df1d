import { importsOf, loadsOf, type SourceFile } from "./source.ts";

/** The pure machines: sub-folders that import `core` alone. */
const MACHINES = [
  "consensus/raft",
  "membership/swim",
  "pubsub/fanout",
  "security/rules",
  "services/routing",
  "state/store",
  "tracing/spans",
  "workers/supervision",
];

/** The layers that touch no IO, time or randomness. */
export const PURE_LAYERS: ReadonlySet<string> = new Set([
  "apps/placement",
  "core",
  "wire",
  "rehearsal",
  "simulation",
  ...MACHINES,
  "workers/switching",
]);

/** Pure files of folders that are not: the same rule as for a pure folder. */
const PURE_FILES: ReadonlySet<string> = new Set([
  "lib/rpc/pending_calls.ts",
  "lib/apps/etcd/master/operations.ts",
  "lib/certificates/schedule.ts",
  "lib/etcd/engine/election.ts",
  "lib/etcd/engine/errors.ts",
  "lib/etcd/engine/key_names.ts",
  "lib/etcd/engine/operations.ts",
  "lib/etcd/engine/order_compares.ts",
  "lib/etcd/engine/plans.ts",
  "lib/etcd/engine/replay.ts",
  "lib/etcd/engine/stamps.ts",
  "lib/etcd/engine/values.ts",
  "lib/etcd/engine/watch_feed.ts",
]);

/** The only files that choose real sockets, disks and clocks: they alone import `io`. */
export const COMPOSITION_ROOTS: ReadonlySet<string> = new Set([
  "main.ts",
  "lib/mod.ts",
  "lib/connect/mod.ts",
  "lib/cli/compose.ts",
  "lib/testing/fake/fake_cluster.ts",
]);

/**
 * Directories that only group the CLI's files by job. They have no entry point, so that a command
 * loads just the files that it uses.
 */
export const FILE_GROUPS: ReadonlySet<string> = new Set(
  ["access", "arguments", "output", "programs", "startup"].map((name) => `lib/cli/${name}`),
);

// From the bottom up: each row may import what the rows before it may, and those rows themselves.
const RPC = ["core", "wire", "transport", "streams"];
const PART = [...RPC, "rpc"];
const MEMBERSHIP = [...PART, "part"];
const CONSENSUS = [...MEMBERSHIP, "membership", "membership/swim"];
const STATE = [...CONSENSUS, "consensus", "consensus/raft"];
const SERVICES = [...STATE, "state", "state/store"];
const CAPABILITY = [...SERVICES, "services", "services/routing"];
const ADMIN = [...CAPABILITY, "security"];
const NODE = [
  ...ADMIN,
  "apps",
  "alerts",
  "backups",
  "secrets",
  "certificates",
  ...["workers", "workers/supervision", "pubsub", "queues", "transactions", "metrics", "http"],
  ...["bootstrap", "client", "admin", "tutorial", "maelstrom", "middleware"],
];

/**
 * Which layer may import which: a capability imports only those below it. `cli/compose.ts`,
 * `lib/mod.ts` and `main.ts` choose the world that a node runs in, so that they alone import `io`
 * beside.
 */
export const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  core: [],
  wire: ["core"],
  ...Object.fromEntries(MACHINES.map((machine) => [machine, ["core"]])),
  "etcd/protocol": ["core"],
  io: ["core", "wire", "etcd/protocol"],
  transport: ["core", "wire"],
  streams: ["core"],
  rpc: RPC,
  part: PART,
  membership: [...MEMBERSHIP, "membership/swim"],
  consensus: [...CONSENSUS, "consensus/raft"],
  state: [...STATE, "state/store"],
  etcd: [...SERVICES, "transactions", "etcd/protocol"],
  services: [...SERVICES, "services/routing"],
  security: [...SERVICES, "security/rules"],
  secrets: [...SERVICES, "security"],
  certificates: [...SERVICES, "security", "web"],
  middleware: [...MEMBERSHIP, "pubsub", "pubsub/fanout"],
  web: ["core"],
  workers: [
    ...CAPABILITY,
    "middleware",
    "web",
    "workers/supervision",
    "workers/switching",
    "security/rules",
  ],
  "workers/switching": ["core", "workers/supervision"],
  pubsub: [...CAPABILITY, "pubsub/fanout"],
  queues: [...CAPABILITY, "workers", "pubsub", "pubsub/fanout"],
  "apps/placement": ["core", "wire"],
  "apps/config": [...CAPABILITY, "web", "workers", "queues", "apps/placement"],
  "apps/files": [...CAPABILITY, "web", "workers", "apps/config"],
  logs: [...MEMBERSHIP, "client"],
  apps: [
    ...CAPABILITY,
    "logs",
    "workers",
    "queues",
    "secrets",
    "certificates",
    "web",
    "apps/config",
    "apps/files",
    "apps/placement",
  ],
  backups: [
    ...SERVICES,
    "security",
    "secrets",
    "certificates",
    "web",
    "apps",
    "apps/config",
    "apps/files",
  ],
  alerts: [...SERVICES, "security", "secrets", "client", "problems"],
  transactions: [...CAPABILITY, "queues"],
  bootstrap: [...SERVICES, "security"],
  client: [
    ...RPC,
    "rpc",
    "middleware",
    "pubsub",
    "transactions",
    "queues",
    "state",
    "state/store",
    "security",
    "security/rules",
  ],
  problems: ["core", "wire", "client", "apps", "backups"],
  admin: ADMIN,
  metrics: ["core", "wire", "part"],
  // A client of its own node: that judges what each request may do.
  http: [...CAPABILITY, "pubsub", "queues", "client", "metrics", "apps", "logs", "problems"],
  // It is told of calls by those who make and serve them, who know no more than an interface.
  tracing: ["core", "rpc", "part", "tracing/spans"],
  tutorial: ["core", "wire", "transport", "membership", "admin"],
  simulation: ["core"],
  rehearsal: ["core", "simulation", "membership/swim", "node"],
  node: NODE,
  cli: [
    "alerts",
    "problems",
    "backups",
    "apps",
    "apps/config",
    "apps/files",
    "logs",
    ...["core", "wire", "client", "node", "state", "workers", "admin", "http", "rehearsal", "door"],
    "etcd",
    "secrets",
    "certificates",
    "streams",
    "pubsub",
    "pubsub/fanout",
    "tracing",
    "queues",
    "transactions",
    "security/rules",
    "state/store",
  ],
  testing: [...PART, "connect", "client", "pubsub/fanout", "queues", "state"],
  contracts: [...PART, "state", "pubsub", "pubsub/fanout", "queues", "transactions", "client"],
  connect: [
    "contracts",
    "core",
    "wire",
    "streams",
    "rpc",
    "state",
    "pubsub",
    "queues",
    "transactions",
    "client",
  ],
  door: [
    "connect",
    "web",
    "pubsub",
    "core",
    "transactions",
    "queues",
    "wire",
    "state",
    "etcd",
    "node",
    "client",
    "http",
    "tracing",
    "security/rules",
  ],
  main: ["cli", "web", "backups"],
};

/**
 * The layer that a path belongs to: a folder of `lib/`, a layer of its own in one, `door` for
 * `lib/mod.ts`, `main`.
 */
export function layerOf(path: string): string | undefined {
  if (path === "main.ts") return "main";
  if (path === "lib/mod.ts") return "door";
  const [, folder, inner] = /^lib\/([^/]+)\/(?:([^/]+)\/)?/.exec(path) ?? [];
  return `${folder}/${inner}` in MAY_IMPORT ? `${folder}/${inner}` : folder;
}

/** Whether a file may touch no IO, time, randomness or event loop. */
export function isPure(path: string): boolean {
  return PURE_LAYERS.has(layerOf(path) ?? "") || PURE_FILES.has(path) ||
    /^lib\/transactions\/(?:protocol|coordinator)\//.test(path) ||
    /^lib\/problems\/(?!survey|mod)/.test(path) ||
    path.startsWith("tests/support/simulation/") ||
    /^lib\/(?:queues\/table|apps\/rollout|alerts\/ledger)\//.test(path);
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

/** What is wrong with an import of a file of the program: against the direction, or past a door. */
export function importFaults(path: string, specifier: string): string[] {
  const layer = layerOf(path);
  if (layer === "std") return [];
  const allowed = layer === undefined ? undefined : MAY_IMPORT[layer];
  if (layer === undefined || allowed === undefined) {
    return [`no layer of the design; give "${layer ?? path}" its place in MAY_IMPORT`];
  }
  const target = new URL(specifier, `file:///${path}`).pathname.slice(1);
  const targetLayer = layerOf(target);
  if (!specifier.startsWith(".") || targetLayer === "std") {
    return isPure(path) ? [`${layer} is pure, and ${specifier} is not of the program`] : [];
  }
  const isAllowed = targetLayer === layer ||
    (targetLayer === "io"
      ? COMPOSITION_ROOTS.has(path)
      : targetLayer !== undefined && allowed.includes(targetLayer));
  return [
    ...isAllowed ? [] : [`${layer} may not import ${targetLayer}`],
    ...isPastDoor(path, target) ? [`enter ${folderOf(target)} by its mod.ts`] : [],
  ];
}

/** A folder is entered by its door, but from inside of it and from the folders that it holds. */
function isPastDoor(from: string, target: string): boolean {
  if (!target.startsWith("lib/") || target.endsWith("/mod.ts")) return false;
  if (/\.(?:json|html|css|js|svg)$/.test(target)) return false;
  if (FILE_GROUPS.has(folderOf(target))) return layerOf(from) !== "cli";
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
