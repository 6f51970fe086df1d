import type { Socket } from "node:net";
import { isJsonObject, type JsonObject, messageOf, type NodeId } from "../../core/mod.ts";
import type { PeerContact, PeerMember, StreamKind } from "../peer_plan.ts";
import { Dial } from "./dial.ts";
import {
  PEER_ANNOUNCEMENT_BYTES,
  PEER_DIALS,
  PEER_HEARTBEAT_MS,
  PEER_OPEN_MS,
  PEER_REASON_CHARACTERS,
  PEER_RESET_MS,
  PEER_SILENT_MS,
  PEER_STREAMS,
  PEER_TCP_RESET_MS,
} from "./limits.ts";
import { lineOf, readLine } from "./lines.ts";
import type { PeerTls } from "./peer_tls.ts";

const HEARTBEAT = lineOf({});
/** The errors of a connection that a firewall rejects, or that finds no listener. */
const REJECTED = /ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|EACCES|EPERM/;

/** What a stream is for. */
export interface Purpose {
  readonly kind: StreamKind;
  readonly program: string;
  /** The right that the peer needs for it. */
  readonly role: "servers" | "users";
}

/** What a link needs from its proxy. */
export interface LinkContext {
  readonly self: NodeId;
  readonly tls: PeerTls | undefined;
  /** Called when `ready` has changed. */
  changed(): void;
}

/** A stream that is being opened, or waits for its turn. */
interface Opening extends Purpose {
  readonly result: PromiseWithResolvers<Socket>;
  dial?: Dial;
  ageMs: number;
}

/** One peer with one certificate: the probes in both directions, and the streams. */
export class PeerLink {
  peer: PeerMember & PeerContact;
  /** The details of its ready programs, by `KIND PROGRAM`; `undefined` while it is unreachable. */
  ready: JsonObject | undefined;
  /** Why the last probe failed. */
  failure: string | undefined;
  readonly #context: LinkContext;
  readonly #streams = new Map<Socket, Purpose>();
  /** Oldest first. The first `PEER_DIALS` have a dial. */
  readonly #openings = new Set<Opening>();
  /** Our probe of the peer. */
  #probe: { readonly dial: Dial; socket?: Socket; silentMs: number } | undefined;
  /** The peer's probe of us, with the last announcement that it was sent. */
  #probed: { readonly socket: Socket; told?: string } | undefined;
  /** The time since either probe had a sign of life. */
  #silentMs = 0;
  #sinceHeartbeatMs = 0;

  /** Starts probing. */
  constructor(peer: PeerMember & PeerContact, context: LinkContext) {
    this.peer = peer;
    this.#context = context;
    void this.#runProbe();
  }

  /** Whether it has as many streams as it may. */
  get isFull(): boolean {
    return this.#streams.size + this.#openings.size >= PEER_STREAMS;
  }

  /** Opens a stream. */
  connect(purpose: Purpose): Promise<Socket> {
    const result = Promise.withResolvers<Socket>();
    this.#openings.add({ ...purpose, result, ageMs: 0 });
    this.#dialNext();
    return result.promise;
  }

