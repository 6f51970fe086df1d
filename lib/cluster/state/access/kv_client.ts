import {
  checkOptions,
  copyToSend,
  type Json,
  type OptionAdvice,
  type OptionNames,
  RequestYielder,
  type Sendable,
  WATCH_POLL_MS,
} from "../../../base/core/mod.ts";
import {
  ASK_OPTIONS,
  type AskOptions,
  type StateEngine,
  type WatchBatch,
  type WatchOutcome,
  type WatchRequest,
} from "./engine.ts";
import { errorOf, resultOf } from "./outcomes.ts";
import { encodedCopy, PARSED_VALUES, type ValuePassing } from "./value_passing.ts";
import {
  type Command,
  type CompareAndSet,
  type CompareAndSetResult,
  type KeyEvent,
  type KeyValue,
  type OutcomeOf,
  type Transaction,
  type TransactionResult,
  withValues,
} from "../store/mod.ts";

/** Options for reading a key. */
export interface ReadKeyOptions extends AskOptions {
  /** Read the state as it was at that revision. Default: the latest. */
  revision?: number;
  /**
   * Allows any replica to reply: works without a majority, but may be old. Fails with `NOT_READY`
   * if all replicas have just restarted and do not yet know what is committed. Default: false.
   */
  stale?: boolean;
}

/** Options for listing keys. */
export interface ListKeysOptions extends ReadKeyOptions {
  /** The page size. Default and maximum: 1,000. */
  limit?: number;
  /** Starts after this key, the last of the previous page. */
  after?: string;
}

const GET_OPTIONS: OptionNames<ReadKeyOptions> = { revision: true, stale: true, ...ASK_OPTIONS };
const LIST_OPTIONS: OptionNames<ListKeysOptions> = { limit: true, after: true, ...GET_OPTIONS };
const PUT_OPTIONS: OptionNames<{ lease?: number } & AskOptions> = { lease: true, ...ASK_OPTIONS };
const PUT_ADVICE: OptionAdvice = [
  [
    /^(ttl|expir|[ep]x$)/i,
    "a key ends with its lease: await lease(ttlMs), then { lease: lease.id }",
  ],
  [/revision|version|^(if|prev|expect|absent|cas$|nx$)/i, "for a condition, use compareAndSet"],
];
const DELETE_ADVICE: OptionAdvice = [
  [/prefix|recurs/i, "pass { prefix } in place of the key"],
  [/revision|version/i, "for a condition, use transaction"],
];

/**
 * The cluster's consistent key-value store, with revisions as in etcd v3.
 *
 * Reads are linearizable and writes are applied exactly once, even across a leader change. Requests
 * are retried until a leader replies: see `AskOptions` for the timeout.
 */
export interface KvClient {
  /**
   * Reads a key. Returns `undefined` if it does not exist.
   *
   * @throws {ClusterError} `NO_QUORUM` if no leader replies, `COMPACTED` for a compacted revision.
   */
  get<Value = Json>(
    key: string,
    options?: ReadKeyOptions,
  ): Promise<KeyValue<NoInfer<Value>> | undefined>;
  /** Lists one page of the keys with a prefix, in code point order. */
  list<Value = Json>(
    prefix: string,
    options?: ListKeysOptions,
  ): Promise<{ entries: KeyValue<NoInfer<Value>>[]; more: boolean }>;
  /**
   * Writes a key. With `options.lease`, the key is deleted when that lease ends.
   *
   * @returns the revision of the write, and the key's version.
   */
  put<Value = Json>(
    key: string,
    value: Value,
    options?: { lease?: number } & AskOptions,
  ): Promise<{ revision: number; version: number }>;
  /** Deletes a key, or all keys with a prefix. Returns the number of keys deleted. */
  delete(what: string | { prefix: string }, options?: AskOptions): Promise<number>;
  /** Writes a key if it matches `expect`: see `CompareAndSet`. */
  compareAndSet<Value = Json>(
    key: string,
    expect: Sendable<CompareAndSet["expect"]>,
    value: Value,
    options?: AskOptions,
  ): Promise<CompareAndSetResult>;
  /** Atomically runs `then` if all comparisons in `if` hold, and `else` otherwise. */
  transaction(
    transaction: Sendable<Omit<Transaction, "type">>,
    options?: AskOptions,
  ): Promise<TransactionResult>;
  /**
   * Yields every change of a key or prefix once and in order, even across a leader change. Ends
   * when the signal is aborted, the node leaves or the client is closed.
   *
   * @param options `fromRevision`: the first revision to report. Default: the next one.
   * @throws {ClusterError} `COMPACTED` if that revision has been compacted.
   */
  watch<Value = Json>(
    what: string | { prefix: string },
    options?: { fromRevision?: number; signal?: AbortSignal },
  ): AsyncGenerator<WatchBatch<NoInfer<Value>>, void, void>;
  /**
   * Executes any state command exactly once. A command with the caller's own session is sent
   * unchanged, and the caller may resend it through another member.
   *
   * @returns the outcome. Errors of the state are returned, not thrown.
   * @throws {ClusterError} as the other methods. With `outcome: "unknown"` in its details, the
   * command may still have been applied.
   */
  apply<C extends Command>(command: C, options?: AskOptions): Promise<OutcomeOf<C>>;
}

