import { copyToSend, type Json, SharedTurns, WATCH_POLL_MS } from "../../core/mod.ts";
import type { AskOptions, StateEngine, WatchBatch, WatchOutcome, WatchRequest } from "./engine.ts";
import { errorOf, resultOf } from "./outcomes.ts";
import type {
  Command,
  CompareAndSet,
  CompareAndSetResult,
  KeyEvent,
  KeyValue,
  OutcomeOf,
  Transaction,
  TransactionResult,
} from "../store/mod.ts";

/** How a key is read. */
export interface ReadKeyOptions extends AskOptions {
  /** Read the state as it was at that revision. Default: the latest. */
  revision?: number;
  /**
   * Whether any copy of the state will do. It may be old, and can be read without a majority. The
   * read fails with `NOT_READY` when all nodes with a copy have just restarted, and cannot tell yet
   * what was agreed on. Default: false.
   */
  stale?: boolean;
}

/** How keys are listed. */
export interface ListKeysOptions extends ReadKeyOptions {
  /** How many keys the page may have. Default and maximum: 1,000. */
  limit?: number;
  /** Only keys behind this one: the last one of the page before. Default: from the first. */
  after?: string;
}

/**
 * The small consistent state that the members share: keys with revisions, in the model of etcd v3.
 *
 * Reads are linearizable, and writes are done exactly once, also when the leader changes meanwhile.
 * Requests are repeated until a leader has answered: see `AskOptions` for how long.
 */
export interface KvClient {
  /**
   * Reads a key.
   *
   * @returns `undefined` when there is no such key.
   * @throws {ClusterError} `NO_QUORUM` when no leader answers, `COMPACTED` for a forgotten
   * revision.
   */
  get<Value = Json>(
    key: string,
    options?: ReadKeyOptions,
  ): Promise<KeyValue<NoInfer<Value>> | undefined>;
  /** Lists the keys with a prefix, in the order of their code points: one page. */
  list<Value = Json>(
    prefix: string,
    options?: ListKeysOptions,
  ): Promise<{ entries: KeyValue<NoInfer<Value>>[]; more: boolean }>;
  /**
   * Writes a key.
   *
   * @param options beside how to ask, the `lease` that the key lives with, when it has one.
   * @returns the revision of the write, and the key's version.
   */
  put<Value = Json>(
    key: string,
    value: Value,
    options?: { lease?: number } & AskOptions,
  ): Promise<{ revision: number; version: number }>;
  /**
   * Deletes a key, or all keys with a prefix.
   *
   * @returns how many keys there were.
   */
  delete(what: string | { prefix: string }, options?: AskOptions): Promise<number>;
  /** Writes a key if it is as expected: see `CompareAndSet`. */
  compareAndSet<Value = Json>(
    key: string,
    expect: CompareAndSet["expect"],
    value: Value,
    options?: AskOptions,
  ): Promise<CompareAndSetResult>;
  /** Does one of two lists of operations, depending on compares: all of them or none. */
  transaction(
    transaction: Omit<Transaction, "type">,
    options?: AskOptions,
  ): Promise<TransactionResult>;
  /**
   * Tells the changes of a key, or of all keys with a prefix: each once, in order and without a
   * gap, also when the leader changes. It ends when the signal is aborted, and when the node has
   * left or the client is closed.
   *
   * @param options `fromRevision`: the first revision of interest. Default: the next one.
   * @throws {ClusterError} `COMPACTED` when that revision is forgotten.
   */
  watch<Value = Json>(
    what: string | { prefix: string },
    options?: { fromRevision?: number; signal?: AbortSignal },
  ): AsyncGenerator<WatchBatch<NoInfer<Value>>, void, void>;
  /**
   * Executes any command of the state, exactly once. A command that already has a session of its
   * caller's own is sent as it is, and the caller may send it again through another member.
   *
   * @returns the outcome; errors of the state are outcomes, too.
   * @throws {ClusterError} as the other methods. With `outcome: "unknown"` in its details the
   * command may have been done all the same.
   */
  apply<C extends Command>(command: C, options?: AskOptions): Promise<OutcomeOf<C>>;
}

/** The state of an engine, as programs use it. */
export function kvClientOf(engine: StateEngine, defaultTimeoutMs?: number): KvClient {
  return new EngineKvClient(engine, defaultTimeoutMs);
}

/**
 * It copies what goes in and what comes out, since an engine may share its values with the state.
 * And it leaves everything else its turns, whatever a program asks in a loop: some engines answer
 * at once, and so do all that are over.
 */
class EngineKvClient implements KvClient {
  readonly #engine: StateEngine;
  readonly #turns: SharedTurns;
  readonly #timeoutMs: number | undefined;

  constructor(engine: StateEngine, defaultTimeoutMs: number | undefined) {
    this.#timeoutMs = defaultTimeoutMs;
    this.#engine = engine;
    this.#turns = new SharedTurns(engine.clock);
  }

