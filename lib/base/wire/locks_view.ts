import { isJsonObject, type JsonObject, type Millis } from "../core/mod.ts";

/** A lease as shown by the CLI, also with `--json`. */
export interface LeaseView {
  /** Its id. */
  readonly lease: number;
  /** The owner, as `client:TOKEN-ID`; `null` for a member, or in an unsecured cluster. */
  readonly owner: string | null;
  /** Milliseconds that it lasts without a keep-alive. */
  readonly ttlMs: Millis;
  /** Milliseconds until it expires unless renewed; `null` if the master does not know. */
  readonly leftMs: Millis | null;
}

/** A lock that is held. */
export interface LockView {
  /** The lock's name. */
  readonly name: string;
  /** The fencing token of its holder. */
  readonly token: number;
  /** The holder's lease. */
  readonly holder: LeaseView;
  /** The waiters' leases, in queue order. */
  readonly waiters: readonly LeaseView[];
}

/** A lease with its keys. */
export interface LeaseWithKeys extends LeaseView {
  /** The number of its keys. */
  readonly keyCount: number;
  /** Some of its keys, limited to those that the caller may read. */
  readonly keys: readonly string[];
}

/** Parses the locks in a `muster.locks` reply, with defaults for missing fields. */
export function readLocks(answer: unknown): LockView[] {
  return objectsOf(answer, "locks").map(({ name, token, holder, waiters }) => ({
    name: String(name),
    token: numberOf(token) ?? 0,
    holder: readLease(isJsonObject(holder) ? holder : {}),
    waiters: Array.isArray(waiters) ? waiters.filter(isJsonObject).map(readLease) : [],
  }));
}

/** Parses the leases in a `muster.locks` reply. */
export function readLeases(answer: unknown): LeaseWithKeys[] {
  return objectsOf(answer, "leases").map((lease) => ({
    ...readLease(lease),
    keyCount: numberOf(lease["keyCount"]) ?? 0,
    keys: Array.isArray(lease["keys"]) ? lease["keys"].map(String) : [],
  }));
}

function readLease({ lease, owner, ttlMs, leftMs }: JsonObject): LeaseView {
  return {
    lease: numberOf(lease) ?? 0,
    owner: typeof owner === "string" ? owner : null,
    ttlMs: numberOf(ttlMs) ?? 0,
    leftMs: numberOf(leftMs),
  };
}

function objectsOf(answer: unknown, field: string): JsonObject[] {
  const items = isJsonObject(answer) ? answer[field] : undefined;
  return Array.isArray(items) ? items.filter(isJsonObject) : [];
}

function numberOf(value: unknown): number | null {
  return typeof value === "number" ? value : null;
}
