/** Requests about workflows as SQL calls. Users' strings travel as JSON. @module */
import { type ErrorData, isJsonObject, utf8Bytes } from "../../../base/core/mod.ts";
import {
  JOB_BATCH_BYTES,
  type JobTimeline,
  type JobWrite,
  KEPT_ATTEMPTS,
  type NewStep,
  type QueueCaller,
  type QueueRequest,
  recordName,
  type Refusals,
} from "../protocol/mod.ts";
import { hashOf, notHeld } from "../table/mod.ts";
import { parseToken } from "./deliveries.ts";

/** A request's job ids, each as the inside of a JSON string. Jobs' own ids do not change. */
export function encodeIds(request: QueueRequest): object {
  const escape = (id: string): string => JSON.stringify(id).slice(1, -1);
  if ("id" in request) return { id: escape(request.id) };
  return "ids" in request ? { ids: request.ids?.map(escape) } : {};
}

/** Applies writes: in one call, unless a job has several. */
export async function record(
  writes: readonly JobWrite[],
  call: <Reply>(fields: object, lines: string[]) => Promise<Reply>,
): Promise<Refusals> {
  const refused: [string, ErrorData][] = [];
  const byToken = [...Map.groupBy(writes, ({ token }) => token)]
    // Consumers are locked in this order, so that two batches cannot deadlock.
    .sort(([a], [b]) => a < b ? -1 : 1).map(([, ofJob]) => ofJob);
  for (let round; (round = byToken.flatMap((ofJob) => ofJob.shift() ?? [])).length > 0;) {
    const lines: string[] = [];
    const encoded = round.map(({ token, version, steps = [], log = [], ...write }, index) => ({
      ...parseToken(token),
      token: index,
      version,
      first: lines.length + 1,
      last: lines.push(...[...steps, ...log].map((item) => JSON.stringify(item))),
      names: steps.map(({ name }) => JSON.stringify(name)),
      roles: steps.map(roleOf),
      checkpoint: JSON.stringify(write.checkpoint),
      append: JSON.stringify(write.append),
    }));
    const reply = await call<Record<number, ErrorData | boolean>>({ writes: encoded }, lines);
    for (const [index, { token }] of round.entries()) {
      const error = reply[index];
      if (error === undefined) continue;
      refused.push([token, typeof error === "boolean" ? notHeld(token, error).error : error]);
    }
  }
  return Object.fromEntries(refused);
}

function roleOf(step: NewStep): string {
  return "error" in step ? "failure" : step.type;
}

/** Sends a signal as the record that it will be. A migrated job may ask for a hash of its id. */
export async function sendSignal(
  { name, value = null, signalId }: QueueRequest<"signal">,
  { principal }: QueueCaller,
  call: <Reply>(fields: object, lines: string[]) => Promise<Reply>,
): Promise<object> {
  const fields = {
    name: JSON.stringify(name),
    signalId: JSON.stringify(signalId),
    value: undefined,
  };
  const lines = [JSON.stringify({ type: "signal", signal: name, value, principal })];
  const reply = await call<{ salt?: number }>(fields, lines);
  if (reply.salt === undefined) return reply;
  return await call({ ...fields, signalHash: `${hashOf(signalId as string, reply.salt)}` }, lines);
}

/** The fields of a rerun from a step, given the job's checkpoint as it is stored. */
export function encodeRerun(from: string, basis: string | undefined): object {
  const checkpoint = JSON.parse(basis ?? "null");
  const saved = isJsonObject(checkpoint) ? Object.entries(checkpoint) : [];
  const at = saved.findIndex(([key]) => recordName(key) === from);
  const trimmed = at < 0 ? undefined : JSON.stringify(Object.fromEntries(saved.slice(0, at)));
  return { from: JSON.stringify(from), basis, trimmed };
}

/** Leaves out the oldest attempts beyond the limit, and those that would not fit a reply. */
export function trimAttempts(timeline: JobTimeline): JobTimeline {
  const attempts = timeline.attempts.slice(-KEPT_ATTEMPTS);
  while (utf8Bytes(JSON.stringify(attempts)) > JOB_BATCH_BYTES / 2) attempts.shift();
  return { ...timeline, attempts };
}
