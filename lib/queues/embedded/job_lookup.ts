import { ClusterError } from "../../core/mod.ts";
import { CommandError } from "../../state/store/mod.ts";
import {
  type Catalog,
  digestOf,
  isActive,
  isFinished,
  type JobRecord,
  type StoredQueue,
} from "../table/mod.ts";
import { orThrow } from "./views.ts";

/** The job with that id of its own, or else the best two that their producers gave it. */
function candidates(catalog: Catalog, queue: StoredQueue, id: string): JobRecord[] {
  const own = catalog.job(queue, id);
  if (!(own instanceof CommandError)) return [own];
  const digest = digestOf(id, catalog.record.salt);
  const jobs = queue.jobs.withAlias(digest[0] + 1);
  // A job from before the gate is not indexed, but may still be in the deduplication window.
  const recent = queue.jobs.get(queue.ids.find(digest, -Infinity) ?? 0);
  if (recent === undefined || recent.flow?.alias) return jobs;
  return [recent, ...jobs].sort((a, b) => rankOf(a) - rankOf(b));
}

function rankOf(job: JobRecord): number {
  return isActive(job) ? 0 : isFinished(job) ? 2 : 1;
}

/**
 * The job that an id names, for reading.
 *
 * @throws {ClusterError} `JOB_NOT_FOUND`.
 */
export function findJob(catalog: Catalog, queue: StoredQueue, id: string): JobRecord {
  return candidates(catalog, queue, id)[0] ?? orThrow(catalog.job(queue, id));
}

/**
 * Replaces producers' ids in a request that changes jobs: commands know only the jobs' own ids.
 * What is unknown stays, for the command to refuse.
 *
 * @throws {ClusterError} `BAD_REQUEST` for an id that several unfinished jobs share.
 */
export function withJobIds<Request extends { queue: string; id?: string; ids?: string[] }>(
  catalog: Catalog,
  request: Request,
): Request {
  const queue = catalog.queues.get(request.queue);
  if (queue === undefined) return request;
  const ownId = (id: string): string => {
    const [job, other] = candidates(catalog, queue, id);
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
