import { ClusterError, listing, type Millis, sleep, utf8Bytes } from "../../../base/core/mod.ts";
import { heldError } from "../../../cluster/state/mod.ts";
import {
  checkPublication,
  DEFAULT_QUEUE_OPTIONS,
  JOB_BATCH_BYTES,
  type JobInfo,
  type QueueCaller,
  type QueueInfo,
  type QueueReply,
  type QueueRequest,
  type Refusals,
  storesWorkflows,
} from "../protocol/mod.ts";
import {
  consumerNotFound,
  isActive,
  logJobs,
  payloadBytes,
  payloadText,
  type PlainOp,
  type StoredQueue,
  type Taken,
  tokenOf,
  WORKFLOWS_GATE,
} from "../table/mod.ts";
import { timetableOf } from "../timetable.ts";
import { changeJobs } from "./bulk_requests.ts";
import { cancel, noticeSteps } from "./cancellation.ts";
import { SMALL_BYTES } from "./history_space.ts";
import { findJob, prepareLookups, withJobIds } from "./job_lookup.ts";
import type { PollBounds } from "./long_polls.ts";
import type { MasterTerm } from "./master_term.ts";
import { fenceQueue, prepareOnePhase } from "./one_phase.ts";
import { putAll, putEach } from "./puts.ts";
import { timelineOf } from "./timeline.ts";
import {
  deliveriesOf,
  jobInfo,
  jobPage,
  orThrow,
  queueInfo,
  scheduleInfo,
  stepPage,
} from "./views.ts";
import { aliasesOfParked, record, rerun, spawn } from "./workflow_requests.ts";

/** The part of a caller's time that a poll leaves for its reply. */
const REPLY_MS = 500;

/** How soon a poll that has left jobs to other consumers looks again. */
const RECHECK_MS = 250;

/** The operations that only read the table. */
const VIEWS = [
  "show",
  "list",
  "job",
  "steps",
  "timeline",
  "peek",
  "schedule-show",
  "schedule-list",
] as const;

/** Executes a request on the master. The reply shares no object with the table. */
export async function executeOnMaster(
  term: MasterTerm,
  request: QueueRequest,
  caller: QueueCaller,
): Promise<unknown> {
  const { catalog, space } = term;
  const { principal } = caller;
  if (request.op === "publish") return await publish(term, request, caller);
  if (catalog.record.epochs.length === 0) await checkFirstUse(term, request);
  if (term.context.hold.isHeld && !caller.isResuming) {
    return await executeWhileHeld(term, request, caller);
  }
  const lookups = prepareLookups(term, request);
  if (lookups !== undefined) await lookups;
  if (!catalog.hasWorkflows() && storesWorkflows(request)) {
    await term.context.log.enable(WORKFLOWS_GATE);
  }
  if (isView(request)) {
    await term.confirm();
    return read(term, request);
  }
  switch (request.op) {
    case "put":
      return await (request.each ? putEach : putAll)(term, request, caller);
    case "take":
      return await take(term, request, caller);
    case "settle": {
      const { queue, settle } = request;
      const aliases = aliasesOfParked(catalog, request, principal);
      return await term.propose("settle", { queue, settle, ...aliases }, principal);
    }
    case "record":
      return await record(term, request, principal);
    case "spawn":
      return await spawn(term, request, caller);
    case "rerun":
      return await rerun(term, request, principal);
    case "signal": {
      const bytes = JSON.stringify(request.value ?? null).length;
      if (bytes > SMALL_BYTES) space.checkRoom(bytes);
      return await proposeRequest(term, withJobIds(term, request), principal);
    }
    case "cancel":
      return await cancel(term, withJobIds(term, request), principal);
    case "open":
      return { ...await proposeRequest(term, request, principal) as object, workflows: true };
    case "heartbeat":
      return await heartbeat(term, request, principal);
    case "complete": {
      const { queue, token, result, error, then } = request;
      const done = [{ queue, token, ...error === undefined ? { result } : { error } }];
      const { jobs, characters } = logJobs(then.jobs ?? [], caller);
      // One job may always replace another, so that a pipeline drains when the disk is nearly full.
      if (jobs.length > 1) space.checkRoom(characters);
      return await term.admission.track(
        { jobs: jobs.length, bytes: 3 * characters },
        term.propose("complete", { ...then, jobs, done }, principal),
      );
    }
    case "save": {
      checkRoomForCheckpoint(term, request, principal);
      const reply = await proposeRequest(term, request, principal);
      await noticeSteps(term, request.queue, request.token);
      return reply;
    }
    case "create":
    case "alter":
    case "pause":
    case "resume":
      if ("options" in request && request.options?.keepIds !== undefined) {
        await term.context.version.require(9, 'The queue option "keepIds"');
      }
      if ("options" in request && request.options?.onePhase) await prepareOnePhase(term, request);
      await proposeRequest(term, await withDefaults(term, request), principal);
      return describeQueue(term, orThrow(catalog.queue(request.queue)));
    case "delete":
      if (request.force) await fenceQueue(term, request.queue, boundsOf(term, Infinity, caller));
      return await proposeRequest(term, request, principal);
    case "retry":
    case "move":
    case "purge":
      return await changeJobs(term, withJobIds(term, request), principal);
    case "result":
      return await awaitResult(term, request, caller);
    case "schedule-set": {
      const { name, options } = request;
      const { now } = term.clocks.stamp();
      const next = (await timetableOf(options, now))(now);
      if (next === null) {
        throw new ClusterError("BAD_REQUEST", `The cron expression "${options.cron}" never occurs`);
      }
      return structuredClone(
        await term.propose("schedule-set", { name, options, next }, principal),
      );
    }
    case "schedule-resume": {
      await term.confirm();
      const { info, revision } = orThrow(catalog.schedule(request.name));
      const { now } = term.clocks.stamp();
      const next = (await timetableOf(info, now))(now);
      await term.propose("schedule-resume", { name: info.name, revision, next });
      return read(term, { op: "schedule-show", name: info.name });
    }
    case "schedule-run": {
      await term.confirm();
      const info = scheduleInfo(orThrow(catalog.schedule(request.name)), term.context.allows);
      if (info.problem !== undefined) throw new ClusterError("FORBIDDEN", info.problem);
      space.checkRoom(JSON.stringify(info.body ?? null).length);
      return await proposeRequest(term, request, principal);
    }
    case "migrate":
      throw new ClusterError(
        "NOT_SUPPORTED",
        "This cluster uses the embedded engine: restart its members with --queues postgres://… first",
      );
    case "schedule-pause":
      await proposeRequest(term, request, principal);
      return read(term, { op: "schedule-show", name: request.name });
    default:
      return await proposeRequest(term, request, principal);
  }
}