  /** Tracks a stream until it closes. */
  add(socket: Socket, purpose: Purpose): void {
    this.#streams.set(socket, purpose);
    socket.once("close", () => this.#streams.delete(socket));
  }

  /** Accepts the peer's probe, in place of an earlier one. */
  acceptProbe(socket: Socket): void {
    this.#probed?.socket.destroy();
    this.#probed = { socket };
    this.#silentMs = 0;
    socket.on("data", () => this.#silentMs = 0).on("end", () => socket.destroy()).resume();
    socket.write(lineOf({}));
    void this.#runProbe();
  }

  /** Tells the peer what is ready here, unless it knows. The caller repeats this regularly. */
  announce(ready: JsonObject): void {
    const [probed, line] = [this.#probed, lineOf({ ready })];
    if (probed && probed.told !== line && send(probed.socket, line)) probed.told = line;
  }

  /** Sends heartbeats, and enforces the timeouts. */
  sweep(elapsedMs: number): void {
    const probe = this.#probe;
    if (probe !== undefined && (probe.silentMs += elapsedMs) >= PEER_SILENT_MS) {
      const cause = probe.dial.isConnecting ? ", so a firewall probably drops the packets" : "";
      probe.dial.destroy(new Error(`it does not answer${cause}`));
    }
    if ((this.#silentMs += elapsedMs) >= PEER_RESET_MS) {
      this.#probed?.socket.destroy();
      const isLost = this.#silentMs >= PEER_TCP_RESET_MS;
      this.reset("has gone silent", ({ kind }) => isLost || kind === "http");
    }
    for (const opening of this.#openings) opening.ageMs += elapsedMs;
    this.#giveUp("did not accept the connection in time", ({ ageMs }) => ageMs >= PEER_OPEN_MS);
    if ((this.#sinceHeartbeatMs += elapsedMs) < PEER_HEARTBEAT_MS) return;
    this.#sinceHeartbeatMs %= PEER_HEARTBEAT_MS;
    send(probe?.socket, HEARTBEAT);
    send(this.#probed?.socket, HEARTBEAT);
    void this.#runProbe();
  }

  /** Destroys the streams that `isMeant` selects, also those that are being opened. */
  reset(reason: string, isMeant: (purpose: Purpose) => boolean = () => true): void {
    this.#giveUp(reason, isMeant);
    for (const [socket, purpose] of this.#streams) {
      if (isMeant(purpose)) socket.destroy(this.#error(reason));
    }
  }

  /** Closes every connection. The link is not used afterwards. */
  close(reason: string): void {
    this.#probe?.dial.destroy(this.#error(reason));
    this.#probed?.socket.destroy();
    this.reset(reason);
  }

  #error(reason: string): Error {
    return Object.assign(new Error(`${this.peer.name} ${reason}`), { code: "ECONNRESET" });
  }

  #giveUp(reason: string, isMeant: (opening: Opening) => boolean): void {
    for (const opening of this.#openings.values().filter(isMeant)) {
      const error = this.#error(reason);
      this.#openings.delete(opening);
      opening.dial?.destroy(error);
      opening.result.reject(error);
    }
  }

  #dialNext(): void {
    const { self: from, tls } = this.#context;
    for (const opening of this.#openings.values().take(PEER_DIALS)) {
      if (opening.dial !== undefined) continue;
      const { kind, program, role, result } = opening;
      opening.dial = new Dial(this.peer, tls, { from, to: this.peer.id, kind, program });
      opening.dial.opened.then((socket) => {
        if (socket.destroyed) return result.reject(this.#error("closed the connection"));
        this.add(socket, { kind, program, role });
        result.resolve(socket);
      }, result.reject).finally(() => {
        this.#openings.delete(opening);
        this.#dialNext();
      });
    }
  }

  /** Follows the peer's announcements until that fails, unless a probe does so already. */
  async #runProbe(): Promise<void> {
    if (this.#probe !== undefined) return;
    const { self: from, tls, changed } = this.#context;
    const dial = new Dial(this.peer, tls, { from, to: this.peer.id, kind: "probe" });
    this.#probe = { dial, silentMs: 0 };
    try {
      const socket = this.#probe.socket = await dial.opened;
      while (true) {
        const { ready } = await readLine(socket, PEER_ANNOUNCEMENT_BYTES);
        this.#silentMs = this.#probe.silentMs = 0;
        if (!isJsonObject(ready)) continue;
        [this.ready, this.failure] = [ready as JsonObject, undefined];
        changed();
      }
    } catch (error) {
      dial.destroy(error as Error);
      this.#probe = undefined;
      this.failure = REJECTED.test((error as { code?: string }).code ?? "")
        ? "the port is closed, or a firewall rejects the connection"
        : messageOf(error).slice(0, PEER_REASON_CHARACTERS);
      if (this.ready === undefined) return;
      this.ready = undefined;
      changed();
      this.#giveUp("is unreachable", () => true);
    }
  }
}

/** Writes unless the peer has stopped reading. */
function send(socket: Socket | undefined, line: string): boolean {
  if (!socket?.writable || socket.writableNeedDrain) return false;
  socket.write(line);
  return true;
}
