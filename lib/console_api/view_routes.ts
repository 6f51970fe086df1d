import type { Hono } from "npm:hono@5.0.3/tiny";
import {
  askMembers,
  clusterLeases,
  clusterLocks,
  clusterPrograms,
  clusterStats,
  LISTED_STATES,
  membersDocument,
  serviceDocument,
  servicesOf,
  silentView,
} from "../messaging/client/surveys/mod.ts";
import { type Clock, ClusterError, type JsonObject, VERSION } from "../base/core/mod.ts";
import { assess, takeSnapshot } from "../monitoring/health/mod.ts";
import { answer, jsonAnswer } from "./answers.ts";
import type { EventLog } from "./event_log.ts";
import type { History } from "./history.ts";
import { addHistoryRoutes } from "./history_routes.ts";
import type { WithCaller } from "./key_routes.ts";
import { HISTORY_MS } from "./limits.ts";
import type { LiveFeeds } from "./live_feeds.ts";
import { booleanField, taking } from "./query_fields.ts";
import { restOf } from "./request_body.ts";

/** The views' local data sources. */
export interface ViewSources {
  readonly clock: Clock;
  readonly log: EventLog;
  readonly feeds: LiveFeeds;
  /** Recent metrics, for charts. */
  readonly history: History;
  /** The time of day, in milliseconds since 1970. */
  now(): number;
}

/** Adds the read-only routes, which return what the commands print with `--json`. */
export function addViewRoutes(
  app: Hono<WithCaller>,
  { clock, log, feeds, history, now }: ViewSources,
): void {
  app.get("/api/v1/members", taking("state", "all"), async ({ req, var: { caller } }) => {
    const { state, all } = req.query();
    if (state !== undefined && !LISTED_STATES.some((known) => known === state)) {
      throw new ClusterError("BAD_REQUEST", `?state= must be one of ${LISTED_STATES.join(", ")}`);
    }
    const filter = { state, isAll: booleanField("all", all), tags: {} };
    return jsonAnswer(await membersDocument(caller, filter, now()));
  });

  app.get("/api/v1/status", taking(), async ({ var: { caller } }) => {
    return jsonAnswer({ id: caller.client.node.id, ...await caller.ask({ type: "status" }) });
  });

  app.get("/api/v1/problems", taking(), async ({ var: { caller } }) => {
    return jsonAnswer(assess(await takeSnapshot(caller, clock)));
  });

  app.get("/api/v1/why/*", taking(), async ({ req, var: { caller } }) => {
    const node = restOf(req.url, "/api/v1/why/");
    return jsonAnswer(await caller.ask({ type: "why", node }));
  });

  app.get("/api/v1/services", taking(), async ({ var: { caller } }) => {
    const found = await clusterStats(caller);
    return jsonAnswer({ services: servicesOf(found), silent: silentView(found) });
  });

  app.get("/api/v1/services/*", taking(), async ({ req, var: { caller } }) => {
    const service = restOf(req.url, "/api/v1/services/");
    return jsonAnswer((await serviceDocument(caller, service)).document);
  });

  app.get("/api/v1/programs", taking("node"), async ({ req, var: { caller } }) => {
    return jsonAnswer(await clusterPrograms(caller, req.query("node")));
  });

  app.get("/api/v1/locks", taking("prefix"), async ({ req, var: { caller } }) => {
    return jsonAnswer(await clusterLocks(caller, req.query("prefix")));
  });

  app.get("/api/v1/leases", taking(), async ({ var: { caller } }) => {
    return jsonAnswer(await clusterLeases(caller));
  });

  app.get("/api/v1/holders", taking(), async ({ var: { caller } }) => {
    const { answers, silent } = await askMembers(
      caller,
      undefined,
      ({ id: node }, timeoutMs) =>
        caller.client.call({ service: "muster.holders", node, body: null, timeoutMs }),
    );
    const holders = answers.flatMap(({ member, answer }) => {
      const { own, clients } = answer as { own: number[]; clients: [number, string][] };
      return [
        ...own.map((lease) => ({ lease, member, client: null })),
        ...clients.map(([lease, client]) => ({ lease, member, client })),
      ];
    });
    return jsonAnswer({ holders, silent });
  });

  addHistoryRoutes(app, history, now);

  app.get("/api/v1/events", taking("since"), async ({ req, var: { caller } }) => {
    // The event log is local, so check that the caller has `see`.
    await caller.ask({ type: "status" });
    const { events, isWhole } = log.since(req.query("since"));
    const shown = events.map(({ id, event }): JsonObject => ({ id, ...event }));
    return jsonAnswer({ events: shown, last: log.last, isWhole });
  });

  app.get("/api/v1/stream", taking("since"), async ({ req, var: { caller } }) => {
    const since = req.header("last-event-id") ?? req.query("since");
    const events = await feeds.open(caller, since);
    history.sampleUsageFor(HISTORY_MS);
    return answer(events, "text/event-stream", 200, {
      "Muster-Version": VERSION,
      // Otherwise nginx buffers events until it has a few kilobytes.
      "X-Accel-Buffering": "no",
    });
  });
}