/** The restore has paused what is held, and only `muster resume` may undo that. */
async function executeWhileHeld(
  term: MasterTerm,
  request: QueueRequest,
  caller: QueueCaller,
): Promise<unknown> {
  const { hold } = term.context;
  const { op } = request;
  const item = "queue" in request
    ? `queue:${request.queue}` as const
    : "name" in request && `schedule:${request.name}` as const;
  const execute = () => executeOnMaster(term, request, { ...caller, isResuming: true });
  if (!item || !hold.holds(item)) return await execute();
  if (op === "resume" || op === "schedule-resume") {
    throw heldError(`The ${item.replace(":", " ")} stays paused`);
  }
  const reply = await execute();
  if (op === "pause" || op === "schedule-pause") await hold.mark([item], "paused");
  if (op === "delete" || op === "schedule-remove") await hold.mark([item], "resumed");
  return reply;
}

function isView(request: QueueRequest): request is QueueRequest<typeof VIEWS[number]> {
  return VIEWS.some((op) => op === request.op);
}

/** Describes a queue as the master sees it now. */
export function describeQueue(term: MasterTerm, queue: StoredQueue): QueueInfo {
  const { counts } = term.context.consensus;
  const info = queueInfo(queue, term.clocks.stamp().now, (counts?.disks ?? 0) > 0);
  const problem = term.serviceObjection(queue, queue.record.options.to);
  return problem === undefined ? info : { ...info, problem };
}

/** From the first queue command on, every master runs housekeeping: only `create` may be that. */
async function checkFirstUse(term: MasterTerm, request: QueueRequest): Promise<void> {
  await term.confirm();
  if (request.op === "create") return;
  if (request.op === "schedule-set") orThrow(term.catalog.queue(request.options.queue));
  else if ("queue" in request) orThrow(term.catalog.queue(request.queue));
  else if ("name" in request) orThrow(term.catalog.schedule(request.name));
}

