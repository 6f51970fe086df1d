import {
  ACCESS_CODES,
  type Address,
  CALL_TIMEOUT_MS,
  type Carrier,
  type Clock,
  ClusterError,
  type ClusterId,
  DIAL_MS,
  EVENTS_WAITING,
  formatAddress,
  isInteger,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type LinkFailure,
  MEMBERS_MAX,
  type Message,
  type Millis,
  type NodeId,
  OUTCOME_UNKNOWN,
  type Ports,
} from "../../base/core/mod.ts";
import { ConnectionCalls, OutgoingCalls, type OutgoingRequest } from "../../base/rpc/mod.ts";
import {
  Connection,
  type FailedDial,
  type FirstLinkOptions,
  helloMessage,
  type NodeIdentity,
  openFirstLink,
  type Welcome,
} from "../../base/transport/mod.ts";
import { CLIENT_SILENCE_MS } from "./limits.ts";
import { SilenceWatch } from "./silence_watch.ts";
import { HANDLER_MESSAGES, type Lane, Outbox } from "../../base/streams/mod.ts";

/** Limits a whole connection attempt, over all addresses, and says which members are acceptable. */
export interface ConnectBounds extends Omit<FirstLinkOptions, "eachMs"> {
  /** The expected cluster. Default: any. */
  readonly cluster?: ClusterId | undefined;
  /** The silence after which the member counts as unreachable. Default: `CLIENT_SILENCE_MS`. */
  readonly silenceMs?: Millis;
}

/** A member that must not see an admin token, and the voters that relay requests to it. */
export interface Referral {
  /** The member. */
  readonly node: NodeIdentity;
  /** The voters' addresses, as the member reports them. Their certificates are still verified. */
  readonly voters: readonly Address[];
}

/** What a client connects with. */
export interface ClientPorts extends Pick<Ports, "clock" | "network"> {
  /** Asks a non-voter where the voters are. If absent, an admin token fails at a non-voter. */
  readonly refer?: (nonVoter: Address, timeoutMs: Millis) => Promise<Referral>;
}

/** Requests about one node, which the voter in between must not answer for itself. */
const NODE_REQUESTS: ReadonlySet<string> = new Set(["status", "leave", "reload-config"]);

/** A client's connection to one member. */
export class Client implements AsyncDisposable {
  /** The connected member. */
  readonly node: NodeIdentity;
  /** The member that was addressed: `node`, unless that is a voter relaying to a non-voter. */
  target: NodeIdentity;
  /** That member's cluster; `undefined` if it was still joining one. */
  readonly cluster: ClusterId | undefined;
  /** Resolves when either side has closed the connection. */
  readonly closed: Promise<void>;
  /** Sees each incoming message first, and returns whether it has handled it. */
  intercept: ((message: Message) => boolean) | undefined;
  /** Whether the client disconnected because the member was unresponsive. */
  wasSilent = false;
  readonly #clock: Clock;
  readonly #connection: Connection;
  readonly #silence: SilenceWatch;
  readonly #calls: ConnectionCalls;
  /** Response callbacks by request id. Requests and calls share one id sequence. */
  readonly #requests = new Map<number, (answer: Message | ClusterError) => void>();
  #failure: ClusterError | undefined;

