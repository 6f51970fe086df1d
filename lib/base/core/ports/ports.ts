import type { Address, NameResolver } from "../address.ts";
import type { BlobStore } from "./blobs.ts";
import type { ClusterError } from "../errors.ts";
import type { DiskSpace, FileSystem } from "./file_system.ts";
import type { IdSource, NodeId } from "../ids.ts";
import type { Json } from "../json/json.ts";
import type { Standing } from "./link_security.ts";
import type { Millis } from "../machine.ts";
import type { FindPeerUser, UserCheck } from "./peer_users.ts";
import type { MachineUsage, Processes, ProcessUsage } from "./processes.ts";
import type { Random } from "../random.ts";

/** A pending timer. */
export interface Timer {
  /** Cancels it; harmless after it has fired. */
  cancel(): void;
}

/** A node's source of time. */
export interface Clock {
  /** Monotonic milliseconds, which all protocols use. */
  now(): Millis;
  /**
   * `now`, cached for this turn of the event loop, for hot paths where reading the clock would cost
   * a tenth of the time. Default: `now`.
   */
  turn?(): Millis;
  /** Unix milliseconds: for display and for persistent records, never for protocol timing. */
  wallTime(): number;
  /** Calls back once, not before `delay` has passed. */
  setTimer(delay: Millis, callback: () => void): Timer;
}

/** `Clock.turn`, falling back to `Clock.now`. */
export function turnOf(clock: Clock): Millis {
  return clock.turn === undefined ? clock.now() : clock.turn();
}

/** Why a link ended or could not be opened. */
export interface LinkFailure {
  /**
   * - `refused`: nothing listens at that port;
   * - `reset`: the peer's process or machine broke the connection;
   * - `closed`: the peer closed it gracefully;
   * - `timeout`: no answer in time;
   * - `unreachable`: no route, or no such host name;
   * - `unpermitted`: this process may not connect there;
   * - `rejected`: the peer sent `refuse` or `error`, or violated the protocol;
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
  /** A readable description. */
  message: string;
  /** Whether the host name does not exist. */
  isNameUnknown?: boolean;
  /** Whether the peer accepted the connection, then sent nothing until the timeout. */
  isMute?: boolean;
  /** The name of the other protocol that the peer speaks. */
  foreign?: string;
  /** The error with which this side refused the peer. */
  error?: ClusterError;
}

/** A wire message: a JSON object with a `type`. */
export interface Message {
  /** The message type. */
  type: string;
  /** The fields of that type. */
  [field: string]: unknown;
}

/** Places in a message, such as `body` or `body.jobs[].body`. */
export type CarriedPaths = readonly string[];

/** Says which large values of incoming messages may stay `EncodedJson`. */
export interface Carrier {
  /** Whether messages of a type may have any. It saves scanning the others. */
  carries(type: string): boolean;
  /**
   * Where a message may have them. It is asked before the message's sender and fields are checked.
   *
   * @param head the message, with `null` in place of its large fields.
   */
  carried(head: Message): CarriedPaths | undefined;
}

/** A link's callbacks. `closed` is called exactly once, last. */
export interface LinkHandler {
  /** Without one, all values are parsed. */
  readonly carrier?: Carrier | undefined;
  /** A message arrived. `characters` is its encoded length, if known, for queue accounting. */
  message(message: Message, characters?: number): void;
  /** Part of a frame arrived, and nothing has been sent for a second while frames were arriving. */
  slowFrame?(): void;
  /** The link has ended. */
  closed(failure: LinkFailure): void;
}

/**
 * A connection that carries whole messages in order. It never drops one silently: a message arrives
 * or the link breaks.
 */
