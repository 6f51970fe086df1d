import type { NodeId } from "../../../base/core/mod.ts";
import type { AntiEntropy } from "./anti_entropy.ts";
import type { Context } from "./context.ts";
import type { Dissemination } from "./dissemination.ts";
import type { IndirectProbe } from "./indirect_probe.ts";
import type { Leave } from "./leave.ts";
import type { MemberTable } from "./member_table.ts";
import type { LeaveMessage, MembershipMessage, ProbeMessage } from "./messages.ts";
import { parseMessage } from "./parse.ts";
import type { Prober } from "./prober.ts";
import { isLive } from "./record.ts";
import type { MemberEntry } from "./roster.ts";

/** The components that handle messages. */
export interface ReceivingParts {
  readonly dissemination: Dissemination;
  readonly table: MemberTable;
  readonly prober: Prober;
  readonly indirectProbe: IndirectProbe;
  readonly antiEntropy: AntiEntropy;
  readonly leave: Leave;
}

/** Handles incoming messages: first the piggybacked gossip, then the message itself. */
export class Receiver {
  readonly #context: Context;
  readonly #parts: ReceivingParts;

  constructor(context: Context, parts: ReceivingParts) {
    this.#context = context;
    this.#parts = parts;
  }

  receive(from: NodeId, given: unknown): void {
    const { roster, counters } = this.#context;
    const { dissemination, table, prober, antiEntropy, leave } = this.#parts;
    const parsed = parseMessage(given);
    if (!parsed.ok) return this.#context.reject(from, parsed.reason);
    if (from === roster.selfId) return this.#context.reject(from, "a message from ourselves");
    const { message, refusals } = parsed.value;
    for (const reason of refusals) this.#context.reject(from, reason);
    counters.received[message.type]++;
    const sender = roster.look(from);
    // Ignore a removed member, and tell it that it was removed.
    if (sender?.record.forced) return dissemination.sendRecord(from, sender.record);
    const source = isLive(sender?.record.state ?? "alive") ? "gossip" : "late";
    for (const record of message.gossip) table.merge(record, from, source);
    if (this.#context.phase === "out") return;
    const entry = roster.look(from);
    if (entry !== undefined) prober.heardFrom(entry);
    this.#dispatch(message, from);
    leave.review();
    if (this.#context.isMember && entry === undefined && !message.type.startsWith("sync")) {
      antiEntropy.syncWithUnknown(from);
    }
    if (entry !== undefined && message.type === "gossip") this.#correctDead(entry);
  }

  /**
   * Notifies a member that we consider dead but that sent gossip, so that it refutes. At most once
   * per probe timeout, since replies to replies would multiply.
   */
  #correctDead(entry: MemberEntry): void {
    const { now, profile, isMember } = this.#context;
    if (entry.record.state !== "dead" || !isMember) return;
    if (now - (entry.correctedAt ?? -Infinity) < profile.probeTimeoutMs) return;
    entry.correctedAt = now;
    this.#parts.dissemination.sendRecord(entry.record.id, entry.record);
  }

  #dispatch(message: MembershipMessage, from: NodeId): void {
    const { prober, indirectProbe, antiEntropy, leave } = this.#parts;
    const { isMember } = this.#context;
    switch (message.type) {
      case "probe":
        return this.#receiveProbe(message, from);
      case "ack":
        if (!indirectProbe.receiveAck(message, from)) prober.receiveAck(message, from);
        return;
      case "probe-request":
        return indirectProbe.receiveRequest(message, from);
      case "nack":
        return prober.receiveNack(message, from);
      case "gossip":
        return;
      case "sync":
        return isMember ? antiEntropy.receiveSync(message, from) : undefined;
      case "sync-digests":
        return isMember ? antiEntropy.receiveDigests(message, from) : undefined;
      case "sync-pull":
        return isMember ? antiEntropy.receivePull(message, from) : undefined;
      case "sync-records":
        return antiEntropy.receiveRecords(message, from);
      case "leave":
        return this.#receiveLeave(message, from);
      case "leave-ack":
        return leave.receiveAck(message, from);
    }
  }

  #receiveProbe({ sequence, target }: ProbeMessage, from: NodeId): void {
    if (target !== this.#context.roster.selfId) {
      return this.#context.reject(from, `a probe of ${target}, who is not here`);
    }
    this.#parts.dissemination.sendToAnyone(from, { type: "ack", sequence, target });
  }

  #receiveLeave({ member }: LeaveMessage, from: NodeId): void {
    if (member.id !== from || member.state !== "left") {
      return this.#context.reject(from, `a leave of ${member.name}`);
    }
    if (member.forced) return this.#context.reject(from, "a leave by force");
    this.#parts.table.merge(member, from, "gossip");
    this.#parts.dissemination.sendToAnyone(from, {
      type: "leave-ack",
      incarnation: member.incarnation,
      leaving: !this.#context.isMember,
    });
  }
}
