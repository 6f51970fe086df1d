import { transition, type TxCommand, type TxRecord } from "./coordinator/mod.ts";

/**
 * Active transactions that exist only in the master's memory. The option `deferLog` asks for this,
 * to save Raft log writes before the decision.
 *
 * Each is later logged as one `begin` with all its participants. So the next master either knows
 * every participant, or does not know the transaction and presumes that it aborted.
 */
export class DeferredRecords {
  /** The transactions by id, until they appear in the ledger, the replicated table of records. */
  readonly records: Map<string, TxRecord> = new Map();
  /** The ids whose `begin` was proposed to the log. Their later changes must be logged too. */
  readonly #proposed = new Set<string>();

  /**
   * Applies an `enlist` command, which adds a participant, in memory. Returns `undefined` if the
   * command has to be logged instead, as all other commands do.
   */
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
