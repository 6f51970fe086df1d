import {
  encodeMessage,
  ETCD_CALL_MS,
  ETCD_CODES,
  ETCD_CONNECT_MS,
  ETCD_SILENCE_MS,
  type EtcdCallOptions,
  type EtcdCalls,
  type EtcdClient,
  type EtcdEndpointView,
  EtcdError,
  type EtcdStream,
  type EtcdStreamHandler,
  type EtcdStreams,
  isEtcdRead,
  METHODS,
} from "../../etcd_protocol/mod.ts";
import { RequestLimiter } from "./request_limiter.ts";
import type { Connection, EtcdTls } from "./connection.ts";
import { Endpoint, type Purpose } from "./endpoint.ts";
import { MessageStream } from "./message_stream.ts";
import { askOnce, givenUp, type SingleCall } from "./single_call.ts";
import { systemCa } from "./system_ca.ts";

/** How to reach etcd. */
export interface EtcdClientOptions {
  /** Addresses, each `HOST:PORT`; at least one. */
  readonly endpoints: readonly string[];
  /** TLS settings. Default: no TLS. */
  readonly tls?: EtcdTls | undefined;
  /** The user to authenticate as. Default: none. */
  readonly user?: EtcdUser | undefined;
}

/** Codes after which another endpoint may do better. */
const ELSEWHERE: ReadonlySet<number> = new Set([
  ETCD_CODES.UNKNOWN,
  ETCD_CODES.DEADLINE_EXCEEDED,
  ETCD_CODES.INTERNAL,
  ETCD_CODES.UNAVAILABLE,
]);

/** Makes a stream fail when its endpoint loses the leader, instead of hanging. */
const NEEDS_LEADER = { hasleader: "true" };
const NOBODY: Readonly<Record<string, string>> = {};

/** An etcd client, using gRPC over HTTP/2. */
export class HttpEtcdClient implements EtcdClient {
  readonly #endpoints: readonly Endpoint[];
  readonly #credentials: Credentials | undefined;
  readonly #limiter = new RequestLimiter();
  readonly #streams = new Set<{ close(): void }>();
  /** The endpoint to try first: the last one that answered. */
  #first = 0;
  #isClosed = false;

  /** Connections are opened lazily. */
  constructor({ endpoints, tls, user }: EtcdClientOptions) {
    const trust = tls && { ...tls, ca: tls.ca ?? systemCa() };
    this.#endpoints = endpoints.map((address) => new Endpoint(address, trust));
    if (user !== undefined) this.#credentials = new Credentials(() => this.#authenticate(user));
  }

  async call<Name extends keyof EtcdCalls>(
    name: Name,
    request: EtcdCalls[Name]["request"],
    { signal, timeoutMs = ETCD_CALL_MS }: EtcdCallOptions = {},
  ): Promise<EtcdCalls[Name]["response"]> {
    if (this.#isClosed) throw closed();
    if (signal?.aborted) throw givenUp();
    const method = METHODS[name];
    const body = encodeMessage(method.request, request);
    const mayChange = !isEtcdRead(name, request);
    const slot = this.#limiter.acquire(body.length, timeoutMs, signal);
    if (slot !== undefined) await slot;
    try {
      return await this.#askInSlot({ method, body, mayChange, timeoutMs, signal }) as EtcdCalls[
        Name
      ]["response"];
    } finally {
      this.#limiter.release();
    }
  }

