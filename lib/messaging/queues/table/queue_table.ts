import { isInteger } from "../../../base/core/mod.ts";
import {
  bad,
  CommandError,
  type CommandExecutor,
  type CommandRule,
  epochOf,
  featureGate,
  hasRaisedVersion,
  type ReplicatedTable,
  type SnapshotSection,
  type TableKind,
  type Tables,
} from "../../../cluster/state/store/mod.ts";
import type { EnqueuedJob } from "../protocol/mod.ts";
import { Catalog } from "./catalog.ts";
import { expiryTime, type JobChanges, type QueueCommands, type Stamp } from "./commands.ts";
import { type Handler, HANDLERS } from "./handlers.ts";
import { captureCatalog, CatalogLoader } from "./queue_snapshot.ts";
import { pauseSchedule } from "./schedules.ts";

const NAME = "queues";
/** About what a job or a remembered id takes in a snapshot. */
const SNAPSHOT_ROW_BYTES = 48;

/**
 * Only the master proposes these commands, after it has validated the request. Replicas do not
 * validate it again, so a later version can change a limit without making them diverge.
 */
const RULE: CommandRule = {
  carried: ["jobs[].payload", "settle[].result", "done[].result"],
  parse: ({ now, seed }) =>
    isInteger(now) && isInteger(seed) ? undefined : bad("A queue command needs a stamp"),
};

/** The replicated table of queues and schedules. It needs the epoch table beside it. */
export const QUEUE_TABLE: TableKind = {
  name: NAME,
  sections: [NAME],
  commands: Object.fromEntries(Object.keys(HANDLERS).map((name) => [`${NAME}-${name}`, RULE])),
  make: (tables) => new QueueTable(tables),
};

/**
 * Marks the log before the first command that stores something of workflows, history or groups.
 * From there on, the table indexes the ids that producers give to jobs. That takes two more rows
 * for each such job, which a cluster with only plain queues saves.
 */
export const WORKFLOWS_GATE: TableKind = featureGate("workflows");

/** Queues and schedules in the replicated state. They do not count against the quota of keys. */
export class QueueTable implements ReplicatedTable {
  /** Its contents. Outside of commands they must only be read. */
  readonly catalog: Catalog;
  readonly #tables: Tables;
  readonly #loader: CatalogLoader;

  /** An empty table. */
  constructor(tables: Tables) {
    this.#tables = tables;
    this.catalog = new Catalog(
      tables.blobs,
      () => tables.used.has(WORKFLOWS_GATE.name),
      (version) => hasRaisedVersion(tables, version),
    );
    this.#loader = new CatalogLoader(this.catalog);
  }

  get indexBytes(): number {
    const { requests, queues, journal, family } = this.catalog;
    let rows = requests.rows.size + journal.appended.size;
    for (const { size } of journal.rows) rows += size;
    for (const { size } of family.rows) rows += size;
    for (const { jobs, ids } of queues.values()) {
      rows += jobs.size + jobs.byState.done.size + jobs.byState.archived.size + jobs.flowRows +
        ids.rows.size;
    }
    return rows * SNAPSHOT_ROW_BYTES;
  }

  apply(command: { readonly type: string } & Stamp, executor: CommandExecutor): object {
    const handler = HANDLERS[command.type.slice(NAME.length + 1) as keyof QueueCommands];
    return this.#begin(command) ?? (handler as Handler<Stamp>)(this.catalog, command, executor);
  }

  /** For another table's command: checks job operations, and returns what commits them. */
  prepare(
    changes: JobChanges,
    stamp: Stamp,
    principal: string | undefined,
  ): (() => EnqueuedJob[]) | CommandError {
    return this.#begin(stamp) ?? this.catalog.prepare(changes, stamp, principal);
  }

  /** Jobs that finished since may be back, so nothing runs until an operator resumes it. */
  advanced(): void {
    const { catalog } = this;
    const stamp = { now: catalog.record.time, seed: 0 };
    for (const { record, deliveries } of catalog.queues.values()) {
      record.paused = true;
      const { onePhase: resource } = record.options;
      if (resource) record.restored ??= { resource, at: stamp.now };
      for (const consumer of [...deliveries.consumers.values()]) {
        deliveries.close(consumer, "release", stamp);
      }
    }
    for (const name of catalog.schedules.keys()) pauseSchedule(catalog, { name });
  }

  snapshot(): SnapshotSection[] {
    return [captureCatalog(NAME, this.catalog)];
  }

  fill(_type: string, items: readonly unknown[]): void {
    for (const item of items) this.#loader.load(item);
  }

  restore(): void {}

  #begin(stamp: Stamp): CommandError | undefined {
    const { record } = this.catalog;
    const epoch = epochOf(this.#tables);
    if (epoch === undefined) return new CommandError("NOT_READY", "The cluster has no epoch yet");
    if (record.epochs.length === 0) record.salt = stamp.seed;
    if (record.epochs.at(-1)?.[0] !== epoch) {
      record.epochs = [...record.epochs, [epoch, record.next]];
    }
    record.time = expiryTime(stamp);
    record.uptime = Math.max(record.uptime, stamp.uptime ?? 0);
    return undefined;
  }
}
