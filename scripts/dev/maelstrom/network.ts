import {
  type Address,
  type Clock,
  ClusterError,
  DIAL_MS,
  type DialHandler,
  formatAddress,
  type IdSource,
  type Link,
  type Listener,
  type Millis,
  type Network,
  type Timer,
} from "../../../lib/base/core/mod.ts";
import { MaelstromLink, RESEND_MS, type Segment, type Way } from "./link.ts";

/** The type of all messages between nodes. */
export const PACKET_TYPE = "muster";
/** The port before the first that is chosen here. */
const EPHEMERAL_PORT = 40_000;
/** Milliseconds that a connection may be half made: its dialler has given up by then. */
const HALF_OPEN_MS = 2 * DIAL_MS;

/** What a node sends to another one, as Maelstrom carries it. */
export interface Packet extends Partial<Segment> {
  readonly type: typeof PACKET_TYPE;
  /** The connection. */
  readonly c: string;
  /** Whether the end that dialled says it. */
  readonly d: boolean;
  /**
   * - `syn`: may I connect from port `l` to your port `p`?
   * - `open`: you may;
   * - `data`: a {@linkcode Segment};
   * - `rst`: there is no such connection, and nobody who would take it.
   */
  readonly k: "syn" | "open" | "data" | "rst";
  readonly p?: number;
  readonly l?: number;
}

/** What carries packets: it may lose, delay, double and reorder them. */
export interface Carrier {
  /** The name of this node. */
  readonly name: string;
  /** Whether there is a node of that name. */
  knows(name: string): boolean;
  /** Sends a body, which is JSON, to a node. */
  send(to: string, body: string): void;
}

/** A dialling that has no answer yet. */
interface Dialling {
  readonly local: Address;
  readonly remote: Address;
  readonly handler: DialHandler;
  readonly timers: Timer[];
}

/** A connection that its dialler may still give up. */
interface HalfOpen {
  readonly port: number;
  readonly remote: Address;
  readonly since: Millis;
}

/**
 * The `Network` of a node that has no sockets, and only Maelstrom's messages: hosts are the names
 * of nodes.
 *
 *     a ── syn ──▶ b     again and again, until there is an answer
 *     a ◀─ open ── b     or rst: refused
 *     a ── data 1 ─▶ b   now b accepts the link
 */
export class MaelstromNetwork implements Network {
  readonly #clock: Clock;
  readonly #ids: IdSource;
  readonly #carrier: Carrier;
  readonly #listeners = new Map<number, (link: Link) => void>();
  readonly #diallings = new Map<string, Dialling>();
  readonly #halfOpen = new Map<string, HalfOpen>();
  /** By connection, those that were dialled here and those that were accepted. */
  readonly #dialled = new Map<string, MaelstromLink>();
  readonly #accepted = new Map<string, MaelstromLink>();
  #lastPort = EPHEMERAL_PORT;

  constructor(clock: Clock, ids: IdSource, carrier: Carrier) {
    this.#clock = clock;
    this.#ids = ids;
    this.#carrier = carrier;
  }

