import {
  ClusterError,
  type ErrorData,
  isInDoubt,
  OUTCOME_UNKNOWN,
} from "../../../base/core/mod.ts";
import {
  type EnqueuedJob,
  MAX_DELAY_MS,
  putAlone,
  type QueueCaller,
  type QueueReply,
  type QueueRequest,
} from "../protocol/mod.ts";
import { logJobs } from "../table/mod.ts";
import type { MasterTerm } from "./master_term.ts";

/** Room that a shared entry leaves for transactions and checkpoints, which `Admission` misses. */
const SPARE = { jobs: 1_000, bytes: 16_777_216 };

type Put = QueueRequest<"put">;

/** Enqueues all the jobs or none. It proposes before it returns, so puts stay in order. */
export async function putAll(
  term: MasterTerm,
  request: Put,
  caller: QueueCaller,
  { jobs, characters } = logJobs(request.jobs, caller, request.traceparents),
): Promise<QueueReply<"put">> {
  const { queue, requestId } = request;
  const { principal } = caller;
  try {
    term.space.checkRoom(characters);
  } catch (error) {
    if (!term.catalog.isRepeated({ principal, queue, requestId, jobs })) throw error;
  }
  const proposal = term.propose("put", { queue, jobs, requestId }, principal);
  return await term.admission.track({ jobs: jobs.length, bytes: 3 * characters }, proposal) as {
    jobs: EnqueuedJob[];
  };
}

/**
 * Enqueues or refuses each job as if it had come alone. They share an entry if none is likely to be
 * refused. Otherwise each gets its own at once, before any later request.
 *
 * The two forms have different request ids, so a retry must take the form of an attempt that has
 * stored something. Such an attempt is either in the table, or in flight in this term.
 */
export function putEach(
  term: MasterTerm,
  request: Put,
  caller: QueueCaller,
): Promise<QueueReply<"put">> {
  const { batches } = term;
  const key = `${caller.principal} ${request.queue} ${request.requestId}`;
  const reply = batches.get(key) ??
    putTogetherOrSingly(term, request, caller).finally(() => batches.delete(key));
  batches.set(key, reply);
  return reply;
}

async function putTogetherOrSingly(
  term: MasterTerm,
  request: Put,
  caller: QueueCaller,
): Promise<QueueReply<"put">> {
  const singles = (): Put[] => request.jobs.map((_, index) => putAlone(request, index));
  const isRepeated = ({ queue, requestId, jobs }: Put): boolean =>
    term.catalog.isRepeated({ principal: caller.principal, queue, requestId, jobs });
  // Looking up each job's request id would take a tenth of the time of a put.
  const wasSplit = (): boolean =>
    term.catalog.record.uptime < term.splitPutsUntil && singles().some(isRepeated);
  if (isRepeated(request)) return await putAll(term, request, caller);
  try {
    const logged = logJobs(request.jobs, caller, request.traceparents);
    if (canShareEntry(term, request, logged.characters) && !wasSplit()) {
      return await putAll(term, request, caller, logged);
    }
  } catch (error) {
    if (!isRefusal(error)) throw error;
  }
  term.splitPutsUntil = Infinity;
  const jobs: EnqueuedJob[] = [];
  const refused: Record<string, ErrorData> = {};
  const outcomes = await Promise.allSettled(singles().map((put) => putAll(term, put, caller)));
  for (const [index, outcome] of outcomes.entries()) {
    if (outcome.status === "fulfilled") jobs.push(...outcome.value.jobs);
    else if (isRefusal(outcome.reason)) refused[index] = outcome.reason.toJSON();
    else {
      const error = ClusterError.from(outcome.reason);
      const mayBeStored = outcomes.some((it) => it.status === "fulfilled" || isInDoubt(it.reason));
      if (!mayBeStored) throw outcome.reason;
      const details = { ...error.details, ...OUTCOME_UNKNOWN.details };
      throw ClusterError.from({ ...error.toJSON(), details });
    }
  }
  return { jobs, refused };
}

function canShareEntry(term: MasterTerm, { queue: name, jobs }: Put, characters: number): boolean {
  const { catalog, admission: { pending, unsized } } = term;
  const queue = catalog.queues.get(name);
  if (queue === undefined || unsized > 0) return false;
  const { maxJobs, maxBytes, maxIds } = queue.record.options;
  const more = pending.jobs + jobs.length + SPARE.jobs;
  const latest = term.clocks.stamp().now + MAX_DELAY_MS / 2;
  const ids = jobs.flatMap(({ id }) => id ?? []);
  // Within one entry a repeated id is a duplicate, even if the queue's window is 0.
  const idsFit = ids.length === 0 ||
    (queue.ids.rows.size + more <= maxIds && new Set(ids).size === ids.length);
  return idsFit && queue.jobs.size + more <= maxJobs && catalog.hasRoomFor(more) &&
    queue.jobs.bytes + pending.bytes + 3 * characters + SPARE.bytes <= maxBytes &&
    jobs.every(({ at = 0 }) => at <= latest);
}

/** Whether a put was not stored, and trying again would not help. */
function isRefusal(error: unknown): error is ClusterError {
  return error instanceof ClusterError && !error.retryable && !isInDoubt(error);
}
