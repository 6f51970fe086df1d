import {
  type Clock,
  ClusterError,
  HANDSHAKE_MS,
  type Link,
  type Message,
  type Metric,
  type NodeId,
  type Rights,
  Signal,
  type Timer,
  type UserCheck,
} from "../core/mod.ts";
import { errorMessage } from "../wire/mod.ts";
import { type Hello, judgeHello, parseHello, welcomeMessage } from "./handshake.ts";
import { checkStanding } from "./link_standing.ts";
import type { Connection, Peer } from "./connection.ts";
import type { Connections } from "./connections.ts";
import { CLIENTS, STRANGER_MS } from "./limits.ts";
import type { LocalIdentity } from "./local_identity.ts";
import type { PeerPool } from "./peer_pool.ts";

/** Timed-out links refused per turn. That takes 1 to 2 ms, and as much again when they close. */
const REFUSED_AT_ONCE = 8;
/** Milliseconds between those batches: 1,600 links a second leaves time for other work. */
const REFUSE_PAUSE_MS = 5;

/** Admission checks that need more than the hello. Parts above this one make them. */
export interface Gatekeeper {
  /** Whether an operator removed the node of that id, so that it may not come back. */
  isRemoved(node: NodeId): boolean;
  /** Throws `NOT_A_MEMBER` or `SHUTTING_DOWN` unless members may connect now. */
  checkOpen(hello: Hello): void;
  /** Resolves the token that a client shows on a TLS link to its rights, or rejects. */
  authenticate(token: string, link: Link): Promise<Rights>;
  /** Checks the user at the other end, in an unsecured cluster. */
  readonly userCheck?: UserCheck | undefined;
}

/**
 * Turns incoming links into connections. A link that sends no hello in time, or whose sender is not
 * admitted, is refused with the reason and closed.
 */
export class Acceptor {
  /** The part's name. */
  readonly name = "acceptor";
  /** A member reached this node at that address; `undefined` while it rejoins. */
  readonly onDialled: Signal<[address: string | undefined]> = new Signal();
  /** A link was refused; `hello` is absent when the first message was not one. */
  readonly onRejected: Signal<[link: Link, error: ClusterError, hello: Hello | undefined]> =
    new Signal();
  readonly #clock: Clock;
  readonly #local: LocalIdentity;
  readonly #connections: Connections;
  readonly #peers: PeerPool;
  readonly #gatekeeper: Gatekeeper;
  /** Links awaiting their first message, with their timeouts. */
  readonly #waiting = new Map<Link, Timer>();
  /** Timed-out links, which are refused in batches. */
  readonly #late = new Set<Link>();
  /** Links that were refused and have not closed yet. */
  readonly #refused = new Set<Link>();
  /** The number of open client connections. */
  #clients = 0;
  /** Refusal counts by error code. */
  readonly #refusals = new Map<string, number>();
  #lateTimer: Timer | undefined;
  #isStopped = false;
  #whenEmpty: (() => void) | undefined;

  /** `peers` receives the connections that members open. */
  constructor(
    clock: Clock,
    local: LocalIdentity,
    connections: Connections,
    peers: PeerPool,
    gatekeeper: Gatekeeper,
  ) {
    this.#clock = clock;
    this.#local = local;
    this.#connections = connections;
    this.#peers = peers;
    this.#gatekeeper = gatekeeper;
  }

