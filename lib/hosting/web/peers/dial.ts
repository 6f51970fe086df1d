import { connect, type Socket } from "node:net";
import { type NodeId, parseAddress } from "../../../base/core/mod.ts";
import type { PeerContact, StreamKind } from "../peer_plan.ts";
import { PEER_KEEPALIVE_MS, PEER_PREFACE_BYTES, PEER_REASON_CHARACTERS } from "./limits.ts";
import { lineOf, readLine } from "./lines.ts";
import { type PeerTls, pinOf } from "./peer_tls.ts";
import { PeerRefusal } from "./types.ts";

/** The first line of a connection. Receivers ignore unknown fields, and refuse unknown kinds. */
export interface Preface {
  readonly from: NodeId;
  /** A member could name another's address and pin as its own. */
  readonly to: NodeId;
  readonly kind: StreamKind | "probe";
  readonly program?: string;
}

/** An outgoing connection. Its owner enforces the timeouts. */
export class Dial {
  /** Resolves once the peer has accepted the preface. */
  readonly opened: Promise<Socket>;
  #socket: Socket;

  constructor({ address, pin }: PeerContact, tls: PeerTls | undefined, preface: Preface) {
    this.#socket = connect({ ...parseAddress(address), allowHalfOpen: true }).on("error", () => {});
    this.opened = this.#open(pin, tls, preface).catch((error) => {
      this.#socket.destroy();
      throw error;
    });
  }

  /** Whether TCP has had no answer yet. */
  get isConnecting(): boolean {
    return this.#socket.connecting;
  }

  /** Closes the connection, whether or not it has opened. */
  destroy(error: Error): void {
    this.#socket.destroy(error);
  }

  async #open(pin: string | null, tls: PeerTls | undefined, preface: Preface): Promise<Socket> {
    await this.#next("connect");
    this.#socket.setNoDelay(true).setKeepAlive(true, PEER_KEEPALIVE_MS);
    if (tls !== undefined) {
      this.#socket = tls.dial(this.#socket);
      await this.#next("secureConnect");
    }
    if (pinOf(this.#socket) !== pin) throw new Error("another server answers there");
    this.#socket.write(lineOf(preface));
    const { refused } = await readLine(this.#socket, PEER_PREFACE_BYTES);
    if (refused === undefined) return this.#socket;
    const reason = typeof refused === "string" ? refused : "it refused";
    throw new PeerRefusal(reason.slice(0, PEER_REASON_CHARACTERS).replace(/\p{C}/gu, " "));
  }

  #next(event: string): Promise<void> {
    const socket = this.#socket;
    return new Promise((resolve, reject) => {
      const closed = (): void => reject(socket.errored ?? new Error("it closed the connection"));
      socket.once("close", closed).once(event, () => {
        socket.off("close", closed);
        resolve();
      });
    });
  }
}