export interface Link {
  /** The peer's framing: frames, or JSON lines from a person or an old program. */
  readonly mode: "frames" | "lines";
  /** The address at the other end of the connection. */
  readonly remote: Address;
  /** The address at this end of the connection. */
  readonly local: Address;
  /** The peer's authentication status, or the error to refuse it with. Absent without TLS. */
  readonly standing?: Standing | ClusterError | undefined;
  /** Whether both ends are in this process, without a socket. */
  readonly isInProcess?: boolean;
  /** Whether one turn's messages may be sent as an array: both sides offered `batch`. */
  batch: boolean;
  /**
   * Lifts the limits for unauthenticated peers, once a peer without a certificate has
   * authenticated. Absent if there are no such limits.
   */
  trust?(): void;
  /** Sets the handler. Messages that arrive earlier wait for it. */
  attach(handler: LinkHandler): void;
  /**
   * Queues a message. The messages of one event loop turn share a write.
   *
   * @param json the encoded message, if the sender already has it.
   * @param isBulk more may follow in later microtasks, so it may wait to share their write.
   * @returns `false` at the high-water mark: wait for `drained` before sending more. The message is
   * still queued, up to a hard limit at which the link breaks.
   */
  send(message: Message, json?: string, isBulk?: boolean): boolean;
  /** Writes the queue now, before blocking work such as a disk sync. */
  flush(): void;
  /** Its byte counts, if tracked. */
  readonly traffic?: Traffic;
  /** Whether the queue is below its high-water mark. */
  readonly isWritable: boolean;
  /**
   * Calls back once, when the queue has room again or the link has ended.
   *
   * @param busyBytes if `traffic` shows this many queued, it also waits for the next write.
   */
  drained(callback: () => void, busyBytes?: number): void;
  /** Stops reading until `resume`: back-pressure towards the sender. */
  pause(): void;
  /** Resumes reading. */
  resume(): void;
  /** Skips the check for inexact numbers: the other end is a node, which only writes doubles. */
  trustNumbers?(): void;
  /**
   * Parses long frames in one step, without a time budget. A node needs that budget to be fair to
   * its other links, but a client only reads what it has asked for.
   */
  parseAtOnce?(): void;
  /** Sends what is queued, then closes gracefully; `closed` follows with kind `local`. */
  close(reason?: string): void;
  /** Closes at once and drops what is queued; absent where `close` never waits for the peer. */
  abort?(failure: LinkFailure): void;
}

/** A listening socket. */
export interface Listener {
  /** The bound address, with the actual port if 0 was requested. */
  readonly address: Address;
  /** Stops accepting. Existing links stay open. */
  close(): void;
}

/** The outcome of a dial. Exactly one of `connected` and `failed` is called. */
export interface DialHandler {
  /** The peer has accepted the connection, which is still to be secured. */
  accepted?(): void;
  /** The dial succeeded. */
  connected(link: Link): void;
  /** The dial failed. */
  failed(failure: LinkFailure): void;
}

/** Byte counts of links. */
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
   * The credential that a client sends to members once it has verified their certificates. Absent
   * for members, and without TLS.
   */
  readonly token?: string;
  /** The URL of this node's console, for browsers that send HTTP to its cluster port. */
  statusPage?: string;
  /** How much longer than usual a client must wait for a dial, as through SSH. Default: 0. */
  readonly dialDelayMs?: Millis;
  /**
   * Listens, and passes each accepted connection to `accept`. A connection that was reset before it
   * was accepted does not delay others.
   *
   * @param outOfFiles called whenever an accept fails for lack of file descriptors.
   * @throws {ClusterError} `NOT_PERMITTED` or `ADDRESS_TAKEN`.
   */
  listen(address: Address, accept: (link: Link) => void, outOfFiles?: () => void): Listener;
  /**
   * Connects. Cancelling the returned timer aborts without a callback.
   *
   * @param expected on a secured network, the only member that is accepted as the peer.
   */
  dial(address: Address, timeout: Millis, handler: DialHandler, expected?: NodeId): Timer;
  /** The totals of all links, including closed ones, if tracked. */
  traffic?(): Traffic;
  /** TLS handshake counts by outcome; absent without TLS. */
  readonly handshakes?: Readonly<Record<"done" | "failed" | "turned-away", number>> | undefined;
}

/** Raft's persistent state. Entries and snapshot metadata are opaque here. */
export interface StoredLog {
  /** The newest term that was seen. */
  term: number;
  /** This node's vote in that term, if any. */
  votedFor: string | null;
  /** The latest snapshot's metadata. */
  snapshot?: Json;
  /** The last recorded commit index, if any. It may lag. */
  commit?: number;
  /** The consecutive entries after the snapshot. */
  entries: Json[];
  /** If `entries` is only the first piece: the others, each read when it is reached. */
  rest?: Iterable<Json[]>;
}

/** An atomic change to the log. */
export interface LogChange {
  /** The vote, when it changed. */
  vote?: { term: number; votedFor: string | null };
  /** A new cluster's initial snapshot: index 0, without a state. */
  snapshot?: Json;
  /** Removes every entry from this index on, before `entries` are added. */
  truncateFrom?: number;
  /** Entries to append. */
  entries?: readonly { index: number }[];
}

/** A state as it was at one log index, in chunks of JSON. */
export interface StoredSnapshot {
  /** What the snapshot covers. */
  meta: Json;
  /** Its chunks, in order. */
  chunks: Iterable<Json>;
}

/** A default data directory that now exists, or why there is none. */
export type StateDirectory = { readonly path: string } | { readonly obstacle: string };

/** Options for waiting for a data directory that another process uses. */
export interface FolderWait {
  /** Called once when the wait begins, with a message for the user. */
  readonly waits?: (message: string) => void;
  /** Cancels the wait. */
  readonly signal?: AbortSignal;
}

/**
 * A node's synchronous storage. Each change is atomic, and durable when its method returns, until
 * `syncInBackground` is called.
 *
 * If any method throws, the node must stop, because it already relies on the change.
 */
