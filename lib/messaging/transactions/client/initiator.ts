import {
  checkCallback,
  checkNoOptions,
  checkOptions,
  type Clock,
  ClusterError,
  type Json,
  messageOf,
  type Millis,
  OUTCOME_UNKNOWN,
  type Sendable,
} from "../../../base/core/mod.ts";
import type { Job } from "../../queues/client/mod.ts";
import type { JobOptions } from "../../queues/protocol/mod.ts";
import {
  type CallOptions,
  CallTracker,
  checkBody,
  checkCallOptions,
  sendableJobResult,
  unsendable,
} from "../../../base/rpc/mod.ts";
import type { Compare } from "../../../cluster/state/access/mod.ts";
import {
  type AbortReason,
  ABSENCE_MS,
  TX_BATCH,
  TX_REASON_CHARACTERS,
  TX_STEP_MS,
  TX_TIMEOUT_MS,
  txAborted,
  type TxEffects,
  type TxOutcome,
  type TxReply,
  type TxRequest,
} from "../protocol/mod.ts";

const MASTER_CHANGED = { code: "NOT_MASTER", message: "the master changed before the commit" };

/** An open transaction. Key and job operations are buffered, and applied with the decision. */
export interface DistributedTransaction {
  /** Its id, for `muster tx show`. */
  readonly id: string;
  /** The `tx` option of its calls. Any holder of this token can add work to the transaction. */
  readonly token: string;
  /** Calls a transactional service. If a call starts and fails, the transaction cannot commit. */
  call<Reply = Json>(service: string, body?: unknown, options?: CallOptions): Promise<Reply>;
  /** Commits only if this condition on a key holds at the decision. */
  compare(condition: Sendable<Compare>): void;
  /** Writes a key. */
  put(key: string, value: unknown): void;
  /** Deletes a key. */
  delete(key: string): void;
  /** Enqueues jobs. */
  queue(name: string): { put(body: unknown, options?: JobOptions): void };
  /** Marks a job done, and commits only if this delivery still holds it. */
  done(job: Pick<Job, "queue" | "token">, result?: unknown): void;
}

/** How a transaction runs. */
export interface TransactOptions {
  /** The time after which it aborts unless it is decided: 100 ms to 1 hour. Default: 30 s. */
  timeoutMs?: Millis | undefined;
  /**
   * Deduplicates retries: of a caller's transactions with this id, at most one commits within 10
   * minutes.
   */
  idempotencyId?: string | undefined;
  /**
   * Logs nothing before the decision. That is faster, but the transaction aborts if the master
   * changes first. It has no effect with an `idempotencyId` or the etcd backend.
   */
  deferLog?: boolean | undefined;
  /** The trace that it belongs to. */
  traceparent?: string | undefined;
}

/** A committed transaction. A `duplicate` was committed earlier, and its function did not run. */
export type TransactResult<Value> =
  & {
    /** Its id. */
    readonly id: string;
    /** Whether every database shows the commit already. If not, Muster keeps trying. */
    readonly finished: boolean;
  }
  & (
    | { readonly duplicate: false; readonly value: Value }
    | { readonly duplicate: true; readonly value?: undefined }
  );

/** Distributed transactions, on nodes and clients. */
export interface TransactionAccess {
  /**
   * Runs a function in a transaction, which commits if it returns and aborts if it throws.
   *
   * @throws the function's own error; `TX_ABORTED` if the commit was refused; `TX_UNKNOWN` if the
   * outcome could not be learned. After any error but the last, nothing was committed.
   */
  transact<Value>(
    work: (tx: DistributedTransaction) => Value | Promise<Value>,
    options?: TransactOptions,
  ): Promise<TransactResult<Value>>;
}

/** How an initiator reaches its cluster. */
export interface InitiatorChannel {
  /** Sends a request to the master, and repeats it across failovers. */
  ask(request: TxRequest, timeoutMs: Millis, traceparent: string | undefined): Promise<unknown>;
  /** Calls a service. */
  call(service: string, body: Json, options: CallOptions): Promise<Json>;
}

/** Begins and ends the transactions of one node or client. */
export class Initiator implements TransactionAccess {
  readonly #channel: InitiatorChannel;
  readonly #clock: Clock;
  /** Outcomes that the cluster may discard. They travel with the next `begin`. */
  readonly #acknowledged: string[] = [];

  /** Sends nothing yet. */
  constructor(clock: Clock, channel: InitiatorChannel) {
    this.#clock = clock;
    this.#channel = channel;
  }