/** Wraps an engine in the application API. */
export function kvClientOf(
  engine: StateEngine,
  defaultTimeoutMs?: number,
  passing: ValuePassing = PARSED_VALUES,
): KvClient {
  return new EngineKvClient(engine, defaultTimeoutMs, passing);
}

/**
 * Copies arguments, which may be sent later, and results that the engine shares with the state.
 * Yields to the event loop now and then, since some engines (and all stopped ones) reply without
 * any I/O.
 */
class EngineKvClient implements KvClient {
  readonly #engine: StateEngine;
  readonly #yielder: RequestYielder;
  readonly #timeoutMs: number | undefined;
  readonly #passing: ValuePassing;

  constructor(engine: StateEngine, defaultTimeoutMs: number | undefined, passing: ValuePassing) {
    this.#passing = passing;
    this.#timeoutMs = defaultTimeoutMs;
    this.#engine = engine;
    this.#yielder = new RequestYielder(engine.clock);
  }

  #timed(options: AskOptions): AskOptions {
    if (this.#timeoutMs === undefined || options.timeoutMs !== undefined) return options;
    return { ...options, timeoutMs: this.#timeoutMs };
  }

  #ask<T>(ask: (engine: StateEngine) => Promise<T>): Promise<T> {
    return this.#yielder.take(() => ask(this.#engine));
  }

  #ownEntry<Value>(entry: KeyValue): KeyValue<Value> {
    return { ...entry, value: this.#passing.own(entry.value) as Value };
  }

  #ownEvent(event: KeyEvent): KeyEvent {
    if (event.type !== "put") return { ...event };
    return { ...event, value: this.#passing.own(event.value) };
  }

  async get<Value = Json>(
    key: string,
    options: ReadKeyOptions = {},
  ): Promise<KeyValue<Value> | undefined> {
    checkOptions("kv.get", options, GET_OPTIONS);
    const { signal, timeoutMs, traceparent, ...where } = options;
    const about = this.#timed({ signal, timeoutMs, traceparent });
    const answer = await this.#ask((engine) => engine.get({ op: "get", key, ...where }, about));
    const { entry } = resultOf(answer);
    return entry === null ? undefined : this.#ownEntry(entry);
  }

