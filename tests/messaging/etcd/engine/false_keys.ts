import type {
  EtcdBareResponse,
  EtcdCompare,
  EtcdEvent,
  EtcdHeader,
  EtcdKeys,
  EtcdKeyValue,
  EtcdLeaseId,
  EtcdPutRequest,
  EtcdRangeRequest,
  EtcdRangeResponse,
  EtcdRequestOp,
  EtcdResponseOp,
  EtcdTxnRequest,
  EtcdTxnResponse,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { checkTransaction, refusal } from "./false_checks.ts";
import { bytesOf, isWithin, sentBytes, textOf } from "./key_text.ts";

const EMPTY = new Uint8Array();

/** Who knows which keys live by which lease. */
export interface LeaseBook {
  has(lease: EtcdLeaseId): boolean;
  /** A key that lived by one lease lives by another; 0 is none. */
  move(key: string, from: EtcdLeaseId, to: EtcdLeaseId): void;
}

/** Which branch of a transaction is taken, and of those within. */
interface Path {
  readonly holds: boolean;
  readonly operations: readonly EtcdRequestOp[];
  readonly inner: ReadonlyMap<EtcdTxnRequest, Path>;
}

/** Keys with all their revisions, as etcd keeps and changes them: a plain second implementation. */
export class FalseKeys {
  revision = 1;
  compactRevision = 0;
  /** All changes that are not compacted, in order. */
  events: EtcdEvent[] = [];
  /** Called after each revision. */
  onChange: () => void = () => {};
  readonly #versions = new Map<string, EtcdKeyValue[]>();
  readonly #leases: LeaseBook;
  #isChanging = false;

  constructor(leases: LeaseBook) {
    this.#leases = leases;
  }

  /** The key as of a revision; nothing when it was absent. */
  at(key: string, revision = Infinity): EtcdKeyValue | undefined {
    const found = this.#versions.get(key)?.findLast(({ modRevision }) => modRevision <= revision);
    return found?.version === 0 ? undefined : found;
  }

  /** Does a transaction; a single put or deletion is one, too. */
  txn(request: EtcdTxnRequest): EtcdTxnResponse {
    checkTransaction(request);
    const path = this.#pathOf(request);
    this.#check(path);
    return this.#change(() => this.#run(path));
  }

  /** Deletes keys because their lease is over: all at one revision. */
  expire(keys: readonly string[]): void {
    this.#change(() => keys.forEach((key) => this.#delete(key)));
  }

  compact(revision: number): void {
    if (revision <= this.compactRevision) throw refusal("compacted");
    if (revision > this.revision) throw refusal("future");
    this.compactRevision = revision;
    this.events = this.events.filter(({ kv }) => kv.modRevision >= revision);
    for (const [key, versions] of this.#versions) {
      const isLeft = (version: EtcdKeyValue, next: EtcdKeyValue | undefined) =>
        version.modRevision > revision ||
        (version.version > 0 && (next === undefined || next.modRevision > revision));
      this.#versions.set(key, versions.filter((each, index) => isLeft(each, versions[index + 1])));
    }
  }

  /** The revision of an answer: within a transaction its own, once it has changed something. */
  header(): EtcdHeader {
    return { clusterId: "0", memberId: "0", revision: this.#current };
  }

  get #current(): number {
    return this.revision + (this.#isChanging && this.#hasChanged ? 1 : 0);
  }

  get #hasChanged(): boolean {
    return (this.events.at(-1)?.kv.modRevision ?? 0) > this.revision;
  }

  #change<T>(work: () => T): T {
    this.#isChanging = true;
    const result = work();
    this.#isChanging = false;
    if (!this.#hasChanged) return result;
    this.revision++;
    this.onChange();
    return result;
  }

  #run({ holds, operations, inner }: Path): EtcdTxnResponse {
    const responses = operations.map((operation): EtcdResponseOp => {
      if ("requestRange" in operation) {
        return { responseRange: this.#range(operation.requestRange) };
      }
      if ("requestPut" in operation) return { responsePut: this.#put(operation.requestPut) };
      if ("requestTxn" in operation) {
        return { responseTxn: this.#run(inner.get(operation.requestTxn) as Path) };
      }
      const found = this.#select(operation.requestDeleteRange);
      for (const { key } of found) this.#delete(textOf(key));
      return { responseDeleteRange: { header: this.header(), deleted: found.length } };
    });
    return { header: { ...this.header(), revision: 0 }, succeeded: holds, responses };
  }

  #put({ key, ...request }: EtcdPutRequest): EtcdBareResponse {
    const name = textOf(key);
    const before = this.at(name);
    const kv = {
      key: sentBytes(key),
      createRevision: before?.createRevision ?? this.revision + 1,
      modRevision: this.revision + 1,
      version: (before?.version ?? 0) + 1,
      value: sentBytes((request.ignoreValue ? before?.value : request.value) ?? EMPTY),
      lease: request.lease ?? 0,
    };
    this.#leases.move(name, before?.lease ?? 0, kv.lease);
    this.#add(name, { type: "PUT", kv });
    return { header: this.header() };
  }

  #delete(key: string): void {
    const before = this.at(key);
    if (before === undefined) return;
    const none = { createRevision: 0, version: 0, value: EMPTY, lease: 0 };
    this.#leases.move(key, before.lease, 0);
    const kv = { key: bytesOf(key), modRevision: this.revision + 1, ...none };
    this.#add(key, { type: "DELETE", kv });
  }

  #add(key: string, event: EtcdEvent): void {
    const versions = this.#versions.get(key);
    if (versions === undefined) this.#versions.set(key, [event.kv]);
    else versions.push(event.kv);
    this.events.push(event);
  }

  #select(keys: EtcdKeys, revision?: number): EtcdKeyValue[] {
    const isOne = (keys.rangeEnd?.length ?? 0) === 0;
    const names = isOne
      ? [textOf(keys.key)]
      : [...this.#versions.keys()].filter((name) => isWithin(keys, name)).sort();
    return names.flatMap((name) => this.at(name, revision) ?? []);
  }

  #range(request: EtcdRangeRequest): EtcdRangeResponse {
    const revision = request.revision ?? 0;
    const found = this.#select(request, revision > 0 ? revision : Infinity);
    sort(found, request);
    const limit = request.limit || Infinity;
    const kvs = request.countOnly ? [] : found.slice(0, limit);
    return {
      header: this.header(),
      // Like etcd 3.7, which leaves out the lease too.
      kvs: request.keysOnly ? kvs.map((kv) => ({ ...kv, value: EMPTY, lease: 0 })) : kvs,
      more: !request.countOnly && found.length > limit,
      count: found.length,
    };
  }

  /** All conditions are judged by what was there before the transaction, the inner ones, too. */
  #pathOf({ compare = [], success = [], failure = [] }: EtcdTxnRequest): Path {
    const holds = compare.every((condition) => this.#holds(condition));
    const operations = holds ? success : failure;
    const within = operations.flatMap((each) => "requestTxn" in each ? [each.requestTxn] : []);
    return { holds, operations, inner: new Map(within.map((each) => [each, this.#pathOf(each)])) };
  }

  #holds(condition: EtcdCompare): boolean {
    const found = this.#select(condition);
    if (found.length > 0) return found.every((kv) => stands(condition, kv));
    const none = { createRevision: 0, modRevision: 0, version: 0, value: EMPTY, lease: 0 };
    const key = sentBytes(condition.key);
    return condition.target !== "VALUE" && stands(condition, { key, ...none });
  }

  /** Refuses what cannot be done, before anything is. */
  #check({ operations, inner }: Path): void {
    for (const operation of operations) {
      if ("requestRange" in operation) {
        const revision = operation.requestRange.revision ?? 0;
        if (revision > this.revision) throw refusal("future");
        if (revision > 0 && revision < this.compactRevision) throw refusal("compacted");
      } else if ("requestPut" in operation) {
        const { key, lease = 0, ignoreValue } = operation.requestPut;
        if (ignoreValue && this.at(textOf(key)) === undefined) {
          throw refusal("keyNotFound");
        }
        if (String(lease) !== "0" && !this.#leases.has(lease)) throw refusal("leaseNotFound");
      } else if ("requestTxn" in operation) {
        this.#check(inner.get(operation.requestTxn) as Path);
      }
    }
  }
}

function sort(kvs: EtcdKeyValue[], { sortOrder = "NONE", sortTarget = "KEY" }: EtcdRangeRequest) {
  const by = {
    KEY: (kv: EtcdKeyValue) => textOf(kv.key),
    VERSION: (kv: EtcdKeyValue) => kv.version,
    CREATE: (kv: EtcdKeyValue) => kv.createRevision,
    MOD: (kv: EtcdKeyValue) => kv.modRevision,
    VALUE: (kv: EtcdKeyValue) => textOf(kv.value),
  }[sortTarget];
  const sign = sortOrder === "DESCEND" ? -1 : 1;
  kvs.sort((a, b) => sign * order(by(a), by(b)));
}

function order<T extends string | number | bigint>(a: T, b: T): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function stands(condition: EtcdCompare, kv: EtcdKeyValue): boolean {
  const difference = differenceOf(condition, kv);
  switch (condition.result) {
    case "EQUAL":
      return difference === 0;
    case "NOT_EQUAL":
      return difference !== 0;
    case "GREATER":
      return difference > 0;
    case "LESS":
      return difference < 0;
  }
}

function differenceOf(condition: EtcdCompare, kv: EtcdKeyValue): number {
  switch (condition.target) {
    case "VERSION":
      return order(kv.version, condition.version);
    case "CREATE":
      return order(kv.createRevision, condition.createRevision);
    case "MOD":
      return order(kv.modRevision, condition.modRevision);
    case "VALUE":
      return order(textOf(kv.value), textOf(condition.value));
    case "LEASE":
      return order(BigInt(kv.lease), BigInt(condition.lease));
  }
}
