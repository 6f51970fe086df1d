/** Cancels jobs, and lets those with a failed step compensate. @module */
import { sleep } from "../../../base/core/mod.ts";
import { CommandError } from "../../../cluster/state/store/mod.ts";
import { BATCH_JOBS, type QueueRequest } from "../protocol/mod.ts";
import { type Catalog, isActive, isFinished, type JobRecord } from "../table/mod.ts";
import type { MasterTerm } from "./master_term.ts";
import { stepPage } from "./views.ts";

/** Descendants that are inspected in one turn of the event loop: a few milliseconds of work. */
const INSPECTED_JOBS = 5_000;
/** Bytes of their records, likewise. */
const INSPECTED_BYTES = 1_024 * 1_024;

/** Cancels the job with that id of its own, and its descendants. */
export async function cancel(
  term: MasterTerm,
  { op: _, ...fields }: QueueRequest<"cancel">,
  principal: string | undefined,
): Promise<unknown> {
  const { catalog } = term;
  const find = (): JobRecord | undefined => {
    const queue = catalog.queues.get(fields.queue);
    const job = queue && catalog.job(queue, fields.id);
    return job instanceof CommandError ? undefined : job;
  };
  const job = find();
  if (job?.flow === undefined || fields.kill || isFinished(job)) {
    return await term.propose("cancel", fields, principal);
  }
  if (job.state === "dead" && job.flow.isCancelled) {
    // Its compensation has failed, which a repeated cancellation must not hide.
    await term.confirm();
    return { state: find()?.state ?? job.state };
  }
  const failed: number[] = [];
  let [jobs, bytes] = [0, 0];
  const serials = [job.serial];
  for (const serial of serials) {
    if (++jobs > INSPECTED_JOBS || bytes > INSPECTED_BYTES) {
      await sleep(term.context.node.ports.clock, 0, term.signal);
      term.check();
      [jobs, bytes] = [0, 0];
    }
    // Most jobs of a large family have no records, and this is the cheapest way to skip them.
    if (catalog.journal.records.of(serial, 1).length === 0) continue;
    const each = serial === job.serial ? job : catalog.family.find(serial)?.job;
    if (each?.flow === undefined || each.flow.isCancelled) continue;
    for (const child of catalog.family.childrenOf(serial)) serials.push(child);
    if (each.flow.isWorkflow || !isActive(each)) continue;
    bytes += each.flow.recordBytes;
    if (hasFailedStep(catalog, each)) failed.push(serial);
  }
  while (failed.length > 0) {
    await term.propose("promote", { queue: fields.queue, serials: failed.splice(0, BATCH_JOBS) });
  }
  return await term.propose("cancel", fields, principal);
}

/** Whether a step has failed and not succeeded since. The job may then be undoing earlier ones. */
function hasFailedStep(catalog: Catalog, job: JobRecord): boolean {
  // A job that is no workflow waits only to retry a step.
  if (job.state === "waiting") return true;
  const failing = new Set<string>();
  for (const record of stepPage(catalog, job, 0, Infinity).records) {
    if ("name" in record) failing["error" in record ? "add" : "delete"](record.name);
  }
  return failing.size > 0;
}
