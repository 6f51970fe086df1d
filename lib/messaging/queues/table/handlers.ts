import type { Json } from "../../../base/core/mod.ts";
import {
  bad,
  CommandError,
  type CommandExecutor,
  jsonEquals,
  stageKeys,
} from "../../../cluster/state/store/mod.ts";
import {
  BATCH_JOBS,
  type BulkResult,
  DEFAULT_QUEUE_OPTIONS,
  keepsIdsByDefault,
  MAX_QUEUES,
  type QueueOptions,
} from "../protocol/mod.ts";
import { type Catalog, checkRoom, StoredQueue } from "./catalog.ts";
import type { QueueCommands, Selection, Stamped } from "./commands.ts";
import { consumerNotFound, tokenOf } from "./deliveries.ts";
import { isFinished, type JobRecord, totalBytes } from "./job_index.ts";
import {
  fireSchedule,
  pauseSchedule,
  removeSchedule,
  resumeSchedule,
  runSchedule,
  setSchedule,
} from "./schedules.ts";
import { addAliases, promote, record, rerun, signal, spawn } from "./workflows.ts";

/** Open consumers in all queues: the master times each one's lease. */
const MAX_CONSUMERS = 10_000;

/** Applies a command. It returns a result, or a `CommandError` after changing nothing. */
export type Handler<Command> = (
  catalog: Catalog,
  command: Command,
  executor: CommandExecutor,
) => object;

function inQueue<Command extends { queue: string }>(
  apply: (queue: StoredQueue, command: Command, catalog: Catalog) => object | void,
): Handler<Command> {
  return (catalog, command) => {
    const queue = catalog.queue(command.queue);
    return queue instanceof CommandError ? queue : apply(queue, command, catalog) ?? {};
  };
}

/** For a command that ends or removes jobs which are not running. */
function inRecoveredQueue<Command extends { queue: string }>(
  apply: (queue: StoredQueue, command: Command, catalog: Catalog) => object,
): Handler<Command> {
  return inQueue((queue, command, catalog) => {
    const { name, restored } = queue.record;
    return restored === undefined ? apply(queue, command, catalog) : new CommandError(
      "UNAVAILABLE",
      `Queue "${name}" was restored, and has yet to read from "${restored.resource}" which jobs ` +
        "have committed: start that database and a member that has it",
    );
  });
}

