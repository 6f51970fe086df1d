import type { Hono } from "npm:hono@5.0.3/tiny";
import { APPLICATIONS, APPS_SERVICE, wholeList } from "../hosting/apps/protocol/mod.ts";
import { type Clock, ClusterError, isJsonObject, type Json } from "../base/core/mod.ts";
import { jsonAnswer } from "./answers.ts";
import type { WithCaller } from "./key_routes.ts";
import { API, APP_ROUTES, requestOf } from "./operation_routes.ts";
import { taking } from "./query_fields.ts";
import { jsonOf } from "./request_body.ts";

/** Adds the routes for deployed applications. Each is one request of their protocol. */
export function addAppRoutes(app: Hono<WithCaller>, clock: Clock): void {
  for (const { op, method, path } of APP_ROUTES) {
    app.on(method, API + path, taking(), async ({ req, var: { caller } }) => {
      const fields = await jsonOf(req.raw, clock) ?? {};
      if (!isJsonObject(fields)) {
        throw new ClusterError("BAD_REQUEST", "The body must be an object");
      }
      const body = APPLICATIONS.parse(requestOf(op, req.param(), fields)) as Json;
      const { client, timeoutMs, traceparent } = caller;
      const send = (service: string, body: Json) =>
        client.call({ service, body, timeoutMs, traceparent, signal: req.raw.signal });
      return jsonAnswer(await (op === "list" ? wholeList(send) : send(APPS_SERVICE, body)));
    });
  }
}