  #timed(options: AskOptions): AskOptions {
    if (this.#timeoutMs === undefined || options.timeoutMs !== undefined) return options;
    return { ...options, timeoutMs: this.#timeoutMs };
  }

  #ask<T>(ask: (engine: StateEngine) => Promise<T>): Promise<T> {
    return this.#turns.take(() => ask(this.#engine));
  }

  async get<Value = Json>(
    key: string,
    options: ReadKeyOptions = {},
  ): Promise<KeyValue<Value> | undefined> {
    const { signal, timeoutMs, traceparent, ...where } = options;
    const about = this.#timed({ signal, timeoutMs, traceparent });
    const answer = await this.#ask((engine) => engine.get({ op: "get", key, ...where }, about));
    const { entry } = resultOf(answer);
    return entry === null ? undefined : copyOfEntry(entry);
  }

  async list<Value = Json>(
    prefix: string,
    options: ListKeysOptions = {},
  ): Promise<{ entries: KeyValue<Value>[]; more: boolean }> {
    const { signal, timeoutMs, traceparent, ...where } = options;
    const about = this.#timed({ signal, timeoutMs, traceparent });
    const answer = await this.#ask((engine) =>
      engine.list({ op: "list", prefix, ...where }, about)
    );
    const { entries, more } = resultOf(answer);
    return { entries: entries.map(copyOfEntry<Value>), more };
  }

  async put<Value = Json>(
    key: string,
    value: Value,
    { lease, ...options }: { lease?: number } & AskOptions = {},
  ): Promise<{ revision: number; version: number }> {
    const put = { type: "put", key, value: copyToSend(value as Json) } as const;
    const command = lease === undefined ? put : { ...put, lease };
    const outcome = await this.#ask((engine) => engine.apply(command, this.#timed(options)));
    const { version } = resultOf(outcome);
    return { revision: outcome.revision, version };
  }

  async delete(what: string | { prefix: string }, options: AskOptions = {}): Promise<number> {
    const command = { type: "delete", ...selectorOf(what) } as const;
    const outcome = await this.#ask((engine) => engine.apply(command, this.#timed(options)));
    return resultOf(outcome).deleted;
  }

  async compareAndSet<Value = Json>(
    key: string,
    expect: CompareAndSet["expect"],
    value: Value,
    options: AskOptions = {},
  ): Promise<CompareAndSetResult> {
    return resultOf(await this.apply({ type: "cas", key, expect, value: value as Json }, options));
  }

  async transaction(
    transaction: Omit<Transaction, "type">,
    options: AskOptions = {},
  ): Promise<TransactionResult> {
    return resultOf(await this.apply({ type: "transaction", ...transaction }, options));
  }

  async *watch<Value = Json>(
    what: string | { prefix: string },
    options: { fromRevision?: number; signal?: AbortSignal } = {},
  ): AsyncGenerator<WatchBatch<Value>, void, void> {
    const { signal } = options;
    const selector = selectorOf(what);
    let { fromRevision } = options;
    let skip = 0;
    /** The changes so far of a revision that comes in parts. */
    let parts: KeyEvent[] = [];
    // A caller that begins too late is told so. A loop that ends in order has no failure to handle.
    const isOver = () => this.#engine.isOver === true;
    const wasOver = isOver();
    const isGivenUp = () => signal?.aborted === true || (!wasOver && isOver());
    while (!isGivenUp()) {
      // The first request only finds out the present revision: if it waited for news and had to be
      // sent again, it would begin later.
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
      parts.push(...events.map(copyOfEvent));
      fromRevision = nextRevision;
      skip = outcome.skip ?? 0;
      if (skip > 0 || parts.length === 0) continue;
      yield { events: parts as KeyEvent<Value>[], nextRevision };
      parts = [];
    }
  }

  async apply<C extends Command>(command: C, options: AskOptions = {}): Promise<OutcomeOf<C>> {
    return copyOf(
      await this.#ask((engine) => engine.apply(copyToSend(command), this.#timed(options))),
    );
  }
}

function selectorOf(what: string | { prefix: string }): { key: string } | { prefix: string } {
  return typeof what === "string" ? { key: what } : { prefix: what.prefix };
}

function copyOf<T>(json: T): T {
  return JSON.parse(JSON.stringify(json)) as T;
}

/** A copy of a value. Most values are texts and numbers, which nobody can change anyway. */
function copyOfValue(value: Json): Json {
  if (typeof value === "string" || typeof value === "boolean") return value;
  const text = JSON.stringify(value) as string | undefined;
  // The state refuses what is not JSON.
  return text === undefined ? value : JSON.parse(text) as Json;
}

function copyOfEntry<Value>(entry: KeyValue): KeyValue<Value> {
  return { ...entry, value: copyOfValue(entry.value) as Value };
}

function copyOfEvent(event: KeyEvent): KeyEvent {
  return event.type === "put" ? { ...event, value: copyOfValue(event.value) } : { ...event };
}