/** What each command does. Once released, a command's behaviour must never change. */
export const HANDLERS: { readonly [Name in keyof QueueCommands]: Handler<Stamped<Name>> } = {
  create,
  alter: inQueue(({ record, jobs }, { options, principal }) => {
    const changed = { ...record.options, ...options };
    const refusal = checkOptions(changed);
    if (refusal !== undefined) return refusal;
    record.options = changed;
    if (options.groupConcurrency !== undefined || options.groupRate !== undefined) {
      jobs.groups.review();
    }
    if (options.to !== undefined) record.definer = principal ?? null;
    return {};
  }),
  pause: inQueue(({ record }) => void (record.paused = true)),
  resume: inQueue(({ record }) => void (record.paused = false)),
  delete: inQueue(deleteQueue),
  put: (catalog, command) => {
    const jobs = catalog.put(command);
    return jobs instanceof CommandError ? jobs : { jobs };
  },
  publish: (catalog, command) => catalog.publish(command),
  cancel: inRecoveredQueue((queue, command, catalog) => {
    const job = catalog.job(queue, command.id);
    if (job instanceof CommandError) return job;
    if (!isFinished(job)) catalog.family.cancel({ queue, job }, command.kill === true, command);
    return { state: queue.jobs.get(job.serial)?.state };
  }),
  retry: inQueue((queue, command, catalog) =>
    inBulk("retry", catalog, queue, command, (job) => {
      if (job.state === "dead") queue.moveTo(queue, job, catalog.record.next++, command.now);
      else if (job.state === "delayed") queue.requeue(job, command.now);
    })
  ),
  move: inRecoveredQueue((queue, command, catalog) => {
    const target = catalog.queue(command.to);
    if (target instanceof CommandError) return target;
    if (target === queue) return bad("Jobs can only be moved to another queue");
    return inBulk(
      "move",
      catalog,
      queue,
      command,
      (job) => queue.moveTo(target, job, catalog.record.next++, command.now),
      (jobs) => checkRoom(target, jobs.length, jobs.reduce((sum, job) => sum + movedBytes(job), 0)),
    );
  }),
  purge: inRecoveredQueue((queue, command, catalog) =>
    inBulk("purge", catalog, queue, command, (job) => queue.discard(job))
  ),
  open: inQueue((queue, { principal: owner = null, service = null }, catalog) => {
    let open = 0;
    for (const { deliveries } of catalog.queues.values()) open += deliveries.consumers.size;
    if (open >= MAX_CONSUMERS) {
      return new CommandError("TOO_MANY", `There are ${MAX_CONSUMERS} consumers already`);
    }
    const id = `c-${catalog.idOf(catalog.record.next++)}`;
    const { leaseMs } = queue.record.options;
    queue.deliveries.open({ id, owner, service, leaseMs, cursor: 0, suspect: 0 });
    return { consumer: id, leaseMs };
  }),
  close: inQueue(({ deliveries }, command) => {
    const consumer = deliveries.consumer(command.consumer, command.principal);
    if (consumer !== undefined) deliveries.close(consumer, "release", command);
  }),
  expire: inQueue(({ deliveries }, command) => {
    const consumer = deliveries.consumers.get(command.consumer);
    if (consumer !== undefined) deliveries.close(consumer, "lose", command);
  }),
  take: inQueue((queue, command, catalog) => {
    const { deliveries } = queue;
    const consumer = deliveries.consumer(command.consumer, command.principal);
    if (consumer === undefined) return consumerNotFound(command.consumer);
    if (command.cursor > consumer.cursor) return bad('"cursor" must be that of the last reply');
    addAliases(queue, command, catalog);
    const only = command.job === undefined ? undefined : catalog.serialOf(command.job) ?? 0;
    return { refused: deliveries.settleAll(command), ...deliveries.take(consumer, command, only) };
  }),
  settle: inQueue((queue, command, catalog) => {
    addAliases(queue, command, catalog);
    return { refused: queue.deliveries.settleAll(command) };
  }),
  complete: (catalog, command, executor) => {
    const commit = catalog.prepare(command, command, command.principal);
    if (commit instanceof CommandError) return commit;
    return stageKeys(command, executor) ?? executor.commit({ jobs: commit() });
  },
  save: inQueue((queue, { token, principal, checkpoint, progress, version }) => {
    const hold = queue.deliveries.held(token, principal);
    if (hold instanceof CommandError) return hold;
    if (version !== undefined && version <= hold.saved) return {};
    hold.saved = version ?? hold.saved;
    if (progress !== undefined) hold.progress = progress;
    if (checkpoint !== undefined) {
      queue.checkpoint(queue.jobs.get(hold.serial) as JobRecord, checkpoint);
    }
    return {};
  }),
  record: inQueue(record),
  spawn: inQueue(spawn),
  signal: inQueue(signal),
  rerun: inQueue(rerun),
  promote: inQueue(promote),
  trim: inQueue((queue, command) => queue.trimHistory(command)),
  resolve: inQueue(resolve),
  recovered: inQueue(({ record }) => void delete record.restored),
  tick,
  "schedule-set": setSchedule,
  "schedule-run": runSchedule,
  "schedule-pause": pauseSchedule,
  "schedule-resume": resumeSchedule,
  "schedule-remove": removeSchedule,
  "schedule-fire": fireSchedule,
};

/** Refuses options that contradict each other. */
export function checkOptions(
  { transactional, to, onePhase, replies }: QueueOptions,
): CommandError | undefined {
  if (replies && onePhase) {
    return bad("A one-phase queue cannot enqueue replies: its database commits alone");
  }
  if (replies && to === null) {
    return bad('A queue with replies needs a service to call (--to or "to")');
  }
  if (onePhase && !transactional) {
    return bad('A one-phase queue must be transactional (--transactional or "transactional")');
  }
  if (!transactional || to !== null) return undefined;
  return bad('A transactional queue needs a service to call (--to or "to")');
}

function create(catalog: Catalog, command: Stamped<"create">): object {
  const { queue: name, options: given = {}, principal: definer = null } = command;
  const stored = catalog.queues.get(name)?.record.options;
  if (stored !== undefined) {
    const existing = { keepIds: false, ...stored };
    const names = Object.keys(given) as (keyof QueueOptions)[];
    const other = names.find((option) =>
      !jsonEquals(existing[option] ?? null, given[option] as Json)
    );
    return other === undefined ? {} : new CommandError(
      "QUEUE_EXISTS",
      `Queue "${name}" exists with ${other} ${JSON.stringify(existing[other] ?? null)}; ` +
        `change it with: muster queue alter ${name}`,
    );
  }
  if (catalog.queues.size >= MAX_QUEUES) return bad(`There are ${MAX_QUEUES} queues already`);
  // Every replica must give an entry the same meaning, also one of the previous release.
  const ids = catalog.hasVersion(9)
    ? keepsIdsByDefault(given) && { keepIds: true }
    : { unique: false };
  const options = { ...DEFAULT_QUEUE_OPTIONS, ...ids, ...given };
  const refusal = checkOptions(options);
  if (refusal !== undefined) return refusal;
  const totals = { put: 0, done: 0, failures: 0, crashes: 0, losses: 0, cancelled: 0 };
  catalog.queues.set(
    name,
    new StoredQueue({ name, options, definer, paused: false, totals }, catalog),
  );
  return {};
}

