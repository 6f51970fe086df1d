import {
  type Address,
  CALL_TIMEOUT_MS,
  ClusterError,
  type ConnectionEnds,
  formatAddress,
  isLoopback,
  type JsonObject,
  type Link,
  LoopLag,
  messageOf,
  type Network,
  type NodeId,
  parseTypedAddress,
} from "../base/core/mod.ts";
import type { Client } from "../messaging/client/mod.ts";
import { prometheusText } from "../monitoring/metrics/prometheus/mod.ts";
import type { AccessPolicy, HostNode, Part } from "../base/part/mod.ts";
import type { MemberCalls } from "../base/rpc/mod.ts";
import type { MembersView } from "../base/wire/mod.ts";
import { Activity } from "./activity.ts";
import { errorAnswer } from "./answers.ts";
import { ClientPool } from "./client_pool.ts";
import { EventLog } from "./event_log.ts";
import { Gateway } from "./gateway.ts";
import { History } from "./history.ts";
import { inProcessDial } from "./in_process_link.ts";
import { LiveFeeds } from "./live_feeds.ts";
import { Readiness, type ReadyParts } from "./readiness.ts";
import { RequestGuard } from "./request_guard.ts";

/** The node's parts that the gateway uses. */
interface HttpParts extends ReadyParts {
  /** Admits the gateway's connections, like those of any client. */
  readonly acceptor: { receive(link: Link): void };
  /** Validates tokens. */
  readonly access: Pick<AccessPolicy, "checkToken">;
  /** The members whose metrics the history samples. */
  readonly members: { all(): MembersView };
  /** Calls those members. */
  readonly rpc: { readonly client: MemberCalls };
}

/** A listening HTTP server. */
export interface HttpListener {
  /** The bound address, with port 0 resolved. */
  readonly address: Address;
  /** Stops accepting requests, and ends those in flight. */
  close(): Promise<void>;
}

/** The I/O that this part needs beyond a node's usual ports. */
export interface HttpWorld {
  /** Starts an HTTP server. Throws `ADDRESS_TAKEN` or `NOT_PERMITTED`, naming `portFlag`. */
  listen(
    address: Address,
    handle: (request: Request, ends: () => ConnectionEnds) => Response | Promise<Response>,
    portFlag?: string,
  ): HttpListener;
  /** Connects to this node with the token, through `dial`. */
  connect(node: Address, token: string | undefined, dial: Network["dial"]): Promise<Client>;
}

/** The part that serves the web console and the HTTP API. */
export class HttpPart implements Part {
  readonly name = "http";
  readonly #node: HostNode;
  readonly #parts: HttpParts;
  readonly #plan: HttpPlan;
  readonly #world: HttpWorld;
  readonly #clients: ClientPool;
  readonly #log: EventLog;
  readonly #feeds: LiveFeeds;
  readonly #history: History;
  readonly #stopListening: () => void;
  #lag: LoopLag | undefined;
  #listener: HttpListener | undefined;
  #gateway: Gateway | undefined;

