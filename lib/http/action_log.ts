import type { MiddlewareHandler } from "npm:hono@5.0.3";
import { isJsonObject } from "../core/mod.ts";
import type { EventSink } from "../wire/mod.ts";

/** What operators do, as opposed to the routine requests of producers and consumers. */
const ACTIONS: readonly RegExp[] = [
  /^(?:PUT|PATCH|DELETE) \/api\/v1\/(?:queues|schedules)\//,
  /^POST \/api\/v1\/queues\/[^/]+\/(?:pause|resume|retry|move|purge)$/,
  /^POST \/api\/v1\/(?:schedules|programs)\//,
];
/** The fields that say what an action applies to. Job bodies are never logged. */
const LOGGED_FIELDS = ["ids", "state", "to", "workers"];
/** Characters of a request that are logged. */
const LOGGED_CHARACTERS = 1_000;

/** Logs each operator action that took effect, or may have, with the principal that sent it. */
export function logActions(
  events: EventSink,
  principalOf: (request: Request) => Promise<string | null>,
): MiddlewareHandler {
  return async (context, next) => {
    const { method, path, raw, url } = context.req;
    if (!ACTIONS.some((pattern) => pattern.test(`${method} ${path}`))) return await next();
    const principal = await principalOf(raw);
    const copy = raw.clone();
    await next();
    const { ok, status } = context.res;
    if (status >= 400 && status < 500) return;
    // After a success, the route has read the whole body and found it within the size limit.
    const body: unknown = ok ? await copy.json().catch(() => null) : null;
    const fields = JSON.stringify(isJsonObject(body) ? body : {}, LOGGED_FIELDS);
    const { pathname, search } = new URL(url);
    const request = `${method} ${pathname}${search}${fields === "{}" ? "" : ` ${fields}`}`;
    events.emit({
      event: "action",
      principal,
      request: request.slice(0, LOGGED_CHARACTERS),
      status,
    });
  };
}
