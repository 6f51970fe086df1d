import type { EtcdCompare } from "../../../base/etcd_protocol/mod.ts";
import { invariant } from "../../../base/core/mod.ts";
import {
  type Command,
  CommandError,
  type CommandResult,
  evaluate,
  type Outcome,
  type TableKind,
  TableRegistry,
} from "../../../cluster/state/store/mod.ts";
import { isCompacted } from "./errors.ts";
import type { KeyNames } from "./key_names.ts";
import { ROUNDS } from "./limits.ts";
import { forgotten } from "./locks.ts";
import type { Sending, StampedRequests } from "./stamped_requests.ts";
import { encodeValue, putOf } from "./values.ts";

const NOTHING = new Uint8Array();

/**
 * Runs the commands of an extension table that is stored as keys, such as the policies.
 *
 * Each command is evaluated here on all the table's keys, and written only if no other command came
 * between: every command updates `t/TABLE`.
 */
export class KeyTable {
  readonly #names: KeyNames;
  readonly #stamped: StampedRequests;
  readonly #kind: TableKind;
  readonly #registry: TableRegistry;

  constructor(names: KeyNames, stamped: StampedRequests, kind: TableKind) {
    invariant(kind.livesUnder !== undefined, "only what lives in keys is kept there");
    this.#names = names;
    this.#stamped = stamped;
    this.#kind = kind;
    this.#registry = new TableRegistry([kind]);
  }

  /** Executes a command exactly once. */
  async apply(command: Command, sending: Sending): Promise<Outcome> {
    const counter = this.#names.table(this.#kind.name);
    for (let round = 0; round < ROUNDS; round++) {
      const { puts, revision, changedAt } = await this.#read(sending);
      const done = evaluate(command, puts, revision, this.#registry);
      if (done instanceof CommandError) return { ok: false, revision, error: done.error };
      const changes = done.events.map((event) => {
        const key = this.#names.key(event.key);
        return event.type === "put"
          ? { requestPut: { key, value: encodeValue(event.value) } }
          : { requestDeleteRange: { key } };
      });
      const txn = { success: [...changes, { requestPut: { key: counter, value: NOTHING } }] };
      const guard: EtcdCompare = {
        ...{ key: counter, result: "EQUAL", target: "MOD" },
        modRevision: changedAt,
      };
      const verdict = await this.#stamped.send(sending, txn, [guard]);
      if (verdict instanceof CommandError) return { ok: false, revision, error: verdict.error };
      switch (verdict.kind) {
        case "done":
          return { ok: true, revision: verdict.answer.revision, result: done.result };
        case "before":
          return await this.#replay(command, sending, verdict.revision);
        case "late":
          return { ok: false, revision, error: forgotten().error };
      }
    }
    const error = new CommandError("OVERLOADED", "Too much contention on this table");
    return { ok: false, revision: 0, error: error.error };
  }

  async #replay(command: Command, sending: Sending, revision: number): Promise<Outcome> {
    try {
      const { puts } = await this.#read(sending, revision - 1);
      const done = evaluate(command, puts, revision - 1, this.#registry);
      if (!(done instanceof CommandError)) return { ok: true, revision, result: done.result };
    } catch (error) {
      if (!isCompacted(error)) throw error;
    }
    return { ok: true, revision, result: { type: "done", changed: true } satisfies CommandResult };
  }

  async #read({ caller }: Sending, at?: number) {
    const counter = this.#names.table(this.#kind.name);
    const ranges = [this.#names.under(this.#kind.livesUnder ?? ""), { key: counter }];
    const { kvs, revision } = await this.#stamped.read(ranges, caller, at);
    const name = this.#names.nameOf(counter);
    const isCounter = (key: Uint8Array) => this.#names.nameOf(key) === name;
    const changedAt = kvs.find(({ key }) => isCounter(key))?.modRevision ?? 0;
    const puts = kvs.filter(({ key }) => !isCounter(key)).map((kv) => putOf(this.#names, kv));
    return { puts, revision, changedAt };
  }
}
