import type { Context } from "npm:hono@5.0.3";
import type { Hono } from "npm:hono@5.0.3/tiny";
import {
  type Clock,
  ClusterError,
  isJsonObject,
  type Json,
  type JsonObject,
  messageOf,
  parsePeriod,
  readListing,
} from "../core/mod.ts";
import {
  type EnqueuedJob,
  MAX_WAIT_MS,
  parseQueueRequest,
  QUEUE_SERVICE,
  type QueueOp,
  type QueueReply,
  waitOf,
} from "../queues/protocol/mod.ts";
import { jsonAnswer } from "./answers.ts";
import type { WithCaller } from "./key_routes.ts";
import { booleanField, integerField, taking } from "./query_fields.ts";
import { jsonOf } from "./request_body.ts";

const QUEUES = "/api/v1/queues";
const SCHEDULES = "/api/v1/schedules";
// Path parameters have the names of the request fields that they fill.
const QUEUE = `${QUEUES}/:queue`;
const JOB = `${QUEUE}/jobs/:id`;
const SCHEDULE = `${SCHEDULES}/:name`;

/** The operations at `POST QUEUE/OP`, whose body has the fields of the queue protocol. */
const ACTIONS: readonly QueueOp[] = [
  ...["put", "pause", "resume", "retry", "move", "purge"] as const,
  ...["open", "heartbeat", "take", "settle", "complete", "save", "close"] as const,
];

/** For each query parameter, the request fields that it sets. */
const PARAMETERS: Readonly<Record<string, (text: string) => JsonObject>> = {
  id: (id) => ({ id }),
  key: (key) => ({ key }),
  state: (state) => ({ state }),
  after: (after) => ({ after }),
  force: (text) => ({ force: booleanField("force", text) }),
  limit: (text) => ({ limit: integerField("limit", text) }),
  priority: (text) => ({ priority: integerField("priority", text) }),
  at: (text) => ({ at: integerField("at", text) }),
  delay: (text) => ({ delayMs: parsePeriod(text) }),
  ttl: (text) => ({ ttlMs: parsePeriod(text) }),
  wait: (text) => ({ waitMs: Math.min(parsePeriod(text), MAX_WAIT_MS) }),
};

/** Adds the routes for queues, jobs and schedules. Each is one request of the queue protocol. */
export function addQueueRoutes(app: Hono<WithCaller>, clock: Clock): void {
  const route = (method: string, path: string, op: QueueOp, ...parameters: string[]): void => {
    app.on(method, path, taking(...parameters), async (context: Context<WithCaller>) => {
      const body = await jsonOf(context.req.raw, clock) ?? {};
      const fields = method === "PUT" || method === "PATCH" ? { options: body } : body;
      if (!isJsonObject(fields)) {
        throw new ClusterError("BAD_REQUEST", "The body must be an object");
      }
      return jsonAnswer(await execute(context, op, { ...fields, ...queryOf(context) }));
    });
  };
  const list = (path: string, op: QueueOp, field: string): void => {
    app.get(
      path,
      taking(),
      async (context: Context<WithCaller>) =>
        jsonAnswer(await readListing(field, (page) => execute(context, op, page))),
    );
  };
  list(QUEUES, "list", "queues");
  route("GET", QUEUE, "show");
  route("PUT", QUEUE, "create");
  route("PATCH", QUEUE, "alter");
  route("DELETE", QUEUE, "delete", "force");
  for (const op of ACTIONS) route("POST", `${QUEUE}/${op}`, op);
  route("GET", `${QUEUE}/jobs`, "peek", "state", "after", "limit");
  route("GET", JOB, "job");
  route("GET", `${JOB}/result`, "result", "wait");
  route("DELETE", JOB, "cancel");
  list(SCHEDULES, "schedule-list", "schedules");
  route("GET", SCHEDULE, "schedule-show");
  route("PUT", SCHEDULE, "schedule-set");
  route("DELETE", SCHEDULE, "schedule-remove");
  for (const action of ["run", "pause", "resume"] as const) {
    route("POST", `${SCHEDULE}/${action}`, `schedule-${action}`);
  }

  const jobOptions = taking("id", "key", "priority", "delay", "at", "ttl");
  app.post(`${QUEUE}/jobs`, jobOptions, async (context: Context<WithCaller>) => {
    const body = await jsonOf(context.req.raw, clock);
    if (body === undefined) {
      throw new ClusterError(
        "BAD_REQUEST",
        "Missing job: send any JSON as the body, including null",
      );
    }
    const { jobs } = await execute(context, "put", { jobs: [{ body, ...queryOf(context) }] });
    const job = jobs[0] as EnqueuedJob;
    // Relative, so that it stays under a proxy's path.
    const headers = { Location: `jobs/${job.id}` };
    return jsonAnswer(job, job.duplicate ? 200 : 201, headers);
  });
}

function queryOf({ req }: Context<WithCaller>): JsonObject {
  const fields = {};
  for (const [name, text] of Object.entries(req.query())) {
    try {
      Object.assign(fields, PARAMETERS[name]?.(String(text)));
    } catch (cause) {
      if (cause instanceof ClusterError) throw cause;
      throw new ClusterError("BAD_REQUEST", `?${name}: ${messageOf(cause)}`, { cause });
    }
  }
  return fields;
}

async function execute<Op extends QueueOp>(
  { req, var: { caller } }: Context<WithCaller>,
  op: Op,
  fields: object,
): Promise<QueueReply<Op>> {
  const target = { op, ...req.param() };
  const repeated = Object.keys(target).find((name) => name in fields);
  if (repeated !== undefined) {
    throw new ClusterError("BAD_REQUEST", `"${repeated}" belongs in the path, not in the body`);
  }
  const request = parseQueueRequest({ ...fields, ...target });
  // The master's address is of no use to an HTTP client.
  const { master: _, ...reply } = await caller.client.call({
    service: QUEUE_SERVICE,
    body: request as unknown as Json,
    timeoutMs: caller.timeoutMs + waitOf(request),
    traceparent: caller.traceparent,
    signal: req.raw.signal,
  }) as JsonObject;
  return reply as QueueReply<Op>;
}
