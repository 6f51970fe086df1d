import { invariant, type Millis, type NodeId } from "../../../base/core/mod.ts";
import type { Context } from "./context.ts";
import type { Audience, Dissemination } from "./dissemination.ts";
import type { MemberRecord } from "./record.ts";
import type { MemberEntry } from "./roster.ts";
import { type Evidence, Suspicion } from "./suspicion.ts";

/** Declares a suspect dead. */
export type Condemn = (
  entry: MemberEntry,
  cause: string,
  by: NodeId[],
  audience: Audience,
) => void;

/** The open suspicions, each with a timer that declares the suspect dead. */
export class Suspicions {
  readonly #context: Context;
  readonly #dissemination: Dissemination;
  readonly #condemn: Condemn;
  readonly #suspects = new Set<MemberEntry>();

  constructor(context: Context, dissemination: Dissemination, condemn: Condemn) {
    this.#context = context;
    this.#dissemination = dissemination;
    this.#condemn = condemn;
  }

  /** Opens a suspicion against a member whose record says `suspect`, with the evidence in it. */
  open(entry: MemberEntry, by: readonly NodeId[], refused: readonly NodeId[]): void {
    const { now, profile, roster, hasLifeguard, counters } = this.#context;
    const { incarnation } = entry.record;
    const expected = hasLifeguard ? undefined : 0;
    entry.suspicion = new Suspicion(now, incarnation, profile, roster.liveCount, expected);
    entry.suspicion.extend(roster.patienceMs(entry, now));
    for (const id of by) entry.suspicion.confirm(id, refused.includes(id) ? "refused" : "silent");
    this.#suspects.add(entry);
    counters.suspicions++;
    this.#setTimer(entry, entry.suspicion);
  }

  /** Closes any suspicion of a member whose record has changed. */
  close(entry: MemberEntry): void {
    if (entry.suspicion === undefined) return;
    if (entry.record.state === "alive") this.#context.counters.falseAlarms++;
    if (entry.suspicionTimer !== undefined) entry.suspicionTimer.isCancelled = true;
    delete entry.suspicion;
    delete entry.suspicionTimer;
    this.#suspects.delete(entry);
  }

  /** Adds the evidence of one more member against a suspect. */
  confirm(entry: MemberEntry, accuser: NodeId, evidence: Evidence, cause?: string): void {
    const { suspicion } = entry;
    invariant(suspicion !== undefined, "evidence against a member that is not suspect");
    const wasSettled = suspicion.isSettled;
    if (!suspicion.confirm(accuser, evidence)) return;
    const { roster, now } = this.#context;
    roster.note(entry, now, cause ?? evidenceText(evidence), [accuser]);
    const record: MemberRecord = { ...entry.record, by: suspicion.accusers };
    if (suspicion.refused.length > 0) record.refused = suspicion.refused;
    roster.put(record, entry.since);
    // A thousand members may confirm, so gossip only evidence that can change the verdict.
    if (!wasSettled || evidence === "refused") this.#dissemination.announce(record);
    this.#setTimer(entry, suspicion);
    this.judgeRefusals(entry);
  }

  /** Declares a member dead whose address refused two others (rule 1 in `mod.ts`). */
  judgeRefusals(entry: MemberEntry): void {
    if (entry.record.undialable) return;
    const refused = entry.suspicion?.refused ?? [];
    if (refused.length < 2) return;
    const cause = `nothing answers at its address, confirmed by ${refused.length} members`;
    this.#condemn(entry, cause, refused, "gossip");
  }

  /** Extends all suspicions by a pause of this process. */
  shift(lateness: Millis): void {
    for (const entry of this.#suspects) entry.suspicion?.shift(lateness);
  }

  #setTimer(entry: MemberEntry, suspicion: Suspicion): void {
    if (entry.suspicionTimer !== undefined) entry.suspicionTimer.isCancelled = true;
    const { timers, roster } = this.#context;
    entry.suspicionTimer = timers.set(suspicion.deadline, () => {
      const { now } = this.#context;
      // A mass start may have become apparent meanwhile.
      suspicion.extend(roster.patienceMs(entry, now));
      if (suspicion.deadline > now) return this.#setTimer(entry, suspicion);
      const { accusers, timeoutMs } = suspicion;
      const others = roster.liveCount > 2
        ? "all members were notified"
        : "nobody else is there to ask";
      const cause = accusers.length > 1
        ? `${accusers.length} members had no answer, and it did not refute`
        : `it did not refute within ${(timeoutMs / 1_000).toFixed(1)} s, and ${others}`;
      this.#condemn(entry, cause, accusers, "all");
    });
  }
}

/** The user-facing cause for a kind of evidence. */
export function evidenceText(evidence: Evidence): string {
  return evidence === "refused" ? "nothing answers at its address" : "it does not answer";
}
