import {
  type Capability,
  type ClusterError,
  invariant,
  type Link,
  type LinkFailure,
  type LinkHandler,
  type Message,
  type Millis,
  type NodeId,
  type Rights,
  unsupported,
} from "../core/mod.ts";
import type { Channel } from "./handshake.ts";

/** Takes the messages and the end of a connection: the router of a node, or a client. */
export interface ConnectionHandler {
  /** A message came; `characters` is its length as text. */
  message(connection: Connection, message: Message, characters: number): void;
  /** The connection has closed. */
  closed(connection: Connection, failure: LinkFailure): void;
}

/** The other end of a connection. */
export interface Peer {
  /** Whether the other end is a member, or a program that is not. */
  role: "member" | "client";
  /** The member's id; `undefined` for clients. */
  node: NodeId | undefined;
  /** The member's name, for errors; absent for clients. */
  name?: string;
  /** What the link is for; `data` for clients. */
  channel: Channel;
  /** Whether this node opened the link. Only the side that did sends calls over a data link. */
  isDialled?: boolean;
  /** What a program may do that showed a token to a secured cluster. */
  rights?: Rights;
  /** The protocol extensions that it named in the handshake. Default: none. */
  capabilities?: readonly Capability[];
}

/** What a part keeps for one connection may count the answers that are still to come over it. */
export interface SlotState {
  /** Answers that this side waits for. Default: 0. */
  readonly awaited?: number;
  /** Answers that the other side waits for, or has not read yet. Default: 0. */
  readonly owed?: number;
}

/** The class of what a part keeps for each connection. It is the key of the part's slot, too. */
export type SlotClass<T extends object = object> = new (connection: Connection) => T;

/**
 * A link after its handshake: the other end is known, and parts keep their state of it in slots.
 *
 * A connection is closed in two steps, so that no answer is lost. One side sends `bye`
 * ({@linkcode Connection.sendBye}); from then on the other sends no more calls over it, waits for
 * the answers that it is owed, and closes it.
 */
export class Connection implements LinkHandler {
  /** The link that carries its messages. */
  readonly link: Link;
  /** The other end. */
  readonly peer: Readonly<Peer>;
  readonly #handler: ConnectionHandler;
  /** What each part keeps for this connection. */
  readonly #slots = new Map<SlotClass, SlotState>();
  /** Whether a message came since this was last set to `false`, as the watch for silence does. */
  hasReceived = true;
  /** Milliseconds without a message, as of the latest sweep of {@linkcode Connections}. */
  silentMs = 0;
  /** Bytes sent to a client as of that sweep. */
  sentBytes = 0;
  /** Milliseconds for which that number has not changed. */
  sendIdleMs = 0;
  /** Whether one side has sent `bye`: the end of the link is no sign of a crash then. */
  isClosing = false;
  /**
   * Parts call it when they wait for one answer less. It is set once the other side has sent `bye`,
   * and closes the connection after the last answer.
   */
  settled: (() => void) | undefined;
  /** When this side sent `bye`, on the node's clock; `-Infinity` before, or when nobody asks. */
  byeAt: Millis = -Infinity;
  #hasSentBye = false;
  #isClosedHere = false;
  /** Whether the link has closed. */
  isOver = false;
  /** Whether the other side understands `bye`: the programs of the tutorial do not. */
  knowsBye = true;
  /** In a client, the name of the member that it talks to. */
  memberName: string | undefined;
  /** Called, once each, when the connection has closed. */
  readonly onClosed: Array<() => void> = [];

  /** Takes over a link: from now on its messages go to the handler. */
  constructor(link: Link, peer: Peer, handler: ConnectionHandler) {
    this.link = link;
    this.peer = peer;
    this.#handler = handler;
    if (peer.role === "member" || peer.isDialled === true) link.trustNumbers?.();
    link.attach(this);
  }

  /**
   * What a part keeps for this connection. It is made when the part first asks for it.
   *
   * @param State the class of that state.
   */
  slot<T extends object>(State: SlotClass<T>): T {
    // Invariant: each slot holds an instance of the class that is its key.
    let state = this.#slots.get(State) as T | undefined;
    if (state === undefined) this.#slots.set(State, state = new State(this));
    return state;
  }

  /** Answers that this side waits for, over all parts. */
  get awaited(): number {
    let count = 0;
    for (const { awaited } of this.#slots.values()) if (awaited !== undefined) count += awaited;
    return count;
  }

  /** Answers that the other side waits for, over all parts. */
  get owed(): number {
    let count = 0;
    for (const { owed } of this.#slots.values()) if (owed !== undefined) count += owed;
    return count;
  }

  /**
   * The id of the member at the other end. Handlers of messages that only members may send can rely
   * on it.
   */
  get member(): NodeId {
    const { role, node } = this.peer;
    invariant(role === "member" && node !== undefined, "only members are asked for their id");
    return node;
  }

  /** Whether the other end named that protocol extension in the handshake. */
  supports(capability: Capability): boolean {
    return this.peer.capabilities?.includes(capability) === true;
  }

  /** `NOT_SUPPORTED`, naming the other end, if it lacks that protocol extension. */
  refusalOf(capability: Capability): ClusterError | undefined {
    if (this.supports(capability)) return undefined;
    const { name, node } = this.peer;
    const who = node === undefined ? "The client" : `Member ${name ?? this.memberName ?? node}`;
    return unsupported(capability, who);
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
   * Announces that this side is going to close the connection. Until it closes, what comes is still
   * read and answered. Only the first call has an effect.
   *
   * @param isLeaving whether the node leaves its cluster: then no call should come over another
   * link either, and clients are told, too.
   * @param now the time on the node's clock, for `byeAt`.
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

  /**
   * The other side has sent `bye`. If this side sends calls over the connection, it closes it once
   * the last of them is answered.
   */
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
