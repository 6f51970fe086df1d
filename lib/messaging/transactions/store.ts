import type { Queues } from "../queues/mod.ts";
import { logJobs } from "../queues/table/mod.ts";
import type { AgreedTable, MasterLog } from "../../cluster/state/mod.ts";
import type {
  Ledger,
  LoggedEffects,
  TransactionTable,
  TxCommand,
  TxEntry,
  TxRecord,
} from "./coordinator/mod.ts";
import type { TxEffects } from "./protocol/mod.ts";

/** The stored ledger, for one term of one master. */
export interface TransactionStore {
  /** Everything that has been applied. */
  readonly ledger: Ledger;
  /** The current epoch, if one has been drawn. */
  readonly epoch: string | undefined;
  /** Whether changes are now appended in order, and only a failover can lose them. */
  readonly isAppending?: boolean;
  /** Returns the current epoch, and draws it first if there is none. */
  beginEpoch(): Promise<string>;
  /** Confirms that no other master has changed the ledger. */
  confirm(): Promise<void>;
  /** Applies a command and, if it decides to commit, its effects. */
  apply(command: TxCommand, effects?: TxEffects): Promise<TxRecord>;
  /** Discards outcomes. */
  drop(ids: readonly string[]): Promise<void>;
}

/** Where a state backend keeps transactions. */
export interface TransactionBackend {
  /** Whether the cluster has ever had a transaction. */
  isUsed(): boolean | Promise<boolean>;
  /** Opens the store for a new master. `onStale` reports that it must be opened again. */
  open(onStale: () => void): Promise<TransactionStore>;
}

/** Transactions in the cluster's own Raft log. */
export function embeddedBackend(
  table: AgreedTable<TransactionTable, TxEntry>,
  log: MasterLog,
  queues: Pick<NonNullable<Queues["engine"]>, "admit" | "withRights">,
): TransactionBackend {
  async function logged(effects: TxEffects, principal: string | undefined): Promise<LoggedEffects> {
    const { jobs: own = [], staged = [], traceparent, ...rest } = effects;
    const given = [...own];
    for (const { jobs = [], done = [], principal: other } of staged) {
      const by = other === principal ? {} : { by: other ?? null };
      given.push(...jobs.map((job) => ({ ...job, ...by })));
      if (done.length === 0) continue;
      rest.done = [...rest.done ?? [], ...done.map((each) => ({ ...each, ...by }))];
    }
    if (given.length === 0 && !rest.done?.length) return rest;
    const sent = await queues.withRights(given, principal);
    const { jobs, characters } = logJobs(sent, { principal, traceparent });
    const bytes = jobs.length > (rest.done?.length ?? 0) ? characters : 0;
    return { ...rest, jobs, stamp: await queues.admit(given, bytes) };
  }

  return {
    isUsed: () => table.copy.ledger.clusters.size > 0,
    async open() {
      const { ledger } = await table.read();
      // A deferred transaction's commit is proposed before the ledger has its owner.
      const beginning = new Map<string, Pick<TxRecord, "owner">>();
      return {
        ledger,
        get epoch() {
          return log.epoch;
        },
        get isAppending() {
          return log.isWritable;
        },
        async beginEpoch() {
          return log.epoch ?? await log.beginEpoch();
        },
        confirm: async () => void await table.read(),
        async apply(command, effects) {
          const entry: TxEntry = { type: "transactions-change", command };
          const { id } = command;
          if (effects?.jobs || effects?.done || effects?.staged) {
            const record = ledger.records.get(id) ?? beginning.get(id);
            entry.effects = await logged(effects, record?.owner);
          } else if (effects) {
            // An `await` would separate the entry from its group, and cost it a sync of its own.
            const { if: compares, keys } = effects;
            entry.effects = { ...compares && { if: compares }, ...keys && { keys } };
          }
          if (command.op === "begin") beginning.set(id, command.fields);
          return await table.propose(entry).finally(() => beginning.delete(id)) as TxRecord;
        },
        drop: async (ids) => void await table.propose({ type: "transactions-drop", ids }),
      };
    },
  };
}