  async list<Value = Json>(
    prefix: string,
    options: ListKeysOptions = {},
  ): Promise<{ entries: KeyValue<Value>[]; more: boolean }> {
    checkOptions("kv.list", options, LIST_OPTIONS);
    const { signal, timeoutMs, traceparent, ...where } = options;
    const about = this.#timed({ signal, timeoutMs, traceparent });
    const answer = await this.#ask((engine) =>
      engine.list({ op: "list", prefix, ...where }, about)
    );
    const { entries, more } = resultOf(answer);
    return { entries: entries.map((entry) => this.#ownEntry<Value>(entry)), more };
  }

  async put<Value = Json>(
    key: string,
    value: Value,
    given: { lease?: number } & AskOptions = {},
  ): Promise<{ revision: number; version: number }> {
    checkOptions("kv.put", given, PUT_OPTIONS, PUT_ADVICE);
    const { lease, ...options } = given;
    const copy = encodedCopy(value as Json, this.#passing) ?? copyToSend(value as Json);
    const put = { type: "put", key, value: copy } as const;
    const command = lease === undefined ? put : { ...put, lease };
    const outcome = await this.#ask((engine) => engine.apply(command, this.#timed(options)));
    const { version } = resultOf(outcome);
    return { revision: outcome.revision, version };
  }

  async delete(what: string | { prefix: string }, options: AskOptions = {}): Promise<number> {
    checkOptions("kv.delete", options, ASK_OPTIONS, DELETE_ADVICE);
    const command = { type: "delete", ...selectorOf("kv.delete", what) } as const;
    const outcome = await this.#ask((engine) => engine.apply(command, this.#timed(options)));
    return resultOf(outcome).deleted;
  }

  async compareAndSet<Value = Json>(
    key: string,
    expect: CompareAndSet["expect"],
    value: Value,
    options: AskOptions = {},
  ): Promise<CompareAndSetResult> {
    checkOptions("kv.compareAndSet", options, ASK_OPTIONS, [[
      /^lease$/,
      "use transaction, whose put takes a lease",
    ]]);
    return resultOf(await this.apply({ type: "cas", key, expect, value: value as Json }, options));
  }

  async transaction(
    transaction: Omit<Transaction, "type">,
    options: AskOptions = {},
  ): Promise<TransactionResult> {
    checkOptions("kv.transaction", options, ASK_OPTIONS);
    return resultOf(await this.apply({ type: "transaction", ...transaction }, options));
  }

  async *watch<Value = Json>(
    what: string | { prefix: string },
    options: { fromRevision?: number; signal?: AbortSignal } = {},
  ): AsyncGenerator<WatchBatch<Value>, void, void> {
    checkOptions("kv.watch", options, { fromRevision: true, signal: true });
    const { signal } = options;
    const selector = selectorOf("kv.watch", what);
    let { fromRevision } = options;
    let skip = 0;
    /** The events received so far of a revision that is split across replies. */
    let parts: KeyEvent[] = [];
    // A watch started after shutdown throws. One that was already running ends normally.
    const isOver = () => this.#engine.isOver === true;
    const wasOver = isOver();
    const isGivenUp = () => signal?.aborted === true || (!wasOver && isOver());
    while (!isGivenUp()) {
      // The first request only fetches the current revision: a long poll without one would miss
      // changes if it had to be resent.
      const request: WatchRequest = fromRevision === undefined
        ? { op: "watch", ...selector, waitMs: 0 }
        : { op: "watch", ...selector, fromRevision, skip, waitMs: WATCH_POLL_MS };
      let outcome: WatchOutcome;
      try {
        outcome = await this.#ask((engine) => engine.watch(request, { signal }));
      } catch (error) {
        if (isGivenUp()) return;
        throw error;
      }
      if (!outcome.ok) throw errorOf(outcome.error);
      const { events, nextRevision } = outcome;
      parts.push(...events.map((event) => this.#ownEvent(event)));
      fromRevision = nextRevision;
      skip = outcome.skip ?? 0;
      if (skip > 0 || parts.length === 0) continue;
      yield { events: parts as KeyEvent<Value>[], nextRevision };
      parts = [];
    }
  }

  async apply<C extends Command>(command: C, options: AskOptions = {}): Promise<OutcomeOf<C>> {
    checkOptions("kv.apply", options, ASK_OPTIONS);
    const passing = this.#passing;
    const copy = copyToSend(withValues(command, (value) => encodedCopy(value, passing) ?? value));
    return passing.own(await this.#ask((engine) => engine.apply(copy, this.#timed(options))));
  }
}

function selectorOf(
  method: string,
  what: string | { prefix: string },
): { key: string } | { prefix: string } {
  if (typeof what === "string") return { key: what };
  checkOptions(`the selector of ${method}`, what, { prefix: true });
  return { prefix: what.prefix };
}
