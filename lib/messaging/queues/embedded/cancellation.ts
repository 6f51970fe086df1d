/** Cancels jobs, and lets those that have a step compensate. @module */
import { sleep } from "../../../base/core/mod.ts";
import { CommandError } from "../../../cluster/state/store/mod.ts";
import { BATCH_JOBS, type QueueRequest, STEPS_MARK } from "../protocol/mod.ts";
import {
  type Catalog,
  hasRecords,
  isActive,
  isFinished,
  type JobRecord,
  type Located,
  tokenOf,
  WORKFLOWS_GATE,
} from "../table/mod.ts";
import type { MasterTerm } from "./master_term.ts";

/** Descendants that are inspected in one turn of the event loop: a few milliseconds of work. */
const INSPECTED_JOBS = 2_000;
/** Bytes of their checkpoints, likewise. */
const INSPECTED_BYTES = 1_024 * 1_024;

/** Cancels the job with that id of its own, and its descendants. */
export async function cancel(
  term: MasterTerm,
  { op: _, ...fields }: QueueRequest<"cancel">,
  principal: string | undefined,
): Promise<unknown> {
  const { catalog } = term;
  const find = (): Located | undefined => {
    const queue = catalog.queues.get(fields.queue);
    const job = queue && catalog.job(queue, fields.id);
    return queue && job && !(job instanceof CommandError) ? { queue, job } : undefined;
  };
  const root = find();
  if (root === undefined || isFinished(root.job)) {
    return await term.propose("cancel", fields, principal);
  }
  if (root.job.state === "dead" && root.job.flow?.isCancelled && !fields.kill) {
    // Its compensation has failed, which a repeated cancellation must not hide.
    await term.confirm();
    return { state: (find() ?? root).job.state };
  }
  const stepped: number[] = [];
  let [jobs, bytes] = [0, 0];
  const serials = [root.job.serial];
  for (const serial of serials) {
    if (++jobs > INSPECTED_JOBS || bytes > INSPECTED_BYTES) {
      await sleep(term.context.node.ports.clock, 0, term.signal);
      term.check();
      [jobs, bytes] = [0, 0];
    }
    const { queue, job } = serial === root.job.serial ? root : catalog.family.find(serial) ?? {};
    if (job === undefined || (job.flow?.isCancelled && !fields.kill)) continue;
    if (hasRecords(job)) {
      for (const child of catalog.family.childrenOf(serial)) serials.push(child);
    }
    if (job.flow?.isWorkflow || !isActive(job)) continue;
    const hold = queue?.deliveries.holds.get(serial);
    if (hold !== undefined && fields.kill) term.killed.add(hold);
    bytes += job.history?.checkpointBytes ?? 0;
    if (hasSteps(catalog, job)) stepped.push(serial);
  }
  if (stepped.length > 0) await promote(term, fields.queue, stepped);
  const reply = await term.propose("cancel", fields, principal);
  // A first step may have been on its way through the log.
  const hold = root.queue.deliveries.holds.get(root.job.serial);
  if (hold !== undefined && !fields.kill) await noticeSteps(term, fields.queue, tokenOf(hold));
  return reply;
}

/**
 * Lets a job compensate whose first step has finished after it was cancelled. Call it between a
 * write and its reply, which the job's settlement waits for.
 */
export function noticeSteps(
  term: MasterTerm,
  name: string,
  token: string,
): Promise<unknown> | undefined {
  const { catalog } = term;
  const queue = catalog.queues.get(name);
  const hold = queue?.deliveries.held(token, undefined);
  if (hold instanceof CommandError || !hold?.isCancelled || term.killed.has(hold)) return undefined;
  const job = queue?.jobs.get(hold.serial) as JobRecord;
  if (job.flow?.isCancelled || !hasSteps(catalog, job)) return undefined;
  return promote(term, name, [job.serial])
    .then(() => term.propose("cancel", { queue: name, id: catalog.idOf(job.serial) }));
}

async function promote(term: MasterTerm, queue: string, serials: number[]): Promise<void> {
  if (!term.catalog.hasWorkflows()) await term.context.log.enable(WORKFLOWS_GATE);
  while (serials.length > 0) {
    await term.propose("promote", { queue, serials: serials.splice(0, BATCH_JOBS) });
  }
}

function hasSteps({ journal }: Catalog, job: JobRecord): boolean {
  return hasRecords(job) || journal.readCheckpoint(job)?.includes(`"${STEPS_MARK}":true`) === true;
}
