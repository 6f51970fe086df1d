import {
  CALLS_WAITING,
  type Clock,
  ClusterError,
  type ClusterId,
  DIAL_MS,
  DRAIN_MS,
  type LinkFailure,
  type Message,
  type Millis,
  NO_NEEDS,
  type NodeId,
  type Ports,
  Signal,
  type UnreachableKind,
} from "../core/mod.ts";
import {
  CONTROL_QUEUE_MESSAGES,
  JOINING_REDIAL_MS,
  LATE_WELCOME_MS,
  LINKED_MEMBERS,
} from "./limits.ts";
import type { Connections } from "./connections.ts";
import { type Channel, helloMessage } from "./handshake.ts";
import type { LocalIdentity } from "./local_identity.ts";
import type { RateLimitedWarnings } from "./link_warnings.ts";
import { MemberDialer } from "./member_dialer.ts";
import { unreachable } from "./unreachable.ts";
import type { Connection } from "./connection.ts";
import { firstOpen, MemberLinks } from "./member_links.ts";
import type { Messages } from "./router.ts";
import type { UnreachableAddress } from "./occupants.ts";

/** Looks members up for the pool. The part that knows the members implements it. */
export interface AddressBook {
  /** A member's address; `undefined` for an unknown id. */
  addressOf(node: NodeId): string | undefined;
  /** Whether a member left gracefully, so that a new node at its address need not rejoin. */
  hasLeftInOrder(node: NodeId): boolean;
  /** Whether a member is dead or has left, so that messages to it are not urgent. */
  isGone(node: NodeId): boolean;
}

/**
 * The control and data links to other members, dialled on first use.
 *
 * Each side opens its own data link for its calls. On a shared one, both could stop reading under
 * back-pressure and deadlock. Control links serve both sides; after a simultaneous dial both are
 * read and the first is written to. Beyond `LINKED_MEMBERS`, the least recently used links without
 * calls in flight are closed.
 */
export class PeerPool {
  /** The part's name. */
  readonly name = "peers";
  /** `bye` announces that the peer will close a link. */
  readonly messages: Messages = {
    "bye": {
      from: "anyone",
      needs: NO_NEEDS,
      receive: (connection, message) => {
        if (message["leaving"] === true) this.#noteLeaving(connection);
        connection.receiveBye("the other side said good-bye");
      },
    },
  };
  /** There is a control link to a member that had none. */
  readonly onLinkMade: Signal<[node: NodeId]> = new Signal();
  /** The last control link to a member broke without a `bye`. */
  readonly onLinkBroken: Signal<[node: NodeId, kind: "reset" | "closed"]> = new Signal();
  /** A member was dialled and not reached. */
  readonly onUnreachable: Signal<[node: NodeId, kind: UnreachableKind]> = new Signal();
  /** A node of another cluster answered at a member's address; `cluster` if it said which. */
  readonly onOtherCluster: Signal<
    [node: NodeId, address: string, cluster: ClusterId | undefined]
  >;
  /** A member reported that an operator has removed this node. */
  readonly onRefused: Signal<[error: ClusterError]>;
  readonly #clock: Clock;
  readonly #local: LocalIdentity;
  readonly #connections: Connections;
  readonly #addressBook: AddressBook;
  readonly #dialer: MemberDialer;
  /** Beyond `LINKED_MEMBERS`, in least recently used order. */
  readonly #links = new Map<NodeId, MemberLinks>();
  #isStopped = false;

  /** `warnings` reports members that cannot be dialled, or that reject this node. */
  constructor(
    ports: Ports,
    local: LocalIdentity,
    connections: Connections,
    warnings: RateLimitedWarnings,
    addressBook: AddressBook,
  ) {
    this.#addressBook = addressBook;
    this.#clock = ports.clock;
    this.#local = local;
    this.#connections = connections;
    this.#dialer = new MemberDialer(ports, local, warnings);
    this.onOtherCluster = this.#dialer.onOtherCluster;
    this.onRefused = this.#dialer.onRefused;
  }

