import type { Millis } from "../../../base/core/mod.ts";
import { APPEND_BYTES_IN_FLIGHT, APPENDS_IN_FLIGHT } from "./limits.ts";
import type { Index } from "./entry.ts";
import { RoundTrips } from "./pace.ts";

/**
 * The leader's replication state for one other node.
 *
 * ```text
 *            matched                   too far behind
 *   replicate ◀───── probe ─────────────────────▶ snapshot
 *       └─ rejected, ▶ ▲ ◀── sent, failed, arrived ───┘
 *          disconnected
 * ```
 * Invariant: `match < next`, and in `replicate` everything in (match, next) is in flight, or waits
 * for the node's disk.
 */
export class Progress {
  state: "probe" | "replicate" | "snapshot" = "probe";
  /** The last index known to match the leader's log. */
  match: Index = 0;
  /** The next index to send. */
  next: Index;
  /** In `probe`: an append is in flight, and no more entries are sent until it is answered. */
  isProbing = false;
  /** In `snapshot`: the least index of the snapshot being sent. */
  pendingSnapshot: Index = 0;
  /** The highest commit index sent to the node. */
  toldCommit: Index = 0;
  /** The latest round that it acknowledged. */
  round = 0;
  /** The *send* time of the latest message that it acknowledged. Check-quorum counts from it. */
  confirmedAt: Millis;
  /** Like `confirmedAt`, but does not count the election, or receipts from a stalled disk. */
  answeredAt: Millis = -Infinity;
  lastHeard: Millis | undefined = undefined;
  /** The newer tables that it has reported on the current connection. */
  tables: readonly string[] = [];
  readonly roundTrips: RoundTrips = new RoundTrips();
  /** The last index and size of each append in flight, in order. */
  #inFlight: { last: Index; bytes: number }[] = [];
  #bytesInFlight = 0;

  constructor(next: Index, confirmedAt: Millis) {
    this.next = next;
    this.confirmedAt = confirmedAt;
  }

  /** Whether the window has room for another append with entries. */
  get hasRoom(): boolean {
    return this.#inFlight.length < APPENDS_IN_FLIGHT &&
      this.#bytesInFlight < APPEND_BYTES_IN_FLIGHT;
  }

  /** Records entries up to `last` as sent, and advances `next` optimistically. */
  sent(last: Index, bytes: number): void {
    this.next = last + 1;
    this.#inFlight.push({ last, bytes });
    this.#bytesInFlight += bytes;
  }

  /** Records that the logs match up to `index`. */
  agreed(index: Index): void {
    this.match = Math.max(this.match, index);
    this.next = Math.max(this.next, this.match + 1);
    this.#freeThrough(index);
  }

  /** Records that the node has the entries up to `index` in memory, so that more can follow. */
  received(index: Index): void {
    if (this.state === "replicate") return this.#freeThrough(index);
    if (this.state !== "probe" || index < Math.max(1, this.next - 1)) return;
    this.#enter("replicate");
    this.next = index + 1;
  }

  #freeThrough(index: Index): void {
    let freed = 0;
    while (freed < this.#inFlight.length) {
      const first = this.#inFlight[freed] as { last: Index; bytes: number };
      if (first.last > index) break;
      this.#bytesInFlight -= first.bytes;
      freed++;
    }
    this.#inFlight.splice(0, freed);
  }

  /** Starts searching for the last matching entry. */
  probe(next: Index = this.match > 0 ? this.match + 1 : this.next): void {
    this.#enter("probe");
    this.next = Math.max(next, this.match + 1);
  }

  /** Starts streaming from the last matching entry. */
  replicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  awaitSnapshot(index: Index): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
  }

  #enter(state: Progress["state"]): void {
    this.state = state;
    this.isProbing = false;
    this.pendingSnapshot = 0;
    this.#inFlight = [];
    this.#bytesInFlight = 0;
  }
}
