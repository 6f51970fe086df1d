import {
  type Clock,
  ClusterError,
  isJsonObject,
  type Json,
  Signal,
  sleep,
} from "../../core/mod.ts";
import type { EtcdCalls } from "../protocol/mod.ts";
import {
  type AskOptions,
  CallerDeadline,
  type Doubt,
  errorOf,
  sendInDoubt,
} from "../../state/access/mod.ts";
import {
  CommandError,
  type Outcome,
  type ReplicatedTable,
  State,
  type TableKind,
  TableRegistry,
} from "../../state/store/mod.ts";
import { refusalOf } from "./errors.ts";
import type { KeyNames } from "./key_names.ts";
import { RETRY_MS, ROUNDS } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";
import { decodeValue, encodeValue } from "./values.ts";
import type { EtcdWatches } from "./watches.ts";

/** Commands that a table remembers: one whose answer was lost is asked for within so many. */
const REMEMBERED = 64;

/** The table as one key has it. */
interface Kept {
  readonly state: State;
  /** The revision that put it there; 0: nobody has. */
  readonly revision: number;
  /** What tells the latest commands from all others: see `REMEMBERED`. */
  readonly done: readonly unknown[];
}

/** What it needs of its engine. */
interface Ground {
  readonly names: KeyNames;
  readonly requests: EtcdRequests;
  /** Of the names of all keys, and not of those of the state alone. */
  readonly watches: EtcdWatches;
  readonly clock: Clock;
  /** Draws what tells one command from all others. */
  readonly draw: () => number;
}

/**
 * A further table of the state that holds more than keys, as that of a secured cluster does: its
 * snapshot is the one key `t/TABLE`, and every member has a copy.
 *
 * A command is applied to what the key has, by the table's own code, and the key is put on
 * condition that it is as it was. The latest commands are named in it: so one whose answer was lost
 * is known again, and not done twice.
 */
export class TableCopy {
  /** The copy is another one than before. */
  readonly onChange: Signal = new Signal();
  readonly #kind: TableKind;
  readonly #ground: Ground;
  readonly #registry: TableRegistry;
  readonly #over = new AbortController();
  #kept: Kept;

  /** Empty, before it is started. */
  constructor(kind: TableKind, ground: Ground) {
    this.#kind = kind;
    this.#ground = ground;
    this.#registry = new TableRegistry([kind]);
    this.#kept = { state: new State(this.#registry), revision: 0, done: [] };
  }

  /** The table as this node has it: another object after each change. */
  get table(): ReplicatedTable {
    // Invariant: the registry was made of this kind.
    return this.#kept.state.table(this.#kind.name) as ReplicatedTable;
  }

  /** Reads the table, and follows it from then on. */
  async start(): Promise<void> {
    void this.#follow(await this.#refresh(new CallerDeadline(this.#ground.clock, {})));
  }

  /** Ends it: the copy stays as it is. */
  stop(): void {
    this.#over.abort();
    this.#ground.watches.stop();
  }

  /** Makes sure that the copy has everything that is agreed on now. */
  async read(options: AskOptions = {}): Promise<ReplicatedTable> {
    await this.#refresh(new CallerDeadline(this.#ground.clock, options));
    return this.table;
  }

  /** Executes a command once. */
  apply(command: object, options: AskOptions = {}): Promise<Outcome> {
    const caller = new CallerDeadline(this.#ground.clock, options);
    return sendInDoubt((doubt) => this.#apply(command, caller, doubt));
  }

  async #apply(command: object, caller: CallerDeadline, doubt: Doubt): Promise<Outcome> {
    const { names, draw } = this.#ground;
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
      const value = encodeValue({ done, chunks } as unknown as Json);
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

  /** What the key has now, as a state of its own. */
  async #fetch(caller: CallerDeadline): Promise<Kept & { readAt: number }> {
    const { names } = this.#ground;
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

  /** @throws {ClusterError} also when etcd refuses it. */
  async #ask<Name extends "range" | "txn">(
    name: Name,
    request: EtcdCalls[Name]["request"],
    caller: CallerDeadline,
    doubt?: Doubt,
  ): Promise<EtcdCalls[Name]["response"]> {
    const { names, requests } = this.#ground;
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
    const { watches, clock } = this.#ground;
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
        if (this.#ground.requests.isOver) return;
        // Without etcd nothing changes there either.
        await sleep(clock, RETRY_MS, signal);
      }
    }
  }
}
