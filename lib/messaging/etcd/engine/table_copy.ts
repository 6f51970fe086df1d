import { type Clock, ClusterError, isJsonObject, Signal, sleep } from "../../../base/core/mod.ts";
import type { EtcdCalls } from "../../../base/etcd_protocol/mod.ts";
import {
  type AskOptions,
  CallerDeadline,
  type Doubt,
  errorOf,
  sendInDoubt,
} from "../../../cluster/state/access/mod.ts";
import {
  CommandError,
  type Outcome,
  type ReplicatedTable,
  State,
  type TableKind,
  TableRegistry,
} from "../../../cluster/state/store/mod.ts";
import { refusalOf } from "./errors.ts";
import type { KeyNames } from "./key_names.ts";
import { RETRY_MS, ROUNDS } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";
import { decodeValue, encodeValue } from "./values.ts";
import type { EtcdWatches } from "./watches.ts";

/** Recent command ids kept for deduplication: a retry arrives within this many commands. */
const REMEMBERED = 64;

/** A table as stored in its key. */
interface Kept {
  readonly state: State;
  /** The key's `modRevision`; 0 if it does not exist. */
  readonly revision: number;
  /** The ids of the last `REMEMBERED` commands. */
  readonly done: readonly unknown[];
}

interface Dependencies {
  readonly names: KeyNames;
  readonly requests: EtcdRequests;
  /** Watches on all keys under the prefix, not only the state's. */
  readonly watches: EtcdWatches;
  readonly clock: Clock;
  /** Draws a unique command id. */
  readonly draw: () => number;
}

/**
 * A member's copy of an extension table that is not stored as keys, such as the security table. Its
 * whole snapshot is the value of `t/TABLE`.
 *
 * A command is applied here to the stored snapshot, which is written back by compare-and-swap. The
 * value lists the latest command ids, so a retry after a lost reply is not applied twice.
 */
export class TableCopy {
  /** The copy changed. */
  readonly onChange: Signal = new Signal();
  readonly #kind: TableKind;
  readonly #dependencies: Dependencies;
  readonly #registry: TableRegistry;
  readonly #over = new AbortController();
  #kept: Kept;

  /** Empty until `start`. */
  constructor(kind: TableKind, dependencies: Dependencies) {
    this.#kind = kind;
    this.#dependencies = dependencies;
    this.#registry = new TableRegistry([kind]);
    this.#kept = { state: new State(this.#registry), revision: 0, done: [] };
  }

  /** The local copy, which is replaced on every change. */
  get table(): ReplicatedTable {
    // Invariant: the registry was created with this kind.
    return this.#kept.state.table(this.#kind.name) as ReplicatedTable;
  }

  /** Reads the table and starts watching it. */
  async start(): Promise<void> {
    void this.#follow(await this.#refresh(new CallerDeadline(this.#dependencies.clock, {})));
  }

  /** Stops watching, and keeps the copy. */
  stop(): void {
    this.#over.abort();
    this.#dependencies.watches.stop();
  }

  /** Returns the copy once it has everything committed so far. */
  async read(options: AskOptions = {}): Promise<ReplicatedTable> {
    await this.#refresh(new CallerDeadline(this.#dependencies.clock, options));
    return this.table;
  }

  /** Executes a command exactly once. */
  apply(command: object, options: AskOptions = {}): Promise<Outcome> {
    const caller = new CallerDeadline(this.#dependencies.clock, options);
    return sendInDoubt((doubt) => this.#apply(command, caller, doubt));
  }

  async #apply(command: object, caller: CallerDeadline, doubt: Doubt): Promise<Outcome> {
    const { names, draw } = this.#dependencies;
    const key = names.table(this.#kind.name);
    const id = draw();
    let last: Outcome | undefined;
    for (let round = 0; round < ROUNDS; round++) {
      const kept = await this.#fetch(caller);
      if (last !== undefined && kept.done.includes(id)) {
        this.#take(kept);
        return last;
      }
      const { state, revision } = kept;
      const { outcome } = state.apply(state.appliedIndex + 1, command, this.#kind.name);
      if (!outcome.ok) return outcome;
      last = outcome;
      const done = [id, ...kept.done.slice(0, REMEMBERED - 1)];
      const chunks = [...state.snapshot()];
      const value = encodeValue({ done, chunks });
      const { succeeded, header } = await this.#ask(
        "txn",
        {
          compare: [{ key, result: "EQUAL", target: "MOD", modRevision: revision }],
          success: [{ requestPut: { key, value } }],
        },
        caller,
        doubt,
      );
      if (!succeeded) continue;
      this.#take({ state, revision: header.revision, done });
      return outcome;
    }
    const { error } = new CommandError("OVERLOADED", "Too much contention on this table");
    return { ok: false, revision: this.#kept.revision, error };
  }

  /**
   * Updates the copy.
   *
   * @returns the revision to watch from. That of the key's last change may be compacted already.
   */
  async #refresh(caller: CallerDeadline): Promise<number> {
    const kept = await this.#fetch(caller);
    this.#take(kept);
    return kept.readAt + 1;
  }

  /** Reads the stored table into a new state. */
  async #fetch(caller: CallerDeadline): Promise<Kept & { readAt: number }> {
    const { names } = this.#dependencies;
    const key = names.table(this.#kind.name);
    const { kvs: [kv], header: { revision: readAt } } = await this.#ask("range", { key }, caller);
    if (kv === undefined) {
      return { state: new State(this.#registry), revision: 0, done: [], readAt };
    }
    const value = decodeValue(kv.value);
    if (!isJsonObject(value) || !Array.isArray(value["chunks"])) {
      throw new ClusterError(
        "BAD_MESSAGE",
        `The data in etcd for the table "${this.#kind.name}" is corrupt: restore ${names.prefix}`,
      );
    }
    const { done, chunks } = value;
    const state = State.restore(chunks, this.#registry);
    return { state, revision: kv.modRevision, done: Array.isArray(done) ? done : [], readAt };
  }

  /** Like `EtcdRequests.ask`, but throws refusals as `ClusterError`. */
  async #ask<Name extends "range" | "txn">(
    name: Name,
    request: EtcdCalls[Name]["request"],
    caller: CallerDeadline,
    doubt?: Doubt,
  ): Promise<EtcdCalls[Name]["response"]> {
    const { names, requests } = this.#dependencies;
    try {
      return await requests.ask(name, request, caller, doubt);
    } catch (error) {
      throw errorOf(refusalOf(error, names.prefix).error);
    }
  }

  #take(kept: Kept): void {
    if (kept.revision <= this.#kept.revision) return;
    this.#kept = kept;
    this.onChange.emit();
  }

  async #follow(fromRevision: number): Promise<void> {
    const { watches, clock } = this.#dependencies;
    const { signal } = this.#over;
    const caller = new CallerDeadline(clock, { signal });
    while (!signal.aborted) {
      try {
        const about = { op: "watch", key: `t/${this.#kind.name}`, fromRevision } as const;
        const news = await watches.answer(about, caller);
        if (!news.ok) {
          await sleep(clock, RETRY_MS, signal);
          fromRevision = await this.#refresh(caller);
          continue;
        }
        if (news.events.length > 0) await this.#refresh(caller);
        fromRevision = news.nextRevision;
      } catch {
        if (this.#dependencies.requests.isOver) return;
        // The table cannot change while etcd is down.
        await sleep(clock, RETRY_MS, signal);
      }
    }
  }
}