async function publish(
  term: MasterTerm,
  { events, requestId }: QueueRequest<"publish">,
  caller: QueueCaller,
): Promise<QueueReply<"publish">> {
  const { catalog } = term;
  const { principal } = caller;
  const topics = events.map(({ topic }) => topic);
  let queues = catalog.boundTo(topics);
  // Events that no queue wants stay out of the log, but a deposed master must not decide that.
  if (queues.every(({ length }) => length === 0)) {
    await term.confirm();
    queues = catalog.boundTo(topics);
  }
  if (events.length === 0) return { jobs: 0, topics: catalog.boundPatterns() };
  if (queues.every(({ length }) => length === 0)) return { jobs: 0 };
  const { jobs } = logJobs(events.map((body) => ({ body })), caller);
  const growth = { jobs: 0, bytes: 0 };
  if (!catalog.isRepeated({ principal, queue: "", requestId })) {
    for (const [at, job] of jobs.entries()) {
      const copies = queues[at]?.length ?? 0;
      growth.jobs += copies;
      growth.bytes += copies * payloadBytes(payloadText(job));
    }
    checkPublication(growth.jobs, growth.bytes);
    term.admission.checkFanOut(growth);
  }
  const proposal = term.propose("publish", { topics, jobs, requestId }, principal);
  return await term.admission.track(growth, proposal) as { jobs: number };
}

function checkRoomForCheckpoint(
  term: MasterTerm,
  request: QueueRequest<"save">,
  principal: string | undefined,
): void {
  const bytes = utf8Bytes(JSON.stringify(request.checkpoint ?? null));
  const queue = term.catalog.queues.get(request.queue);
  const hold = queue?.deliveries.held(request.token, principal);
  if (bytes <= SMALL_BYTES || hold === undefined || !("serial" in hold)) return;
  const growth = bytes - (queue?.jobs.get(hold.serial)?.history?.checkpointBytes ?? 0);
  if (growth > 0) term.space.checkRoom(growth);
}

/** Adds the default that the table lacks before cluster version 9 to a new queue. */
async function withDefaults(
  term: MasterTerm,
  request: QueueRequest<PlainOp>,
): Promise<QueueRequest<PlainOp>> {
  if (request.op !== "create" || term.catalog.queues.has(request.queue)) return request;
  if ((await term.context.version.read()).current >= 9) return request;
  return { ...request, options: { unique: DEFAULT_QUEUE_OPTIONS.unique, ...request.options } };
}

function proposeRequest(
  term: MasterTerm,
  { op, ...fields }: QueueRequest<PlainOp>,
  principal: string | undefined,
): Promise<unknown> {
  const proposal = term.propose(op, fields, principal);
  const isUnsized = op === "create" || op === "alter";
  return isUnsized ? term.admission.trackUnsized(proposal) : proposal;
}

function read(
  term: MasterTerm,
  request: QueueRequest<
    "show" | "list" | "job" | "steps" | "timeline" | "peek" | "schedule-show" | "schedule-list"
  >,
): QueueReply {
  const { catalog } = term;
  switch (request.op) {
    case "show":
      return describeQueue(term, orThrow(catalog.queue(request.queue)));
    case "list": {
      const queues = byName(catalog.queues).map((queue) => describeQueue(term, queue));
      return listing("queues", queues, ({ name }) => name, request.after);
    }
    case "job":
    case "steps":
    case "timeline": {
      const queue = orThrow(catalog.queue(request.queue));
      const job = findJob(term, queue, request.id);
      if (request.op === "steps") return stepPage(catalog, job, request.from ?? 0, JOB_BATCH_BYTES);
      return request.op === "job"
        ? jobInfo(catalog, queue, job, true)
        : timelineOf(term, queue, job);
    }
    case "peek":
      return jobPage(catalog, request);
    case "schedule-show":
      return structuredClone(
        scheduleInfo(orThrow(catalog.schedule(request.name)), term.context.allows),
      );
    case "schedule-list": {
      const schedules = byName(catalog.schedules)
        .map((schedule) => scheduleInfo(schedule, term.context.allows))
        .map(({ body: _, ...info }) => structuredClone(info));
      return listing("schedules", schedules, ({ name }) => name, request.after);
    }
  }
}

function byName<T>(items: ReadonlyMap<string, T>): T[] {
  return [...items.keys()].sort().map((name) => items.get(name) as T);
}

function boundsOf(term: MasterTerm, waitMs: Millis | undefined, caller: QueueCaller): PollBounds {
  const { timeoutMs, signal } = caller;
  return { waitMs: Math.min(waitMs ?? 0, timeoutMs - REPLY_MS), signals: [signal, term.signal] };
}