  private constructor(
    clock: Clock,
    link: Connection["link"],
    welcome: Welcome,
    silenceMs: Millis,
  ) {
    this.#clock = clock;
    this.node = this.target = welcome.node;
    this.cluster = welcome.cluster;
    this.#calls = new ConnectionCalls(clock);
    const node = welcome.node.id as NodeId;
    const peer = { role: "client", node, channel: "data", isDialled: true } as const;
    this.#connection = new Connection(link, peer, {
      message: (_, message) => this.#receive(message),
      closed: (_, failure) => this.#end(failure),
      // Over a socket, looking for values to carry would slow the parsing of all others.
      ...link.isInProcess && { carrierOf: (connection) => this.#carrierOf(connection) },
    });
    this.#silence = new SilenceWatch(clock, this.#connection, silenceMs, () => {
      this.#giveUp(silenceMs / 1_000);
    });
    this.closed = new Promise((resolve) => this.#connection.onClosed.push(resolve));
  }

  /**
   * Connects to the first address that answers, with overlapping attempts.
   *
   * @param timeout for each address.
   * @throws {ClusterError} `NO_CLUSTER`, with each address's failure, or `OTHER_CLUSTER`.
   */
  static connect(
    ports: ClientPorts,
    addresses: readonly Address[],
    timeout: Millis = DIAL_MS,
    { cluster, silenceMs = CLIENT_SILENCE_MS, ...bounds }: ConnectBounds = {},
  ): Promise<Client> {
    const { clock, network, network: { token }, refer } = ports;
    const hello = helloMessage({ role: "client", channel: "data", cluster, token });
    const since = clock.now();
    const leftMs = () =>
      bounds.withinMs && Math.max(1, Math.ceil(since + bounds.withinMs - clock.now()));
    const throughVoter = async ({ node, voters }: Referral) => {
      const rest = { ...bounds, cluster, silenceMs, withinMs: leftMs() };
      const client = await Client.connect({ clock, network }, voters, timeout, rest);
      client.target = node;
      return client;
    };
    return new Promise((resolve, reject) => {
      const eachMs = timeout + (network.dialDelayMs ?? 0);
      openFirstLink(ports, addresses, hello, { ...bounds, eachMs }, {
        opened: (link, welcome) => {
          // A distant member is not silent: its welcome takes two round trips or more.
          const leastMs = 2 * (clock.now() - since);
          resolve(new Client(clock, link, welcome, Math.max(silenceMs, leastMs)));
        },
        failed: (tried) => {
          const nonVoter = tried.find(({ failure }) => failure.error?.details?.["nonVoter"]);
          if (nonVoter === undefined || refer === undefined) {
            return reject(strangerAmong(tried, cluster) ?? noMember(tried));
          }
          resolve(refer(nonVoter.address, leftMs() ?? CALL_TIMEOUT_MS).then(throughVoter));
        },
      });
    });
  }

  /** Calls a service on the named member, or on any member that offers it. */
  call(request: OutgoingRequest): Promise<Json> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#connection.isClosing) {
      const reason = `${this.node.name} is leaving the cluster; ask another member`;
      return Promise.reject(new ClusterError("SHUTTING_DOWN", reason));
    }
    return this.#calls.call(this.#connection, request);
  }

  /**
   * Sends a request, and returns the response, which has the same type. It fetches all pages of a
   * member list; `timeout` applies to each.
   */
  async request(message: Message, timeout: Millis): Promise<Message> {
    if (this.target !== this.node && NODE_REQUESTS.has(message.type)) {
      return await this.requestOf(this.target.id, message, timeout);
    }
    const first = await this.#ask(message, timeout);
    return await wholeAnswer(first, (after) => this.#ask({ type: "members", after }, timeout));
  }

  /** Has the member relay `status`, `leave` or `reload-config` to another one. */
  async requestOf(node: NodeId, message: Message, timeoutMs: Millis): Promise<Message> {
    const body = message as Json;
    const answer = await this.call({ service: "muster.node", node, body, timeoutMs });
    return { ...isJsonObject(answer) && answer, type: message.type };
  }

  /** Whether this process was paused, so that the connection may have ended unnoticed. */
  get wasPaused(): boolean {
    return this.#silence.wasPaused;
  }

  /** Whether the member still answers. What it sent during a pause is no proof of that. */
  async confirm(): Promise<boolean> {
    const isThere = await this.#ask({ type: "members" }, DIAL_MS).then(
      () => true,
      (error: ClusterError) => !error.retryable,
    );
    if (isThere) this.#silence.confirm();
    return isThere && this.#failure === undefined;
  }

  /** Whether calls or streams are in flight. */
  get hasCalls(): boolean {
    return this.#connection.awaited > 0;
  }

  /** Carries the chunks of a stream that this client serves. */
  lane(): Lane {
    return this.#connection.slot(Outbox).lane(this.#clock);
  }

  /** Sends a message that gets no answer. */
  send(message: Message): void {
    this.#connection.send(message);
  }

  #ask(message: Message, timeout: Millis): Promise<Message> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      const id = this.#drawId();
      const timer = this.#clock.setTimer(timeout, () => {
        this.#requests.delete(id);
        reject(
          new ClusterError(
            "TIMEOUT",
            `No answer to "${message.type}" in ${timeout} ms`,
            OUTCOME_UNKNOWN,
          ),
        );
        this.#settled();
      });
      this.#requests.set(id, (answer) => {
        this.#requests.delete(id);
        timer.cancel();
        if (!(answer instanceof ClusterError)) resolve(answer);
        else if (answer !== this.#failure) reject(answer);
        else reject(new ClusterError("UNREACHABLE", answer.message, OUTCOME_UNKNOWN));
      });
      this.#connection.send({ ...message, id });
    });
  }

  /**
   * Yields the response to a request, then every later message with its id. A slow reader gets
   * `OVERLOADED` instead of a gap.
   */
  async *stream(message: Message): AsyncGenerator<Message, void, void> {
    if (this.#failure !== undefined) throw this.#failure;
    const id = this.#drawId();
    let queue: Array<Message | ClusterError> = [];
    let wake: (() => void) | undefined;
    this.#requests.set(id, (next) => {
      queue.push(next);
      if (queue.length >= EVENTS_WAITING) {
        this.#requests.delete(id);
        const reason = `${EVENTS_WAITING} messages of "${message.type}" were not read in time`;
        queue.push(new ClusterError("OVERLOADED", reason));
      }
      wake?.();
    });
    try {
      this.#connection.send({ ...message, id });
      while (true) {
        if (queue.length === 0) await new Promise<void>((resolve) => wake = resolve);
        const batch = queue;
        queue = [];
        for (const next of batch) {
          if (next instanceof ClusterError) throw next;
          // Events that arrive meanwhile stay queued behind the member list that they change.
          yield await wholeAnswer(
            next,
            (after) => this.#ask({ type: "members", after }, CALL_TIMEOUT_MS),
          );
        }
      }
    } finally {
      this.#requests.delete(id);
      this.#settled();
    }
  }

  /**
   * Stops using this member after a failover. Application calls continue, since they would not be
   * retried; the connection closes after the last one.
   */
  leave(): void {
    const reason = `Switched from ${this.node.name} to another member`;
    this.#failure ??= new ClusterError("UNREACHABLE", reason);
    this.#failRequests();
    this.#calls.failSystemCalls(this.#connection, reason);
    this.#hearBye();
  }

  /** Starts no more calls, and closes the connection after the last response. */
  finish(): void {
    this.#hearBye();
  }

  /** Closes the connection gracefully. */
  async close(): Promise<void> {
    this.#connection.close("done");
    await this.closed;
  }

  /** Closes the connection gracefully. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** A call's `carried` applies to its reply and its chunks. */
  #carrierOf(connection: Connection): Carrier {
    const carries = (type: string): boolean => type === "reply" || type === "chunk";
    return {
      carries,
      carried: (head) => carries(head.type) ? this.#calls.carried(head, connection) : undefined,
    };
  }

  #drawId(): number {
    return this.#connection.slot(OutgoingCalls).sent.draw();
  }

  #receive(message: Message): void {
    if (this.intercept?.(message) === true) return;
    if (message.type === "ping") return void this.#connection.send({ type: "pong" });
    if (message.type === "bye") return this.#hearBye();
    const id = message["id"];
    if (!isInteger(id)) {
      if (message.type === "error") this.#failure ??= ClusterError.from(message);
      return;
    }
    if (message.type !== "reply" && HANDLER_MESSAGES.includes(message.type)) {
      return this.#calls.receiveStream(this.#connection, message);
    }
    const take = this.#requests.get(id);
    if (take === undefined) return this.#calls.receive(this.#connection, message);
    take(message.type === "error" ? ClusterError.from(message) : message);
    if (!this.#requests.has(id)) this.#settled();
  }

  /** Starts a graceful close: this side disconnects once all responses have arrived. */
  #hearBye(): void {
    this.#connection.isClosing = true;
    this.#connection.settled = () => this.#settled();
    this.#settled();
  }

  #settled(): void {
    const { isClosing, awaited } = this.#connection;
    if (isClosing && awaited + this.#requests.size === 0) {
      this.#connection.close("no more requests");
    }
  }

  /** Fails everything at once, without waiting for the silent member's connection to close. */
  #giveUp(seconds: number): void {
    this.wasSilent = true;
    this.#failure ??= new ClusterError(
      "UNREACHABLE",
      `${this.node.name} (${this.node.address}) has been silent for ${seconds} s: it is ` +
        "overloaded, hung or unreachable; try another member with --clusterip",
    );
    this.#fail({ kind: "timeout", message: `silent for ${seconds} s` });
    this.#connection.close("silent");
  }

  #end(failure: LinkFailure): void {
    this.#silence.stop();
    this.#failure ??= new ClusterError(
      "UNREACHABLE",
      `The connection to ${this.node.name} closed: ${failure.message}`,
    );
    this.#fail(failure);
    this.#calls.stop();
  }

  #fail(failure: LinkFailure): void {
    this.#calls.closed(this.#connection, failure);
    this.#failRequests();
  }

  #failRequests(): void {
    const error = this.#failure as ClusterError;
    for (const take of this.#requests.values()) take(error);
  }
}

