import {
  type Capability,
  type Carrier,
  invariant,
  type Link,
  type LinkFailure,
  type LinkHandler,
  type Message,
  type Millis,
  type NodeId,
  type Rights,
} from "../core/mod.ts";
import type { Channel } from "./handshake.ts";

/** Receives a connection's messages and its end: a node's router, or a client. */
export interface ConnectionHandler {
  /** Says which large values of a new connection's messages stay encoded. Default: none. */
  carrierOf?(connection: Connection): Carrier;
  /** A message arrived; `characters` is its encoded length. */
  message(connection: Connection, message: Message, characters: number): void;
  /** The connection has closed. */
  closed(connection: Connection, failure: LinkFailure): void;
}

/** The other end of a connection. */
export interface Peer {
  /** Whether the peer is a member or a client. */
  role: "member" | "client";
  /** The member's id; `undefined` for clients. */
  node: NodeId | undefined;
  /** The member's name, for errors; absent for clients. */
  name?: string;
  /** What the link is for; `data` for clients. */
  channel: Channel;
  /** Whether this node opened the link. Only the side that did sends calls over a data link. */
  isDialled?: boolean;
  /** The permissions of a client that presented a token. */
  rights?: Rights;
  /** The optional features that a client named in its hello. Default: none. */
  capabilities?: readonly Capability[];
}

/** A part's per-connection state, which may count outstanding replies. */
export interface SlotState {
  /** Replies that this side waits for. Default: 0. */
  readonly awaited?: number;
  /** Replies that the peer waits for, or has not read yet. Default: 0. */
  readonly owed?: number;
}

/** The class of a part's per-connection state, which is also its slot's key. */
export type SlotClass<T extends object = object> = new (connection: Connection) => T;

/**
 * A link after its handshake, with a known peer and a slot of state for each part.
 *
 * It closes in two steps, so that no reply is lost. One side sends `bye`
 * ({@linkcode Connection.sendBye}); the other stops calling, waits for its replies, and closes.
 */
export class Connection implements LinkHandler {
  /** The link that carries its messages. */
  readonly link: Link;
  /** The other end. */
  readonly peer: Readonly<Peer>;
  /** See `LinkHandler.carrier`. */
  readonly carrier: Carrier | undefined;
  readonly #handler: ConnectionHandler;
  readonly #slots = new Map<SlotClass, SlotState>();
  /** Whether a message has arrived since the idle sweep last cleared this. */
  hasReceived = true;
  /** Milliseconds without a message, as of the latest sweep of {@linkcode Connections}. */
  silentMs = 0;
  /** Bytes sent to a client as of that sweep. */
  sentBytes = 0;
  /** Milliseconds for which that number has not changed. */
  sendIdleMs = 0;
  /** Whether either side has sent `bye`, so that a close does not indicate a crash. */
  isClosing = false;
  /** Parts call this after each reply. Once the peer has sent `bye`, it closes after the last. */
  settled: (() => void) | undefined;
  /** When this side sent `bye`; `-Infinity` if it has not, or gave no time. */
  byeAt: Millis = -Infinity;
  #hasSentBye = false;
  #isClosedHere = false;
  /** Whether the link has closed. */
  isOver = false;
  /** Whether the peer understands `bye`. The tutorial's programs do not. */
  knowsBye = true;
  /** Called, once each, when the connection has closed. */
  readonly onClosed: Array<() => void> = [];

  /** Takes over a link: from now on its messages go to the handler. */
  constructor(link: Link, peer: Peer, handler: ConnectionHandler) {
    this.link = link;
    this.peer = peer;
    this.#handler = handler;
    this.carrier = handler.carrierOf?.(this);
    if (peer.role === "member" || peer.isDialled === true) link.trustNumbers?.();
    if (peer.role === "client" && peer.isDialled === true) link.parseAtOnce?.();
    link.attach(this);
  }

  /** A part's state for this connection, created on first use. */
  slot<T extends object>(State: SlotClass<T>): T {
    // Invariant: each slot holds an instance of the class that is its key.
    let state = this.#slots.get(State) as T | undefined;
    if (state === undefined) this.#slots.set(State, state = new State(this));
    return state;
  }

  /** Replies that this side waits for, over all parts. */
  get awaited(): number {
    let count = 0;
    for (const { awaited } of this.#slots.values()) if (awaited !== undefined) count += awaited;
    return count;
  }

  /** Replies that the peer waits for, over all parts. */
  get owed(): number {
    let count = 0;
    for (const { owed } of this.#slots.values()) if (owed !== undefined) count += owed;
    return count;
  }

  /** The peer's node id. Only for handlers of messages that are restricted to members. */
  get member(): NodeId {
    const { role, node } = this.peer;
    invariant(role === "member" && node !== undefined, "only members are asked for their id");
    return node;
  }

  /** Whether the other end has an optional feature. Every node does. */
  supports(capability: Capability): boolean {
    return this.peer.node !== undefined || this.peer.capabilities?.includes(capability) === true;
  }

  message(message: Message, characters = 0): void {
    this.hasReceived = true;
    this.#handler.message(this, message, characters);
  }

  /** A client's pings wait behind its upload, so it would take this node for silent. */
  slowFrame(): void {
    const { role, isDialled } = this.peer;
    // Muster's libraries name this capability. A hand-written client may not expect the message.
    if (role === "client" && isDialled !== true && this.supports("streams")) {
      this.send({ type: "pong" });
    }
  }

  closed(failure: LinkFailure): void {
    this.isOver = true;
    this.#handler.closed(this, failure);
    for (const callback of this.onClosed.splice(0)) callback();
  }

  /** Sends one message; see `Link.send`. */
  send(message: Message): boolean {
    return this.link.send(message);
  }

  /**
   * Announces that the connection will close. Until then, requests are still answered. Only the
   * first call has an effect.
   *
   * @param isLeaving the node is leaving its cluster, so the peer should not call over another link
   * either. Clients are notified too.
   */
  sendBye(reason: string, isLeaving = false, now = -Infinity): void {
    if (this.#hasSentBye || this.isOver) return;
    this.#hasSentBye = true;
    this.byeAt = now;
    this.isClosing = true;
    if (this.peer.role === "member" || (isLeaving && this.knowsBye)) {
      this.link.send({ type: "bye", reason, ...(isLeaving ? { leaving: true } : {}) });
    }
  }

  /** Handles the peer's `bye`. The calling side of a data link closes it after the last reply. */
  receiveBye(reason: string): void {
    this.isClosing = true;
    if (this.peer.isDialled !== true || this.peer.channel !== "data") return;
    this.settled = () => {
      if (this.awaited === 0) this.close(reason);
    };
    this.settled();
  }

  /** Closes the connection at once, after a `bye` that gives the reason. */
  close(reason: string): void {
    if (this.#isClosedHere) return;
    this.#isClosedHere = true;
    this.sendBye(reason);
    this.link.close(reason);
  }
}