  /** How many members have a control link with this node. */
  get connected(): number {
    let count = 0;
    for (const links of this.#links.values()) if (links.control.size > 0) count++;
    return count;
  }

  /** Whether a member recently announced that it is leaving, and so takes no new calls. */
  isLeaving(node: NodeId): boolean {
    const until = this.#links.get(node)?.leavingUntil ?? -Infinity;
    // Every call checks every member, so read the clock only for those that announced it.
    return until !== -Infinity && until > this.#clock.now();
  }

  #noteLeaving(connection: Connection): void {
    const links = this.#links.get(connection.peer.node as NodeId);
    // This expires, because a member whose leave failed takes calls again.
    if (links?.dataOut.has(connection) !== true) return;
    links.leavingUntil = this.#clock.now() + DRAIN_MS;
  }

  /** This node's calls that a member has not answered yet: the member's load, as seen from here. */
  loadOf(node: NodeId): number {
    return this.#links.get(node)?.load ?? 0;
  }

  /**
   * Sends a message over the control link, dialling if needed. Best effort: it is dropped if the
   * dial fails or is in backoff.
   *
   * @param address `""` to send only over an existing link.
   * @param isReconnect the message probes a lost member. Its sender paces these, so they skip the
   * backoff.
   */
  send(node: NodeId, address: string, message: Message, isReconnect = false): void {
    if (this.#isStopped || (address === "" && !this.#links.has(node))) return;
    const links = this.#linksTo(node, address);
    const connection = firstOpen(links.control);
    if (connection !== undefined) connection.send(message);
    else if (
      address !== "" && links.lateAt !== address && this.#mayDial(node, links, isReconnect)
    ) {
      if (links.waitingMessages.length < CONTROL_QUEUE_MESSAGES) {
        links.waitingMessages.push(message);
      }
      this.#dial(node, links, "control");
    }
  }

  /** Writes what is queued on the control links now, not at the end of this turn. */
  flush(): void {
    for (const { control } of this.#links.values()) {
      for (const connection of control) connection.link.flush();
    }
  }

  /** Dials a member unless there is a control link. */
  connect(node: NodeId, address: string): void {
    if (this.#isStopped) return;
    const links = this.#linksTo(node, address);
    if (firstOpen(links.control) !== undefined) return;
    if (this.#mayDial(node, links)) this.#dial(node, links, "control");
  }

  #mayDial(node: NodeId, links: MemberLinks, isReconnect = false): boolean {
    const isGone = this.#addressBook.isGone(node);
    if (this.#dialer.mayDial(node, links.address, isGone, isReconnect)) return true;
    this.#dropUnused(node, links);
    return false;
  }

  /** The data link for calls to a member; `undefined` when none is open. */
  data(node: NodeId): Connection | undefined {
    const links = this.#links.get(node);
    return links === undefined ? undefined : firstOpen(links.dataOut);
  }

  /**
   * The data link for calls to a member, which is dialled when none is open.
   *
   * @throws {ClusterError} `UNREACHABLE`, `UNKNOWN_MEMBER`, `OVERLOADED` when too many calls wait
   * for the link, or `SHUTTING_DOWN`.
   */
  openData(node: NodeId): Promise<Connection> {
    if (this.#isStopped) {
      return Promise.reject(new ClusterError("SHUTTING_DOWN", "This node has left"));
    }
    const address = this.#addressBook.addressOf(node);
    if (address === undefined) {
      return Promise.reject(new ClusterError("UNKNOWN_MEMBER", `No member has the id ${node}`));
    }
    const links = this.#linksTo(node, address);
    const connection = firstOpen(links.dataOut);
    if (connection !== undefined) return Promise.resolve(connection);
    if (links.waitingCalls.length >= CALLS_WAITING) {
      return Promise.reject(
        new ClusterError("OVERLOADED", `${CALLS_WAITING} calls are waiting for a connection`),
      );
    }
    const opened = Promise.withResolvers<Connection>();
    links.waitingCalls.push(opened);
    this.#dial(node, links, "data");
    return opened.promise;
  }

  /**
   * Adds a link that a member has opened.
   *
   * A member dials a control link only when it has none, so an older one is dead, although after a
   * partition TCP takes about as long again to notice. A recent one is kept, since it may come from
   * a simultaneous dial.
   */
  accept(connection: Connection, address: string): void {
    const node = connection.peer.node as NodeId;
    const isControl = connection.peer.channel === "control";
    const older = this.#links.get(node);
    const isLeftOver = isControl && older !== undefined && firstOpen(older.control) !== undefined &&
      this.#clock.now() - older.linkedAt > LATE_WELCOME_MS;
    if (isLeftOver) this.disconnect(node, "the other side has opened another connection");
    const links = this.#linksTo(node, address);
    this.#dialer.heardFrom(node, address);
    if (isControl) this.#opened(node, links, connection);
    else links.dataIn.add(connection);
  }

  /** Removes a connection that has closed, if it was one to a member. */
  disconnected(connection: Connection, failure: LinkFailure): void {
    if (connection.peer.role !== "member") return;
    const node = connection.member;
    const links = this.#links.get(node);
    if (links === undefined) return;
    const isData = connection.peer.channel === "data";
    const sets = isData ? [links.dataOut, links.dataIn] : [links.control];
    if (!sets.some((connections) => connections.delete(connection))) return;
    this.#dropUnused(node, links);
    if (isData || links.control.size > 0) return;
    if (connection.isClosing || failure.kind === "local" || this.#isStopped) return;
    this.onLinkBroken.emit(node, failure.kind === "closed" ? "closed" : "reset");
  }

  /** Bytes received over the open control links to a member. */
  receivedFrom(node: NodeId): number {
    return this.#links.get(node)?.receivedBytes ?? 0;
  }

  /** Closes the data links to a member that is dead, so that no call waits for its answer. */
  closeData(node: NodeId, reason: string): void {
    const links = this.#links.get(node);
    if (links === undefined) return;
    links.rejectWaiting(new ClusterError("UNREACHABLE", reason));
    links.closeData(reason);
  }

  /**
   * Closes all links to a dead member. After a partition a new link works at once, whereas TCP's
   * backoff kept an old one silent for 12 s after a 13 s partition.
   */
  disconnect(node: NodeId, reason: string): void {
    this.#dialer.reset(node);
    const links = this.#links.get(node);
    if (links === undefined) return;
    this.closeData(node, reason);
    for (const connection of [...links.control]) {
      // Stop using it now, although it may take a while to close.
      links.control.delete(connection);
      connection.close(reason);
    }
  }

  /** Closes all links to a member whose record is dropped, and forgets it. */
  forget(node: NodeId, reason: string): void {
    this.#dialer.forget(node);
    const links = this.#links.get(node);
    if (links === undefined) return;
    this.#links.delete(node);
    for (const attempt of Object.values(links.dialling)) attempt.cancel();
    links.rejectWaiting(new ClusterError("UNREACHABLE", reason));
    for (const connection of [...links.control]) connection.close(reason);
    links.closeData(reason);
  }

  /** Closes all links, and opens no more. */
  stop(reason: string): void {
    this.#isStopped = true;
    this.#dialer.stop();
    for (const node of [...this.#links.keys()]) this.forget(node, reason);
  }

  /** The links to a member, marked as used just now. */
  #linksTo(node: NodeId, address: string): MemberLinks {
    let links = this.#links.get(node);
    if (links === undefined) {
      links = new MemberLinks();
      this.#links.set(node, links);
    } else if (this.#links.size > LINKED_MEMBERS) {
      this.#links.delete(node);
      this.#links.set(node, links);
    }
    if (address !== "") links.address = address;
    return links;
  }

  /** `begunAt` is the time of the first attempt, if this dial repeats one. */
  #dial(node: NodeId, links: MemberLinks, channel: Channel, begunAt = this.#clock.now()): void {
    const { address } = links;
    if (channel === "control" && links.lateAt !== undefined && links.lateAt !== address) {
      // The member has moved, so abandon the dial of its old address.
      links.dialling.control?.cancel();
      links.endDialling("control");
    }
    if (links.dialling[channel] !== undefined) return;
    const occupant = this.#dialer.occupantAt(address);
    if (occupant !== undefined) return this.#failed(node, links, channel, occupant);
    const { cluster, self, engine, queues } = this.#local;
    const leftInOrder = this.#addressBook.hasLeftInOrder(node);
    const member = { role: "member", channel, cluster, node: self, engine, queues } as const;
    const hello = helloMessage({ ...member, leftInOrder, dialled: address });
    links.dialling[channel] = this.#dialer.dial(node, address, hello, {
      opened: (link, name) => {
        links.endDialling(channel);
        const member = { role: "member", node, name, channel, isDialled: true } as const;
        this.#opened(node, links, this.#connections.establish(link, member));
      },
      failed: (found, isJoining) => {
        links.endDialling(channel);
        // If the member has moved meanwhile, a failure at its old address means nothing.
        if (address !== links.address) this.#dial(node, links, channel);
        else if (isJoining && channel === "data") this.#awaitJoin(node, links, found, begunAt);
        else this.#failed(node, links, channel, found);
      },
      ...(channel === "data" ? {} : {
        late: () => {
          links.lateAt = address;
          links.waitingMessages = [];
          this.onUnreachable.emit(node, "timeout");
        },
      }),
    });
  }

  /**
   * Dials a joining member again, for as long as one dial may take. A new member is announced
   * before it has read the reply to its join, and refuses connections until then. The waiting calls
   * have not been sent, so none can run twice.
   */
  #awaitJoin(node: NodeId, links: MemberLinks, found: UnreachableAddress, begunAt: Millis): void {
    const isLate = this.#clock.now() - begunAt >= DIAL_MS;
    if (isLate || this.#addressBook.isGone(node)) return this.#failed(node, links, "data", found);
    links.dialling.data = this.#clock.setTimer(JOINING_REDIAL_MS, () => {
      links.endDialling("data");
      this.#dial(node, links, "data", begunAt);
    });
  }

