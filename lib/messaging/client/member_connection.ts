import {
  type Address,
  type Clock,
  ClusterError,
  DIAL_MS,
  FIRST_DIAL_MS,
  formatAddress,
  type Millis,
  onAbort,
  parseAddress,
  type Ports,
  type Random,
  REDIAL_MS,
  retry,
  sleep,
} from "../../base/core/mod.ts";
import { readMembersView } from "../../base/wire/mod.ts";
import type { Client, ConnectBounds } from "./client.ts";
import { JOINING_MS, JOINING_RETRY_MS, KNOWN_MEMBERS } from "./limits.ts";
import type { PinnedCluster } from "./pinned_cluster.ts";
import { RedialBackoff } from "./redial_backoff.ts";

/** Is told when the member changes, so that it can reset what it has measured. */
interface ConnectionListener {
  connected(): void;
  dropped(): void;
}

/** Keeps a connection to one member of a cluster, and knows which address to try next. */
export class MemberConnection {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #cluster: PinnedCluster;
  readonly #listener: ConnectionListener;
  /** In the order in which to try them. Learned addresses fill it up to `KNOWN_MEMBERS`. */
  #addresses: Address[];
  #client: Client | undefined;
  #connecting: Promise<Client> | undefined;
  /** Former connections that still have application calls in flight. */
  readonly #left = new Set<Client>();
  readonly #onLost = new Set<() => void>();
  readonly #over = new AbortController();
  #isClosed = false;
  /** For a member to accept the connection. It is short, since other members are known. */
  #redialMs: Millis = REDIAL_MS;
  readonly #backoff: RedialBackoff;
  /** Why the last dial failed, and when the next may begin; `undefined` after a success. */
  #outage: { readonly error: unknown; readonly dialAt: Millis } | undefined;

  constructor(
    { clock, random }: Pick<Ports, "clock" | "random">,
    cluster: PinnedCluster,
    addresses: readonly Address[],
    listener: ConnectionListener,
  ) {
    this.#clock = clock;
    this.#random = random;
    this.#backoff = new RedialBackoff(random);
    this.#cluster = cluster;
    this.#addresses = [...addresses];
    this.#listener = listener;
  }

  /** The connection in use; `undefined` between two members. */
  get client(): Client | undefined {
    return this.#client;
  }

  /** Aborted by `stop`, to end the pauses between retries. */
  get stopped(): AbortSignal {
    return this.#over.signal;
  }

