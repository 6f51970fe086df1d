/**
 * Lets Raft keep running while its log is synced in the background. Votes and acknowledgements
 * promise that something is on disk, so they are held here until it is.
 */
import type { Millis, NodeId } from "../../../base/core/mod.ts";
import type { Index } from "./entry.ts";
import type { ConsensusMessage } from "./messages.ts";

/** A message and its receiver. */
export interface Outgoing {
  readonly type: "send";
  readonly to: NodeId;
  readonly message: ConsensusMessage;
}

/** One write to the store: a `persist` of entries or a vote, or the `install` of a snapshot. */
export interface Write {
  /** When it began. */
  readonly at: Millis;
  /** Where the log ends after it. */
  readonly lastIndex: Index;
  readonly bytes: number;
  /** Whether it changes the term or the vote. */
  readonly hasVote: boolean;
}

/**
 * The writes that are being synced to disk, oldest first, and the messages that wait for them.
 *
 * To its receiver, a held message is the same as one that was sent after a blocking write and then
 * delayed, which Raft tolerates.
 */
export class UnsyncedWrites {
  readonly #writes: (Write & { held: Outgoing[] })[] = [];
  /** How many of the writes change the term or the vote. */
  #votes = 0;
  /** The total size of the entries in the unsynced writes. */
  bytes = 0;
  /**
   * The last index on disk. On a follower, the disk may still hold entries that were since replaced
   * in memory. A leader never replaces entries, so its log is durable up to here.
   */
  syncedIndex: Index;

  constructor(syncedIndex: Index) {
    this.syncedIndex = syncedIndex;
  }

  get isEmpty(): boolean {
    return this.#writes.length === 0;
  }

  /** When the oldest unsynced write began; `Infinity` if there is none. */
  get since(): Millis {
    return this.#writes[0]?.at ?? Infinity;
  }

  get hasVote(): boolean {
    return this.#votes > 0;
  }

  add({ at, lastIndex, bytes, hasVote }: Write): void {
    this.#writes.push({ at, lastIndex, bytes, hasVote, held: [] });
    this.bytes += bytes;
    this.#votes += Number(hasVote);
  }

  /** Holds a message until the writes so far are durable. At least one must be unsynced. */
  hold(send: Outgoing): void {
    const last = this.#writes.at(-1) as { held: Outgoing[] };
    last.held = withLatest(last.held, send);
  }

  /** Removes the oldest writes, which are durable now, and returns the messages to send. */
  synced(count: number): Outgoing[] {
    let released: Outgoing[] = [];
    for (const { lastIndex, bytes, hasVote, held } of this.#writes.splice(0, count)) {
      this.syncedIndex = lastIndex;
      this.bytes -= bytes;
      this.#votes -= Number(hasVote);
      released = held.reduce(withLatest, released);
    }
    return released;
  }
}

/**
 * Adds a message, and drops any earlier one of the same type to the same node. That bounds the held
 * messages, and Raft tolerates the loss.
 */
function withLatest(sends: Outgoing[], latest: Outgoing): Outgoing[] {
  const others = sends.filter(({ to, message }) =>
    to !== latest.to || message.type !== latest.message.type
  );
  return [...others, latest];
}
