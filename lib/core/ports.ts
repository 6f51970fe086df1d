import type { Address, NameResolver } from "./address.ts";
import type { BlobStore } from "./blobs.ts";
import type { ClusterError } from "./errors.ts";
import type { IdSource, NodeId } from "./ids.ts";
import type { Json } from "./json.ts";
import type { Standing } from "./link_security.ts";
import type { Millis } from "./machine.ts";
import type { Processes, ProcessUsage } from "./processes.ts";
import type { Random } from "./random.ts";

/** A timer that was set; `cancel` is harmless after it fired. */
export interface Timer {
  /** What was set does not happen any more; harmless when it has. */
  cancel(): void;
}

/** The time, as a node sees it. */
export interface Clock {
  /** Monotonic milliseconds: what every protocol reckons with. */
  now(): Millis;
  /**
   * `now` as it was when it was first asked in this turn of the event loop: for what happens a
   * hundred times in one, where each look at the machine's clock would cost a tenth of it. Default:
   * `now`.
   */
  turn?(): Millis;
  /**
   * Milliseconds since 1970: for people and for records that outlive a process, never for a
   * protocol.
   */
  wallTime(): number;
  /** Calls back once, not before `delay` has passed. */
  setTimer(delay: Millis, callback: () => void): Timer;
}

/** The time of this turn, where a clock has one: see `Clock.turn`. */
export function turnOf(clock: Clock): Millis {
  return clock.turn === undefined ? clock.now() : clock.turn();
}

/** Why a link ended or could not be made: what membership reckons with, and what an error says. */
export interface LinkFailure {
  /**
   * - `refused`: the host answered that nothing listens there;
   * - `reset`: the other process, or its machine, broke the link;
   * - `closed`: the other side closed it in order;
   * - `timeout`: no answer in time;
   * - `unreachable`: no route, no such name;
   * - `unpermitted`: this program may not connect there;
   * - `rejected`: the other side said `refuse` or `error`, or it broke the protocol;
   * - `local`: this side closed it.
   */
  kind:
    | "refused"
    | "reset"
    | "closed"
    | "timeout"
    | "unreachable"
    | "unpermitted"
    | "rejected"
    | "local";
  /** What happened, for a person. */
  message: string;
  /** Whether it is certain that nobody is there, for there is no such name. */
  isNameUnknown?: boolean;
  /** Whether the other side took the connection, and then said nothing until time was up. */
  isMute?: boolean;
  /** The other protocol that the other side speaks, as people call it. */
  foreign?: string;
  /** Why this side will not speak with the other, where that has a code. */
  error?: ClusterError;
}

/** One message of the wire: a JSON object with a `type`. */
export interface Message {
  /** What kind of message it is. */
  type: string;
  /** Whatever that kind carries. */
  [field: string]: unknown;
}

/** What a link tells its owner. Exactly one `closed` ends it, and nothing comes after it. */
export interface LinkHandler {
  /**
   * A whole message arrived.
   *
   * @param characters how long its text was, where the link knows: what it weighs in a queue.
   */
  message(message: Message, characters?: number): void;
  /** Part of a frame arrived, and nothing has been sent for a second while frames were arriving. */
  slowFrame?(): void;
  /** The link is over. */
  closed(failure: LinkFailure): void;
}

/**
 * A connection that carries whole messages in order.
 *
 * It never drops a message silently: what was sent either arrives or the link breaks.
 */
