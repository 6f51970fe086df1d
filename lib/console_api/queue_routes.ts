import type { Context } from "npm:hono@5.0.3";
import type { Hono } from "npm:hono@5.0.3/tiny";
import {
  type CarriedPaths,
  type Clock,
  ClusterError,
  isJsonObject,
  type Json,
  type JsonObject,
  messageOf,
  parsePeriod,
  readListing,
} from "../base/core/mod.ts";
import { fieldsOf } from "../base/core/shapes/mod.ts";
import { WHOLE_BODY } from "../base/rpc/mod.ts";
import {
  carriedOfRequest,
  type EnqueuedJob,
  MAX_WAIT_MS,
  parseQueueRequest,
  QUEUE_SERVICE,
  type QueueOp,
  type QueueReply,
  waitOf,
} from "../messaging/queues/protocol/mod.ts";
import { jsonAnswer } from "./answers.ts";
import { briefReport } from "./job_report.ts";
import type { WithCaller } from "./key_routes.ts";
import {
  API,
  JOB_REPORT,
  PUT_JOB,
  QUEUE_ROUTES,
  requestOf,
  type Route,
} from "./operation_routes.ts";
import { booleanField, integerField, taking } from "./query_fields.ts";
import { jsonOf } from "./request_body.ts";

/** Where requests and replies have jobs' bodies and results, which the routes only pass on. */
const IN_REQUESTS: CarriedPaths = carriedOfRequest("body");
const IN_REPLIES: CarriedPaths = ["body.jobs[]", "body.jobs[].body", "body.body", "body.result"];

/** Adds the routes for queues, jobs and schedules. Each is one request of the queue protocol. */
export function addQueueRoutes(app: Hono<WithCaller>, clock: Clock): void {
  const add = (route: Route, handler: (context: Context<WithCaller>) => Promise<Response>) =>
    app.on(route.method, API + route.path, taking(...route.query), handler);
  for (const route of QUEUE_ROUTES) {
    const { method, operation: { listing } } = route;
    const op = route.op as QueueOp;
    const isOptions = method === "PUT" || method === "PATCH";
    add(route, async (context) => {
      if (listing !== undefined) {
        return jsonAnswer(await readListing(listing, (page) => execute(context, op, page)));
      }
      const body = await jsonOf(context.req.raw, clock, isOptions ? [] : IN_REQUESTS) ?? {};
      const fields = isOptions ? { options: body } : body;
      if (!isJsonObject(fields)) {
        throw new ClusterError("BAD_REQUEST", "The body must be an object");
      }
      const request = { ...fields, ...queryOf(context, route) };
      return jsonAnswer(await execute(context, op, request, context.req.param(), IN_REPLIES));
    });
  }
  add(JOB_REPORT, async (context) => {
    const { queue, id = "" } = context.req.param() as Record<string, string>;
    return jsonAnswer(
      await briefReport(id, (op, fields) => execute(context, op, fields, { queue })),
    );
  });
  add(PUT_JOB, async (context) => {
    const body = await jsonOf(context.req.raw, clock, WHOLE_BODY);
    if (body === undefined) {
      throw new ClusterError(
        "BAD_REQUEST",
        "Missing job: send any JSON as the body, including null",
      );
    }
    const options = queryOf(context, PUT_JOB);
    const { jobs } = await execute(context, "put", { jobs: [{ body, ...options }] });
    const job = jobs[0] as EnqueuedJob;
    // Relative, so that it stays under a proxy's path.
    const headers = { Location: `jobs/${job.id}` };
    return jsonAnswer(job, job.duplicate ? 200 : 201, headers);
  });
}

/** The request fields that the query sets. The parameter for a field `NAMEMs` is a duration. */
function queryOf({ req }: Context<WithCaller>, { operation }: Route): JsonObject {
  const schemas = fieldsOf(operation.request);
  const fields: JsonObject = {};
  for (const [name, text] of Object.entries(req.query() as Record<string, string>)) {
    const type = schemas[name]?.["type"];
    try {
      if (type === "boolean") fields[name] = booleanField(name, text);
      else if (type === "integer") fields[name] = integerField(name, text);
      else if (name === "wait") fields["waitMs"] = Math.min(parsePeriod(text), MAX_WAIT_MS);
      else if (`${name}Ms` in schemas) fields[`${name}Ms`] = parsePeriod(text);
      else if (Object.hasOwn(schemas, name)) fields[name] = text;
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
  parameters: object = req.param(),
  carried?: CarriedPaths,
): Promise<QueueReply<Op>> {
  const request = parseQueueRequest(requestOf(op, parameters, fields));
  // The master's address is of no use to an HTTP client.
  const { master: _, ...reply } = await caller.client.call({
    service: QUEUE_SERVICE,
    body: request as unknown as Json,
    timeoutMs: caller.timeoutMs + waitOf(request),
    traceparent: caller.traceparent,
    signal: req.raw.signal,
    carried,
  }) as JsonObject;
  return reply as QueueReply<Op>;
}