export interface Store {
  /** Whether what is stored outlives the process. */
  readonly isDurable: boolean;
  /** The data directory, if the store has one. */
  readonly directory?: string;
  /** Whether the last process that used it ended without closing it. */
  readonly followsCrash?: boolean;
  /** Whether its files were removed since it was opened; absent where that cannot be. */
  readonly isRemoved?: boolean;
  /**
   * A fixed number of entries between snapshots. Default: at least `SNAPSHOT_ENTRIES`, and as many
   * bytes of them as the state has, or `LOG_EXPANSION` times as many on disk.
   */
  readonly snapshotEntries?: number;
  /** The blobs that snapshots refer to. */
  readonly blobs: BlobStore;
  /** The stored node identity, if any. */
  identity(): Json | undefined;
  /** Replaces the stored node identity. */
  saveIdentity(identity: Json): void;
  /** Gives the data directory `IMAGE_USERS_FORMAT` durably, so that older versions refuse it. */
  markImageUsers?(): void;
  /**
   * Raft's persistent state; `undefined` for a new store.
   *
   * @param pieceBytes allows returning a log that has a commit index in pieces of about that size.
   */
  load(pieceBytes?: number): StoredLog | undefined;
  /** Applies a change atomically. */
  persist(change: LogChange): void;
  /**
   * From now on, changes return before they are durable. They can be read at once, and become
   * durable in order. Callers bound how much waits. A store that has this method must also have
   * `whenDurable`, `flush` and `whenIdle`.
   *
   * @param onFailure called if a change cannot be made durable. The node must stop.
   */
  syncInBackground?(onFailure: (error: unknown) => void): void;
  /** Calls back once all changes so far are durable: possibly at once, never after a failure. */
  whenDurable?(callback: () => void): void;
  /** Blocks until all changes so far are durable. */
  flush?(): void;
  /** Calls back once no sync is running, so that the store can be closed. */
  whenIdle?(callback: () => void): void;
  /**
   * Records the commit index, once earlier changes are durable. It is never synced, so a crash may
   * lose the latest values.
   */
  noteCommit(index: number): void;
  /**
   * Saves snapshot chunks, numbered from `first`; 0 starts the snapshot again.
   *
   * The snapshot takes effect when `compact` or `install` names its index. Otherwise it is deleted
   * by the time the next one starts or the store is reopened.
   */
  saveChunks(index: number, first: number, chunks: readonly Json[]): void;
  /** Makes the saved snapshot the latest, and allows deleting entries up to `through`. */
  compact(through: number, snapshot: Json & { index: number }): void;
  /** Makes the saved snapshot the latest, and discards the whole log. */
  install(snapshot: Json & { index: number }): void;
  /** The latest snapshot that has a state. */
  latestSnapshot(): StoredSnapshot | undefined;
  /**
   * Deletes more of the entries and chunks that `compact` and `install` had no time for.
   *
   * @returns whether some are left.
   */
  cleanUp?(): boolean;
  /**
   * Allocates more of the space that keeps the store writable on a full disk. It never throws.
   *
   * @returns the disk's space, if it can be measured.
   */
  reserveSpace?(): DiskSpace | undefined;
  /** Closes the store. */
  close(): void;
}

/** `Store.whenDurable`, also for a store whose changes never wait. */
export function whenDurable(store: Pick<Store, "whenDurable">, callback: () => void): void {
  if (store.whenDurable === undefined) callback();
  else store.whenDurable(callback);
}

/** All the IO that a node needs. */
export interface Ports {
  /** Time. */
  clock: Clock;
  /** Randomness. */
  random: Random;
  /** New ids. */
  ids: IdSource;
  /** The network. */
  network: Network;
  /** The disk; without it everything is held in memory. */
  store?: Store;
  /**
   * Whether the runtime keeps the source of every lazy module, even if an upgrade replaces the
   * files. Otherwise the node preloads them.
   */
  retainsModules?: boolean;
  /** Loads process support and calls back once. Without it the node cannot run programs. */
  loadProcesses?(loaded: (processes: Processes) => void): void;
  /** Loads file access and calls back once. Without it the node cannot store releases. */
  loadFileSystem?(loaded: (files: FileSystem) => void): void;
  /** Absent where the world has no users, as in a simulation. */
  findPeerUser?: FindPeerUser;
  /** Set in the ports of an unsecured node that has `findPeerUser`. */
  userCheck?: UserCheck;
  /** Calls back once with this process's resource usage, or with nothing if it is unavailable. */
  askOwnUsage?(told: (usage?: ProcessUsage) => void): void;
  /** Measures the host and the process groups of `leaders`, and calls back once. */
  measureUsage?(leaders: readonly number[], told: (usage: MachineUsage) => void): void;
}
