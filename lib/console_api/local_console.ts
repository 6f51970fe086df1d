import { WatchEvents } from "../messaging/client/events/mod.ts";
import type { Client, FailoverClient } from "../messaging/client/mod.ts";
import {
  ACCESS_CODES,
  CALL_TIMEOUT_MS,
  ClusterError,
  formatAddress,
  type Ports,
  sleep,
} from "../base/core/mod.ts";
import { prometheusText } from "../monitoring/metrics/prometheus/mod.ts";
import type { NodeEvent } from "../base/wire/mod.ts";
import { Activity } from "./activity.ts";
import { errorAnswer, jsonAnswer } from "./answers.ts";
import { callerOf } from "./client_pool.ts";
import { EventLog } from "./event_log.ts";
import { Gateway, type SessionGrant, tokenIn } from "./gateway.ts";
import { History } from "./history.ts";
import type { HttpListener, HttpWorld } from "./http_part.ts";
import { CONSOLE_RECONNECT_MS } from "./limits.ts";
import { LiveFeeds } from "./live_feeds.ts";
import { seekMajority } from "./seek_majority.ts";
import { pageAnswer, pageFile } from "./page_files.ts";
import { RequestGuard } from "./request_guard.ts";
import { SignIn } from "./sign_in.ts";

/**
 * The HTTP server of `muster console`. It serves the web console and its API on the loopback
 * address of the user's machine, and forwards requests to the cluster with the user's token. A
 * browser must first sign in with a single-use link.
 */
export class LocalConsole implements AsyncDisposable {
  readonly #ports: Ports;
  readonly #cluster: FailoverClient;
  readonly #signIn = new SignIn();
  readonly #stopped = new AbortController();
  readonly #listener: HttpListener;
  readonly #guard: RequestGuard;
  readonly #feeds: LiveFeeds;
  readonly #activity: Activity;
  readonly #history: History;
  readonly #gateway: Gateway;

  /** Starts listening. Throws `ADDRESS_TAKEN` or `NOT_PERMITTED`. */
  constructor(ports: Ports, cluster: FailoverClient, listen: HttpWorld["listen"], port: number) {
    const { clock, ids } = ports;
    const log = new EventLog(ids.next());
    this.#ports = ports;
    this.#cluster = cluster;
    this.#listener = listen(
      { host: "127.0.0.1", port },
      (request) => this.#handle(request),
      "port",
    );
    this.#guard = new RequestGuard(this.#listener.address.port, []);
    this.#feeds = new LiveFeeds(clock, log);
    this.#activity = new Activity(clock, this.#feeds);
    this.#history = new History(clock, {
      timeoutMs: CALL_TIMEOUT_MS,
      ask: async (message) => await callerOf(await this.#member()).ask(message),
      client: { call: async (request) => await (await this.#member()).call(request) },
    });
    this.#gateway = new Gateway({
      clock,
      guard: this.#guard,
      // A request may not be idempotent, so it is never retried on another member.
      clients: {
        use: async (_, work) => await work(await this.#member()),
        linked: () => undefined,
      },
      // The gateway need not check tokens, because `#handle` has authenticated the request.
      isSecured: false,
      log,
      feeds: this.#feeds,
      history: this.#history,
      events: this.#activity,
      grantOf: () => this.#grant(),
      now: () => clock.wallTime(),
      metricsOf: prometheusText,
    });
    this.#history.sampleUsageFor(Infinity);
    this.#history.start();
    void seekMajority(clock, () => this.#member(), this.#stopped.signal);
  }

  /** A link that signs in one browser, and then calls `onUsed`. `signal` revokes it. */
  link(onUsed: () => void, signal?: AbortSignal): string {
    return `${this.#url}#sign-in/${this.#signIn.issue(onUsed, signal)}`;
  }

  /**
   * Feeds the cluster's events to the activity list until `signal` aborts. If its member fails, it
   * continues through another.
   *
   * @throws {ClusterError} if the token is refused, or a different cluster now answers.
   */
  async follow(signal: AbortSignal): Promise<void> {
    const events = new WatchEvents(this.#activity.names);
    while (!signal.aborted) {
      try {
        const messages = this.#cluster.watch({ timeoutMs: CONSOLE_RECONNECT_MS, signal });
        for await (const message of messages) {
          for (const event of events.take(message)) this.#activity.emit(event as NodeEvent);
        }
      } catch (error) {
        if (!(error instanceof ClusterError) || isFatal(error)) throw error;
      }
      await sleep(this.#ports.clock, CONSOLE_RECONNECT_MS, signal);
    }
  }

  /** Stops serving, which signs out every browser. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped.abort();
    this.#history.stop();
    this.#feeds.stop("muster console has ended");
    await this.#listener.close();
  }

  get #url(): string {
    return `http://${formatAddress(this.#listener.address)}/`;
  }

  /** Authenticates and routes a request. The static files are public: they hold no cluster data. */
  #handle(request: Request): Response | Promise<Response> {
    const { method, headers } = request;
    const url = URL.parse(request.url);
    if (url === null || this.#guard.hostFault(url.host, headers) !== undefined) {
      return errorAnswer(new ClusterError("FORBIDDEN", `This console is at ${this.#url}`));
    }
    if (method === "GET" && url.pathname === "/") return pageAnswer(undefined, "link");
    if (method === "GET" && url.pathname.startsWith("/assets/")) return pageFile(url.pathname);
    const fault = this.#guard.siteFault(request);
    if (fault !== undefined) return errorAnswer(fault);
    const presented = tokenIn(headers) ?? "";
    if (this.#signIn.accepts(presented)) return this.#gateway.handle(request);
    const isSigningIn = method === "POST" && url.pathname === "/api/v1/sign-in";
    const credential = isSigningIn ? this.#signIn.redeem(presented) : undefined;
    if (credential !== undefined) return jsonAnswer({ credential });
    const advice = "Open the newest link that muster console has printed";
    return errorAnswer(new ClusterError("UNAUTHENTICATED", advice));
  }

  /** The connection to the current member or, if that is lost, to the next one that answers. */
  #member(): Promise<Client> {
    return this.#cluster.askTogether(
      { timeoutMs: CONSOLE_RECONNECT_MS },
      (client) => Promise.resolve(client),
    );
  }

  /** The identity and permissions of the user's token. An unsecured cluster allows everything. */
  async #grant(): Promise<SessionGrant> {
    if (this.#ports.network.token === undefined) return { principal: null, rules: ["admin"] };
    const { grant } = await callerOf(await this.#member()).ask({ type: "members", grant: true });
    if (grant !== undefined) return grant as SessionGrant;
    throw new ClusterError("FORBIDDEN", "The console needs a client's or an admin's token");
  }
}

function isFatal({ code }: ClusterError): boolean {
  return ACCESS_CODES.has(code) || code === "OTHER_CLUSTER";
}
