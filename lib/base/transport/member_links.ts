import type { ClusterError, Message, Millis, Timer } from "../core/mod.ts";
import type { Connection } from "./connection.ts";
import type { Channel } from "./handshake.ts";

/** The links to one member: those that are open or being dialled, and what waits for them. */
export class MemberLinks {
  /** The member's address; `""` until it is known. */
  address = "";
  /** Control links, whichever side opened them. */
  readonly control: Set<Connection> = new Set();
  /** When the latest control link was made. */
  linkedAt: Millis = -Infinity;
  /** Data links that this node opened: its own calls go over them. */
  readonly dataOut: Set<Connection> = new Set();
  /** Data links that the member opened: its calls come over them. */
  readonly dataIn: Set<Connection> = new Set();
  /** The dials in progress, at most one per channel. */
  readonly dialling: Partial<Record<Channel, Timer>> = {};
  /**
   * The address of a control dial whose welcome is late. Messages are dropped meanwhile, since they
   * would be stale.
   */
  lateAt: string | undefined;
  /** Until when the member counts as leaving; `-Infinity` if it never announced that. */
  leavingUntil: Millis = -Infinity;
  /** Messages that wait for a control link: at most `CONTROL_QUEUE_MESSAGES`. */
  waitingMessages: Message[] = [];
  /** Calls that wait for a data link: at most `CALLS_WAITING`. */
  readonly waitingCalls: PromiseWithResolvers<Connection>[] = [];

  /** Whether no link to the member is open or being dialled. */
  get isUnused(): boolean {
    const { control, dataOut, dataIn, dialling } = this;
    return control.size + dataOut.size + dataIn.size === 0 && dialling.control === undefined &&
      dialling.data === undefined;
  }

  /** Whether a call is in flight in either direction. */
  get isBusy(): boolean {
    return [...this.dataOut, ...this.dataIn].some(({ awaited, owed }) => awaited + owed > 0);
  }

  /** Bytes received over the open control links. */
  get receivedBytes(): number {
    let bytes = 0;
    for (const { link } of this.control) bytes += link.traffic?.receivedBytes ?? 0;
    return bytes;
  }

  /** This node's calls that the member has not answered, or that wait for a link to it. */
  get load(): number {
    let load = this.waitingCalls.length;
    for (const { awaited } of this.dataOut) load += awaited;
    return load;
  }

  /** Records that a dial has ended. */
  endDialling(channel: Channel): void {
    delete this.dialling[channel];
    if (channel === "control") this.lateAt = undefined;
  }

  /** Fails the calls that wait for a data link. */
  rejectWaiting(error: ClusterError): void {
    for (const { reject } of this.waitingCalls.splice(0)) reject(error);
  }

  /** Closes the data links of both directions. */
  closeData(reason: string): void {
    for (const connection of [...this.dataOut, ...this.dataIn]) connection.close(reason);
  }
}

/** The first connection on which neither side has sent `bye`. */
export function firstOpen(links: Set<Connection>): Connection | undefined {
  for (const connection of links) if (!connection.isClosing) return connection;
  return undefined;
}
