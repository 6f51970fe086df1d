import {
  ClusterError,
  type ErrorData,
  isJsonObject,
  type Json,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import { CommandError } from "../../../cluster/state/store/mod.ts";
import {
  type JobPayload,
  type JobWrite,
  type QueueCaller,
  type QueueReply,
  type QueueRequest,
  recordName,
} from "../protocol/mod.ts";
import {
  type Aliases,
  basisOf,
  type Catalog,
  isTooLargeToStore,
  type JobRecord,
  logJobs,
  type QueueCommands,
} from "../table/mod.ts";
import { noticeSteps } from "./cancellation.ts";
import { SMALL_BYTES } from "./history_space.ts";
import { findJob, withJobIds } from "./job_lookup.ts";
import type { MasterTerm } from "./master_term.ts";
import { checkpointOf, orThrow, read, stepPage } from "./views.ts";

/** The ids that the jobs which a request parks still need in the index. */
export function aliasesOfParked(
  catalog: Catalog,
  { queue, settle = [] }: QueueRequest<"take" | "settle">,
  principal: string | undefined,
): Aliases {
  const parked = settle.filter(({ action }) => action === "park").map(({ token }) => token);
  return aliasesOf(catalog, queue, parked, principal);
}

/** A job from before the gate has its producer's id only in its payload, which no command reads. */
function aliasesOf(
  catalog: Catalog,
  name: string,
  tokens: readonly string[],
  principal: string | undefined,
): Aliases {
  const queue = catalog.queues.get(name);
  const aliases = tokens.flatMap((token) => {
    const hold = queue?.deliveries.held(token, principal);
    const job = hold instanceof CommandError ? undefined : hold && queue?.jobs.get(hold.serial);
    if (job === undefined || job.flow?.alias || job.flow?.isWorkflow) return [];
    const { dedupId } = read<JobPayload>(catalog, job.blob);
    return dedupId === undefined ? [] : [[job.serial, dedupId] as const];
  });
  return aliases.length === 0 ? {} : { aliases };
}

/** Appends records and log lines. */
export async function record(
  term: MasterTerm,
  request: QueueRequest<"record">,
  principal: string | undefined,
): Promise<QueueReply<"record">> {
  const { queue } = request;
  const { version } = term.context;
  if (version.known < 9 && request.writes.some(({ append }) => append)) {
    await version.require(9, 'A write\'s "append"');
  }
  const refusals: [string, ErrorData][] = [];
  const writes = request.writes.filter((write) => {
    const error = refusalOf(term, queue, write, principal);
    if (error !== undefined) refusals.push([write.token, error]);
    return error === undefined;
  });
  const refused = Object.fromEntries(refusals);
  if (writes.length === 0) return { refused };
  const reply = await term.propose("record", { queue, writes }, principal) as QueueReply<"record">;
  await Promise.all(writes.flatMap(({ token }) => noticeSteps(term, queue, token) ?? []));
  return { refused: { ...reply.refused, ...refused } };
}

function refusalOf(
  term: MasterTerm,
  queue: string,
  { token, version, steps = [], append }: JobWrite,
  principal: string | undefined,
): ErrorData | undefined {
  const text = JSON.stringify(steps);
  if (text.length <= SMALL_BYTES && append === undefined) return undefined;
  const stored = term.catalog.queues.get(queue);
  const hold = stored?.deliveries.held(token, principal);
  if (hold === undefined || hold instanceof CommandError || version <= hold.saved) return undefined;
  if (isTooLargeToStore(text)) {
    return new ClusterError("TOO_LARGE", "The value is too large once its quotes are escaped")
      .toJSON();
  }
  const growth = append === undefined ? 0 : utf8Bytes(JSON.stringify(append)) - 1;
  const before = stored?.jobs.get(hold.serial)?.history?.checkpointBytes ?? 0;
  if (text.length <= SMALL_BYTES && before + growth <= SMALL_BYTES) return undefined;
  try {
    return void term.space.checkRoom(utf8Bytes(text) + growth);
  } catch (error) {
    // Anything else is transient, and the whole batch is sent again.
    if (error instanceof ClusterError && error.code === "NO_SPACE") return error.toJSON();
    throw error;
  }
}

/** Enqueues a job's children. */
export async function spawn(
  term: MasterTerm,
  request: QueueRequest<"spawn">,
  caller: QueueCaller,
): Promise<unknown> {
  const { queue, token, version, name } = request;
  const { principal } = caller;
  const { jobs, characters } = logJobs(request.jobs, caller);
  const hold = term.catalog.queues.get(queue)?.deliveries.held(token, principal);
  if (hold !== undefined && "saved" in hold && version > hold.saved) {
    term.space.checkRoom(characters);
  }
  const aliases = aliasesOf(term.catalog, queue, [token], principal);
  return await term.admission.track(
    { jobs: jobs.length, bytes: 3 * characters },
    term.propose("spawn", { queue, token, version, name, jobs, ...aliases }, principal),
  );
}

/** Runs a job again. Only the master can read the names of its steps. */
export async function rerun(
  term: MasterTerm,
  request: QueueRequest<"rerun">,
  principal: string | undefined,
): Promise<unknown> {
  const { catalog } = term;
  await term.confirm();
  const { op: _, from, ...fields } = withJobIds(term, request);
  const job = findJob(term, orThrow(catalog.queue(request.queue)), fields.id);
  // The first attempt of a repeated request has deleted the step that it names.
  const isRepeated = catalog.hasRun({ ...fields, principal }, "rerun");
  const plan = planRerun(catalog, job, isRepeated ? undefined : from);
  const basis = isRepeated ? "" : basisOf(catalog, job);
  return await term.propose("rerun", { ...fields, ...plan, basis }, principal);
}

function planRerun(
  catalog: Catalog,
  job: JobRecord,
  from: string | undefined,
): Pick<QueueCommands["rerun"], "index" | "checkpoint" | "staysCancelled"> {
  if (from === undefined) return { index: 0, staysCancelled: false };
  const checkpoint = job.history?.checkpoint ? checkpointOf(catalog, job) : undefined;
  let staysCancelled = false;
  for (const record of stepPage(catalog, job, 0, Infinity).records) {
    if ("name" in record && record.name === from) {
      return { index: record.index, staysCancelled, ...checkpoint !== undefined && { checkpoint } };
    }
    staysCancelled ||= record.type === "cancelled";
  }
  const saved = isJsonObject(checkpoint) ? Object.entries(checkpoint) : [];
  const at = saved.findIndex(([key]) => recordName(key) === from);
  if (at < 0) {
    throw new ClusterError("BAD_REQUEST", `Job ${catalog.idOf(job.serial)} has no step "${from}"`);
  }
  return {
    index: 0,
    staysCancelled: false,
    checkpoint: Object.fromEntries(saved.slice(0, at)) as Json,
  };
}