async function take(
  term: MasterTerm,
  request: QueueRequest<"take">,
  caller: QueueCaller,
): Promise<QueueReply<"take">> {
  const { catalog, clocks } = term;
  const { cursor, settle = [], workflows: readsRecords = false, member, job } = request;
  if (!catalog.queues.has(request.queue)) await term.confirm();
  const queue = orThrow(catalog.queue(request.queue));
  const { runTimeoutMs } = queue.record.options;
  const consumer = queue.deliveries.consumer(request.consumer, caller.principal);
  const mayTake = () => term.serviceObjection(queue, consumer?.service) === undefined;
  const max = mayTake() ? request.max : 0;
  if (consumer !== undefined) term.oldConsumers[readsRecords ? "delete" : "add"](consumer);
  const polls = term.pollsOf(queue);
  const { clock } = term.context.node.ports;
  const { waitMs, signals } = boundsOf(term, settle.length > 0 ? 0 : request.waitMs, caller);
  const waitUntil = clock.now() + waitMs;
  const mayWait = () => clock.now() < waitUntil && !signals.some((signal) => signal?.aborted);
  const pause = (ms: Millis) =>
    sleep(clock, Math.max(0, Math.min(ms, waitUntil - clock.now())), ...signals);
  // A take that repeats a lost reply, or that names its job, has no choice of jobs.
  const isSteered = consumer !== undefined && cursor >= consumer.cursor && job === undefined;
  if (isSteered) polls.health.arrived(consumer);
  while (isSteered && polls.health.restMs(consumer) > 0 && mayWait()) {
    await pause(Math.min(polls.health.restMs(consumer), RECHECK_MS));
  }
  if (settle.length > 0 || consumer === undefined || job !== undefined) polls.claimed += max;
  else {
    if (max === 0) await pause(waitMs);
    const bounds = { waitMs: waitUntil - clock.now(), signals };
    if (
      max === 0 ||
      !await polls.jobs({ consumer, cursor, max, readsRecords }, clocks.stamp().now, bounds)
    ) {
      term.check();
      return { jobs: [], cursor, runTimeoutMs, refused: {} };
    }
  }
  try {
    // The right may have been revoked during the wait.
    const allowed = mayTake() && (polls.selections === 0 || job !== undefined) ? max : 0;
    const { now } = clocks.stamp();
    const share = isSteered ? polls.health.share(consumer, allowed, settle, now) : { max: allowed };
    const fields = {
      queue: request.queue,
      consumer: request.consumer,
      cursor,
      ...share,
      settle,
      ...aliasesOfParked(catalog, request, caller.principal),
      ...readsRecords && { workflows: true },
      ...member !== undefined && { member },
      ...job !== undefined && { job },
    };
    const taken = await term.propose("take", fields, caller.principal) as Taken & {
      refused: Refusals;
    };
    term.check();
    const isHeldBack = (share.avoid !== undefined || share.max < allowed) &&
      taken.cursor === cursor;
    if (!isHeldBack || !mayWait()) {
      const ahead = share.max === max ? polls.ahead(taken, readsRecords, now) : undefined;
      return {
        jobs: deliveriesOf(catalog, queue, taken),
        cursor: taken.cursor,
        runTimeoutMs: queue.record.options.runTimeoutMs,
        refused: taken.refused,
        ...ahead !== undefined && { ahead },
      };
    }
  } finally {
    polls.claimed -= max;
    polls.wake(clocks.stamp().now);
  }
  // The jobs that it has left to others would wake it again at once.
  await pause(RECHECK_MS);
  if (!mayWait()) return { jobs: [], cursor, runTimeoutMs, refused: {} };
  return await take(term, { ...request, waitMs: waitUntil - clock.now() }, caller);
}

async function heartbeat(
  term: MasterTerm,
  request: QueueRequest<"heartbeat">,
  principal: string | undefined,
): Promise<QueueReply<"heartbeat">> {
  // A deposed master must not promise time that its successor is already counting down.
  await term.confirm();
  const consumer = orThrow(term.catalog.queue(request.queue)).deliveries.consumer(
    request.consumer,
    principal,
  );
  if (consumer === undefined || !term.leases.renew(consumer, term.context.node.ports.clock.now())) {
    throw ClusterError.from(consumerNotFound(request.consumer).error);
  }
  return {
    cancelled: [...consumer.holds.values()].filter((hold) => hold.isCancelled).map(tokenOf),
    workflows: true,
  };
}

async function awaitResult(
  term: MasterTerm,
  request: QueueRequest<"result">,
  caller: QueueCaller,
): Promise<JobInfo> {
  const { catalog } = term;
  await term.confirm();
  const queue = orThrow(catalog.queue(request.queue));
  const job = findJob(term, queue, request.id);
  if (isActive(job)) {
    await term.pollsOf(queue).end(job.serial, boundsOf(term, request.waitMs, caller));
  }
  term.check();
  return jobInfo(catalog, queue, orThrow(catalog.job(queue, catalog.idOf(job.serial))), false);
}
