import type { Millis, NodeId } from "../../../base/core/mod.ts";
import { APPEND_BYTES, COMMIT_UPDATE_MS } from "./limits.ts";
import type { Entry, Index } from "./entry.ts";
import type { Appended } from "./messages.ts";
import type { Progress } from "./progress.ts";
import type { Replica } from "./replica.ts";

/** Sends the leader's entries and commit index to the other nodes. */
export class Replication {
  readonly #replica: Replica;
  readonly #progress: ReadonlyMap<NodeId, Progress>;
  /** When to send the commit index to followers that have not received it with entries by then. */
  commitUpdateAt: Millis = Infinity;

  constructor(replica: Replica, progress: ReadonlyMap<NodeId, Progress>) {
    this.#replica = replica;
    this.#progress = progress;
  }

  /**
   * Sends every follower its missing entries, as far as its in-flight window allows.
   *
   * @param round the current confirmation round.
   * @param isRound whether to request a reply even from followers that need no entries.
   * @param isUpdateDue whether to send a new commit index even without entries.
   */
  sendAll(
    round: number,
    isRound: boolean,
    isUpdateDue = this.#replica.now >= this.commitUpdateAt,
  ): void {
    const { now } = this.#replica;
    const occasion = { round, isRound, isUpdateDue };
    let isUpdatePending = false;
    for (const [node, progress] of this.#progress) {
      if (replicateTo(this.#replica, node, progress, occasion)) isUpdatePending = true;
    }
    if (!isUpdatePending) this.commitUpdateAt = Infinity;
    else if (isUpdateDue || this.commitUpdateAt === Infinity) {
      this.commitUpdateAt = now + COMMIT_UPDATE_MS;
    }
  }
}

/** Returns whether the node still needs a commit index update. */
function replicateTo(
  replica: Replica,
  node: NodeId,
  progress: Progress,
  { round, isRound, isUpdateDue }: { round: number; isRound: boolean; isUpdateDue: boolean },
): boolean {
  const { log, commitIndex, appendEntries } = replica;
  const through = lastSendable(replica);
  let isSilent = true;
  while (progress.next <= through && maySend(progress, log.firstIndex)) {
    if (progress.next < log.firstIndex) {
      offerSnapshot(replica, node, progress);
      break;
    }
    const entries = log.slice(progress.next, {
      through,
      entries: appendEntries,
      bytes: APPEND_BYTES,
    });
    send(replica, node, progress, entries, round);
    isSilent = false;
    if (progress.state === "probe") progress.isProbing = true;
    else {
      const last = progress.next + entries.length - 1;
      progress.sent(last, log.bytesBetween(progress.next, last));
    }
  }
  if (isSilent && (isRound || (isUpdateDue && needsCommitUpdate(progress, commitIndex)))) {
    send(replica, node, progress, [], isRound ? round : 0);
  }
  return needsCommitUpdate(progress, commitIndex);
}

/**
 * A configuration of one or two voters is sent only once the leader has stored it. Otherwise a
 * follower could learn that it lost its vote, while the leader crashes and still needs that vote.
 */
export function lastSendable({ configs, isVoter, log, syncedIndex }: Replica): Index {
  const { index, config } = configs.latest;
  return index > syncedIndex && isVoter && config.voters.length <= 2 ? index - 1 : log.lastIndex;
}

/** A follower can only commit entries that were sent to it. */
function needsCommitUpdate({ state, toldCommit, next }: Progress, commitIndex: Index): boolean {
  return state === "replicate" && toldCommit < Math.min(commitIndex, next - 1);
}

/** Moves `next` back to search for the last matching entry, after a rejected append. */
export function backtrack(
  { log }: Replica,
  progress: Progress,
  { index, hintIndex, hintTerm }: Appended,
): void {
  // The reply is stale, or the node lost acknowledged entries. That cannot be repaired here, and
  // retrying at once would loop forever.
  if (index <= progress.match) return;
  if (progress.state === "replicate") {
    // An append was lost in transit. The log still matches up to `match`.
    progress.probe();
  } else if (progress.state === "probe" && index === progress.next - 1) {
    const agreeing = log.findAtMost(Math.min(hintIndex, index - 1), hintTerm);
    progress.probe(Math.min(agreeing, hintIndex) + 1);
  }
}

function maySend(progress: Progress, firstIndex: Index): boolean {
  // If the next entry is compacted, the node needs a snapshot even when its window is full.
  if (progress.state === "replicate") return progress.hasRoom || progress.next < firstIndex;
  return progress.state === "probe" && !progress.isProbing;
}

function send(
  replica: Replica,
  node: NodeId,
  progress: Progress,
  entries: Entry[],
  round: number,
): void {
  const { log, commitIndex, now, term, life, slowest } = replica;
  // A node that awaits a snapshot gets heartbeats with `previousIndex` 0, which always matches.
  const known = log.termAt(progress.next - 1);
  const previousIndex = known === undefined ? 0 : progress.next - 1;
  const commit: Index = known === undefined
    ? 0
    : Math.min(commitIndex, previousIndex + entries.length);
  progress.toldCommit = Math.max(progress.toldCommit, commit);
  replica.sendEarly(node, {
    type: "append",
    term,
    previousIndex,
    previousTerm: known ?? 0,
    entries,
    commit,
    ...(life === undefined ? {} : { life }),
    held: progress.match,
    ...(slowest === undefined ? {} : { slowest }),
    round,
    sentAt: now,
    ...replica.pacedTimeout,
  });
}

function offerSnapshot(replica: Replica, to: NodeId, progress: Progress): void {
  const { term, configs, log } = replica;
  // A node that joined may have trimmed its log before its first snapshot. The driver takes one.
  const snapshot = replica.snapshot ?? { index: 0, term: 0, config: configs.at(0).config };
  // If the node is past that snapshot, its next reply would otherwise restart the transfer.
  progress.awaitSnapshot(Math.max(snapshot.index, log.firstIndex - 1));
  replica.emit({ type: "send-snapshot", to, term, snapshot });
}