export interface Link {
  /** How the other side speaks: frames, or JSON lines typed by a person or an old program. */
  readonly mode: "frames" | "lines";
  /** The address at the other end of the connection. */
  readonly remote: Address;
  /** The address at this end of the connection. */
  readonly local: Address;
  /**
   * What a secured link's other end is taken for, or the error with which it is to be refused;
   * absent where links are plain.
   */
  readonly standing?: Standing | ClusterError | undefined;
  /** Whether messages of one turn may be sent as one array: both sides said `batch`. */
  batch: boolean;
  /**
   * The other end has shown who it is, in another way than by a certificate: from now on it may say
   * as much as a member. Absent where everybody may.
   */
  trust?(): void;
  /** Gives the link its owner; the messages that came before wait for it. */
  attach(handler: LinkHandler): void;
  /**
   * Queues a message. What one turn of the event loop queues goes out in one write.
   *
   * @param json the message as JSON, if the sender has that already.
   * @returns `false` when the queue is at its high-water mark (the message is queued all the same,
   * up to a hard limit at which the link breaks): wait for `drained` before sending more.
   */
  send(message: Message, json?: string): boolean;
  /** Writes what is queued now, for work comes that holds this turn up: a sync of the disk. */
  flush(): void;
  /** What it has carried; absent where nobody counts it. */
  readonly traffic?: Traffic;
  /** Whether the queue is below its high-water mark. */
  readonly isWritable: boolean;
  /**
   * Calls back once, when the queue has room again or the link is over.
   *
   * @param busyBytes if `traffic` shows this many queued, it also waits for the next write.
   */
  drained(callback: () => void, busyBytes?: number): void;
  /** Stops reading until `resume`: back-pressure towards the sender. */
  pause(): void;
  /** Goes on reading. */
  resume(): void;
  /** Skips the check for inexact numbers: the other end is a node, which only writes doubles. */
  trustNumbers?(): void;
  /** Sends what is queued, then closes in order; `closed` follows with kind `local`. */
  close(reason?: string): void;
  /** Closes at once and drops what is queued; absent where `close` never waits for the peer. */
  abort?(failure: LinkFailure): void;
}

/** An address that is being listened at. */
export interface Listener {
  /** Where, with the port that was given for port 0. */
  readonly address: Address;
  /** Accepts no more; links that exist stay. */
  close(): void;
}

/** What came of dialling. Exactly one of the two is called. */
export interface DialHandler {
  /** The connection is there. */
  connected(link: Link): void;
  /** It will not be there. */
  failed(failure: LinkFailure): void;
}

/** What links have carried, and what waits on them. */
export interface Traffic {
  /** Bytes that were read. */
  readonly receivedBytes: number;
  /** Bytes that were given to the operating system. */
  readonly sentBytes: number;
  /** Bytes that wait to be sent. */
  readonly queuedBytes: number;
}

/** The network: links that carry messages. */
export interface Network extends NameResolver {
  /**
   * What a program shows of its token to the members that it uses, once its links have proved whose
   * they are; absent where links are plain, and for members.
   */
  readonly token?: string;
  /** Where this node's page is: a browser that speaks HTTP to its port is sent there. */
  statusPage?: string;
  /**
   * Listens, and gives each accepted connection as a link. One that was reset before it was
   * accepted holds up nobody.
   *
   * @param outOfFiles told each time that the process has no file left for a connection that waits.
   * @throws {ClusterError} `NOT_PERMITTED` or `ADDRESS_TAKEN`, saying what to do.
   */
  listen(address: Address, accept: (link: Link) => void, outOfFiles?: () => void): Listener;
  /**
   * Connects; `cancel` of the returned timer gives up without a call back.
   *
   * @param expected the member that has to be there: over secured links no other is spoken to.
   */
  dial(address: Address, timeout: Millis, handler: DialHandler, expected?: NodeId): Timer;
  /** What all links together have carried, those that are over too; absent where nobody counts. */
  traffic?(): Traffic;
  /** Handshakes of secured links, by what came of them; absent where links are plain. */
  readonly handshakes?: Readonly<Record<"done" | "failed" | "turned-away", number>> | undefined;
}

/**
 * What consensus has on disk, as the `persist` effects left it; entries and metadata are opaque
 * here.
 */
export interface StoredLog {
  /** The newest term that was seen. */
  term: number;
  /** Who got this node's vote in that term; `null`: nobody. */
  votedFor: string | null;
  /** What the latest snapshot stands for. */
  snapshot?: Json;
  /**
   * The last entry that is known to be agreed on; it may be behind, and is absent where nobody
   * noted it.
   */
  commit?: number;
  /** Consecutive entries, in order, behind the snapshot. */
  entries: Json[];
}

