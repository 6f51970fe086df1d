import { type Clock, type Link, type Metric, NO_NEEDS, type Timer } from "../core/mod.ts";
import { KEEP_ALIVE_MS, LINES_IDLE_MS, LINK_IDLE_MS } from "./limits.ts";
import type { Messages } from "./router.ts";
import { Connection, type ConnectionHandler, type Peer } from "./connection.ts";

/** Milliseconds between checks for idle connections, which share one timer. */
const SWEEP_MS = KEEP_ALIVE_MS / 3;

/**
 * All open connections of a node, to members and clients. It sends `ping` over silent ones, and
 * closes those that stay silent.
 */
export class Connections {
  /** The part's name. */
  readonly name = "transport";
  /** Keep-alives: any message breaks the silence, so a `pong` needs no handling. */
  readonly messages: Messages = {
    "ping": {
      from: "anyone",
      needs: NO_NEEDS,
      receive: (connection) => connection.send({ type: "pong" }),
    },
    "pong": { from: "anyone", needs: NO_NEEDS, receive: () => {} },
  };
  readonly #clock: Clock;
  readonly #handler: ConnectionHandler;
  readonly #open = new Set<Connection>();
  #timer: Timer | undefined;

  /** `handler` is the node's router. */
  constructor(clock: Clock, handler: ConnectionHandler) {
    this.#clock = clock;
    this.#handler = handler;
  }

  /** The open connections. */
  get open(): readonly Connection[] {
    return [...this.#open];
  }

  /** How many connections are open. */
  get size(): number {
    return this.#open.size;
  }

  /** Open connections by channel and direction. */
  *metrics(): Iterable<Metric> {
    const counts = new Map<string, number>();
    for (const { peer } of this.#open) {
      const kind = `${peer.role === "client" ? "client" : peer.channel} ${peer.isDialled === true}`;
      counts.set(kind, (counts.get(kind) ?? 0) + 1);
    }
    for (const [kind, count] of counts) {
      const [channel = "", isDialled] = kind.split(" ");
      yield ["muster_links", count, { channel, direction: isDialled === "true" ? "out" : "in" }];
    }
  }

  /** Turns a link into a connection after its handshake. */
  establish(link: Link, peer: Peer): Connection {
    const connection = new Connection(link, peer, this.#handler);
    this.#open.add(connection);
    connection.onClosed.push(() => this.#open.delete(connection));
    this.#timer ??= this.#clock.setTimer(SWEEP_MS, () => this.#sweep());
    return connection;
  }

  /**
   * Sends `bye` on every connection over which others call this node. Returns those to wait for:
   * members close theirs, and clients may still be owed replies. The node's own programs have
   * nowhere else to go, and keep their connections until they have stopped.
   */
  sendBye(reason: string, isLeaving: boolean): Connection[] {
    const inbound = [...this.#open].filter(({ peer }) =>
      peer.isDialled !== true && peer.rights?.isProgram !== true &&
      (peer.role === "client" || peer.channel === "data")
    );
    for (const connection of inbound) connection.sendBye(reason, isLeaving, this.#clock.now());
    return inbound.filter(({ peer, owed }) => peer.role === "member" || owed > 0);
  }

  /** Closes all connections, and resolves when the last has closed. */
  async stop(reason: string): Promise<void> {
    this.#timer?.cancel();
    const ends = [...this.#open].map((connection) =>
      new Promise<void>((resolve) => {
        connection.onClosed.push(resolve);
        connection.close(reason);
      })
    );
    await Promise.all(ends);
  }

  #sweep(): void {
    this.#timer = this.#open.size === 0
      ? undefined
      : this.#clock.setTimer(SWEEP_MS, () => this.#sweep());
    for (const connection of this.#open) {
      connection.silentMs = connection.hasReceived ? 0 : connection.silentMs + SWEEP_MS;
      connection.hasReceived = false;
      const quietMs = Math.max(connection.silentMs, measureSendIdle(connection));
      const isTyped = connection.link.mode === "lines";
      const idleMs = isTyped ? LINES_IDLE_MS : LINK_IDLE_MS;
      if (connection.silentMs >= idleMs) connection.close(`silent for ${idleMs} ms`);
      else if (quietMs >= KEEP_ALIVE_MS && !isTyped) connection.send({ type: "ping" });
    }
  }
}

/** A client that streams slowly gets no credit for minutes, and would take the node for dead. */
function measureSendIdle(connection: Connection): number {
  const sentBytes = connection.link.traffic?.sentBytes;
  if (connection.peer.role !== "client" || sentBytes === undefined) return 0;
  connection.sendIdleMs = sentBytes > connection.sentBytes ? 0 : connection.sendIdleMs + SWEEP_MS;
  connection.sentBytes = sentBytes;
  return connection.sendIdleMs;
}