function noMember(tried: readonly FailedDial[]): ClusterError {
  const each = tried.map(({ address, failure }) =>
    `${formatAddress(address)} (${failure.message})`
  );
  if (tried.every(({ failure }) => failure.kind === "unpermitted")) {
    return new ClusterError("NOT_PERMITTED", `Cannot connect to ${each.join(", ")}`);
  }
  return new ClusterError(
    "NO_CLUSTER",
    `No member answers at ${each.join(", ")}; specify a running one with --clusterip HOST:PORT`,
    {
      details: {
        tried: tried.map(({ address, failure }) => ({
          address: formatAddress(address),
          reason: failure.message,
          kind: failure.kind,
        })),
      },
    },
  );
}

/** The failure kinds of a connection that the peer accepted and then dropped. */
const HUNG_UP: ReadonlySet<unknown> = new Set(["closed", "reset"]);

/**
 * Whether an address accepted the connection and closed it without a response. A secured member
 * does that when too many clients connect at once, so a retry may succeed.
 */
export function isHungUp({ code, details }: ClusterError): boolean {
  const tried = details?.["tried"];
  return code === "NO_CLUSTER" && Array.isArray(tried) &&
    tried.some((dial) => isJsonObject(dial) && HUNG_UP.has(dial["kind"]));
}