/**
 * One change of the log; all of it is durable when `persist` returns, or it throws. When the
 * process or its machine dies before, all of it is there afterwards or nothing.
 */
export interface LogChange {
  /** The vote, when it changed. */
  vote?: { term: number; votedFor: string | null };
  /** What a founding starts from: a snapshot of index 0, without a state. */
  snapshot?: Json;
  /** Removes every entry from this index on, before `entries` are added. */
  truncateFrom?: number;
  /** Entries that follow the log, when there are any. */
  entries?: readonly { index: number }[];
}

/** A state as it was at one log index, in chunks of JSON. */
export interface StoredSnapshot {
  /** What the snapshot covers. */
  meta: Json;
  /** Its chunks, in order. */
  chunks: Iterable<Json>;
}

/** How a data folder is waited for that another process uses. */
export interface FolderWait {
  /** Told once, as soon as it is waited for: what for, and how long. */
  readonly waits?: (message: string) => void;
  /** Ends the waiting. */
  readonly signal?: AbortSignal;
}

/**
 * The disk. Synchronous: what a method changed is durable when it returns; what was under way at a
 * crash is afterwards wholly there or not at all.
 *
 * Any of these may throw; the node must then stop, for it already counts on what it asked for.
 */
export interface Store {
  /** Whether what is stored outlives the process. */
  readonly isDurable: boolean;
  /** The data directory, if the store has one. */
  readonly directory?: string;
  /** Whether its files were removed since it was opened; absent where that cannot be. */
  readonly isRemoved?: boolean;
  /**
   * Entries that are applied from one snapshot to the next, however large the state is. Default: at
   * least `SNAPSHOT_ENTRIES`, and as many bytes of them as the state has.
   */
  readonly snapshotEntries?: number;
  /** The blobs that snapshots refer to. */
  readonly blobs: BlobStore;
  /** Who the node was, when it was a member before. */
  identity(): Json | undefined;
  /** Keeps who the node is, in the place of what was kept. */
  saveIdentity(identity: Json): void;
  /** What consensus had; `undefined` on a new store. */
  load(): StoredLog | undefined;
  /** Keeps a change whole, or not at all: it lasts when this returns. */
  persist(change: LogChange): void;
  /**
   * Remembers that the entries up to `index` are agreed on. Unlike anything else it is not durable
   * at once: the death of the process loses nothing of it, that of the machine the latest.
   */
  noteCommit(index: number): void;
  /**
   * Keeps chunks of a state beside the log: part `first` and those behind it; part 0 begins the
   * state anew.
   *
   * It counts once `compact` or `install` names its index. What neither ever names is removed, when
   * the next state begins at the latest, or when the store is opened again.
   */
  saveChunks(index: number, first: number, chunks: readonly Json[]): void;
  /** The saved state of that index is the latest snapshot, and entries up to `through` may go. */
  compact(through: number, snapshot: Json & { index: number }): void;
  /** The saved state of that index replaces the state and the whole log. */
  install(snapshot: Json & { index: number }): void;
  /** The latest snapshot that has a state. */
  latestSnapshot(): StoredSnapshot | undefined;
  /**
   * Deletes more of the entries and chunks that `compact` and `install` had no time for.
   *
   * @returns whether some are left.
   */
  cleanUp?(): boolean;
  /** Gives the disk back; nothing is kept from then on. */
  close(): void;
}

/** All that a node needs of the world. */
export interface Ports {
  /** Time. */
  clock: Clock;
  /** Chance. */
  random: Random;
  /** New ids. */
  ids: IdSource;
  /** Other machines. */
  network: Network;
  /** The disk; without it everything is held in memory. */
  store?: Store;
  /**
   * Loads what runs programs of this machine; without it a node serves none.
   *
   * @param loaded called once with it.
   */
  loadProcesses?(loaded: (processes: Processes) => void): void;
  /**
   * Tells what this process takes of its machine; absent where that cannot be told.
   *
   * @param told called once with it, or with nothing when it cannot be told after all.
   */
  askOwnUsage?(told: (usage?: ProcessUsage) => void): void;
}
