import { SESSION_RESULTS } from "../../../base/core/mod.ts";
import { RESERVED_PREFIX } from "../../../cluster/state/store/mod.ts";

const ENCODER = new TextEncoder();
/** Invalid UTF-8 in another application's key is shown as U+FFFD. */
const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });

/** A range of keys, from `key` up to but excluding `rangeEnd`. */
export interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/**
 * The key layout in etcd, under a prefix that one cluster owns.
 *
 *     PREFIX cluster                the cluster's id
 *     PREFIX master                 the master, attached to its lease
 *     PREFIX master/next            its successor, attached to the same lease
 *     PREFIX k/KEY                  a key of the state
 *     PREFIX k/$lock/NAME/LEASE     a lease's claim to a lock
 *     PREFIX l/LEASE                the client that owns a lease or session, attached to it
 *     PREFIX s/SESSION/SLOT         a slot's latest command, attached to the session's lease
 *     PREFIX t/TABLE                an extension table's snapshot, or its change counter
 *     PREFIX tx                     the epoch of distributed transactions; each master rewrites it
 *     PREFIX tx/ID                  a distributed transaction
 */
export class KeyNames {
  readonly prefix: string;
  /** The key that names the owning cluster. */
  readonly cluster: Uint8Array;
  readonly #keys: string;
  readonly #keyBytes: number;

  /**
   * @param prefix such as `/muster/`; `""` is the whole store.
   * @param folder the path under `prefix` that names are relative to. Default: the state's keys.
   */
  constructor(prefix: string, folder = "k/") {
    this.prefix = prefix;
    this.cluster = ENCODER.encode(`${prefix}cluster`);
    this.#keys = prefix + folder;
    this.#keyBytes = ENCODER.encode(this.#keys).length;
  }

  /** A key's full name in etcd. */
  text(name: string): string {
    return this.#keys + name;
  }

  /** The same as bytes. */
  key(name: string): Uint8Array {
    return ENCODER.encode(this.text(name));
  }

  /** All keys with a prefix. */
  under(prefix: string): KeyRange {
    const key = this.key(prefix);
    return { key, rangeEnd: after(key) };
  }

  /** The keys with a prefix that sort after `last`. */
  behind(prefix: string, last: string): KeyRange {
    const range = this.under(prefix);
    const next = this.key(`${last}\0`);
    return compareBytes(next, range.key) > 0 ? { ...range, key: next } : range;
  }

  /** The keys with a prefix that users may write: `""` excludes the reserved ones. */
  writableUnder(prefix: string): KeyRange[] {
    if (prefix !== "") return [this.under(prefix)];
    const reserved = this.under(RESERVED_PREFIX);
    const all = this.under("");
    return [{ key: all.key, rangeEnd: reserved.key }, { ...all, key: reserved.rangeEnd }];
  }

  /** The inverse of `key`. */
  nameOf(key: Uint8Array): string {
    return DECODER.decode(key.subarray(this.#keyBytes));
  }

  /**
   * The key of a command's stamp. Commands in flight have distinct slots, since their sequences are
   * less than `SESSION_RESULTS` apart.
   */
  slot(session: number, sequence: number): string {
    return `${this.prefix}s/${session}/${sequence % SESSION_RESULTS}`;
  }

  /** The key that names the client that owns a lease. */
  owner(lease: number | ""): Uint8Array {
    return ENCODER.encode(`${this.prefix}l/${lease}`);
  }

  /** The key of an extension table's snapshot or change counter. */
  table(name: string): Uint8Array {
    return ENCODER.encode(`${this.prefix}t/${name}`);
  }
}

/** The first key after all with this prefix. No UTF-8 byte is 255, so it cannot overflow. */
function after(prefix: Uint8Array): Uint8Array {
  const end = prefix.slice();
  const last = end.length - 1;
  end[last] = (end[last] ?? 0) + 1;
  return end;
}

/** The order in which etcd keeps keys. */
function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const length = Math.min(left.length, right.length);
  for (let at = 0; at < length; at++) {
    const difference = (left[at] ?? 0) - (right[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}
