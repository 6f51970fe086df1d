import type { Client } from "../client/mod.ts";
import { CALL_TIMEOUT_MS, type Clock, ClusterError, type Millis, type Timer } from "../core/mod.ts";
import { HTTP_SPARE_TOKENS, HTTP_TOKENS, TOKEN_IDLE_MS } from "./limits.ts";
import type { SurveyAccess } from "../client/surveys/mod.ts";

/** Connects to the node itself, with that token; `undefined`: without one. */
export type ConnectAs = (token: string | undefined) => Promise<Client>;

interface PooledClient {
  readonly client: Promise<Client>;
  /** Once it is connected. */
  connected: Client | undefined;
  /** Requests that it is used for now. */
  requests: number;
  /** When the last of them ended. */
  usedAt: Millis;
}

/**
 * Links to the node itself, one for each token that requests show. A request so is a program's like
 * any other: the node judges what its token may do, and there is no other way in from here.
 */
export class ClientPool {
  readonly #clock: Clock;
  readonly #connect: ConnectAs;
  readonly #isWatched: (client: Client) => boolean;
  readonly #check: (token: string) => Promise<void>;
  /** By token; the one that was used last is the last. */
  readonly #clients = new Map<string | undefined, PooledClient>();
  #timer: Timer | undefined;
  #isStopped = false;

  /**
   * Connects when the first request comes.
   *
   * @param isWatched whether streams go over a link: it is not idle then.
   * @param check rejects with why a token is worth nothing: such a one opens no link, and takes the
   * place of none.
   */
  constructor(
    clock: Clock,
    connect: ConnectAs,
    isWatched: (client: Client) => boolean,
    check: (token: string) => Promise<void>,
  ) {
    this.#clock = clock;
    this.#check = check;
    this.#connect = connect;
    this.#isWatched = isWatched;
  }

  /**
   * Does something with the link of a token. The link stays open until that has ended.
   *
   * @param mayWait whether the work may keep the link busy for long: it gets no spare link then.
   * @throws {ClusterError} why the node does not take the token; `OVERLOADED` when too many others
   * are in use.
   */
  async use<Result>(
    token: string | undefined,
    work: (client: Client) => Result | Promise<Result>,
    mayWait = true,
  ): Promise<Result> {
    if (token !== undefined && !this.#clients.has(token)) await this.#check(token);
    if (this.#isStopped) throw new ClusterError("SHUTTING_DOWN", "The node has left the cluster");
    this.#makeRoom(token, HTTP_TOKENS + (mayWait ? 0 : HTTP_SPARE_TOKENS));
    const pooled = this.#clients.get(token) ?? this.#open(token);
    this.#clients.delete(token);
    this.#clients.set(token, pooled);
    pooled.requests++;
    try {
      return await work(await pooled.client);
    } finally {
      pooled.requests--;
      pooled.usedAt = this.#clock.now();
    }
  }

  /**
   * The link of a token, if it is open: for what needs no answer of the node. That does not count
   * as use, which would keep it open.
   */
  linked(token: string | undefined): Client | undefined {
    return this.#clients.get(token)?.connected;
  }

  /** Closes all links, and opens no more. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const token of [...this.#clients.keys()]) this.#close(token);
  }

  #open(token: string | undefined): PooledClient {
    const client = this.#connect(token);
    const usedAt = this.#clock.now();
    const pooled: PooledClient = { client, connected: undefined, requests: 0, usedAt };
    const forget = () => {
      if (this.#clients.get(token) === pooled) this.#clients.delete(token);
    };
    void client.then((connected) => {
      pooled.connected = connected;
      return connected.closed.then(forget);
    }, forget);
    this.#timer ??= this.#clock.setTimer(TOKEN_IDLE_MS, () => this.#closeIdle());
    return pooled;
  }

  /** Lets a token become busy. A new one replaces the link that was idle for longest, if any. */
  #makeRoom(token: string | undefined, mostBusy: number): void {
    if (this.#clients.size < HTTP_TOKENS) return;
    const own = this.#clients.get(token);
    if (own !== undefined && this.#isBusy(own)) return;
    const idle = [...this.#clients].filter(([, pooled]) => !this.#isBusy(pooled));
    if (this.#clients.size - idle.length >= mostBusy) {
      throw new ClusterError("OVERLOADED", `${mostBusy} tokens are already in use`);
    }
    if (own === undefined && idle[0] !== undefined) this.#close(idle[0][0]);
  }

  #isBusy({ connected, requests }: PooledClient): boolean {
    return requests > 0 ||
      (connected !== undefined && (connected.hasCalls || this.#isWatched(connected)));
  }

  #closeIdle(): void {
    const idleSince = this.#clock.now() - TOKEN_IDLE_MS;
    for (const [token, pooled] of [...this.#clients]) {
      if (pooled.usedAt <= idleSince && !this.#isBusy(pooled)) this.#close(token);
    }
    this.#timer = this.#clients.size === 0
      ? undefined
      : this.#clock.setTimer(TOKEN_IDLE_MS, () => this.#closeIdle());
  }

  #close(token: string | undefined): void {
    const pooled = this.#clients.get(token);
    this.#clients.delete(token);
    void pooled?.client.then((client) => client.close(), () => {});
  }
}

/** Who sent a request, as the node knows it by the token that was shown. */
export interface Caller extends SurveyAccess {
  /** A link to the node that may do what the token may. */
  readonly client: Client;
  /** The trace that the request belongs to, as it says itself. */
  readonly traceparent?: string | undefined;
}

/** A caller whose questions may take so long each. */
export function callerOf(
  client: Client,
  timeoutMs: Millis = CALL_TIMEOUT_MS,
  traceparent?: string,
): Caller {
  return {
    client,
    timeoutMs,
    traceparent,
    ask: async (message) => {
      const { type: _type, id: _id, ...answer } = await client.request(message, timeoutMs);
      return answer;
    },
  };
}