  async transact<Value>(
    work: (tx: DistributedTransaction) => Value | Promise<Value>,
    options: TransactOptions = {},
  ): Promise<TransactResult<Value>> {
    checkCallback("transaction function", work);
    checkOptions("transact", options, {
      timeoutMs: true,
      idempotencyId: true,
      deferLog: true,
      traceparent: true,
    });
    const { timeoutMs = TX_TIMEOUT_MS, idempotencyId, deferLog, traceparent } = options;
    const ask = <Request extends TxRequest>(request: Request, withinMs = TX_STEP_MS) =>
      this.#channel.ask(request, withinMs, traceparent) as Promise<TxReply<Request>>;
    const acknowledged = this.#acknowledged.splice(0, TX_BATCH);
    const begin = { op: "begin", timeoutMs, idempotencyId, acknowledged } as const;
    const { id, tx: token, finished, deferred: isDeferred } = await ask(
      deferLog ? { ...begin, deferLog } : begin,
    );
    if (token === null) return { id, finished, duplicate: true };
    const abort = (error: unknown): Promise<TxOutcome | undefined> =>
      ask({ op: "abort", id, reason: messageOf(error).slice(0, TX_REASON_CHARACTERS) })
        .catch(() => undefined);
    const tx = new OpenTransaction(id, this.#channel, { tx: token, traceparent });
    let value: Value;
    try {
      value = await tx.run(work);
    } catch (error) {
      // If the abort fails too, the transaction's timeout aborts it.
      const reply = await abort(error);
      this.#acknowledged.push(id);
      const isUnknown = error instanceof ClusterError && error.code === "TX_UNKNOWN";
      throw isDeferred && isUnknown && reply?.absent ? txAborted(id, MASTER_CHANGED) : error;
    }
    // An abort changes no decision, so its reply settles what became of a failed commit request.
    let failure: unknown;
    const elapsedMs = stopwatch(this.#clock);
    const reply = await ask({ op: "commit", id, effects: tx.effects }, TX_TIMEOUT_MS).catch((
      error,
    ) => abort(failure = error));
    if (isDeferred && reply?.absent && elapsedMs() < ABSENCE_MS) {
      throw txAborted(id, MASTER_CHANGED);
    }
    if (reply === undefined || reply.outcome === "unknown") {
      throw new ClusterError(
        "TX_UNKNOWN",
        `Transaction ${id} may or may not have committed: see muster tx show ${id}`,
        { details: { ...OUTCOME_UNKNOWN.details, transaction: id } },
      );
    }
    this.#acknowledged.push(id);
    if (reply.outcome === "committed") {
      return { id, finished: reply.finished, duplicate: false, value };
    }
    throw txAborted(id, failure instanceof ClusterError ? failure : reply.reason as AbortReason);
  }
}

/**
 * Measures elapsed time by whichever clock shows more: the monotonic clock stops while the machine
 * is suspended, and the wall clock can be set back.
 */
function stopwatch(clock: Clock): () => Millis {
  const startedAt = clock.now();
  const wallTime = clock.wallTime();
  return () => Math.max(clock.now() - startedAt, clock.wallTime() - wallTime);
}

class OpenTransaction implements DistributedTransaction {
  readonly id: string;
  readonly effects: TxEffects = {};
  readonly #channel: InitiatorChannel;
  readonly #defaults: CallOptions;
  readonly #calls = new CallTracker();
  #isOpen = true;

  constructor(id: string, channel: InitiatorChannel, defaults: CallOptions) {
    this.id = id;
    this.#channel = channel;
    this.#defaults = defaults;
  }

  get token(): string {
    return this.#defaults.tx as string;
  }

  async run<Value>(work: (tx: DistributedTransaction) => Value | Promise<Value>): Promise<Value> {
    try {
      const value = await work(this);
      const message = this.#calls.objection;
      if (message !== undefined) throw txAborted(this.id, { code: "CALL_FAILED", message });
      return value;
    } finally {
      this.#isOpen = false;
    }
  }

  async call<Reply>(
    service: string,
    body: unknown = null,
    given: CallOptions = {},
  ): Promise<Reply> {
    this.#checkOpen();
    checkCallOptions(given);
    const { tx = this.#defaults.tx, traceparent = this.#defaults.traceparent } = given;
    const call = () => this.#channel.call(service, body as Json, { ...given, tx, traceparent });
    return await (tx === null ? call() : this.#calls.track(service, call)) as Reply;
  }

  compare(condition: Compare): void {
    this.#add("if", condition);
  }

  put(key: string, value: unknown, extra?: unknown): void {
    checkNoOptions("tx.put", extra, "for a condition, use tx.compare");
    this.#add("keys", { type: "put", key, value });
  }

  delete(key: string, extra?: unknown): void {
    checkNoOptions("tx.delete", extra, "for a condition, use tx.compare");
    this.#add("keys", { type: "delete", key });
  }

  queue(queue: string): { put(body: unknown, options?: JobOptions): void } {
    return {
      put: (body = null, options) => {
        checkOptions("put", options);
        this.#add("jobs", { ...options, queue, body });
      },
    };
  }

  done({ queue, token }: Pick<Job, "queue" | "token">, result?: unknown): void {
    this.#add("done", { queue, token, result: sendableJobResult(queue, result) });
  }

  #add(kind: Exclude<keyof TxEffects, "traceparent">, operation: object): void {
    this.#checkOpen();
    try {
      checkBody("An operation of transaction", this.id, operation);
      (this.effects[kind] ??= []).push(JSON.parse(JSON.stringify(operation)));
    } catch (error) {
      throw unsendable(this.id, error);
    }
  }

  #checkOpen(): void {
    if (!this.#isOpen) throw new ClusterError("BAD_REQUEST", `Transaction ${this.id} has ended`);
  }
}