  open<Name extends keyof EtcdStreams>(
    name: Name,
    handler: EtcdStreamHandler<EtcdStreams[Name]["response"]>,
  ): EtcdStream<EtcdStreams[Name]["request"]> {
    const stream = new MessageStream<
      EtcdStreams[Name]["request"],
      EtcdStreams[Name]["response"]
    >(METHODS[name], handler, () => this.#streams.delete(stream));
    this.#streams.add(stream);
    this.#start(name, stream).catch((error) => stream.fail(error));
    return stream;
  }

  endpoints(): readonly EtcdEndpointView[] {
    return this.#endpoints.map(({ view }) => view);
  }

  async examine(): Promise<void> {
    const method = METHODS.status;
    const call: SingleCall = {
      ...{ method, body: encodeMessage(method.request, {}), mayChange: false },
      ...{ timeoutMs: ETCD_CONNECT_MS, signal: undefined },
    };
    await Promise.all(this.#endpoints.map(async (endpoint, index) => {
      try {
        const connection = await this.#reach(index, "calls", []);
        if (connection === undefined) return;
        const status = await ask(connection, call, this.#credentials);
        endpoint.tell(status as EtcdCalls["status"]["response"]);
      } catch (error) {
        const failure = at(endpoint, error);
        // A refusal still shows that the endpoint is up.
        if (!ELSEWHERE.has(failure.code)) endpoint.answer();
        else endpoint.fail(failure, failure.code === ETCD_CODES.DEADLINE_EXCEEDED);
      }
    }));
  }

