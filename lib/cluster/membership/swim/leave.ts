import { LINKS_TO_ALL, type NodeId } from "../../../base/core/mod.ts";
import { LEAVE_WITNESSES } from "./limits.ts";
import type { Context } from "./context.ts";
import type { Dissemination } from "./dissemination.ts";
import type { LeaveAckMessage } from "./messages.ts";
import type { MemberRecord } from "./record.ts";
import type { LocalMember } from "./local_member.ts";

/**
 * Leaves the cluster gracefully: notifies all members, or a few in a large cluster, and retries
 * until they acknowledge.
 *
 * An ack from a member that is also leaving ends the wait for it but does not count as a witness,
 * since it will not spread the update. So nodes that all leave at once do not wait, and when half
 * of a large cluster leaves, each notifies a member that stays.
 */
export class Leave {
  readonly #context: Context;
  readonly #dissemination: Dissemination;
  readonly #local: LocalMember;
  /** The members that were notified. */
  readonly #asked = new Set<NodeId>();
  /** The members that have not acknowledged yet. */
  readonly #waiting = new Set<NodeId>();
  /** The members that have acknowledged and are staying. */
  readonly #confirmed = new Set<NodeId>();
  #record: MemberRecord | undefined;

  constructor(context: Context, dissemination: Dissemination, local: LocalMember) {
    this.#context = context;
    this.#dissemination = dissemination;
    this.#local = local;
  }

  /** Begins to leave. Calling it again has no effect. */
  begin(): void {
    if (this.#context.phase !== "member") return;
    const { roster, profile } = this.#context;
    this.#context.phase = "leaving";
    this.#record = this.#local.leave();
    this.#context.after(profile.leaveTimeoutMs, () => this.#finish());
    if (roster.liveCount <= LINKS_TO_ALL) this.#ask(roster.live.ids);
    else this.#askWitnesses();
    this.#tellLeavers();
    this.#repeat();
    this.review();
  }

  receiveAck({ incarnation, leaving }: LeaveAckMessage, from: NodeId): void {
    if (incarnation !== this.#record?.incarnation) return;
    if (this.#waiting.delete(from) && !leaving) this.#confirmed.add(from);
  }

  /** Finishes the leave if no member is left to wait for. */
  review(): void {
    if (this.#context.phase !== "leaving") return;
    const { roster } = this.#context;
    let isWaiting = false;
    for (const id of this.#waiting) {
      const state = roster.get(id)?.record.state;
      // A suspect member is notified, but not waited for.
      if (state === "alive") isWaiting = true;
      else if (state !== "suspect") this.#waiting.delete(id);
    }
    if (isWaiting) return;
    const hasWitness = [...this.#confirmed].some((id) => roster.get(id)?.record.state === "alive");
    if (hasWitness || !this.#askWitnesses()) this.#finish();
  }

  /** Notifies a few more members. Returns false if there were none left. */
  #askWitnesses(): boolean {
    const { roster } = this.#context;
    const isWanted = (id: NodeId) =>
      roster.get(id)?.record.state === "alive" && !this.#asked.has(id);
    const witnesses = roster.live.draw(LEAVE_WITNESSES, isWanted);
    this.#ask(witnesses);
    return witnesses.length > 0;
  }

  /** Notifies members that have just left too, since they may be waiting for our ack. */
  #tellLeavers(): void {
    const { roster, now, profile } = this.#context;
    for (const id of roster.gone) {
      const entry = roster.get(id);
      if (entry?.record.state !== "left" || now - entry.since > profile.leaveTimeoutMs) continue;
      this.#dissemination.sendRecordOverLink(id, this.#record as MemberRecord);
    }
  }

  #ask(ids: readonly NodeId[]): void {
    for (const id of ids) {
      this.#asked.add(id);
      this.#waiting.add(id);
      this.#tell(id);
    }
  }

  #tell(id: NodeId): void {
    this.#dissemination.send(id, { type: "leave", member: this.#record as MemberRecord });
  }

  #repeat(): void {
    this.#context.after(this.#context.profile.leaveRetryMs, () => {
      this.review();
      if (this.#context.phase !== "leaving") return;
      for (const id of this.#waiting) this.#tell(id);
      this.#repeat();
    });
  }

  #finish(): void {
    if (this.#context.phase !== "leaving") return;
    this.#context.phase = "out";
    this.#context.timers.clear();
    const { size: confirmed } = this.#confirmed;
    this.#context.emit({ type: "left", confirmed, asked: this.#asked.size });
  }
}
