import { isJsonObject } from "../../../base/core/mod.ts";
import {
  type JobChanges,
  QUEUE_TABLE,
  type QueueTable,
  type Stamp,
} from "../../queues/table/mod.ts";
import {
  bad,
  CommandError,
  type CommandExecutor,
  jsonBytes,
  type KeyChanges,
  type ReplicatedTable,
  type SnapshotSection,
  stageKeys,
  type TableKind,
  type Tables,
} from "../../../cluster/state/store/mod.ts";
import { aborted, decisionOf, Ledger, type TxCommand, type TxRecord } from "./ledger.ts";

const NAME = "transactions";

/** What a commit decision carries in the log. It has a `stamp` if it has job operations. */
export type LoggedEffects = KeyChanges & JobChanges & { readonly stamp?: Stamp };

/** A log entry. Only the master proposes one, after it has validated the request. */
export type TxEntry =
  | { type: "transactions-change"; command: TxCommand; effects?: LoggedEffects }
  | { type: "transactions-drop"; ids: readonly string[] };

/** The replicated table of distributed transactions. */
export const TRANSACTION_TABLE: TableKind = {
  name: NAME,
  sections: [NAME],
  commands: {
    "transactions-change": {
      isRepeatable: true,
      parse: ({ command }) => isJsonObject(command) ? undefined : bad("Expected a command"),
    },
    "transactions-drop": {
      isRepeatable: true,
      parse: ({ ids }) => Array.isArray(ids) ? undefined : bad("Expected ids"),
    },
  },
  make: (tables) => new TransactionTable(tables),
};

/** The ledger in the Raft log. It is outside the key quota, so a full store can still abort. */
export class TransactionTable implements ReplicatedTable {
  /** Its contents. Outside of commands they must only be read. */
  readonly ledger: Ledger = new Ledger();
  readonly #tables: Tables;

  /** An empty table. */
  constructor(tables: Tables) {
    this.#tables = tables;
  }

  apply(entry: TxEntry, executor: CommandExecutor): object {
    if (entry.type === "transactions-drop") {
      for (const id of entry.ids) this.ledger.drop(id);
      return {};
    }
    const { command, effects } = entry;
    const before = this.ledger.records.get(command.id);
    let record = this.ledger.plan(command);
    if (record instanceof CommandError) return record;
    if (effects !== undefined && before?.state === "active" && decisionOf(record) === "commit") {
      const failure = this.#applyEffects(effects, before.owner, executor);
      if (failure !== undefined) record = aborted(before, failure.error);
    }
    this.ledger.set(record);
    return record;
  }

  advanced(): void {
    for (const record of this.ledger.inherited()) this.ledger.set(record);
  }

  snapshot(): SnapshotSection[] {
    const { clusters, resources, records } = this.ledger;
    const all = [
      ...clusters,
      ...Array.from(resources, (resource) => ({ resource })),
      ...records.values(),
    ];
    const items = all.values().map((item) => ({ item, bytes: jsonBytes(item) as number }));
    return [{ type: NAME, count: all.length, items }];
  }

  fill(_type: string, items: readonly unknown[]): void {
    for (const item of items as (string | { resource: string } | TxRecord)[]) {
      if (typeof item === "string") this.ledger.clusters.add(item);
      else if ("resource" in item) this.ledger.resources.add(item.resource);
      else this.ledger.set(item);
    }
  }

  restore(): void {}

  #applyEffects(
    effects: LoggedEffects,
    owner: string | undefined,
    executor: CommandExecutor,
  ): CommandError | undefined {
    const queues = this.#tables.table(QUEUE_TABLE.name) as QueueTable;
    const commitJobs = effects.stamp && queues.prepare(effects, effects.stamp, owner);
    if (commitJobs instanceof CommandError) return commitJobs;
    return stageKeys(effects, executor) ?? void executor.commit(commitJobs?.());
  }
}
