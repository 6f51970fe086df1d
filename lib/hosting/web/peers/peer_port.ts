import { createServer, type Server, type Socket } from "node:net";
import { type Address, type JsonObject, messageOf } from "../../../base/core/mod.ts";
import {
  PEER_HANDSHAKES,
  PEER_HEARTBEAT_MS,
  PEER_KEEPALIVE_MS,
  PEER_OPEN_MS,
  PEER_PREFACE_BYTES,
} from "./limits.ts";
import { readLine } from "./lines.ts";
import type { PeerTls } from "./peer_tls.ts";

/** Takes over a connection whose sender has yet to be checked. */
type Receiver = (socket: Socket, preface: JsonObject) => void;

/** Rejects unless the other end belongs to this user or root. */
export type CheckUser = (socket: Socket) => Promise<void>;

/** The proxy port. It owns each connection until its preface has arrived. */
export class PeerPort {
  /** Its number, which is 0 until a free one has been picked. */
  number: number;
  /** Why it does not listen. */
  failure: string | undefined;
  readonly #host: string;
  readonly #tls: PeerTls | undefined;
  readonly #receive: Receiver;
  readonly #checkUser: CheckUser | undefined;
  /** Oldest first. */
  readonly #pending = new Map<Socket, { readonly host: string; ageMs: number }>();
  #server: Server | undefined;
  #unboundMs = 0;

  constructor(
    { host, port }: Address,
    tls: PeerTls | undefined,
    receive: Receiver,
    checkUser?: CheckUser,
  ) {
    this.number = port;
    this.#host = host;
    this.#tls = tls;
    this.#receive = receive;
    this.#checkUser = checkUser;
  }

  /** Binds the port. After a failure, `sweep` tries again. */
  listen(): Promise<void> {
    const server = this.#server = createServer({ allowHalfOpen: true, pauseOnConnect: true });
    this.#unboundMs = 0;
    return new Promise((resolve) => {
      server.on("connection", (socket) => this.#accept(socket));
      server.on("error", (error: Error & { code?: string }) => {
        this.failure = error.code === "EADDRINUSE" ? "it is in use" : messageOf(error);
        if (this.#server === server) this.#server = undefined;
        server.close();
        resolve();
      });
      server.listen({ host: this.#host, port: this.number }, () => {
        this.number = (server.address() as { port: number }).port;
        this.failure = undefined;
        if (this.#server !== server) server.close();
        resolve();
      });
    });
  }

  /** Enforces the timeouts. */
  sweep(elapsedMs: number): void {
    for (const [socket, pending] of this.#pending) {
      pending.ageMs += elapsedMs;
      if (pending.ageMs >= PEER_OPEN_MS) socket.destroy();
    }
    if (this.#server !== undefined) return;
    this.#unboundMs += elapsedMs;
    if (this.#unboundMs >= PEER_HEARTBEAT_MS) void this.listen();
  }

  close(): void {
    this.#server?.close();
    this.#server = undefined;
    for (const socket of this.#pending.keys()) socket.destroy();
  }

  #accept(raw: Socket): void {
    const host = raw.on("error", () => {}).remoteAddress;
    if (host === undefined) return void raw.destroy();
    if (this.#pending.size >= PEER_HANDSHAKES) this.#makeRoom();
    raw.setNoDelay(true).setKeepAlive(true, PEER_KEEPALIVE_MS);
    const socket = this.#tls?.accept(raw) ?? raw;
    this.#pending.set(socket, { host, ageMs: 0 });
    readLine(socket, PEER_PREFACE_BYTES)
      .then((preface) => this.#checkUser?.(socket).then(() => preface) ?? preface)
      .finally(() => this.#pending.delete(socket))
      .then(
        (preface) => socket.destroyed || this.#receive(socket, preface),
        () => socket.destroy(),
      );
  }

  /** The address with the most connections loses its oldest, so that it locks no other out. */
  #makeRoom(): void {
    const [oldest] = Map.groupBy(this.#pending.keys(), (each) => this.#pending.get(each)?.host)
      .values().reduce((most, each) => each.length > most.length ? each : most);
    if (oldest !== undefined) this.#pending.delete(oldest.destroy());
  }
}
