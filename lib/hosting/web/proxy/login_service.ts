/** The client of a `forwardAuth` login service, which approves or denies each request to a site. */
import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { isIP, Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { type Address, messageOf } from "../../../base/core/mod.ts";
import { LOGIN_BODY_BYTES, LOGIN_REUSE_MS } from "../limits.ts";
import { repairTls } from "../transport/mod.ts";
import type { ForwardAuthPlan } from "../types.ts";
import { BodyBuffer } from "./body_buffer.ts";
import type {
  ResponseHead,
  ResponseListener,
  WorkerConnection,
  WorkerFailure,
} from "./message_types.ts";
import type { RelayServer } from "./relay_server.ts";
import { type Dial, Upstream } from "./upstream.ts";

/** URL hosts that may mean a *private port*: one that this member relays to a program's workers. */
const PRIVATE_HOSTS = ["127.0.0.1", "localhost"];

/** One route's login service. */
export class LoginService extends Upstream {
  override readonly reuseMs: number = LOGIN_REUSE_MS;
  readonly url: URL;
  readonly copyHeaders: readonly string[];
  /** A hash of the settings. Routes with the same one, on any member, can share an approval. */
  readonly policy: string;
  readonly #relayRoute: string | undefined;
  readonly #relays: Pick<RelayServer, "addressOf">;
  #isClosed = false;

  constructor(plan: ForwardAuthPlan, relays: Pick<RelayServer, "addressOf">) {
    const url = new URL(plan.url);
    super(Number(url.port) || (url.protocol === "https:" ? 443 : 80));
    this.url = url;
    this.copyHeaders = plan.copyHeaders ?? [];
    this.policy = hash("sha256", JSON.stringify([plan.url, this.copyHeaders, plan.relayRoute]));
    this.#relayRoute = plan.relayRoute;
    this.#relays = relays;
  }

  /** Like `Upstream.connect`, but throws if the service is behind a private port that is closed. */
  override connect(
    connected: (connection: WorkerConnection) => void,
    failed: (error: Error) => void,
  ): Dial {
    const host = this.url.hostname.replace(/^\[|\]$/g, "");
    let socket = new Socket().connect(this.#addressOf(host)).setNoDelay(true);
    let isOpening = true;
    const destroy = (): void => {
      isOpening = false;
      socket.destroy();
    };
    const fail = (error: Error): void => {
      if (!isOpening) return;
      destroy();
      failed(error);
    };
    const opened = (): void => {
      if (!isOpening) return;
      isOpening = false;
      connected(this.connectionOn(socket));
    };
    socket.on("error", fail).once("connect", () => {
      if (this.url.protocol === "http:" || !isOpening) return opened();
      socket = repairTls(connectTls({ socket, host, ...isIP(host) === 0 && { servername: host } }));
      socket.on("error", fail).once("secureConnect", opened)
        .once("end", () => fail(new Error("it closed the connection in the TLS handshake")));
    });
    return { destroy };
  }

  #addressOf(host: string): Address {
    const { port } = this;
    const route = this.#relayRoute;
    if (route === undefined && !PRIVATE_HOSTS.includes(host)) return { host, port };
    const relay = this.#relays.addressOf(route ?? port);
    if (relay !== undefined) return relay;
    // The host is a deployed program's name. It must not fall back to DNS, where others may own it.
    if (route !== undefined) throw new Error(`${host} has no relay on this member`);
    return { host, port };
  }

  override keep(connection: WorkerConnection): void {
    if (this.#isClosed) connection.destroy();
    else super.keep(connection);
  }

  /** Closes the idle connections, and each of the others after its answer. */
  close(): void {
    this.#isClosed = true;
    this.closeIdle();
  }
}

/** A login service's whole response. */
export interface LoginAnswer {
  readonly head: ResponseHead;
  readonly body: Buffer;
}

/** One GET to a login service. Its owner enforces the timeout. */
export class LoginCheck implements ResponseListener {
  readonly startedAt: number = performance.now();
  readonly #service: LoginService;
  readonly #headers: string[];
  readonly #done: (result: LoginAnswer | Error) => void;
  #attempt: Dial | undefined;
  #isReused = false;
  #isOver = false;
  #head: ResponseHead | undefined;
  readonly #body = new BodyBuffer(() => {});

  /** Sends the request. `done` is called later and at most once, and never after `cancel`. */
  constructor(
    service: LoginService,
    headers: string[],
    done: (result: LoginAnswer | Error) => void,
  ) {
    this.#service = service;
    this.#headers = headers;
    this.#done = done;
    service.inFlight++;
    const idle = service.takeIdle(this.startedAt, { isRepeatable: true });
    this.#isReused = idle !== undefined;
    if (idle === undefined) this.#connect();
    else this.#send(idle);
  }

  cancel(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#attempt?.destroy();
    this.#service.release();
  }

  #connect(): void {
    try {
      this.#attempt = this.#service.connect(
        (connection) => this.#send(connection),
        (error) => this.#finish(error),
      );
    } catch (error) {
      this.#failLater(error);
    }
  }

  #send(connection: WorkerConnection): void {
    const { pathname, search } = this.#service.url;
    this.#attempt = connection;
    connection.usedAt = performance.now();
    try {
      connection.request("GET", pathname + search, this.#headers, this);
      connection.end();
    } catch (error) {
      this.#failLater(error);
    }
  }

  #failLater(error: unknown): void {
    queueMicrotask(() => this.#finish(new Error(messageOf(error))));
  }

  #finish(result: LoginAnswer | Error): void {
    if (this.#isOver) return;
    this.cancel();
    this.#done(result);
  }

  onInformation(): void {}

  onWorkerDrained(): void {}

  onResponse(head: ResponseHead): void {
    this.#head = head;
  }

  onBody(bytes: Uint8Array): void {
    if (this.#body.length + bytes.length <= LOGIN_BODY_BYTES) this.#body.push(Buffer.from(bytes));
    else this.#finish(new Error(`its answer has over ${LOGIN_BODY_BYTES} bytes`));
  }

  onEnd(): void {
    // The connection is back in its pool.
    this.#attempt = undefined;
    const body = this.#body.take() ?? Buffer.alloc(0);
    this.#finish({ head: this.#head as ResponseHead, body });
  }

  onFailure(failure: WorkerFailure, reason: string): void {
    const mayHaveBeenIdle = this.#isReused && failure === "lost" && this.#head === undefined;
    if (!mayHaveBeenIdle) return this.#finish(new Error(reason));
    this.#isReused = false;
    this.#service.closeIdle();
    this.#connect();
  }
}
