import { transition, type TxCommand, type TxRecord } from "./coordinator/mod.ts";

/**
 * Active transactions that only this master knows, because their initiators asked for `deferLog`.
 * Each is logged as one `begin` with all its participants, so the next master either has all of
 * them or presumes abort.
 */
export class DeferredRecords {
  /** By id, until the ledger has them. */
  readonly records: Map<string, TxRecord> = new Map();
  /** Those that may be on their way into the log, where all later changes must follow. */
  readonly #proposed = new Set<string>();

  /** Applies a command in memory; `undefined` if it has to be logged. */
  apply(command: TxCommand): TxRecord | undefined {
    const before = this.records.get(command.id);
    if (before === undefined || command.op !== "enlist") return undefined;
    const record = transition(before, command);
    if (record.state !== "active" || this.#proposed.has(record.id)) return undefined;
    this.records.set(record.id, record);
    return record;
  }

  /** Stops deferring a transaction, and returns the command that logs it, if it needs one. */
  propose(id: string): TxCommand | undefined {
    const record = this.records.get(id);
    if (record === undefined) return undefined;
    this.#proposed.add(id);
    const { id: _id, state: _state, branches: _branches, ...fields } = record;
    return { op: "begin", id, fields };
  }

  /** Forgets a transaction that the ledger now has. */
  delete(id: string): void {
    if (this.records.delete(id)) this.#proposed.delete(id);
  }
}