/** The error to report if a node refused the connection, which says more than `NO_CLUSTER`. */
function strangerAmong(
  tried: readonly FailedDial[],
  meant: ClusterId | undefined,
): ClusterError | undefined {
  const said = (code: string) => tried.find(({ refusal }) => refusal?.code === code);
  const stranger = said("OTHER_CLUSTER");
  if (stranger === undefined) return said("NOT_A_MEMBER")?.refusal ?? barredBy(tried);
  return new ClusterError(
    "OTHER_CLUSTER",
    `The cluster at ${formatAddress(stranger.address)} is no longer ${meant}, so this client's ` +
      "locks, leases and revisions are invalid; restart the client to use the new cluster",
  );
}

/** A member's access or quorum refusal, prefixed with its address. */
function barredBy(tried: readonly FailedDial[]): ClusterError | undefined {
  const barred = tried.find(({ refusal }) => ACCESS_CODES.has(refusal?.code ?? "")) ??
    tried.find(({ refusal }) => refusal?.code === "NO_QUORUM");
  if (barred?.refusal === undefined) return undefined;
  const { code, message, retryable, details } = barred.refusal;
  const text = `${formatAddress(barred.address)}: ${message}`;
  return ClusterError.from({ code, message: text, retryable, details });
}

/**
 * Completes a paginated member list. `more` fetches the page after a cursor.
 *
 * @throws {ClusterError} `BAD_MESSAGE` if the cursor does not advance or the list is too long.
 */
export async function wholeAnswer(
  first: Message,
  more: (after: string) => Promise<Message>,
): Promise<Message> {
  const { next, members, ...rest } = first;
  if (!isNonEmptyString(next, 64) || !Array.isArray(members)) return first;
  const all: unknown[] = [...members];
  for (let after: string | undefined = next; after !== undefined;) {
    const page = await more(after);
    if (Array.isArray(page["members"])) { for (const member of page["members"]) all.push(member); }
    const following = isNonEmptyString(page["next"], 64) ? page["next"] : undefined;
    if (all.length > 2 * MEMBERS_MAX || (following !== undefined && following <= after)) {
      throw new ClusterError("BAD_MESSAGE", "The member list has too many pages");
    }
    after = following;
  }
  return { ...rest, members: all };
}
