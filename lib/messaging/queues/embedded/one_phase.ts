/** The master's part in one-phase jobs, whose outcome is in their database. @module */
import { ClusterError, messageOf, type Millis, sleep } from "../../../base/core/mod.ts";
import { RateLimitedWarnings } from "../../../base/transport/mod.ts";
import {
  BATCH_JOBS,
  DEFAULT_QUEUE_OPTIONS,
  JOB_MARKER_MS,
  type QueueRequest,
} from "../protocol/mod.ts";
import {
  checkOptions,
  isFinished,
  type JobRecord,
  type QueueRecord,
  type StoredQueue,
  tokenOf,
} from "../table/mod.ts";
import type { PollBounds } from "./long_polls.ts";
import type { MasterTerm } from "./master_term.ts";
import { orThrow } from "./views.ts";

/** Fences in flight for one queue, whose log entries then share a sync. */
const FENCES = 8;
/** The pause after a database could not answer. */
const RETRY_MS = 250;
/** How often a deletion checks whether its jobs have been fenced. */
const POLL_MS = 20;
/** The time between two deletions of old markers. */
const PRUNE_MS = 600_000;

/** Sets up the database that a request names in `onePhase`. */
export async function prepareOnePhase(
  term: MasterTerm,
  { op, queue, options = {} }: QueueRequest<"create" | "alter">,
): Promise<void> {
  const { catalog, context: { database } } = term;
  const { onePhase } = options;
  if (!onePhase) return;
  await term.confirm();
  if (op === "alter") orThrow(catalog.queue(queue));
  const stored = catalog.queues.get(queue)?.record.options;
  if (stored?.onePhase === onePhase) return;
  if (op === "create" && stored !== undefined) {
    // The table would say the same, unless the queue is deleted first.
    throw new ClusterError(
      "QUEUE_EXISTS",
      `Queue "${queue}" exists with onePhase ${JSON.stringify(stored.onePhase ?? null)}; ` +
        `change it with: muster queue alter ${queue}`,
    );
  }
  orThrow(checkOptions({ ...stored ?? DEFAULT_QUEUE_OPTIONS, ...options }));
  await database(onePhase).committed({ jobs: [] }).catch((error) => {
    throw new ClusterError(
      "BAD_REQUEST",
      `Queue "${queue}" cannot commit in one phase: ${messageOf(error)}`,
    );
  });
}

/**
 * Prepares a queue for deletion: pauses it, puts its one-phase deliveries in doubt, and waits until
 * they are fenced. The table checks again, since somebody may resume the queue meanwhile.
 */
export async function fenceQueue(
  term: MasterTerm,
  name: string,
  { waitMs, signals }: PollBounds,
): Promise<void> {
  const { clock } = term.context.node.ports;
  const giveUpAt = clock.now() + waitMs;
  const queue = term.catalog.queues.get(name);
  if (queue === undefined) return;
  const { record, deliveries } = queue;
  if (!record.options.onePhase && deliveries.unfencedResource() === undefined) return;
  await term.propose("pause", { queue: name });
  await tryEach([...deliveries.consumers.keys()], async (consumer) => {
    await term.propose("close", { queue: name, consumer });
  });
  for (let resource; (resource = deliveries.unfencedResource()) !== undefined;) {
    term.check();
    if (clock.now() >= giveUpAt || signals.some((signal) => signal?.aborted)) {
      throw new ClusterError(
        "QUEUE_IN_USE",
        `Queue "${name}" is paused, but not deleted: its jobs could still commit in ` +
          `"${resource}". Try again when a member can reach that database; if it is gone for ` +
          `good, point "${resource}" at an empty database in --resources`,
      );
    }
    await sleep(clock, POLL_MS, ...signals);
  }
}

/** Resolves the jobs that are in doubt or were restored, and deletes old markers. */
export class OnePhaseJobs {
  readonly #term: MasterTerm;
  readonly #warnings: RateLimitedWarnings;
  readonly #busy = new Set<StoredQueue>();
  #pruneAt: Millis;

  /** Does nothing until `review` is called. */
  constructor(term: MasterTerm) {
    const { ports: { clock }, events } = term.context.node;
    this.#term = term;
    this.#warnings = new RateLimitedWarnings(clock, events);
    this.#pruneAt = clock.now() + PRUNE_MS;
  }

