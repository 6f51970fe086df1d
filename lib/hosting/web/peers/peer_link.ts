import type { Socket } from "node:net";
import {
  firstWords,
  isJsonObject,
  type JsonObject,
  messageOf,
  type NodeId,
} from "../../../base/core/mod.ts";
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
import type { CheckUser } from "./peer_port.ts";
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
  readonly checkUser: CheckUser | undefined;
  /** Called when `ready` has changed. */
  changed(): void;
}

/** A stream that is being opened, or waits for its turn. */
interface Opening extends Purpose {
  readonly result: PromiseWithResolvers<Socket>;
  readonly isWanted: () => boolean;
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
  /**
   * Oldest first. The first `PEER_DIALS` of a kind have a dial: anybody can cause a burst of
   * requests, which must not keep programs from their databases.
   */
  readonly #openings = { http: new Set<Opening>(), tcp: new Set<Opening>() };
  /** Our probe of the peer. */
  #probe: { readonly dial: Dial; socket?: Socket; silentMs: number } | undefined;
  /** The peer's probe of us, with the last announcement that it was sent. */
  #probed: { readonly socket: Socket; told?: string } | undefined;
  /**
   * The time since our probe (`servers`) and the peer's (`users`) had a sign of life. Each speaks
   * only for the streams that were dialed the same way, since a firewall may cut one way alone.
   */
  readonly #silentMs = { servers: 0, users: 0 };
  #sinceHeartbeatMs = 0;

  /** Starts probing. */
  constructor(peer: PeerMember & PeerContact, context: LinkContext) {
    this.peer = peer;
    this.#context = context;
    void this.#runProbe();
  }

  /** Whether it has as many streams as it may. */
  get isFull(): boolean {
    const { http, tcp } = this.#openings;
    return this.#streams.size + http.size + tcp.size >= PEER_STREAMS;
  }

  /** Opens a stream, unless it is no longer wanted when its turn comes. */
  connect(purpose: Purpose, isWanted: () => boolean): Promise<Socket> {
    const result = Promise.withResolvers<Socket>();
    this.#openings[purpose.kind].add({ ...purpose, result, isWanted, ageMs: 0 });
    this.#dialNext(this.#openings[purpose.kind]);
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
    this.#silentMs.users = 0;
    socket.on("data", () => this.#silentMs.users = 0).on("end", () => socket.destroy()).resume();
    socket.write(lineOf({}));
    void this.#runProbe();
  }

  /** Tells the peer what is ready here, unless it knows. The caller repeats this regularly. */
  announce(ready: JsonObject): void {
    const probed = this.#probed;
    const line = lineOf({ ready });
    if (probed && probed.told !== line && send(probed.socket, line)) probed.told = line;
  }

  /** Sends heartbeats, and enforces the timeouts. */
  sweep(elapsedMs: number): void {
    const probe = this.#probe;
    if (probe !== undefined) probe.silentMs += elapsedMs;
    if (probe !== undefined && probe.silentMs >= PEER_SILENT_MS) {
      const cause = probe.dial.isConnecting ? ", so a firewall probably drops the packets" : "";
      probe.dial.destroy(new Error(`it does not answer${cause}`));
    }
    for (const role of ["servers", "users"] as const) {
      this.#silentMs[role] += elapsedMs;
      if (this.#silentMs[role] < PEER_RESET_MS) continue;
      if (role === "users") this.#probed?.socket.destroy();
      const isLost = this.#silentMs[role] >= PEER_TCP_RESET_MS;
      this.reset(
        "has gone silent",
        (each) => each.role === role && (isLost || each.kind === "http"),
      );
    }
    for (const opening of this.#allOpenings()) opening.ageMs += elapsedMs;
    this.#giveUp("did not accept the connection in time", ({ ageMs }) => ageMs >= PEER_OPEN_MS);
    this.#sinceHeartbeatMs += elapsedMs;
    if (this.#sinceHeartbeatMs < PEER_HEARTBEAT_MS) return;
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

  #allOpenings(): Opening[] {
    return [...this.#openings.http, ...this.#openings.tcp];
  }

  #giveUp(reason: string, isMeant: (opening: Opening) => boolean): void {
    for (const opening of this.#allOpenings().filter(isMeant)) {
      const error = this.#error(reason);
      this.#openings[opening.kind].delete(opening);
      opening.dial?.destroy(error);
      opening.result.reject(error);
    }
  }

  #dialNext(openings: Set<Opening>): void {
    const { self: from, tls } = this.#context;
    let place = 0;
    for (const opening of openings) {
      const { kind, program, role, result } = opening;
      if (opening.dial === undefined && !opening.isWanted()) {
        openings.delete(opening);
        result.reject(this.#error("is no longer needed"));
        continue;
      }
      place++;
      if (place > PEER_DIALS) return;
      if (opening.dial !== undefined) continue;
      opening.dial = new Dial(this.peer, tls, { from, to: this.peer.id, kind, program });
      opening.dial.opened.then((socket) => {
        if (socket.destroyed) return result.reject(this.#error("closed the connection"));
        this.add(socket, { kind, program, role });
        result.resolve(socket);
      }, result.reject).finally(() => {
        openings.delete(opening);
        this.#dialNext(openings);
      });
    }
  }

  /** Follows the peer's announcements until that fails, unless a probe does so already. */
  async #runProbe(): Promise<void> {
    if (this.#probe !== undefined) return;
    const { self: from, tls, checkUser, changed } = this.#context;
    const dial = new Dial(this.peer, tls, { from, to: this.peer.id, kind: "probe" });
    this.#probe = { dial, silentMs: 0 };
    try {
      const socket = this.#probe.socket = await dial.opened;
      // Streams are dialed only while a probe lasts.
      await checkUser?.(socket);
      while (true) {
        const { ready } = await readLine(socket, PEER_ANNOUNCEMENT_BYTES);
        this.#silentMs.servers = this.#probe.silentMs = 0;
        if (!isJsonObject(ready)) continue;
        this.ready = ready as JsonObject;
        this.failure = undefined;
        changed();
      }
    } catch (error) {
      dial.destroy(error as Error);
      this.#probe = undefined;
      this.failure = REJECTED.test((error as { code?: string }).code ?? "")
        ? "the port is closed, or a firewall rejects the connection"
        : firstWords(messageOf(error), PEER_REASON_CHARACTERS);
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