  /** Starts recording events. It listens only after `start`. */
  constructor(node: HostNode, parts: HttpParts, plan: HttpPlan, world: HttpWorld) {
    const { clock, ids } = node.ports;
    this.#node = node;
    this.#parts = parts;
    this.#plan = plan;
    this.#world = world;
    this.#log = new EventLog(ids.next());
    this.#feeds = new LiveFeeds(clock, this.#log);
    const isSecured = node.options.certified !== undefined;
    const dial = inProcessDial(clock, (link) => parts.acceptor.receive(link), isSecured);
    this.#clients = new ClientPool(
      clock,
      (token) => world.connect(node.local.ownAddress.local, token, dial),
      (client) => this.#feeds.isWatched(client),
      async (token) => void await parts.access.checkToken(token),
    );
    this.#history = new History(clock, {
      timeoutMs: CALL_TIMEOUT_MS,
      ask: () => Promise.resolve({ ...parts.members.all() }),
      client: {
        call: ({ node, service, body, timeoutMs = CALL_TIMEOUT_MS }) =>
          parts.rpc.client.call(node as NodeId, { service, body, timeoutMs }),
      },
    });
    const activity = new Activity(clock, this.#feeds);
    this.#stopListening = node.events.listen((event) => activity.emit(event));
  }

  /** The console's URL; `undefined` before `start`. */
  get url(): string | undefined {
    const address = this.#listener?.address;
    return address === undefined ? undefined : `http://${formatAddress(address)}/`;
  }

  preload(): Promise<unknown> {
    return import("./openapi.ts");
  }

  start(): void {
    const { clock } = this.#node.ports;
    const { address, names } = this.#plan;
    const { options } = this.#node;
    const isSecured = options.certified !== undefined;
    if (!isSecured && !options.insecure && !isLoopback(address.host)) {
      throw new ClusterError(
        "NOT_PERMITTED",
        `Refusing to serve HTTP on ${address.host}: this cluster is not secured, so anybody who ` +
          "reaches the port could read and write; use --insecure to allow that",
      );
    }
    const listener = this.#world.listen(address, (request, ends) => this.#handle(request, ends));
    this.#listener = listener;
    const lag = new LoopLag(clock);
    this.#lag = lag;
    this.#gateway = new Gateway({
      clock,
      guard: new RequestGuard(listener.address.port, names),
      clients: this.#clients,
      readiness: new Readiness(this.#node, this.#parts),
      isSecured,
      log: this.#log,
      feeds: this.#feeds,
      history: this.#history,
      events: this.#node.events,
      grantOf: (token) => this.#parts.access.checkToken(token),
      now: () => clock.wallTime(),
      lagMs: () => lag.read() ?? 0,
      metricsOf: prometheusText,
    });
    const url = this.url as string;
    this.#node.ports.network.statusPage = url;
    this.#node.events.emit({ event: "page", url });
  }

  /** Checks each request's user, since the server does not say which share a connection. */
  #handle(request: Request, ends: () => ConnectionEnds): Response | Promise<Response> {
    // No request can arrive before the tick of `start` ends, and by then the gateway exists.
    const gateway = this.#gateway as Gateway;
    const { userCheck } = this.#node.ports;
    if (!userCheck?.isOn) return gateway.handle(request);
    return new Promise<ClusterError | undefined>((told) => userCheck.check(ends(), told))
      .then((refusal) => refusal === undefined ? gateway.handle(request) : errorAnswer(refusal));
  }

  joined(): void {
    this.#history.start();
  }

  async stop(): Promise<void> {
    this.#history.stop();
    this.#stopListening();
    this.#lag?.stop();
    this.#feeds.stop();
    await Promise.all([this.#clients.stop(), this.#listener?.close()]);
  }

  status(): JsonObject {
    return { url: this.url ?? null, streams: this.#feeds.streams };
  }
}

/** The default port. */
const HTTP_PORT = 8080;

/** Where to serve HTTP, and under which host names. */
export interface HttpPlan {
  /** The listen address; port 0 means any free port. */
  readonly address: Address;
  /** Allowed `HOST[:PORT]` names besides loopback, such as a proxy's. */
  readonly names: readonly string[];
}

/**
 * Parses the HTTP settings.
 *
 * @param text `PORT`, `HOST` or `HOST:PORT`.
 * @param sources the two settings' names, for error messages.
 * @throws {TypeError} if they are invalid or would expose tokens on the network.
 */
export function readHttpPlan(
  text: string,
  names: readonly string[] = [],
  sources: { readonly text: string; readonly names: string } = { text: "http", names: "httpName" },
): HttpPlan {
  const address = addressIn(text, sources.text);
  const odd = names.find((name) => !URL.canParse(`http://${name}/`) || /[/@?#\s]/.test(name));
  if (odd !== undefined) throw new TypeError(`${sources.names} "${odd}" is not HOST[:PORT]`);
  if (!isLoopback(address.host) && names.length === 0) {
    throw new TypeError(
      `${sources.text} listens on loopback only, not on ${address.host}, unless ${sources.names} ` +
        "names a TLS proxy in front of it: tokens would travel unencrypted. Without one, use " +
        "ssh -L PORT:127.0.0.1:PORT",
    );
  }
  return { address, names };
}

/** Also accepts port 0, which `parseTypedAddress` rejects because it cannot be dialled. */
function addressIn(text: string, source: string): Address {
  const [, host = "", port] = /^(?:(.*):)?(\d{1,5})$/.exec(text) ?? [];
  const isAnyPort = port !== undefined && Number(port) === 0;
  try {
    const typed = host === "" && port !== undefined ? `127.0.0.1:${port}` : text;
    if (!isAnyPort) return parseTypedAddress(typed, HTTP_PORT);
    return { ...parseTypedAddress(host === "" ? "127.0.0.1" : host), port: 0 };
  } catch (error) {
    throw new TypeError(`${source}: ${messageOf(error)}`);
  }
}
