import type { Json } from "../../../base/core/mod.ts";

/** A key with its value and revisions. Inside the engine the value is shared: do not mutate it. */
export interface KeyValue<Value = Json> {
  /** The key: a well-formed string of at most 1,024 bytes in UTF-8. */
  key: string;
  /** The value: at most 512 KiB of JSON. */
  value: Value;
  /** The revision that created the key (since it was last deleted). */
  createRevision: number;
  /** The revision that wrote this value; `createRevision <= modRevision`. */
  modRevision: number;
  /** The number of puts since the key was created, starting at 1. */
  version: number;
  /** The lease whose end deletes the key. */
  lease?: number;
}

/** Selects either one key or all keys with a prefix (`""` for all). */
export type Selector = { key: string; prefix?: undefined } | { prefix: string; key?: undefined };

/** The watch event of a put. */
export interface PutEvent<Value = Json> {
  /** The event type. */
  readonly type: "put";
  /** The key that was put. */
  readonly key: string;
  /** The revision of the put: the entry's `modRevision`. */
  readonly revision: number;
  /** The new value. Inside the engine it is shared: do not mutate it. */
  readonly value: Value;
  /** The revision that created the key. */
  readonly createRevision: number;
  /** The number of puts since the key was created: 1 if this put created it. */
  readonly version: number;
  /** The lease whose end deletes the key. */
  readonly lease?: number;
}

/** A key was deleted, by a command or with its lease. */
export interface DeleteEvent {
  /** The event type. */
  readonly type: "delete";
  /** The deleted key. */
  readonly key: string;
  /** The revision of the deletion. */
  readonly revision: number;
}

/** One change of one key; one revision changes a key at most once. */
export type KeyEvent<Value = Json> = PutEvent<Value> | DeleteEvent;

/** One immutable version of a key. */
export interface Version {
  /** The change that created it. */
  readonly event: KeyEvent;
  /** Its size, counted against the limits. */
  readonly bytes: number;
}

/** A version that is a put. */
export interface PutVersion extends Version {
  /** What was put. */
  readonly event: PutEvent;
}

/** Whether the key exists with this version. */
export function isPut(version: Version): version is PutVersion {
  return version.event.type === "put";
}

/** Converts a put event to the entry that a read returns. */
export function entryOf(event: PutEvent): KeyValue {
  const entry: KeyValue = {
    key: event.key,
    value: event.value,
    createRevision: event.createRevision,
    modRevision: event.revision,
    version: event.version,
  };
  if (event.lease !== undefined) entry.lease = event.lease;
  return entry;
}
