import type { NodeId } from "../../../base/core/mod.ts";
import { RELAYS_MAX } from "./limits.ts";
import type { Context } from "./context.ts";
import type { Dissemination } from "./dissemination.ts";
import type { AckMessage, ProbeRequestMessage } from "./messages.ts";
import { isLive } from "./record.ts";
import { isUndialableFromHere, type MemberEntry } from "./roster.ts";
import type { MachineTimer } from "./timers.ts";

/**
 * The fraction of the probe timeout after which a helper sends a nack, so that it arrives while the
 * requester is still waiting. memberlist also uses 80 %.
 */
const NACK_SHARE = 0.8;

/** A probe that we send for another member. */
interface RelayedProbe {
  /** The member that asked us. */
  readonly asker: NodeId;
  /** Whether its own dial of the target was refused. */
  readonly isAskerRefused: boolean;
  /** The requester's sequence number. */
  readonly sequence: number;
  readonly target: NodeId;
  readonly timers: MachineTimer[];
}

/** The helper's side of indirect probing (SWIM §3.1). */
export class IndirectProbe {
  readonly #context: Context;
  readonly #dissemination: Dissemination;
  readonly #nextSequence: () => number;
  /** By our own sequence number. At most `RELAYS_MAX`. */
  readonly #relayed = new Map<number, RelayedProbe>();

  constructor(context: Context, dissemination: Dissemination, nextSequence: () => number) {
    this.#context = context;
    this.#dissemination = dissemination;
    this.#nextSequence = nextSequence;
  }

  /** Probes a member on another's behalf. Only addresses in our own roster are dialled. */
  receiveRequest(message: ProbeRequestMessage, from: NodeId): void {
    const { roster, profile, counters } = this.#context;
    const { sequence, target } = message;
    if (target === roster.selfId) {
      return this.#dissemination.send(from, { type: "ack", sequence, target });
    }
    const entry = roster.get(target);
    // The sender has missed that the target is gone.
    if (entry !== undefined && !isLive(entry.record.state)) {
      this.#dissemination.sendRecord(from, entry.record);
    }
    if (entry === undefined || !isLive(entry.record.state) || this.#relayed.size >= RELAYS_MAX) {
      return this.#nack(from, sequence, target, false);
    }
    // Our own dial was just refused, so there is no need for another.
    if (entry.refusals !== undefined) return this.#nack(from, sequence, target, true);
    if (message.refused && this.#isConfirmedRefusal(entry, true)) {
      return this.#nack(from, sequence, target, true);
    }
    counters.relays++;
    const own = this.#nextSequence();
    const nackAfter = profile.probeTimeoutMs * NACK_SHARE;
    const timers = [
      this.#context.after(nackAfter, () => this.#nack(from, sequence, target, false)),
      this.#context.after(profile.probeIntervalMs, () => this.#relayed.delete(own)),
    ];
    const isAskerRefused = message.refused;
    this.#relayed.set(own, { asker: from, isAskerRefused, sequence, target, timers });
    this.#dissemination.send(target, { type: "probe", sequence: own, target });
  }

  /** Forwards a target's ack to the requester. Returns false if it is not for a relayed probe. */
  receiveAck(message: AckMessage, from: NodeId): boolean {
    const relayed = this.#relayed.get(message.sequence);
    if (relayed === undefined) return false;
    if (relayed.target !== from) {
      this.#context.reject(from, `ack of a probe of ${this.#context.nameOf(relayed.target)}`);
      return true;
    }
    this.#end(message.sequence, relayed);
    const { sequence, target } = relayed;
    this.#dissemination.send(relayed.asker, { type: "ack", sequence, target });
    return true;
  }

  /** Sends nacks at once for all relayed probes of a target that refused our dial. */
  targetRefused(entry: MemberEntry): void {
    const target = entry.record.id;
    for (const [own, relayed] of this.#relayed) {
      if (relayed.target !== target) continue;
      const { asker, isAskerRefused, sequence } = relayed;
      this.#end(own, relayed);
      const isEvidence = !isUndialableFromHere(entry) ||
        this.#isConfirmedRefusal(entry, isAskerRefused);
      this.#nack(asker, sequence, target, isEvidence);
    }
  }

  /**
   * Whether a refusal counts although the member is out of our reach: others could dial it until
   * now, and the requester was refused too. It never counts for a member that no node can dial.
   */
  #isConfirmedRefusal({ isOutOfReach, record }: MemberEntry, isAskerRefused: boolean): boolean {
    return isOutOfReach === true && record.undialable !== true && isAskerRefused;
  }

  /** Cancels all relayed probes after our process was paused. */
  cancelAll(): void {
    for (const [own, relayed] of this.#relayed) this.#end(own, relayed);
  }

  #end(own: number, relayed: RelayedProbe): void {
    for (const timer of relayed.timers) timer.isCancelled = true;
    this.#relayed.delete(own);
  }

  #nack(to: NodeId, sequence: number, target: NodeId, refused: boolean): void {
    // Plain SWIM has no nacks, but a refusal is still evidence.
    if (!refused && !this.#context.hasLifeguard) return;
    this.#dissemination.send(to, { type: "nack", sequence, target, refused });
  }
}
