import { type Clock, ClusterError, type Random, randomId } from "../../../base/core/mod.ts";
import { CallerDeadline, errorOf } from "../../../cluster/state/access/mod.ts";
import {
  CommandError,
  PROTOCOL_1_TABLES,
  type Transaction,
} from "../../../cluster/state/store/mod.ts";
import {
  aborted,
  decisionOf,
  Ledger,
  type TxCommand,
  type TxRecord,
} from "../../transactions/coordinator/mod.ts";
import type { TransactionBackend, TransactionStore } from "../../transactions/mod.ts";
import { originOf, type TxEffects } from "../../transactions/protocol/mod.ts";
import {
  type EtcdCompare,
  EtcdError,
  type EtcdKeyValue,
  type EtcdRequestOp,
  type EtcdStatusResponse,
  type EtcdTxnResponse,
} from "../../../base/etcd_protocol/mod.ts";
import { refusalOf } from "./errors.ts";
import { KeyNames } from "./key_names.ts";
import { STAMPED_OPERATIONS } from "./limits.ts";
import { compareOf, planOperation } from "./operations.ts";
import { judgeOrder, orderCompares } from "./order_compares.ts";
import type { EtcdRequests } from "./requests.ts";
import { decodeValue, encodeValue } from "./values.ts";

/** The value of the key `tx`. */
type Head = {
  readonly epoch: string;
  /**
   * A lower bound of etcd's log index minus its revision. Each revision takes a log entry, so this
   * difference never shrinks, except in a snapshot restore, which starts a new log.
   */
  readonly slack: number | null;
};

/** Distributed transactions in etcd. */
export function etcdTransactions(
  keys: KeyNames,
  requests: EtcdRequests,
  clock: Clock,
  random: Random,
): TransactionBackend {
  return {
    isUsed: () => new EtcdTransactions(keys, requests, clock, () => {}).exists(),
    open: (onStale) => new EtcdTransactions(keys, requests, clock, onStale).load(random),
  };
}

/**
 * One key for each transaction, changed by compare-and-swap. A master rewrites the head before it
 * reads them, and every write checks the head, so its copy is exact until a write fails.
 */
class EtcdTransactions implements TransactionStore {
  readonly ledger = new Ledger();
  epoch = "";
  readonly #keys: KeyNames;
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;
  readonly #clock: Clock;
  readonly #onStale: () => void;
  readonly #revisions = new Map<string, number>();
  /** The last write of each transaction or idempotency id: the next waits for it. */
  readonly #writes = new Map<string, Promise<unknown>>();
  #headRevision = 0;

  constructor(keys: KeyNames, requests: EtcdRequests, clock: Clock, onStale: () => void) {
    this.#keys = keys;
    this.#names = new KeyNames(keys.prefix, "tx");
    this.#requests = requests;
    this.#clock = clock;
    this.#onStale = onStale;
  }

  async exists(): Promise<boolean> {
    return (await this.#read(this.#names.key(""))).kv !== undefined;
  }

  async load(random: Random): Promise<this> {
    const key = this.#names.key("");
    const before = await this.#status();
    const { kv, revision } = await this.#read(key);
    const after = await this.#status();
    const head = kv && decodeValue(kv.value) as Head;
    const isUnbroken = head !== undefined && head.slack !== null && after !== undefined &&
      after.raftIndex - after.header.revision >= head.slack;
    this.epoch = isUnbroken ? head.epoch : randomId(random).toString(36).padStart(8, "0").slice(-8);
    this.#headRevision = kv?.modRevision ?? 0;
    const slack = before === undefined ? null : before.raftIndex - revision;
    const value = encodeValue({ epoch: this.epoch, slack });
    this.#headRevision = (await this.#write([], [{ requestPut: { key, value } }])).header.revision;
    for (const stored of await this.#requests.all(this.#names.under("/"), this.#caller())) {
      const record = decodeValue(stored.value) as unknown as TxRecord;
      const isInherited = record.state === "active" && originOf(record.id).epoch !== this.epoch;
      this.ledger.set(isInherited ? { ...record, state: "in-doubt" } : record);
      this.#revisions.set(record.id, stored.modRevision);
    }
    return this;
  }

  beginEpoch(): Promise<string> {
    return Promise.resolve(this.epoch);
  }

  async confirm(): Promise<void> {
    const { kv } = await this.#read(this.#names.key(""));
    if (kv?.modRevision !== this.#headRevision) throw this.#stale();
  }

  apply(command: TxCommand, effects: TxEffects = {}): Promise<TxRecord> {
    const subject = (command.op === "begin" && command.fields.key) || command.id;
    const result = Promise.resolve(this.#writes.get(subject)).then(() =>
      this.#apply(command, effects)
    );
    const forget = (): unknown =>
      this.#writes.get(subject) === last && this.#writes.delete(subject);
    const last = result.then(forget, forget);
    this.#writes.set(subject, last);
    return result;
  }

  async drop(ids: readonly string[]): Promise<void> {
    for (let start = 0; start < ids.length; start += STAMPED_OPERATIONS) {
      const batch = ids.slice(start, start + STAMPED_OPERATIONS);
      await this.#write([], batch.map((id) => ({ requestDeleteRange: { key: this.#keyOf(id) } })));
      for (const id of batch) {
        this.ledger.drop(id);
        this.#revisions.delete(id);
      }
    }
  }

  async #apply(command: TxCommand, effects: TxEffects): Promise<TxRecord> {
    const record = this.ledger.plan(command);
    if (record instanceof CommandError) throw errorOf(record.error);
    const before = this.ledger.records.get(record.id);
    if (record === before) return record;
    if (before?.state !== "active" || decisionOf(record) !== "commit") {
      return await this.#store(record);
    }
    const { compare, success } = await this.#plan(effects);
    const refused = aborted(before, {
      code: "COMPARE_FAILED",
      message: "a condition on a key does not hold",
    });
    const { responses: [inner], header } = await this.#write([this.#isUnchanged(record.id)], [{
      requestTxn: {
        compare,
        success: [...success, this.#put(record)],
        failure: [this.#put(refused)],
      },
    }]);
    const isCommitted = inner !== undefined && "responseTxn" in inner &&
      inner.responseTxn.succeeded;
    return this.#stored(isCommitted ? record : refused, header.revision);
  }