  #opened(node: NodeId, links: MemberLinks, connection: Connection): void {
    this.#dialer.reached(node, links.address);
    if (connection.peer.channel === "control") {
      links.control.add(connection);
      links.linkedAt = this.#clock.now();
      if (links.control.size === 1) this.onLinkMade.emit(node);
      for (const message of links.waitingMessages.splice(0)) connection.send(message);
    } else {
      links.dataOut.add(connection);
      for (const { resolve } of links.waitingCalls.splice(0)) resolve(connection);
    }
    this.#closeOldest(node);
  }

  #failed(node: NodeId, links: MemberLinks, channel: Channel, found: UnreachableAddress): void {
    if (channel === "data") links.rejectWaiting(unreachable(found.address, found.failure));
    else links.waitingMessages = [];
    this.#dialer.backOff(node, found, this.#addressBook.isGone(node));
    this.#dropUnused(node, links);
    this.onUnreachable.emit(node, found.kind);
  }

  /** Forgets the links to a member when none is open or being dialled. */
  #dropUnused(node: NodeId, links: MemberLinks): void {
    if (links.isUnused && this.#links.get(node) === links) this.#links.delete(node);
  }

  /** Past `LINKED_MEMBERS` members, closes the links to those that were not used for longest. */
  #closeOldest(kept: NodeId): void {
    if (this.#links.size <= LINKED_MEMBERS) return;
    const linked = [...this.#links].filter(([, links]) =>
      links.control.size + links.dataOut.size > 0
    );
    let excess = linked.length - LINKED_MEMBERS;
    for (const [node, links] of linked) {
      if (excess <= 0) return;
      if (node === kept || links.isBusy) continue;
      for (const connection of [...links.control, ...links.dataOut]) {
        connection.close("making room for connections to other members");
      }
      excess--;
    }
  }
}