function resolve(queue: StoredQueue, command: Stamped<"resolve">): void {
  const { serial, token, marker, now } = command;
  const hold = queue.deliveries.inDoubt.get(serial);
  const job = queue.jobs.get(serial);
  if (hold !== undefined && tokenOf(hold) === token) {
    queue.deliveries.resolve(hold, marker, command);
  } else if (marker !== null && job !== undefined && job.state !== "running" && !isFinished(job)) {
    queue.finish(job, "done", marker.result, now);
  }
}

function deleteQueue(queue: StoredQueue, command: Stamped<"delete">, catalog: Catalog): object {
  const { queue: name, force } = command;
  const count = queue.jobs.size;
  const schedule = [...catalog.schedules.values()].find(({ info }) => info.queue === name);
  if (force !== true && (count > 0 || schedule !== undefined)) {
    const use = count > 0
      ? `has ${count} ${count === 1 ? "job" : "jobs"}`
      : `is used by schedule "${schedule?.info.name}"`;
    return new CommandError("QUEUE_IN_USE", `Queue "${name}" ${use}; --force deletes it anyway`);
  }
  if (queue.deliveries.unfencedResource() !== undefined) {
    return new CommandError("UNAVAILABLE", `Queue "${name}" has jobs that could still commit`);
  }
  catalog.queues.delete(name);
  queue.deliveries.consumers.clear();
  queue.deliveries.holds.clear();
  catalog.deleted.push(queue);
  return { count };
}

/** The bytes that count against the limit of the target queue: all but the checkpoint. */
function movedBytes(job: JobRecord): number {
  return totalBytes(job) - (job.history?.checkpointBytes ?? 0);
}

function inBulk(
  operation: string,
  catalog: Catalog,
  queue: StoredQueue,
  selection: Selection,
  change: (job: JobRecord) => void,
  check?: (jobs: readonly JobRecord[]) => CommandError | undefined,
): BulkResult | CommandError {
  const { ids, state, limit = BATCH_JOBS } = selection;
  const index = state && queue.jobs.byState[state];
  const count = catalog.once(selection, operation, () => {
    const jobs = index?.range(limit).map((row) => queue.jobs.get(row[1]) as JobRecord) ?? [];
    for (const id of new Set(ids)) {
      const job = catalog.job(queue, id);
      if (job instanceof CommandError) return job;
      if (job.state === "running" || isFinished(job)) {
        return bad(`Job ${id} is ${job.state}; only waiting and dead jobs can be selected`);
      }
      jobs.push(job);
    }
    const refusal = check?.(jobs);
    if (refusal !== undefined) return refusal;
    for (const job of jobs.sort((a, b) => a.position - b.position)) {
      // The end of a child changes its parent, which may be in this batch.
      change(job.flow === undefined ? job : queue.jobs.get(job.serial) as JobRecord);
    }
    return jobs.length;
  });
  return count instanceof CommandError ? count : { count, remaining: index?.size ?? 0 };
}

function tick(catalog: Catalog, command: Stamped<"tick">): object {
  if (command.queue !== undefined) {
    catalog.queues.get(command.queue)?.advance(command);
    catalog.queues.get(command.queue)?.sweep(command);
    return {};
  }
  const { requests, deleted: [queue] } = catalog;
  if (requests.lastExpiry <= catalog.record.uptime) requests.rows.clear();
  catalog.family.spread(command);
  catalog.journal.sweep();
  if (queue === undefined) return {};
  const index = Object.values(queue.jobs.byState).find(({ size }) => size > 0);
  if (index === undefined) catalog.deleted.shift();
  // Parents may wait for the jobs of a queue that is behind many empty ones.
  while (catalog.hasWorkflows() && catalog.deleted[0]?.jobs.isEmpty) catalog.deleted.shift();
  for (const row of index?.range(BATCH_JOBS) ?? []) {
    queue.discard(queue.jobs.get(row[1]) as JobRecord);
  }
  return {};
}
