/** The axes of the matrix, and which of its cells exist. */

/** What a program does. `docs/reference/benchmarks.md` defines each. */
export const OPERATIONS = [
  "write",
  "read",
  "call",
  "put",
  "jobs",
  "events",
  "locks",
  "watch",
  "workflows",
  "streams",
] as const;
/** One of them. */
export type Operation = typeof OPERATIONS[number];

/** How a program reaches Muster. */
export const INTERFACES = ["nodejs", "deno", "python", "asyncio", "go", "c", "http"] as const;
/** One of them. */
export type Interface = typeof INTERFACES[number];

/** The bytes of a value as JSON, by the size's name. */
export const SIZES = { "100B": 100, "5kB": 5_000, "50kB": 50_000, "400kB": 400_000 } as const;
/** The name of a size. */
export type Size = keyof typeof SIZES;

/** A system that Muster is compared with. Its client runs on Node.js. */
export type Peer = "etcd" | "nats" | "bullmq";

/** The peer of each operation that has one. */
export const PEERS: Readonly<Partial<Record<Operation, Peer>>> = {
  write: "etcd",
  read: "etcd",
  call: "nats",
  put: "bullmq",
  jobs: "bullmq",
  events: "nats",
  locks: "etcd",
  watch: "etcd",
};

/** Which cells to measure. */
export interface Selection {
  readonly operations: readonly Operation[];
  readonly interfaces: readonly Interface[];
  readonly sizes: readonly Size[];
  /** 1 is one unsecured node, and 3 is three secured nodes. */
  readonly nodes: readonly number[];
  /** Whether to leave out the cells that have no speed target. */
  readonly onlyTargets: boolean;
  readonly hasPeers: boolean;
}

const MISSING: Readonly<Partial<Record<Interface, readonly Operation[]>>> = {
  c: ["write", "read", "locks", "watch", "workflows"],
  http: ["locks", "watch", "workflows"],
};
const MESSAGES: readonly Operation[] = ["write", "read", "call", "put", "jobs"];

/** Why nobody can do an operation at that size, if so. */
export function whyNotAtSize(operation: Operation, size: Size): string | undefined {
  if (operation === "locks" && size !== "100B") return "a lock has no value";
  if (operation === "events" && size === "400kB") return "an event has at most 60 KiB";
  if (operation === "streams" && size === "400kB") return "a chunk has at most 64 KiB";
  return undefined;
}

/** Whether an interface offers an operation. */
export function hasOperation(name: Interface, operation: Operation): boolean {
  return !MISSING[name]?.includes(operation);
}

/** Whether a speed target names the cell, or compares another cell with it. */
export function hasTarget(name: Interface, operation: Operation, size: Size): boolean {
  if (name === "python" || name === "asyncio") return true;
  if (name === "nodejs" || name === "http") return MESSAGES.includes(operation);
  return name !== "deno" && size === "100B" && (operation === "jobs" || operation === "events");
}
