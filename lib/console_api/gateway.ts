import type { Context, Next } from "npm:hono@5.0.3";
import { Hono } from "npm:hono@5.0.3/tiny";
import type { Client } from "../messaging/client/mod.ts";
import { type MembersDocument, membersDocument } from "../messaging/client/surveys/mod.ts";
import { type Clock, ClusterError, messageOf, VERSION } from "../base/core/mod.ts";
import { WHOLE_BODY } from "../base/rpc/mod.ts";
import { type EventSink, readMembersView } from "../base/wire/mod.ts";
import { logActions } from "./action_log.ts";
import { addAppRoutes } from "./app_routes.ts";
import { addLogRoutes } from "./log_routes.ts";
import { addProgramRoutes } from "./program_routes.ts";
import { answer, errorAnswer, jsonAnswer } from "./answers.ts";
import { callerOf, type ClientPool } from "./client_pool.ts";
import { addKeyRoutes, type WithCaller } from "./key_routes.ts";
import { unroutedAnswer } from "./known_routes.ts";
import { FEATURES_MS, LIVE_LAG_MS } from "./limits.ts";
import { MetricsPages } from "./metrics_pages.ts";
import { pageAnswer, pageFile } from "./page_files.ts";
import { booleanField, durationIn, fieldsFault, taking } from "./query_fields.ts";
import { addQueueRoutes } from "./queue_routes.ts";
import type { Readiness } from "./readiness.ts";
import type { RequestGuard } from "./request_guard.ts";
import { laneOf, RequestLanes } from "./request_lanes.ts";
import { scrapeTargets } from "./scrape_targets.ts";
import { addViewRoutes, type ViewSources } from "./view_routes.ts";
import { jsonLinesOf, jsonOf, restOf } from "./request_body.ts";
import { openStream, type Stream } from "../base/streams/mod.ts";
import { streamAnswer } from "./call_stream.ts";
import { addTopicRoutes } from "./topic_routes.ts";

/** Who a request acts as. */
export interface SessionGrant {
  /** `null` in an unsecured cluster. */
  readonly principal: string | null;
  /** What it may do. */
  readonly rules: readonly string[];
}

/** The gateway's dependencies. */
export interface GatewaySources extends ViewSources {
  readonly clock: Clock;
  readonly guard: RequestGuard;
  readonly clients: Pick<ClientPool, "use" | "linked">;
  /** Only a node has this and `lagMs`, and so the health checks. */
  readonly readiness?: Readiness;
  /** Whether requests need a token. */
  readonly isSecured: boolean;
  /** Where operator actions are logged. */
  readonly events: Pick<EventSink, "emit">;
  /** What a token may do. Rejects if it is invalid. */
  grantOf(token: string): Promise<SessionGrant>;
  /** The recent event loop lag. */
  lagMs?(): number;
  /** Formats a member's metrics for Prometheus. */
  metricsOf(answer: unknown): string;
}

/** The query parameters of `/metrics`. */
const METRICS_FIELDS = ["node"];

/** Handles a node's HTTP requests. `mod.ts` lists the routes. */
export class Gateway {
  readonly #sources: GatewaySources;
  readonly #app: Hono<WithCaller> = new Hono();
  readonly #pages: MetricsPages;
  readonly #lanes = new RequestLanes();

