/** Cancels jobs, and lets those with a failed step compensate. @module */
import { ClusterError } from "../../core/mod.ts";
import { CommandError } from "../../state/store/mod.ts";
import type { QueueRequest } from "../protocol/mod.ts";
import {
  type Catalog,
  COMPENSATION_GATE,
  hasRetried,
  isActive,
  type JobRecord,
} from "../table/mod.ts";
import type { MasterTerm } from "./master_term.ts";
import { stepPage } from "./views.ts";

/** Descendants that one cancellation inspects: a few milliseconds of work. */
const INSPECTED_JOBS = 5_000;

/** Cancels the job with that id of its own. */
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
  // Version 0.2.0 ignores `kill`. Only a workflow tells the difference, and it has none.
  if (job?.flow === undefined || fields.kill) {
    return await term.propose("cancel", fields, principal);
  }
  if (job.state === "dead" && job.flow.isCancelled) {
    // Its compensation has failed, which a repeated cancellation must not hide.
    await term.confirm();
    return { state: find()?.state ?? job.state };
  }
  const hasFailed = isActive(job) && !job.flow.isWorkflow && hasFailedStep(catalog, job);
  const needsGate = hasFailed || (!catalog.hasCompensation() && reachesRetries(catalog, job));
  const isPassed = needsGate && await passGate(term);
  return await term.propose(
    "cancel",
    { ...fields, ...hasFailed && isPassed && { hasFailed } },
    principal,
  );
}

function hasFailedStep(catalog: Catalog, job: JobRecord): boolean {
  return hasRetried(job) ||
    stepPage(catalog, job, 0, Infinity).records.some((record) => "error" in record);
}

/** Whether the cancellation may reach a descendant that has retried a step and is no workflow. */
function reachesRetries({ family }: Catalog, { serial }: JobRecord): boolean {
  const serials = family.childrenOf(serial, INSPECTED_JOBS);
  for (const child of serials) {
    const job = family.find(child)?.job;
    if (serials.length >= INSPECTED_JOBS || (job && !job.flow?.isWorkflow && hasRetried(job))) {
      return true;
    }
    serials.push(...family.childrenOf(child, INSPECTED_JOBS - serials.length));
  }
  return false;
}

/** While a replica is older, jobs are cancelled as that version does it. */
async function passGate({ context: { log } }: MasterTerm): Promise<boolean> {
  try {
    log.checkKnown(COMPENSATION_GATE);
  } catch (error) {
    if (error instanceof ClusterError && error.code === "NOT_READY") return false;
    throw error;
  }
  await log.enable(COMPENSATION_GATE);
  return true;
}
