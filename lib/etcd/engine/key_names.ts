import { SESSION_RESULTS } from "../../core/mod.ts";
import { RESERVED_PREFIX } from "../../state/store/mod.ts";

const ENCODER = new TextEncoder();
/** A key that another program put there and that is not text shows with U+FFFD in it. */
const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });

/** Keys that follow each other. */
export interface KeyRange {
  /** The first one that there may be. */
  readonly key: Uint8Array;
  /** The one behind the last. */
  readonly rangeEnd: Uint8Array;
}

/**
 * What everything is called in etcd: below one prefix, which is one cluster's alone.
 *
 *     PREFIX cluster                the cluster's id
 *     PREFIX master                 who leads, with its lease
 *     PREFIX master/next            who is to lead then, with the same lease
 *     PREFIX k/KEY                  a key of the state
 *     PREFIX k/$lock/NAME/LEASE     the claim of a lease to a lock
 *     PREFIX l/LEASE                the program whose lease or session that is, with that lease
 *     PREFIX s/SESSION/SLOT         the latest command of a slot, with the session's lease
 *     PREFIX t/TABLE                counts the changes of a table that lives in keys
 *     PREFIX tx                     the epoch of distributed transactions; each master rewrites it
 *     PREFIX tx/ID                  a distributed transaction
 */
export class KeyNames {
  /** What everything begins with. */
  readonly prefix: string;
  /** Whose prefix this is. */
  readonly cluster: Uint8Array;
  readonly #keys: string;
  readonly #keyBytes: number;

  /**
   * @param prefix as the operator gave it, such as `/muster/`; `""` is the whole store.
   * @param folder below which the keys are that this names. Default: those of the state.
   */
  constructor(prefix: string, folder = "k/") {
    this.prefix = prefix;
    this.cluster = ENCODER.encode(`${prefix}cluster`);
    this.#keys = prefix + folder;
    this.#keyBytes = ENCODER.encode(this.#keys).length;
  }

  /** A key, by its name in the state, as a request may have it. */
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

  /** The keys with a prefix that come behind one of them. */
  behind(prefix: string, last: string): KeyRange {
    const range = this.under(prefix);
    const next = this.key(`${last}\0`);
    return compareBytes(next, range.key) > 0 ? { ...range, key: next } : range;
  }

  /** The keys with a prefix that programs may write: `""` stands for all but the reserved ones. */
  writableUnder(prefix: string): KeyRange[] {
    if (prefix !== "") return [this.under(prefix)];
    const reserved = this.under(RESERVED_PREFIX);
    const all = this.under("");
    return [{ key: all.key, rangeEnd: reserved.key }, { ...all, key: reserved.rangeEnd }];
  }

  /** The name of a key. */
  nameOf(key: Uint8Array): string {
    return DECODER.decode(key.subarray(this.#keyBytes));
  }

  /**
   * Where a command of a session leaves its stamp. Those that are under way at once have different
   * slots, since their sequences are less than `SESSION_RESULTS` apart.
   */
  slot(session: number, sequence: number): string {
    return `${this.prefix}s/${session}/${sequence % SESSION_RESULTS}`;
  }

  /** Whose a lease is, if it is a program's with a token. */
  owner(lease: number | ""): Uint8Array {
    return ENCODER.encode(`${this.prefix}l/${lease}`);
  }

  /** What counts the changes of a table that lives in keys. */
  table(name: string): Uint8Array {
    return ENCODER.encode(`${this.prefix}t/${name}`);
  }
}

/** The first key that does not begin so. In UTF-8 no byte is 255. */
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