  /** Makes the first connection, and learns the other members' addresses. */
  async open(eachMs: Millis, bounds: ConnectBounds): Promise<void> {
    const since = this.#clock.now();
    const client = await this.#connect(eachMs, bounds);
    // A distant member would miss every shorter timeout, and it may be the only one.
    const neededMs = Math.ceil(2 * (this.#clock.now() - since));
    this.#redialMs = Math.min(FIRST_DIAL_MS, Math.max(REDIAL_MS, neededMs));
    await this.#learn(client);
  }

  /** Opens a connection that the caller closes. Members take turns. */
  async openSeparate(signal: AbortSignal): Promise<Client> {
    const bounds = patient(new RedialBackoff(this.#random), signal);
    const client = await this.#cluster.connect(this.#addresses, DIAL_MS, bounds);
    await this.#learn(client);
    this.#postpone(parseAddress(client.node.address));
    return client;
  }

  /** Calls `callback` when the connection in use breaks. Returns the function that unsubscribes. */
  onLost(callback: () => void): () => void {
    this.#onLost.add(callback);
    return () => void this.#onLost.delete(callback);
  }

  /** Drops the connection in use, and makes no other. */
  async stop(): Promise<void> {
    this.#isClosed = true;
    this.#over.abort();
    if (this.#client !== undefined) this.drop(this.#client);
    await this.#connecting?.then((client) => client.close(), () => {});
  }

  /** Closes the dropped connections, which fails their calls. */
  async closeFormer(): Promise<void> {
    await Promise.all([...this.#left].map((client) => client.close()));
  }

  /**
   * The connection in use, or else a new one to the next member that answers. All requests share
   * one attempt, which goes on if they give up.
   */
  connected(giveUpAt: Millis = Infinity, signal?: AbortSignal): Promise<Client> {
    if (this.#isClosed) throw closedError();
    if (this.#client?.wasPaused === false) return Promise.resolve(this.#client);
    // A caller that cannot wait for the next dial learns the cause while it still has time.
    if (this.#outage !== undefined && this.#outage.dialAt >= giveUpAt) {
      return Promise.reject(this.#outage.error);
    }
    const connecting = this.#connecting ??= this.#reconnect()
      .finally(() => this.#connecting = undefined);
    return new Promise((resolve, reject) => {
      const giveUp = (error: unknown) => {
        stopWaiting();
        reject(error);
      };
      const leftMs = Math.max(0, giveUpAt - this.#clock.now());
      const timer = leftMs === Infinity
        ? undefined
        : this.#clock.setTimer(leftMs, () => giveUp(this.#outage?.error ?? this.#noAnswer(leftMs)));
      const stopListening = onAbort(signal, () => {
        giveUp(new ClusterError("CANCELLED", "The caller gave up", { cause: signal?.reason }));
      });
      const stopWaiting = () => {
        timer?.cancel();
        stopListening();
      };
      connecting.then((client) => {
        stopWaiting();
        resolve(client);
      }, giveUp);
    });
  }

  #noAnswer(withinMs: Millis): ClusterError {
    const addresses = this.#addresses.map(formatAddress).join(", ");
    const message = `No member answered at ${addresses} within ${Math.round(withinMs)} ms`;
    return new ClusterError("TIMEOUT", message);
  }

  async #reconnect(): Promise<Client> {
    const clock = this.#clock;
    const { signal } = this.#over;
    const former = this.#client;
    if (former !== undefined) {
      if (await former.confirm() && former === this.#client) return former;
      this.drop(former);
    }
    const pauseMs = (this.#outage?.dialAt ?? 0) - clock.now();
    if (this.#outage !== undefined && pauseMs > 0) await sleep(clock, pauseMs, signal);
    try {
      const client = await this.#connect(this.#redialMs, patient(this.#backoff, signal));
      this.#outage = undefined;
      this.#backoff.reset();
      void this.#learn(client);
      return client;
    } catch (error) {
      if (this.#isClosed) throw closedError();
      this.#outage = { error, dialAt: clock.now() + this.#backoff.next() };
      throw error;
    }
  }

  /**
   * Connects to a member. If a node at a known address is joining or founding a cluster, it is
   * polled quickly: should that be a different cluster, this client's locks are already lost.
   */
  async #connect(eachMs: Millis, bounds: ConnectBounds): Promise<Client> {
    const clock = this.#clock;
    const connect = () => this.#cluster.connect(this.#addresses, eachMs, bounds);
    const client = await retry(clock, connect, {
      pauseMs: JOINING_RETRY_MS,
      giveUpAt: clock.now() + JOINING_MS,
      signals: [this.#over.signal, bounds.signal],
      shouldRetry: (error) =>
        this.#cluster.id !== undefined && error instanceof ClusterError &&
        error.code === "NOT_A_MEMBER",
    });
    if (this.#isClosed) await client.close();
    else this.#use(client);
    return client;
  }

  #use(client: Client): void {
    this.#client = client;
    this.#listener.connected();
    void client.closed.then(() => {
      if (this.#client !== client) return;
      this.drop(client);
      for (const lost of [...this.#onLost]) lost();
    });
  }

  async #learn(client: Client): Promise<void> {
    try {
      const answer = await client.request({ type: "members" }, REDIAL_MS);
      // Other members would refuse a program's token, and must not get to see it.
      if (answer["localToken"] === true) return;
      const live = readMembersView(answer).members.filter(({ state }) => state === "alive");
      const known = new Map(this.#addresses.map((address) => [formatAddress(address), address]));
      for (const { address } of live) {
        if (known.size < KNOWN_MEMBERS) known.set(address, parseAddress(address));
      }
      this.#addresses = [...known.values()];
    } catch {
      // Keep the addresses that are already known.
    }
  }

  #postpone(address: Address): void {
    const wanted = formatAddress(address);
    const isIt = (each: Address) => formatAddress(each) === wanted;
    this.#addresses = [
      ...this.#addresses.filter((each) => !isIt(each)),
      ...this.#addresses.filter(isIt),
    ];
  }

  /** Stops using a member. Application calls in flight on it continue. */
  drop(client: Client): void {
    if (this.#client !== client) return;
    this.#client = undefined;
    this.#postpone(parseAddress(client.node.address));
    this.#listener.dropped();
    this.#left.add(client);
    void client.closed.then(() => this.#left.delete(client));
    client.leave();
  }
}

/** A busy node queues handshakes, and giving one up wastes its work. Dials overlap meanwhile. */
function patient(backoff: RedialBackoff, signal: AbortSignal): ConnectBounds {
  return { patienceMs: FIRST_DIAL_MS, redialMs: () => backoff.next(), signal };
}

function closedError(): ClusterError {
  return new ClusterError("SHUTTING_DOWN", "The client is closed");
}