  /** Starts whatever is due. */
  review(): void {
    const { catalog, context: { node: { ports: { clock } } } } = this.#term;
    for (const queue of catalog.queues.values()) {
      if (this.#hasWork(queue) && !this.#busy.has(queue)) void this.#work(queue);
    }
    if (clock.now() < this.#pruneAt) return;
    this.#pruneAt = Infinity;
    void this.#prune().then(() => this.#pruneAt = clock.now() + PRUNE_MS);
  }

  #hasWork(queue: StoredQueue): boolean {
    const { record: { name, restored }, deliveries: { inDoubt } } = queue;
    return (restored !== undefined || inDoubt.size > 0) && !this.#term.signal.aborted &&
      this.#term.catalog.queues.get(name) === queue;
  }

  async #work(queue: StoredQueue): Promise<void> {
    const { signal, context: { node } } = this.#term;
    const { record, deliveries: { inDoubt } } = queue;
    this.#busy.add(queue);
    while (this.#hasWork(queue)) {
      try {
        if (record.restored !== undefined) await this.#recover(queue, record.restored);
        await tryEach(
          [...inDoubt.values()],
          (hold) => this.#resolve(queue, hold.resource as string, hold.serial, tokenOf(hold)),
        );
      } catch (error) {
        if (signal.aborted) break;
        this.#warnings.warn(
          "UNAVAILABLE",
          `Jobs of queue "${record.name}" are in doubt: ${messageOf(error)}`,
        );
        await sleep(node.ports.clock, RETRY_MS, signal);
      }
    }
    this.#busy.delete(queue);
  }

  async #resolve(
    queue: StoredQueue,
    resource: string,
    serial: number,
    token: string,
  ): Promise<void> {
    const term = this.#term;
    term.check();
    const marker = await term.context.database(resource).fence({
      job: term.catalog.idOf(serial),
      token,
    });
    await term.propose("resolve", { queue: queue.record.name, serial, token, marker });
  }

  async #recover(
    queue: StoredQueue,
    { resource, at }: NonNullable<QueueRecord["restored"]>,
  ): Promise<void> {
    const term = this.#term;
    const { catalog, context: { database, node } } = term;
    const { name } = queue.record;
    for (let page = queue.jobs.serials(0, BATCH_JOBS); page.length > 0;) {
      term.check();
      const jobs = page.filter((serial) => !isFinished(queue.jobs.get(serial) as JobRecord))
        .map((serial) => catalog.idOf(serial));
      await tryEach(
        await database(resource).recover({ jobs }),
        (id) => this.#resolve(queue, resource, catalog.serialOf(id) as number, "restored"),
      );
      page = queue.jobs.serials(page.at(-1) as number + 1, BATCH_JOBS);
    }
    if (queue.jobs.size > 0 && term.clocks.stamp().now - at > JOB_MARKER_MS) {
      const message = `Queue "${name}" was restored from a backup that is older than the markers ` +
        `in "${resource}": cancel the jobs that had finished, or their changes will repeat`;
      node.events.emit({ event: "warning", code: "TX_UNKNOWN", message });
    }
    await term.propose("recovered", { queue: name });
  }

  /** Keeps the marker of any job that is still running or restored, however long that has been. */
  async #prune(): Promise<void> {
    const { catalog, clocks, signal, context: { database } } = this.#term;
    const { now } = clocks.stamp();
    const resources = new Set<string>();
    let oldest = now;
    for (const { record: { options, restored }, jobs } of catalog.queues.values()) {
      if (options.onePhase) resources.add(options.onePhase);
      oldest = Math.min(oldest, restored?.at ?? now, jobs.byState.running.first()?.[0] ?? now);
    }
    const epochs = catalog.record.epochs.slice(-BATCH_JOBS).map(([epoch]) => epoch);
    const request = { epochs, ageMs: JOB_MARKER_MS + now - oldest };
    await Promise.allSettled(Array.from(resources, async (resource) => {
      for (let hasMore = true; hasMore && !signal.aborted;) {
        hasMore = await database(resource).prune(request);
      }
    }));
  }
}

/** Runs a task for every item, so that a stuck one blocks no other. Throws the first error. */
async function tryEach<T>(items: T[], task: (item: T) => Promise<void>): Promise<void> {
  const left = items.values();
  let failure: unknown;
  await Promise.all(Array.from({ length: FENCES }, async () => {
    for (const item of left) await task(item).catch((error) => failure ??= error);
  }));
  if (failure !== undefined) throw failure;
}
