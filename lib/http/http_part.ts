import {
  type Address,
  CALL_TIMEOUT_MS,
  ClusterError,
  formatAddress,
  isLoopback,
  isWildcard,
  type JsonObject,
  LoopLag,
  messageOf,
  type NodeId,
  parseAddress,
  parseTypedAddress,
} from "../core/mod.ts";
import { describeEvent, MemberNames } from "../client/events/mod.ts";
import type { Client } from "../client/mod.ts";
import { prometheusText } from "../metrics/prometheus/mod.ts";
import type { HostNode, Part } from "../part/mod.ts";
import type { Acceptor } from "../transport/mod.ts";
import type { MemberCalls } from "../rpc/mod.ts";
import { type MembersView, type NodeEvent, quotesApplication } from "../wire/mod.ts";
import { BulkActions } from "./action_log.ts";
import { ClientPool } from "./client_pool.ts";
import { EventLog } from "./event_log.ts";
import { Gateway } from "./gateway.ts";
import { History } from "./history.ts";
import { LiveFeeds } from "./live_feeds.ts";
import { Readiness, type ReadyParts } from "./readiness.ts";
import { RequestGuard } from "./request_guard.ts";

/** The parts of a node that its gateway stands on. */
interface HttpParts extends ReadyParts {
  /** Who comes in. */
  readonly acceptor: Pick<Acceptor, "checkToken">;
  /** The members whose metrics the history samples. */
  readonly members: { all(): MembersView };
  /** Calls those members. */
  readonly rpc: { readonly client: MemberCalls };
}

/** Something that listens for HTTP. */
export interface HttpListener {
  /** Where, with the port that was given for port 0. */
  readonly address: Address;
  /** Takes no more requests, and ends those that are under way. */
  close(): Promise<void>;
}

/** What the part needs of its machine beside what every node has. */
export interface HttpWorld {
  /**
   * Listens for HTTP.
   *
   * @throws {ClusterError} `ADDRESS_TAKEN` or `NOT_PERMITTED`, saying what to do.
   */
  listen(
    address: Address,
    handle: (request: Request) => Response | Promise<Response>,
  ): HttpListener;
  /** Connects to the node itself, with that token. */
  connect(node: Address, token: string | undefined): Promise<Client>;
}

/** The status page of a node, and its interface for programs over HTTP. */
export class HttpPart implements Part {
  readonly name = "http";
  readonly #node: HostNode;
  readonly #parts: HttpParts;
  readonly #plan: HttpPlan;
  readonly #world: HttpWorld;
  readonly #clients: ClientPool;
  readonly #log: EventLog;
  readonly #bulkActions = new BulkActions();
  readonly #names = new MemberNames();
  readonly #feeds: LiveFeeds;
  readonly #history: History;
  readonly #stopListening: () => void;
  #lag: LoopLag | undefined;
  #listener: HttpListener | undefined;
  #gateway: Gateway | undefined;

  /** Keeps what happens from now on, and listens after `start`. */
  constructor(node: HostNode, parts: HttpParts, plan: HttpPlan, world: HttpWorld) {
    const { clock, ids } = node.ports;
    this.#node = node;
    this.#parts = parts;
    this.#plan = plan;
    this.#world = world;
    this.#log = new EventLog(ids.next());
    this.#feeds = new LiveFeeds(clock, this.#log);
    this.#clients = new ClientPool(
      clock,
      (token) => world.connect(reachedAt(node), token),
      (client) => this.#feeds.isWatched(client),
      async (token) => void await parts.acceptor.checkToken?.(token),
    );
    this.#history = new History(clock, {
      timeoutMs: CALL_TIMEOUT_MS,
      ask: () => Promise.resolve({ ...parts.members.all() }),
      client: {
        call: ({ node, service, body, timeoutMs = CALL_TIMEOUT_MS }) =>
          parts.rpc.client.call(node as NodeId, { service, body, timeoutMs }),
      },
    });
    this.#stopListening = node.events.listen((event) => this.#happened(event));
  }

  /** Where the page is; `undefined` before it listens. */
  get url(): string | undefined {
    const address = this.#listener?.address;
    return address === undefined ? undefined : `http://${formatAddress(address)}/`;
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
    const listener = this.#world.listen(
      address,
      // No request is heard before this turn ends, and with it there is a gateway.
      (request) => (this.#gateway as Gateway).handle(request),
    );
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
      grantOf: (token) => this.#parts.acceptor.checkToken?.(token),
      now: () => clock.wallTime(),
      lagMs: () => lag.read() ?? 0,
      metricsOf: prometheusText,
    });
    const url = this.url as string;
    this.#node.ports.network.statusPage = url;
    this.#node.events.emit({ event: "page", url });
  }

  joined(): void {
    this.#history.start();
  }

  async stop(): Promise<void> {
    this.#history.stop();
    this.#stopListening();
    this.#lag?.stop();
    this.#feeds.stop();
    this.#clients.stop();
    await this.#listener?.close();
  }

  status(): JsonObject {
    return { url: this.url ?? null, streams: this.#feeds.streams };
  }

  #happened(event: NodeEvent): void {
    // Programs write as much as they like: `muster logs` has that.
    if (event.event === "line") return;
    // Anyone with `see` reads these events.
    if (quotesApplication(event)) {
      event = { ...event, message: "A handler failed: see this node's log" } as NodeEvent;
    }
    // Purging a million jobs would push all other events out of the buffer.
    if (this.#bulkActions.continues(event, this.#node.ports.clock.now())) return;
    const { event: name, ...rest } = event as unknown as JsonObject;
    const time = new Date(this.#node.ports.clock.wallTime()).toISOString();
    const { text } = describeEvent({ ...event }, this.#names);
    this.#feeds.happened({ event: name, time, ...rest, text });
  }
}

/** Where a node reaches itself. */
function reachedAt({ local }: HostNode): Address {
  const { host, port } = parseAddress(local.ownAddress.bound);
  return { host: isWildcard(host) ? "127.0.0.1" : host, port };
}

/** The port of an address without one. */
const HTTP_PORT = 8080;

/** Where HTTP is spoken, and under which names. */
export interface HttpPlan {
  /** The address to listen at; port 0: any free one. */
  readonly address: Address;
  /**
   * Names other than loopback addresses by which it may be asked for, as `HOST[:PORT]`: those of a
   * proxy.
   */
  readonly names: readonly string[];
}

/**
 * Reads where a node is to speak HTTP.
 *
 * @param text `PORT`, `HOST` or `HOST:PORT`.
 * @param names by which a proxy asks for it.
 * @param sources what errors call the two.
 * @throws {TypeError} when it makes no sense, or others could read tokens on their way.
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
      `${sources.text} listens on loopback only, not on ${address.host}: tokens would travel ` +
        "unencrypted. For remote access use ssh -L PORT:127.0.0.1:PORT, or a TLS proxy named " +
        `with ${sources.names}`,
    );
  }
  return { address, names };
}

/** Port 0 is any free one, which nobody could dial: an address of the cluster never has it. */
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