  listen(address: Address, accept: (link: Link) => void): Listener {
    const port = address.port === 0 ? ++this.#lastPort : address.port;
    if (this.#listeners.has(port)) {
      throw new ClusterError("ADDRESS_TAKEN", `Port ${port} of this node is listened at already`);
    }
    this.#listeners.set(port, accept);
    return {
      address: { host: this.#carrier.name, port },
      close: () => {
        if (this.#listeners.get(port) === accept) this.#listeners.delete(port);
      },
    };
  }

  dial(remote: Address, timeout: Millis, handler: DialHandler): Timer {
    const id = this.#ids.next();
    const local = { host: this.#carrier.name, port: ++this.#lastPort };
    const give = (message: string, kind: "timeout" | "unreachable") => {
      if (this.#endDialling(id) !== undefined) handler.failed({ kind, message });
    };
    const timers: Timer[] = [];
    this.#diallings.set(id, { local, remote, handler, timers });
    if (!this.#carrier.knows(remote.host)) {
      timers.push(this.#clock.setTimer(0, () => give(`no node ${remote.host}`, "unreachable")));
    } else {
      timers.push(
        this.#clock.setTimer(timeout, () => give(`no answer within ${timeout} ms`, "timeout")),
      );
      this.#ask(id);
    }
    return {
      cancel: () => {
        if (this.#endDialling(id) !== undefined) this.#send(remote.host, id, true, `"k":"rst"`);
      },
    };
  }

  /** A packet came from a node. */
  receive(from: string, packet: Packet): void {
    const { c: id, d: isByDialler, k: kind } = packet;
    const links = isByDialler ? this.#accepted : this.#dialled;
    const link = links.get(id);
    switch (kind) {
      case "syn":
        if (link === undefined) this.#asked(from, id, packet);
        return;
      case "open":
        if (link === undefined) this.#opened(from, id);
        return;
      case "data": {
        const open = link ?? (isByDialler ? this.#accept(from, id) : undefined);
        if (open !== undefined) open.receive(packet as Segment);
        // An acknowledgement of what is over needs no answer.
        else if (packet.s !== undefined) this.#send(from, id, !isByDialler, `"k":"rst"`);
        return;
      }
      case "rst":
        if (isByDialler) this.#halfOpen.delete(id);
        else this.#refused(id);
        return link?.wasReset();
    }
  }

  #ask(id: string): void {
    const dialling = this.#diallings.get(id);
    if (dialling === undefined) return;
    const { local, remote, timers } = dialling;
    this.#send(remote.host, id, true, `"k":"syn","p":${remote.port},"l":${local.port}`);
    timers[1] = this.#clock.setTimer(RESEND_MS, () => this.#ask(id));
  }

  #asked(from: string, id: string, { p: port = 0, l = 0 }: Packet): void {
    const now = this.#clock.now();
    for (const [old, { since }] of this.#halfOpen) {
      if (now - since > HALF_OPEN_MS) this.#halfOpen.delete(old);
    }
    if (!this.#listeners.has(port)) return this.#send(from, id, false, `"k":"rst"`);
    this.#halfOpen.set(id, { port, remote: { host: from, port: l }, since: now });
    this.#send(from, id, false, `"k":"open"`);
  }

  #opened(from: string, id: string): void {
    const dialling = this.#endDialling(id);
    if (dialling === undefined) return this.#send(from, id, true, `"k":"rst"`);
    const link = this.#link(this.#dialled, id, dialling.local, dialling.remote);
    link.open();
    dialling.handler.connected(link);
  }

  /** The dialler knows that it is connected, and so the link is there for both. */
  #accept(from: string, id: string): MaelstromLink | undefined {
    const halfOpen = this.#halfOpen.get(id);
    this.#halfOpen.delete(id);
    const accept = halfOpen === undefined ? undefined : this.#listeners.get(halfOpen.port);
    if (halfOpen === undefined || accept === undefined || halfOpen.remote.host !== from) return;
    const local = { host: this.#carrier.name, port: halfOpen.port };
    const link = this.#link(this.#accepted, id, local, halfOpen.remote);
    accept(link);
    return link;
  }

  #refused(id: string): void {
    const dialling = this.#endDialling(id);
    if (dialling === undefined) return;
    const where = formatAddress(dialling.remote);
    dialling.handler.failed({ kind: "refused", message: `nothing listens at ${where}` });
  }

  #endDialling(id: string): Dialling | undefined {
    const dialling = this.#diallings.get(id);
    this.#diallings.delete(id);
    for (const timer of dialling?.timers ?? []) timer.cancel();
    return dialling;
  }

  #link(
    links: Map<string, MaelstromLink>,
    id: string,
    local: Address,
    remote: Address,
  ): MaelstromLink {
    const isDialler = links === this.#dialled;
    const way: Way = {
      send: (fields) => this.#send(remote.host, id, isDialler, `"k":"data",${fields}`),
      reset: () => this.#send(remote.host, id, isDialler, `"k":"rst"`),
      forget: () => void links.delete(id),
    };
    const link = new MaelstromLink(this.#clock, way, local, remote);
    links.set(id, link);
    return link;
  }

  #send(to: string, id: string, isDialler: boolean, fields: string): void {
    this.#carrier.send(to, `{"type":"${PACKET_TYPE}","c":"${id}","d":${isDialler},${fields}}`);
  }
}
