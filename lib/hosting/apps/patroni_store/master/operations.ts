/**
 * The etcd operations that Patroni uses, as pure functions. Each takes an application's store and a
 * request, and returns etcd's response. A write also returns the change for the caller to commit.
 */
import type { JsonObject } from "../../../../base/core/mod.ts";
import {
  APP_LEASE_MAX_SECONDS,
  APP_LEASE_MIN_SECONDS,
  APP_STORE_BYTES,
  APP_STORE_HISTORY_BYTES,
  APP_STORE_LEASES,
} from "../limits.ts";
import { type AppStore, type StoreChange, type StoredKey, StoreError, withChange } from "../mod.ts";
import type { Comparison, KeyRange, Put, Txn, Watch } from "./requests.ts";

/** A response, which may be sent only once its change is committed. */
export interface Decision {
  readonly response: JsonObject;
  readonly change?: StoreChange | undefined;
}

/** Lists keys in byte order. */
export function range(store: AppStore, request: KeyRange): JsonObject {
  const kvs = sorted(within(store.keys, request)).map(kvOf);
  return responseAt(store.revision, { kvs, count: kvs.length });
}

/** Sets a key. Throws if its lease has ended, or the store is full. */
export function put(store: AppStore, { key, value = "", lease: given = 0 }: Put): Decision {
  const lease = Number(given);
  if (lease !== 0 && !store.leases.some(({ id }) => id === lease)) {
    throw new StoreError("NotFound", "etcdserver: requested lease not found");
  }
  const modRevision = store.revision + 1;
  const { createRevision = modRevision, version = 0 } = within(store.keys, { key })[0] ?? {};
  const stored = { key, modRevision, createRevision, version: version + 1, value, lease };
  const change = changeOf(store, [stored]);
  if (JSON.stringify(withChange(store, change).keys).length > APP_STORE_BYTES) {
    const reason = `The store is full (${APP_STORE_BYTES} bytes): delete keys`;
    throw new StoreError("ResourceExhausted", reason);
  }
  return { response: responseAt(modRevision), change };
}

/** Deletes the keys in a range. If there are none, the revision stays the same. */
export function deleteRange(store: AppStore, request: KeyRange): Decision {
  const keys = within(store.keys, request);
  if (keys.length === 0) return { response: responseAt(store.revision) };
  const response = responseAt(store.revision + 1, { deleted: keys.length });
  return { response, change: deletionOf(store, keys) };
}

/**
 * Runs the `success` operation if all comparisons hold, and otherwise the `failure` one. As in
 * etcd, the response of a nested transaction has an empty header.
 */
export function txn(store: AppStore, { compare = [], success, failure }: Txn): Decision {
  const succeeded = compare.every((comparison) => holds(store, comparison));
  const [operation = {}] = (succeeded ? success : failure) ?? [];
  const wrapped = (name: string, { response, change }: Decision): Decision => ({
    response: responseAt(store.revision + (change ? 1 : 0), {
      succeeded,
      responses: [{ [name]: response }],
    }),
    change,
  });
  if (operation.request_put) return wrapped("response_put", put(store, operation.request_put));
  if (operation.request_delete_range) {
    return wrapped("response_delete_range", deleteRange(store, operation.request_delete_range));
  }
  if (!operation.request_txn) return { response: responseAt(store.revision, { succeeded }) };
  const { response, change } = txn(store, operation.request_txn);
  return wrapped("response_txn", { response: { ...response, header: {} }, change });
}

/** Adds a lease, without a new revision. */
export function grant(store: AppStore, id: number, wantedSeconds: number): Decision {
  if (wantedSeconds > APP_LEASE_MAX_SECONDS) {
    throw new StoreError("OutOfRange", `A lease's TTL is at most ${APP_LEASE_MAX_SECONDS} s`);
  }
  if (store.leases.length >= APP_STORE_LEASES) {
    throw new StoreError("ResourceExhausted", `The store already has ${APP_STORE_LEASES} leases`);
  }
  const ttlSeconds = Math.max(wantedSeconds, APP_LEASE_MIN_SECONDS);
  return {
    response: responseAt(store.revision, { ID: id, TTL: ttlSeconds }),
    change: { keys: [], leases: [...store.leases, { id, ttlSeconds }] },
  };
}

/** Ends a lease, and deletes its keys in one revision. */
export function expire(store: AppStore, id: number): Decision {
  const leases = store.leases.filter((lease) => lease.id !== id);
  if (leases.length === store.leases.length) return { response: {} };
  const keys = store.keys.filter(({ lease }) => lease === id);
  return { response: {}, change: { ...deletionOf(store, keys), leases } };
}

/**
 * The events of a watch from its `start_revision` on. Cancels the watch if the history no longer
 * goes back that far.
 */
export function replay(store: AppStore, watch: Watch): JsonObject {
  const start = Number(watch.start_revision ?? 0) || store.revision + 1;
  if (start < store.compacted) {
    return responseAt(store.revision, { canceled: true, compact_revision: store.compacted });
  }
  const events = within(store.history, watch).filter(({ modRevision }) => modRevision >= start)
    .map((each) => ({ ...each.version === undefined && { type: "DELETE" }, kv: kvOf(each) }));
  return responseAt(store.revision, { events });
}

/** A response with its header. */
export function responseAt(revision: number, fields: JsonObject = {}): JsonObject {
  return { header: protobufJson({ revision }), ...protobufJson(fields) };
}

function holds(store: AppStore, comparison: Comparison): boolean {
  const [found] = within(store.keys, comparison);
  switch (comparison.target) {
    case "CREATE":
      return (found?.createRevision ?? 0) === Number(comparison.create_revision ?? 0);
    case "MOD":
      return (found?.modRevision ?? 0) === Number(comparison.mod_revision ?? 0);
    case "VALUE":
      return found?.value === (comparison.value ?? "");
  }
}

function within(keys: readonly StoredKey[], range: KeyRange): StoredKey[] {
  if (!range.range_end) return keys.filter(({ key }) => key === range.key);
  const start = atob(range.key);
  const end = atob(range.range_end);
  return keys.filter(({ key }) => atob(key) >= start && (end === "\0" || atob(key) < end));
}

function sorted(keys: readonly StoredKey[]): StoredKey[] {
  return keys.toSorted((a, b) => atob(a.key) < atob(b.key) ? -1 : 1);
}

function deletionOf(store: AppStore, keys: readonly StoredKey[]): StoreChange {
  return changeOf(store, sorted(keys).map(({ key }) => ({ key, modRevision: store.revision + 1 })));
}

/**
 * The change that writes `keys`, and compacts the history to its size limit. The latest revision
 * always stays in the history, because Patroni watches from it.
 */
function changeOf(store: AppStore, keys: readonly StoredKey[]): StoreChange {
  if (keys.length === 0) return { keys };
  let bytes = JSON.stringify(keys).length;
  for (const older of store.history.toReversed()) {
    bytes += JSON.stringify(older).length;
    if (bytes > APP_STORE_HISTORY_BYTES) return { keys, compacted: older.modRevision + 1 };
  }
  return { keys };
}

function kvOf({ createRevision = 0, modRevision, ...rest }: StoredKey): JsonObject {
  return protobufJson({ ...rest, create_revision: createRevision, mod_revision: modRevision });
}

/** Protobuf's JSON omits zero values, and has integers as strings. */
function protobufJson(fields: JsonObject): JsonObject {
  return Object.fromEntries(
    Object.entries(fields)
      .filter(([, value]) => Array.isArray(value) ? value.length > 0 : value)
      .map(([name, value]) => [name, typeof value === "number" ? String(value) : value]),
  );
}