  /** Takes a newly accepted link. */
  receive(link: Link): void {
    const timer = this.#clock.setTimer(HANDSHAKE_MS, () => this.#isLate(link));
    this.#waiting.set(link, timer);
    if (this.#isStopped) return this.#refuse(link, new ClusterError("SHUTTING_DOWN", "It stopped"));
    const receiveFirst = (message: Message, characters: number): void => {
      try {
        this.#receiveFirst(link, message, characters);
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        this.#refuse(link, error);
      }
    };
    link.attach({
      closed: () => this.#forget(link),
      message: (message, characters = 0) => {
        const { userCheck } = this.#gatekeeper;
        if (!userCheck?.isOn || link.isInProcess) return receiveFirst(message, characters);
        link.pause();
        userCheck.check(link, (refusal) => {
          link.resume();
          if (!this.#waiting.has(link)) return;
          if (refusal === undefined) receiveFirst(message, characters);
          else this.#refuse(link, refusal);
        });
      },
    });
  }

  /** Refusal counts. */
  *metrics(): Iterable<Metric> {
    for (const [code, count] of this.#refusals) yield ["muster_refused_total", count, { code }];
  }

  /** Refuses all links that still wait, and resolves when the last refused link has closed. */
  async stop(reason: string): Promise<void> {
    this.#isStopped = true;
    this.#lateTimer?.cancel();
    for (const link of [...this.#waiting.keys()]) {
      this.#refuse(link, new ClusterError("SHUTTING_DOWN", reason));
    }
    if (this.#refused.size > 0) await new Promise<void>((resolve) => this.#whenEmpty = resolve);
  }

  #receiveFirst(link: Link, message: Message, characters: number): void {
    if (link.standing instanceof ClusterError) throw link.standing;
    if (link.mode === "lines" && message.type !== "hello") {
      // A person or an old program sends lines without a hello, so the first message is a request.
      const peer = { role: "client", node: undefined, channel: "data" } as const;
      this.#checkRoom(link, peer.role);
      const connection = this.#establish(link, peer);
      this.#forget(link);
      return connection.message(message, characters);
    }
    const hello = parseHello(message);
    let protocol: number;
    try {
      checkStanding(link, hello);
      this.#checkRoom(link, hello.role, hello.token);
      const { id, cluster, engine, queues } = this.#local;
      const isRemoved = (node: NodeId) => this.#gatekeeper.isRemoved(node);
      protocol = judgeHello(hello, { id, cluster, engine, queues, isRemoved });
      if (hello.role === "member") this.#gatekeeper.checkOpen(hello);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      return this.#refuse(link, error, hello);
    }
    const { token } = hello;
    if (token === undefined || link.standing === undefined) {
      return this.#welcome(link, hello, protocol);
    }
    // Hold further messages until the token is checked.
    link.pause();
    this.#gatekeeper.authenticate(token, link).then(
      (found) => {
        if (this.#waiting.has(link)) this.#welcome(link, hello, protocol, found);
        else found.leave();
      },
      (error) => this.#waiting.has(link) && this.#refuse(link, ClusterError.from(error), hello),
    ).finally(() => link.resume());
  }

  #welcome(link: Link, hello: Hello, protocol: number, rights?: Rights): void {
    const { role, channel } = hello;
    const node = role === "member" ? hello.node : undefined;
    if (node !== undefined) this.#local.learnAddress(link);
    const { cluster, self, life, engine, queues } = this.#local;
    const ownUser = this.#gatekeeper.userCheck?.isOn ? { ownUser: true } : {};
    link.send({ ...welcomeMessage(protocol, cluster, self, life, engine, queues), ...ownUser });
    link.batch = hello.batch && link.mode === "frames";
    if (rights !== undefined) link.trust?.();
    const connection = this.#establish(link, {
      role,
      node: node?.id,
      ...(node === undefined ? {} : { name: node.name }),
      channel,
      capabilities: hello.capabilities,
      ...(rights === undefined ? {} : { rights }),
    });
    if (rights !== undefined) connection.onClosed.push(() => rights.leave());
    this.#forget(link);
    if (node === undefined) return;
    this.#peers.accept(connection, node.address);
    if (hello.cluster !== undefined) this.onDialled.emit(hello.dialled);
  }

  /** An unauthenticated client may only request admission, so its connection is short-lived. */
  #establish(link: Link, peer: Peer): Connection {
    const connection = this.#connections.establish(link, peer);
    if (peer.role !== "client") return connection;
    if (link.standing === undefined || peer.rights !== undefined) {
      this.#clients++;
      connection.onClosed.push(() => this.#clients--);
    } else {
      const reason = "unauthenticated connection timed out";
      const timer = this.#clock.setTimer(STRANGER_MS, () => connection.close(reason));
      connection.onClosed.push(() => timer.cancel());
    }
    return connection;
  }

  /** A machine that requests admission to a secured cluster does not count as a client. */
  #checkRoom({ standing }: Link, role: Peer["role"], token?: string): void {
    const isProgram = role === "client" && (standing === undefined || token !== undefined);
    if (!isProgram || this.#clients < CLIENTS) return;
    const reason = `This node already has ${CLIENTS} clients; try another member`;
    throw new ClusterError("OVERLOADED", reason);
  }

  #refuse(link: Link, error: ClusterError, hello?: Hello): void {
    const { code } = error;
    this.#refusals.set(code, (this.#refusals.get(code) ?? 0) + 1);
    this.#forget(link);
    this.#refused.add(link);
    link.attach({ message: () => {}, closed: () => this.#closed(link) });
    const { id, life } = this.#local;
    // The id lets a member tell "not ready yet" from "another node is at that address".
    const details = { ...error.details, node: id, ...code === "SELF" && { life } };
    link.send({ ...errorMessage(error), type: "refuse", details });
    link.close(error.message);
    this.onRejected.emit(link, error, hello);
  }

  /** Thousands of links may time out at once, so refuse them in batches. */
  #isLate(link: Link): void {
    this.#late.add(link);
    this.#lateTimer ??= this.#clock.setTimer(0, () => this.#refuseLate());
  }

  #refuseLate(): void {
    const error = new ClusterError(
      "TIMEOUT",
      `No complete first message within ${HANDSHAKE_MS} ms`,
    );
    for (const link of [...this.#late.values().take(REFUSED_AT_ONCE)]) this.#refuse(link, error);
    this.#lateTimer = this.#late.size === 0
      ? undefined
      : this.#clock.setTimer(REFUSE_PAUSE_MS, () => this.#refuseLate());
  }

  /** Stops waiting for a link's first message. */
  #forget(link: Link): void {
    this.#waiting.get(link)?.cancel();
    this.#waiting.delete(link);
    this.#late.delete(link);
  }

  #closed(link: Link): void {
    this.#refused.delete(link);
    if (this.#refused.size === 0) this.#whenEmpty?.();
  }
}
