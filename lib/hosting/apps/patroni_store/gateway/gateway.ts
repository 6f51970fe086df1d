/**
 * An HTTP server that looks like etcd's v3 JSON API to the Patroni processes on this member. It
 * authenticates each request as an application, and relays it to the master, which has the data.
 */
import { Buffer } from "node:buffer";
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { isJsonObject, type Json, type JsonObject, messageOf } from "../../../../base/core/mod.ts";
import {
  GATEWAY_APP_REQUESTS,
  GATEWAY_BODY_BYTES,
  GATEWAY_CONNECTIONS,
  GATEWAY_IDLE_MS,
} from "../limits.ts";
import { type GrpcStatus, STORE_METHODS, type StoreCall, StoreError } from "../mod.ts";
import { type CallMaster, relay, watch } from "./relay.ts";

const HOST = "127.0.0.1";
/** The etcd version that the gateway reports. From 3.4 on, Patroni uses the URL prefix `/v3`. */
const VERSION = { etcdserver: "3.4.0", etcdcluster: "3.4.0" };

const CODES: Record<GrpcStatus, { readonly grpc: number; readonly http: number }> = {
  InvalidArgument: { grpc: 3, http: 400 },
  NotFound: { grpc: 5, http: 404 },
  ResourceExhausted: { grpc: 8, http: 429 },
  OutOfRange: { grpc: 11, http: 400 },
  Unimplemented: { grpc: 12, http: 501 },
  Unavailable: { grpc: 14, http: 503 },
  Unauthenticated: { grpc: 16, http: 401 },
};

/** Serves all applications of a member on one loopback port. */
export class EtcdGateway {
  readonly #master: CallMaster;
  readonly #server: Server;
  /**
   * The HMAC key for passwords. It is not stored, so they are valid only until the node restarts.
   */
  readonly #key = randomBytes(32);
  readonly #inFlight = new Set<StoreCall>();

  private constructor(master: CallMaster, server: Server) {
    this.#master = master;
    this.#server = server;
    server.on("request", (request, response) => {
      this.#serve(request, response).catch((error) => refuse(response, error));
    });
    this.#server.maxConnections = GATEWAY_CONNECTIONS;
    // A failed accept must not stop the node.
    this.#server.on("error", () => {});
  }

  /** Listens on a free port. */
  static async start(master: CallMaster): Promise<EtcdGateway> {
    // Every member with `--deploys` preloads this file, and few need `node:http`.
    const { createServer } = await import("node:http");
    const gateway = new EtcdGateway(master, createServer({ keepAliveTimeout: GATEWAY_IDLE_MS }));
    await once(gateway.#server.listen(0, HOST), "listening");
    return gateway;
  }

  /** The address that the gateway listens on, as `HOST:PORT`. */
  get address(): string {
    return `${HOST}:${(this.#server.address() as AddressInfo).port}`;
  }

  /** An application's etcd password. Its user name is the application's name. */
  passwordOf(app: string): string {
    return createHmac("sha256", this.#key).update(app).digest("hex");
  }

  /** Closes the port and all connections. */
  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const disconnected = new AbortController();
    response.on("close", () => disconnected.abort());
    const route = `${request.method} ${request.url}`;
    switch (route) {
      case "GET /version":
        return send(response, 200, VERSION);
      case "POST /v3/cluster/member/list":
        return send(response, 200, { members: [{ clientURLs: [`http://${this.address}`] }] });
      case "POST /v3/auth/authenticate":
        return send(response, 200, { token: this.#tokenFor(await bodyOf(request)) });
    }
    const method = STORE_METHODS.find((each) => route === `POST /v3/${each}`);
    if (method === undefined) {
      throw new StoreError("Unimplemented", "Muster serves only the requests that Patroni sends");
    }
    const app = this.#appOf(request.headers.authorization);
    const call = { app, method, request: await bodyOf(request) as Json };
    using _ = this.#admit(call);
    const { signal } = disconnected;
    if (method !== "watch") return send(response, 200, await relay(this.#master, call, signal));
    response.setHeader("content-type", "application/json");
    for await (const result of watch(this.#master, call, signal)) {
      const hasRoom = response.write(`${JSON.stringify({ result })}\n`);
      if (!hasRoom) await once(response, "drain", { signal });
    }
    response.end();
  }

  /**
   * Counts a request toward its application's limit until the result is disposed. Throws at the
   * limit.
   */
  #admit(call: StoreCall): Disposable {
    const count = [...this.#inFlight].filter(({ app }) => app === call.app).length;
    if (count >= GATEWAY_APP_REQUESTS) {
      throw new StoreError("Unavailable", `${call.app} has ${count} requests in flight here`);
    }
    this.#inFlight.add(call);
    return { [Symbol.dispose]: () => void this.#inFlight.delete(call) };
  }

  #tokenFor({ name, password }: JsonObject): string {
    const isValid = typeof name === "string" && typeof password === "string" &&
      this.#isPasswordOf(name, password);
    if (isValid) return `${name}.${password}`;
    const reason = "etcdserver: authentication failed, invalid user ID or password";
    throw new StoreError("InvalidArgument", reason);
  }

  #appOf(token: string | undefined): string {
    if (!token) throw new StoreError("InvalidArgument", "etcdserver: user name is empty");
    const [app = "", password = ""] = token.split(".");
    if (this.#isPasswordOf(app, password)) return app;
    throw new StoreError("Unauthenticated", "etcdserver: invalid auth token");
  }

  #isPasswordOf(app: string, password: string): boolean {
    const given = Buffer.from(password);
    const expected = Buffer.from(this.passwordOf(app));
    return given.length === expected.length && timingSafeEqual(given, expected);
  }
}

async function bodyOf(request: IncomingMessage): Promise<JsonObject> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  // The excess is read and discarded, so that the client gets the error instead of a reset.
  for await (const chunk of request) {
    bytes += chunk.length;
    if (bytes <= GATEWAY_BODY_BYTES) chunks.push(chunk);
  }
  if (bytes > GATEWAY_BODY_BYTES) {
    throw new StoreError("InvalidArgument", "etcdserver: request is too large");
  }
  const json = Buffer.concat(chunks).toString();
  const body = await Promise.try(() => JSON.parse(json)).catch(() => undefined);
  if (isJsonObject(body)) return body;
  throw new StoreError("InvalidArgument", "The body must be a JSON object");
}

function send(response: ServerResponse, status: number, body: JsonObject): void {
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
}

/**
 * Sends an error in etcd's format. Any failure of the cluster becomes `Unavailable`, because only
 * that status starts Patroni's `failsafe_mode`, which keeps the primary up while the store is down.
 */
function refuse(response: ServerResponse, error: unknown): void {
  const { grpc, http } = CODES[error instanceof StoreError ? error.status : "Unavailable"];
  const message = messageOf(error);
  if (!response.headersSent) return send(response, http, { error: message, message, code: grpc });
  response.end(`${JSON.stringify({ error: { grpc_code: grpc, http_code: http, message } })}\n`);
}
