import type { NodeId } from "../../../base/core/mod.ts";
import type { Index, SnapshotMeta, Term } from "./entry.ts";
import { UNSYNCED_BYTES } from "./limits.ts";
import type { Append, Appended } from "./messages.ts";
import type { Replica } from "./replica.ts";

/**
 * Handles an append: checks it against the log, adds new entries and replies (D §3.5). Returns a
 * reason if no correct node could have sent it.
 */
export function takeAppend(replica: Replica, from: NodeId, append: Append): string | undefined {
  const { log } = replica;
  const { previousIndex, previousTerm, entries, held = 0, round, sentAt } = append;
  const echo = { round, sentAt };
  if (append.term < replica.term) {
    // A candidate that cannot ask for votes yet must not depose the leader.
    if (replica.role === "candidate" && !replica.isVoteSynced) return undefined;
    // The term in the reply makes a stale leader step down.
    respond(replica, from, echo, { ok: false, index: previousIndex, hintIndex: 0, hintTerm: 0 });
    return undefined;
  }
  replica.pace(append.electionTimeoutMs);
  const fault = acceptLeader(replica, from, append.term);
  if (fault !== undefined) return fault;
  replica.slowest = append.slowest;

  if (held > log.lastIndex) return contradicted(replica, from, held, "lost-entries");
  const other = findOtherLife(replica, append);
  if (other !== undefined) {
    if (other <= replica.commitIndex) return contradicted(replica, from, other, "other-entry");
    replica.truncateFrom(other);
  }
  const termThere = log.termAt(previousIndex);
  if (previousIndex <= replica.commitIndex && termThere !== undefined && previousIndex > 0) {
    if (termThere !== previousTerm) {
      return contradicted(replica, from, previousIndex, "other-entry");
    }
  }
  const isKnown = previousIndex <= replica.commitIndex || termThere === previousTerm;
  if (!isKnown) {
    const hintIndex = log.findAtMost(Math.min(previousIndex - 1, log.lastIndex), previousTerm);
    const hintTerm = log.termAt(hintIndex) as Term;
    respond(replica, from, echo, { ok: false, index: previousIndex, hintIndex, hintTerm });
    return undefined;
  }
  const conflict = replica.rules.findConflict(entries, (index) => log.termAt(index));
  if (conflict !== undefined) {
    if (conflict <= replica.commitIndex) {
      return contradicted(replica, from, conflict, "other-entry");
    }
    replica.truncateFrom(conflict);
  }
  replica.append(entries.filter((entry) => entry.index > log.lastIndex));
  const last = previousIndex + entries.length;
  // Beyond `last` this log may still differ from the leader's.
  replica.commitTo(Math.min(append.commit, last));
  if (round > 0 || entries.length > 0) agree(replica, from, last, echo);
  return undefined;
}

/** Handles a fully received snapshot. Returns a reason if no correct node could have sent it. */
export function takeSnapshot(
  replica: Replica,
  from: NodeId,
  term: Term,
  snapshot: SnapshotMeta,
): string | undefined {
  const echo = { round: 0, sentAt: 0 };
  const fault = term < replica.term ? undefined : acceptLeader(replica, from, term);
  if (term < replica.term || fault !== undefined) {
    replica.emit({ type: "discard-snapshot", snapshot });
    return fault;
  }
  const termThere = replica.log.termAt(snapshot.index);
  if (snapshot.index <= replica.commitIndex && (termThere ?? snapshot.term) !== snapshot.term) {
    replica.emit({ type: "discard-snapshot", snapshot });
    return contradicted(replica, from, snapshot.index, "other-entry");
  }
  const isKnown = snapshot.index <= replica.commitIndex || termThere === snapshot.term;
  if (isKnown) {
    // The log already covers the snapshot.
    replica.commitTo(snapshot.index);
    replica.emit({ type: "discard-snapshot", snapshot });
  } else {
    replica.install(snapshot);
  }
  agree(replica, from, snapshot.index, echo);
  return undefined;
}

function contradicted(
  replica: Replica,
  by: NodeId,
  index: Index,
  how: "other-entry" | "lost-entries",
): undefined {
  replica.emit({ type: "contradicted", by, index, how });
}

/** The first local index of the leader's term, if a different process of the leader began it. */
function findOtherLife({ tenure }: Replica, { term, life }: Append): Index | undefined {
  if (life === undefined || tenure?.term !== term || tenure.life === life) return undefined;
  return tenure.index;
}

function acceptLeader(replica: Replica, from: NodeId, term: Term): string | undefined {
  if (term === replica.term && replica.leader !== undefined && replica.leader !== from) {
    return `${from} claims term ${term}, which ${replica.leader} leads`;
  }
  replica.follow(term, from, "the leader was heard");
  replica.heardLeader();
  return undefined;
}

type Echo = Pick<Appended, "round" | "sentAt">;

function agree(replica: Replica, to: NodeId, last: Index, echo: Echo): void {
  const { commitIndex, tables, unsynced, rules } = replica;
  const index = Math.max(last, commitIndex);
  const isNewRound = echo.round > replica.answeredRound;
  if (isNewRound) replica.answeredRound = echo.round;
  const fields = { hintIndex: 0, hintTerm: 0, ...isNewRound && tables.length > 0 && { tables } };
  if (isNewRound && replica.isSyncing && rules.sendsReceipts()) {
    const received = (unsynced?.bytes ?? 0) < UNSYNCED_BYTES ? index : 0;
    respond(replica, to, echo, { ok: false, index: 0, received, ...fields });
  }
  respond(replica, to, echo, { ok: true, index, ...fields });
}

function respond(
  replica: Replica,
  to: NodeId,
  echo: Echo,
  fields: Omit<Appended, "type" | "term" | keyof Echo>,
): void {
  replica.send(to, { type: "appended", term: replica.term, ...fields, ...echo });
}