  constructor(sources: GatewaySources) {
    this.#sources = sources;
    const app = this.#app;
    app.use((context, next) =>
      context.req.raw.method === "HEAD" ? setHeadLength(context, next) : next()
    );
    const { lagMs, readiness } = sources;
    if (lagMs !== undefined && readiness !== undefined) {
      app.get("/livez", ({ req }) => this.#live(lagMs(), req.query("verbose") !== undefined));
      app.get("/readyz", ({ req }) => this.#ready(readiness, req.raw));
    }
    app.get("/", async () => pageAnswer(await this.#membersForAnybody()));
    app.get("/assets/*", ({ req }) => pageFile(req.path));
    app.use("/api/*", (context, next) => this.#identify(context, next));
    app.use("/metrics", (context, next) => this.#identify(context, next));
    this.#pages = new MetricsPages(sources.clock, sources.metricsOf);
    app.get("/metrics", taking(...METRICS_FIELDS), async ({ req, var: { caller: { client } } }) => {
      // One member can serve every member's metrics, so only it needs an HTTP port.
      return await this.#pages.of(client, req.query("node") ?? client.node.id);
    });
    app.get("/api/v1/http_sd", taking(), async ({ req, var: { caller } }) => {
      const { members } = readMembersView(await caller.ask({ type: "members" }));
      // The guard has checked this host, and Prometheus has just reached it.
      return jsonAnswer(scrapeTargets(members, new URL(req.url).host));
    });
    const grantOf = ({ headers }: Request) => sources.grantOf(tokenIn(headers) ?? "");
    app.use("/api/*", logActions(sources.events, async (each) => (await grantOf(each)).principal));
    app.get("/api/v1/session", taking(), async ({ req, var: { caller } }) => {
      const { id, name } = caller.client.target;
      return jsonAnswer({ ...await grantOf(req.raw), node: { id, name }, version: VERSION });
    });
    app.get(
      "/api/v1/openapi.json",
      taking(),
      async () => jsonAnswer((await import("./openapi.ts")).openApiDocument()),
    );
    app.get("/api/v1/features", taking(), async ({ var: { caller } }) => {
      const { featuresInUse } = await import("./features.ts");
      return jsonAnswer({
        used: await featuresInUse(callerOf(caller.client, FEATURES_MS), sources.clock),
      });
    });
    addProgramRoutes(app, sources.clock);
    addViewRoutes(app, sources);
    addKeyRoutes(app, sources.clock);
    addQueueRoutes(app, sources.clock);
    addAppRoutes(app, sources.clock);
    addLogRoutes(app, sources.clock);
    addCallRoute(app, sources.clock);
    addTopicRoutes(app, sources.clock);
    app.notFound(({ req }) => unroutedAnswer(app, req.raw));
    app.onError((error) =>
      errorAnswer(
        error instanceof ClusterError
          ? error
          : new ClusterError("HANDLER_FAILED", messageOf(error), { cause: error }),
      )
    );
  }

  /** Handles a request, synchronously if the node need not be called. */
  handle(request: Request): Response | Promise<Response> {
    const url = URL.parse(request.url);
    // The request line may hold an invalid URL.
    if (url === null) {
      return errorAnswer(new ClusterError("BAD_REQUEST", "The request has no valid URL"));
    }
    const fault = this.#sources.guard.hostFault(url.host, request.headers);
    if (fault !== undefined) return errorAnswer(fault);
    const kept = url.pathname === "/metrics" ? this.#keptPage(request, url) : undefined;
    return kept ?? this.#app.fetch(request);
  }

  /**
   * The fast path for `/metrics`: a page cached for this token. With many scrapers, most requests
   * end here, at half the cost of the router.
   */
  #keptPage(request: Request, { searchParams }: URL): Response | undefined {
    const { guard, clients, isSecured } = this.#sources;
    if (request.method !== "GET" || guard.siteFault(request) !== undefined) return undefined;
    if (fieldsFault(searchParams, METRICS_FIELDS) !== undefined) return undefined;
    const token = isSecured ? tokenIn(request.headers) : undefined;
    if (isSecured && token === undefined) return undefined;
    const client = clients.linked(token);
    return client && this.#pages.kept(client, searchParams.get("node") ?? client.node.id);
  }

  /** Admits a request to its lane and authenticates it. The node checks its rights. */
  async #identify(
    context: Context<WithCaller>,
    next: Next,
  ): Promise<void> {
    const { guard, clients, isSecured } = this.#sources;
    const { req } = context;
    const fault = guard.siteFault(req.raw);
    if (fault !== undefined) throw fault;
    const token = isSecured ? tokenOf(req.raw.headers) : undefined;
    const lane = laneOf(req);
    const serve = (client: Client): Promise<void> => {
      context.set("caller", callerOf(client, undefined, req.header("traceparent")));
      return next();
    };
    await this.#lanes.run(lane, () => clients.use(token, serve, lane.mayWait));
  }

  /** The members for the initial HTML, on an unsecured cluster only. */
  async #membersForAnybody(): Promise<MembersDocument | undefined> {
    const { clients, isSecured, now } = this.#sources;
    if (isSecured) return undefined;
    try {
      const filter = { state: undefined, tags: {} };
      return await clients.use(
        undefined,
        (client) => membersDocument(callerOf(client), filter, now()),
      );
    } catch {
      // The node is still joining, which the page's script will report.
      return undefined;
    }
  }

  #live(lagMs: number, isVerbose: boolean): Response {
    const status = lagMs < LIVE_LAG_MS ? 200 : 503;
    if (isVerbose) return jsonAnswer({ live: status === 200, lagMs: Math.round(lagMs) }, status);
    return answer(status === 200 ? "ok\n" : "late\n", "text/plain; charset=utf-8", status);
  }

  /** Whether the request has a valid token. */
  async #isGood(headers: Headers): Promise<boolean> {
    try {
      return await this.#sources.clients.use(tokenOf(headers), () => true, false);
    } catch {
      return false;
    }
  }

  /** An unauthenticated client gets only the codes, because the messages name members. */
  async #ready(readiness: Readiness, { headers }: Request): Promise<Response> {
    const { isSecured } = this.#sources;
    const reasons = await readiness.reasons();
    const isKnown = !isSecured || await this.#isGood(headers);
    const shown = isKnown ? reasons : reasons.map(({ code }) => ({ code }));
    return jsonAnswer(
      { ready: reasons.length === 0, reasons: shown },
      reasons.length > 0 ? 503 : 200,
    );
  }
}