  async #store(record: TxRecord): Promise<TxRecord> {
    const guard = [this.#isUnchanged(record.id)];
    try {
      return this.#stored(record, (await this.#write(guard, [this.#put(record)])).header.revision);
    } catch (error) {
      const isEnding = record.state === "committed" || decisionOf(record) === "abort";
      if (!isEnding || !(error instanceof ClusterError) || error.code !== "NO_SPACE") throw error;
    }
    // etcd is full. The next master can repeat a finish, and a deleted record means an abort.
    if (record.state === "committed") {
      return this.#stored(record, this.#revisions.get(record.id) ?? 0);
    }
    await this.#write(guard, [{ requestDeleteRange: { key: this.#keyOf(record.id) } }]);
    return this.#stored(record, 0);
  }

  /** Throws, and thereby aborts the transaction, if its effects cannot be applied. */
  async #plan(effects: TxEffects): Promise<{ compare: EtcdCompare[]; success: EtcdRequestOp[] }> {
    const { if: compares = [], keys = [], jobs = [], done = [], staged = [] } = effects;
    if (jobs.length + done.length + staged.length > 0) {
      throw new ClusterError(
        "NOT_SUPPORTED",
        "with the etcd backend it can carry keys, but no jobs",
      );
    }
    const given: Transaction = { type: "transaction", if: compares, then: keys };
    const invalid = PROTOCOL_1_TABLES.parse(given, undefined);
    if (invalid instanceof CommandError) throw errorOf(invalid.error);
    const read = await Promise.all(
      orderCompares(given).map(({ key }) => this.#read(this.#keys.key(key))),
    );
    const { transaction, guards, isRefuted } = judgeOrder(
      this.#keys,
      given,
      read.flatMap(({ kv }) => kv ?? []),
    );
    if (isRefuted) throw new ClusterError("COMPARE_FAILED", "a condition on a key does not hold");
    return {
      compare: [
        ...guards,
        ...transaction.if?.map((each) => compareOf(this.#keys, each) as EtcdCompare) ?? [],
      ],
      success: keys.flatMap((operation) => planOperation(this.#keys, operation, false).requests),
    };
  }

  async #write(guards: EtcdCompare[], success: EtcdRequestOp[]): Promise<EtcdTxnResponse> {
    const compare = [hasRevision(this.#names.key(""), this.#headRevision), ...guards];
    let answer: EtcdTxnResponse;
    try {
      answer = await this.#requests.ask("txn", { compare, success }, this.#caller());
    } catch (cause) {
      // Should an earlier try have been applied, the record's next write fails its guard.
      if (!(cause instanceof EtcdError)) throw this.#stale();
      throw errorOf(refusalOf(cause, this.#keys.prefix).error);
    }
    if (answer.succeeded) return answer;
    throw this.#stale();
  }

  #stale(): ClusterError {
    this.#onStale();
    return new ClusterError("UNAVAILABLE", "The master is reloading the transactions from etcd");
  }

  #stored(record: TxRecord, revision: number): TxRecord {
    this.ledger.set(record);
    this.#revisions.set(record.id, revision);
    return record;
  }

  #put(record: TxRecord): EtcdRequestOp {
    return {
      requestPut: { key: this.#keyOf(record.id), value: encodeValue(record) },
    };
  }

  #isUnchanged(id: string): EtcdCompare {
    return hasRevision(this.#keyOf(id), this.#revisions.get(id) ?? 0);
  }

  #keyOf(id: string): Uint8Array {
    return this.#names.key(`/${id}`);
  }

  async #read(key: Uint8Array): Promise<{ kv: EtcdKeyValue | undefined; revision: number }> {
    const { kvs: [kv], header } = await this.#requests.ask("range", { key }, this.#caller());
    return { kv, revision: header.revision };
  }

  /** `undefined` if this user may not ask, in which case every master assumes a restore. */
  #status(): Promise<EtcdStatusResponse | undefined> {
    return this.#requests.ask("status", {}, this.#caller())
      .catch((error) => error instanceof EtcdError ? undefined : Promise.reject(error));
  }

  #caller(): CallerDeadline {
    return new CallerDeadline(this.#clock, {});
  }
}

function hasRevision(key: Uint8Array, modRevision: number): EtcdCompare {
  return { key, result: "EQUAL", target: "MOD", modRevision };
}