  close(): void {
    this.#isClosed = true;
    for (const stream of [...this.#streams]) stream.close();
    this.#limiter.close(closed());
    for (const endpoint of this.#endpoints) endpoint.close(closed());
  }

  /** Tries each endpoint until one answers or may have applied the request. */
  async #askInSlot(
    call: SingleCall,
    credentials: Credentials | null | undefined = this.#credentials,
  ): Promise<object> {
    const failures: EtcdError[] = [];
    for (const index of this.#order()) {
      const endpoint = this.#endpoints[index] as Endpoint;
      const connection = await this.#reach(index, "calls", failures, call.signal);
      if (connection === undefined) continue;
      const sentAt = performance.now();
      try {
        const answer = await ask(connection, call, credentials);
        endpoint.stall.reset();
        endpoint.answer();
        this.#first = index;
        return answer;
      } catch (error) {
        const failure = at(endpoint, error);
        failures.push(failure);
        const { code } = failure;
        const isShort = code === ETCD_CODES.DEADLINE_EXCEEDED && call.timeoutMs < ETCD_SILENCE_MS;
        if (isShort && !endpoint.stall.isStalledAfter(sentAt, ETCD_SILENCE_MS)) throw failure;
        if (code === ETCD_CODES.DEADLINE_EXCEEDED || code === ETCD_CODES.INTERNAL) {
          endpoint.fail(failure, code === ETCD_CODES.DEADLINE_EXCEEDED);
        }
        if (!ELSEWHERE.has(code)) throw failure;
        this.#avoid(index);
        endpoint.moveOn(connection, failure);
        if (failure.sent) throw failure;
      }
    }
    throw allFailed(failures);
  }

  /** Returns a ready connection, or adds to `failures` and returns `undefined`. */
  async #reach(
    index: number,
    purpose: Purpose,
    failures: EtcdError[],
    signal?: AbortSignal,
  ): Promise<Connection | undefined> {
    const endpoint = this.#endpoints[index] as Endpoint;
    const connection = endpoint.connection(purpose);
    if (connection.isReady) return connection;
    try {
      await connection.whenReady(signal);
      return connection;
    } catch (error) {
      const failure = at(endpoint, error);
      if (failure.code === ETCD_CODES.CANCELLED) throw failure;
      failures.push(failure);
      this.#avoid(index);
      return undefined;
    }
  }

  /** Prefers the next endpoint, unless another is already preferred. */
  #avoid(index: number): void {
    if (this.#first === index) this.#first = (index + 1) % this.#endpoints.length;
  }

  async #authenticate(user: EtcdUser): Promise<string> {
    const method = METHODS.authenticate;
    const body = encodeMessage(method.request, user);
    const call = { method, body, mayChange: false, timeoutMs: ETCD_CALL_MS, signal: undefined };
    return (await this.#askInSlot(call, null) as EtcdCalls["authenticate"]["response"]).token;
  }

  /** Starts the stream on the first reachable endpoint. */
  async #start<Name extends keyof EtcdStreams>(
    name: Name,
    stream: MessageStream<EtcdStreams[Name]["request"], EtcdStreams[Name]["response"]>,
  ): Promise<void> {
    if (this.#isClosed) return;
    const failures: EtcdError[] = [];
    for (const index of this.#order()) {
      const connection = await this.#reach(index, name, failures);
      if (connection === undefined) continue;
      // etcd checks a stream's token only at the start and gives no clear error, so use a new one.
      const token = await this.#credentials?.renewed();
      const endpoint = this.#endpoints[index] as Endpoint;
      return stream.start(connection, { ...NEEDS_LEADER, ...token }, {
        heard: () => endpoint.answer(),
        failed: (error) => {
          this.#avoid(index);
          endpoint.moveOn(connection, error);
        },
      });
    }
    throw allFailed(failures);
  }

  /** The endpoints in the order to try, with failing ones last. */
  #order(): number[] {
    const { length } = this.#endpoints;
    const order = Array.from({ length }, (_, step) => (this.#first + step) % length);
    const isFailing = (index: number) => this.#endpoints[index]?.isFailing === true;
    return isFailing(this.#first)
      ? [...order.filter((index) => !isFailing(index)), ...order.filter(isFailing)]
      : order;
  }
}

async function ask(
  connection: Connection,
  call: SingleCall,
  credentials: Credentials | null | undefined,
): Promise<object> {
  if (!credentials) return await askOnce(connection, call, NOBODY);
  const token = credentials.headers();
  try {
    return await askOnce(connection, call, await token);
  } catch (error) {
    const isRefused = error instanceof EtcdError && error.code === ETCD_CODES.UNAUTHENTICATED;
    if (!isRefused || connection.isOver) throw error;
    // Tokens expire, and etcd forgets them on restart. The request was not applied.
    credentials.forget(token);
    return await askOnce(connection, call, await credentials.headers());
  }
}

/** Adds the endpoint's address to an error. */
function at({ address }: Endpoint, error: unknown): EtcdError {
  if (!(error instanceof EtcdError)) throw error;
  const { code, message, sent, answerBytes, cause } = error;
  return new EtcdError(code, message, { sent, answerBytes, endpoint: address, cause });
}

/** Combines the failures of all endpoints. */
function allFailed(failures: readonly EtcdError[]): EtcdError {
  const isRefused = failures.some(({ code }) => code === ETCD_CODES.UNAUTHENTICATED);
  const code = isRefused ? ETCD_CODES.UNAUTHENTICATED : ETCD_CODES.UNAVAILABLE;
  const each = failures.map(({ endpoint, message }) => `${endpoint}: ${message}`);
  return new EtcdError(code, `no endpoint of etcd answers (${each.join("; ")})`);
}

function closed(): EtcdError {
  return new EtcdError(ETCD_CODES.CANCELLED, "the client was closed");
}

/** A user of etcd. */
export interface EtcdUser {
  /** Its name. */
  readonly name: string;
  /** Its password. */
  readonly password: string;
}

/** Caches an etcd auth token, which all requests share. */
export class Credentials {
  readonly #fetch: () => Promise<string>;
  #token: Promise<Readonly<Record<string, string>>> | undefined;

  /** `fetch` requests a new token, without sending the old one. */
  constructor(fetch: () => Promise<string>) {
    this.#fetch = fetch;
  }

  headers(): Promise<Readonly<Record<string, string>>> {
    if (this.#token !== undefined) return this.#token;
    const token = this.#fetchHeaders();
    this.#token = token;
    token.catch(() => this.forget(token));
    return token;
  }

  /** The headers, with a new token. */
  renewed(): Promise<Readonly<Record<string, string>>> {
    this.#token = undefined;
    return this.headers();
  }

  /** Drops a rejected token, unless it was already replaced. */
  forget(token: Promise<Readonly<Record<string, string>>>): void {
    if (this.#token === token) this.#token = undefined;
  }

  async #fetchHeaders(): Promise<Readonly<Record<string, string>>> {
    try {
      return { token: await this.#fetch() };
    } catch (error) {
      // Authentication is disabled in etcd, which then takes no token.
      const isOpen = error instanceof EtcdError && error.code === ETCD_CODES.FAILED_PRECONDITION;
      if (isOpen) return {};
      throw error;
    }
  }
}