/** Gives a HEAD response the length of the body that Hono is about to drop (RFC 9110, 8.6). */
async function setHeadLength(context: Context, next: Next): Promise<void> {
  await next();
  const { res } = context;
  if (res.body === null) return;
  if (res.headers.get("content-type") === "text/event-stream") await res.body.cancel();
  else res.headers.set("Content-Length", String((await res.bytes()).length));
}

/** The token of a request (RFC 6750, 2.1), if it has one. */
export function tokenIn(headers: Headers): string | undefined {
  return /^Bearer +(\S+)$/i.exec(headers.get("authorization") ?? "")?.[1];
}

/** The token of a request. Throws `UNAUTHENTICATED` if it has none. */
function tokenOf(headers: Headers): string {
  const token = tokenIn(headers);
  if (token !== undefined) return token;
  throw new ClusterError(
    "UNAUTHENTICATED",
    "This cluster is secured: send Authorization: Bearer TOKEN (muster token create --role ROLE)",
  );
}

const CALL = "/api/v1/call";

/** `POST /api/v1/call/SERVICE`: calls a service with the request's body. */
function addCallRoute(app: Hono<WithCaller>, clock: Clock): void {
  const fields = taking("node", "key", "timeout", "idempotent", "stream", "input", "idle");
  app.post(`${CALL}/*`, fields, async ({ req, var: { caller } }) => {
    const { node, key, idempotent, timeout, stream, input, idle } = req.query();
    const lines = booleanField("input", input) ? jsonLinesOf(req.raw, clock) : undefined;
    const isStream = booleanField("stream", stream) || lines !== undefined;
    if (idle !== undefined && !isStream) {
      throw new ClusterError("BAD_REQUEST", "?idle needs ?stream=true");
    }
    const request = {
      service: restOf(req.url, `${CALL}/`),
      body: (lines ? (await lines.next()).value : await jsonOf(req.raw, clock, WHOLE_BODY)) ?? null,
      carried: WHOLE_BODY,
      node,
      key,
      idempotent: booleanField("idempotent", idempotent) || undefined,
      traceparent: caller.traceparent,
      tracestate: req.header("tracestate"),
      // Without ?timeout, the service's policy may set the timeout.
      timeoutMs: timeout === undefined ? undefined : durationIn("timeout", timeout),
    };
    const { client } = caller;
    if (!isStream) return jsonAnswer(await client.call({ ...request, signal: req.raw.signal }));
    const idleMs = idle === undefined ? undefined : idle === "0" ? 0 : durationIn("idle", idle);
    const opened: Stream = openStream({ ...request, idleMs }, (all) => {
      all.pipe.readsCarried = true;
      return client.call(all);
    });
    return await streamAnswer(req.raw, opened, lines, clock);
  });
}
