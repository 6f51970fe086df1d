import { ClusterError } from "../../../base/core/mod.ts";
import { CommandError } from "../../../cluster/state/store/mod.ts";
import type { QueueOp, QueueRequest } from "../protocol/mod.ts";
import { digestOf, isActive, isFinished, type JobRecord, type StoredQueue } from "../table/mod.ts";
import type { MasterTerm } from "./master_term.ts";
import { orThrow } from "./views.ts";

const READS: ReadonlySet<QueueOp> = new Set(["job", "steps", "timeline", "result"]);

/** The job with that id of its own, or else those that their producers gave it, best first. */
function candidates(term: MasterTerm, queue: StoredQueue, id: string): JobRecord[] {
  const { catalog } = term;
  const own = catalog.job(queue, id);
  if (!(own instanceof CommandError)) return [own];
  const digest = digestOf(id, catalog.record.salt);
  const jobs = [...queue.jobs.withAlias(digest[0] + 1), ...term.unindexedIds.find(queue, id)];
  // A job from before the gate may be in the deduplication window even if its payload is gone.
  const recent = queue.jobs.get(queue.ids.find(digest, -Infinity) ?? 0);
  if (recent && !recent.flow?.alias && jobs.every(({ serial }) => serial !== recent.serial)) {
    jobs.push(recent);
  }
  return jobs.sort((a, b) => rankOf(a) - rankOf(b) || b.serial - a.serial);
}

/**
 * Reads the ids that the table has not indexed, if a request may mean one of them. Returns a
 * promise only if it has to wait, so that other requests keep their order.
 */
export function prepareLookups(term: MasterTerm, request: QueueRequest): Promise<void> | undefined {
  const { catalog } = term;
  const ids = "id" in request ? [request.id] : "ids" in request ? request.ids : undefined;
  const queue = ids && "queue" in request ? catalog.queues.get(request.queue) : undefined;
  if (queue === undefined) return undefined;
  // A change must also learn of a second job with the id.
  const takesFirst = catalog.hasWorkflows() || READS.has(request.op);
  const isSettled = (id: string): boolean =>
    catalog.serialOf(id) !== undefined || (takesFirst && isActive(candidates(term, queue, id)[0]));
  return ids?.every(isSettled) ? undefined : term.unindexedIds.update(queue, term.signal);
}

function rankOf(job: JobRecord): number {
  return isActive(job) ? 0 : isFinished(job) ? 2 : 1;
}

/**
 * The job that an id names, for reading.
 *
 * @throws {ClusterError} `JOB_NOT_FOUND`.
 */
export function findJob(term: MasterTerm, queue: StoredQueue, id: string): JobRecord {
  return candidates(term, queue, id)[0] ?? orThrow(term.catalog.job(queue, id));
}

/**
 * Replaces producers' ids in a request that changes jobs: commands know only the jobs' own ids.
 * What is unknown stays, for the command to refuse.
 *
 * @throws {ClusterError} `BAD_REQUEST` for an id that several unfinished jobs share.
 */
export function withJobIds<Request extends { queue: string; id?: string; ids?: string[] }>(
  term: MasterTerm,
  request: Request,
): Request {
  const { catalog } = term;
  const queue = catalog.queues.get(request.queue);
  if (queue === undefined) return request;
  const ownId = (id: string): string => {
    const [job, other] = candidates(term, queue, id);
    if (job === undefined) return id;
    const first = catalog.idOf(job.serial);
    if (other === undefined || isFinished(other) || rankOf(other) > rankOf(job)) return first;
    throw new ClusterError(
      "BAD_REQUEST",
      `Several unfinished jobs have the id "${id}"; name one of them, such as ${first} or ` +
        catalog.idOf(other.serial),
    );
  };
  const { id, ids } = request;
  return {
    ...request,
    ...id !== undefined && { id: ownId(id) },
    ...ids && { ids: ids.map(ownId) },
  };
}
