/** Retries, moves and purges. @module */
import { ClusterError } from "../../../base/core/mod.ts";
import { BATCH_JOBS, type BulkResult, type QueueRequest } from "../protocol/mod.ts";
import type { Selection } from "../table/mod.ts";
import type { MasterTerm } from "./master_term.ts";
import { orThrow } from "./views.ts";

/** How often the jobs of a bulk request are selected, if they keep changing before it applies. */
const SELECTIONS = 8;

/**
 * Changes a batch. The table takes the jobs of one state, and delayed and dead ones by time, so a
 * batch could get a job whose predecessor is in the next. Then the master names the jobs itself.
 */
export async function changeJobs(
  term: MasterTerm,
  { op, state, ...fields }: QueueRequest<"retry" | "move" | "purge">,
  principal: string | undefined,
): Promise<BulkResult> {
  const { catalog } = term;
  const { limit = BATCH_JOBS } = fields;
  const propose = async (selection: Omit<Selection, "queue">): Promise<BulkResult> => {
    const proposal = term.propose(op, { ...fields, ...selection }, principal) as Promise<
      BulkResult
    >;
    if (!("to" in fields)) return await proposal;
    return await term.admission.trackUnsized(proposal).finally(() => {
      const target = catalog.queues.get(fields.to);
      if (target !== undefined) term.unindexedIds.forget(target);
    });
  };
  if (state === undefined) return await propose({});
  if (state === "ready" || state === "waiting") return await propose({ state });
  await term.confirm();
  const queue = orThrow(catalog.queue(fields.queue));
  const { jobs } = queue;
  const polls = term.pollsOf(queue);
  if (state === "queued") polls.selections++;
  try {
    for (let tries = 1;; tries++) {
      const serials = state === "queued"
        ? jobs.firstQueued(limit)
        : jobs.firstInKeyOrder(state, limit);
      const ids = serials?.map((serial) => catalog.idOf(serial));
      try {
        // With a limit of 0, `state` only selects what `remaining` counts.
        if (state !== "queued") return await propose({ state, ...ids && { limit: 0, ids } });
        const { count } = await propose({ ids: ids ?? [] });
        return { count, remaining: jobs.byState.ready.size + jobs.byState.delayed.size };
      } catch (error) {
        // One of them may have started or gone meanwhile.
        const { code } = ClusterError.from(error);
        if (tries === SELECTIONS || (code !== "JOB_NOT_FOUND" && code !== "BAD_REQUEST")) {
          throw error;
        }
      }
    }
  } finally {
    if (state === "queued") polls.selections--;
  }
}
