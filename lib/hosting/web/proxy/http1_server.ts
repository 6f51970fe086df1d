import type { Buffer } from "node:buffer";
import { createServer, type IncomingMessage, type Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { PIPELINED_REQUESTS, REPORT_MS } from "../limits.ts";
import type { ClientConnection } from "./client_connection.ts";
import { Exchange, type ExchangeContext } from "./exchange.ts";
import { isUpgrade } from "./headers.ts";
import type { ListeningPort } from "./listening_port.ts";

/** The statuses for the parser's errors, other than 400. */
const REFUSALS: Readonly<Record<string, number>> = {
  HPE_HEADER_OVERFLOW: 431,
  ERR_HTTP_REQUEST_TIMEOUT: 408,
};

/** Parses HTTP/1 on the connections of any port, and admits the requests. It does not listen. */
export class Http1Server {
  readonly #context: ExchangeContext;
  readonly #http: Server;
  /** By the socket that carries HTTP. */
  readonly #clients = new WeakMap<Socket, readonly [ListeningPort, ClientConnection]>();

  constructor(context: ExchangeContext, maxHeaderSize: number) {
    this.#context = context;
    const options = {
      maxHeaderSize,
      insecureHTTPParser: false,
      requireHostHeader: false,
      headersTimeout: context.limits.headersMs,
      connectionsCheckingInterval: REPORT_MS,
      // The sweep enforces these two.
      requestTimeout: 0,
      keepAliveTimeout: 0,
      optimizeEmptyRequests: true,
      shouldUpgradeCallback: isUpgrade,
    };
    const admit = (request: IncomingMessage, response: ServerResponse) =>
      this.#admit(request, response);
    this.#http = createServer(options, admit).on("checkContinue", admit);
    this.#http.on(
      "upgrade",
      (request, socket, rest) => this.#upgrade(request, socket as Socket, rest),
    );
    this.#http.on("clientError", (error, socket) => this.#refuse(error, socket as Socket));
    // Headers beyond the default count would be dropped silently, `Content-Length` among them.
    this.#http.maxHeadersCount = 0;
    // This starts the enforcement of `headersTimeout`.
    this.#http.emit("listening");
    // Deno closes a connection after each response of a server that is not listening.
    Object.defineProperty(this.#http, "listening", { value: true });
  }

  /** Starts reading a client's requests from `carrier`. */
  serve(port: ListeningPort, client: ClientConnection, carrier: Socket): void {
    // Otherwise `flushHeaders` would encode header bytes above 127 as UTF-8.
    client.carrier = carrier.setDefaultEncoding("latin1");
    // `node:http` calls this after a connection's last response.
    carrier.destroySoon = () => client.close();
    this.#clients.set(carrier, [port, client]);
    this.#http.emit("connection", carrier);
  }

  /** Handles an error of the parser, or of the socket. */
  #refuse({ code = "" }: Error & { code?: string }, carrier: Socket): void {
    const status = REFUSALS[code] ?? (code.startsWith("HPE_") ? 400 : undefined);
    if (status === undefined || carrier.readableEnded) carrier.destroy();
    else this.#clients.get(carrier)?.[1].refuse(status);
  }

  #admit(request: IncomingMessage, response: ServerResponse, tunnel?: Socket): void {
    const [port, client] = this.#clients.get(request.socket) as [ListeningPort, ClientConnection];
    if (client.requests.length + client.discarded >= PIPELINED_REQUESTS) client.socket.destroy();
    const context = this.#context;
    if (client.isOpen) client.add(new Exchange(context, port, client, request, response, tunnel));
    else {
      client.discarded++;
      request.resume();
    }
  }

  /** `node:http` has let go of the socket, but the worker may still send an ordinary response. */
  #upgrade(request: IncomingMessage, socket: Socket, rest: Buffer): void {
    if (this.#clients.get(socket)?.[1].requests.length !== 0) return void socket.destroy();
    // Until the worker agrees, nothing that follows the request may reach it.
    socket.pause();
    if (rest.length > 0) socket.unshift(rest);
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    try {
      response.assignSocket(socket);
    } catch {
      // An earlier response that is not ours, such as a 417, still has the socket.
      return void socket.destroy();
    }
    response.on("finish", () => socket.destroySoon());
    socket.on("drain", () => response.emit("drain"));
    this.#admit(request, response, socket);
  }
}
