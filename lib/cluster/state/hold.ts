import type { Leadership } from "../consensus/mod.ts";
import { ClusterError, type NodeId, sleep } from "../../base/core/mod.ts";
import { reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import type { NodeContext, Part, SystemServices } from "../../base/part/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import { HOLD_CALL_MS, HOLD_POLL_MS } from "./limits.ts";
import type { AgreedTable } from "./part_table.ts";
import type { SharedState } from "./shared_state.ts";
import {
  HOLD_TABLE,
  type HoldCommand,
  type HoldItem,
  type HoldMark,
  type HoldTable,
} from "./store/mod.ts";

/** A voter's service that tells other members whether the cluster is held. */
const HOLD_SERVICE = singleService("muster.hold", { from: "member" }, {
  request: unchecked<null>(),
  reply: reply<boolean>(),
});

/** The refusal of what must wait for `muster resume`. */
export function heldError(what: string, app?: string): ClusterError {
  const reason = `${what} while ${app ?? "the cluster"} is held after a restore`;
  return new ClusterError("UNAVAILABLE", `${reason}: run muster resume ${app ?? ""}`.trim(), {
    retryable: false,
    details: { isHeld: true },
  });
}

/**
 * Keeps a restored cluster from acting with the secrets of the original, which may still run. The
 * hold is in the cluster's first snapshot, so every replica knows of it, even without a quorum.
 */
export class Hold implements Part {
  /** The part's name. */
  readonly name = "hold";
  /** What members that are no voters ask. */
  readonly services: SystemServices = HOLD_SERVICE.offer(() => {
    if (this.#isVoter) return this.isHeld;
    throw new ClusterError("NOT_READY", "This member is not a voter");
  });
  readonly #node: NodeContext;
  readonly #consensus: Leadership;
  readonly #rpc: MemberCalls;
  /** Absent with the etcd backend, into which nothing is restored. */
  readonly #table: AgreedTable<HoldTable, HoldCommand> | undefined;
  #isOver = false;
  #asking: Promise<boolean> | undefined;

  /** Sends nothing until `check` is called. */
  constructor(node: NodeContext, consensus: Leadership, state: SharedState, rpc: MemberCalls) {
    this.#node = node;
    this.#consensus = consensus;
    this.#rpc = rpc;
    this.#table = state.log && state.table(HOLD_TABLE);
  }

  /** By the local copy: true until the whole cluster is resumed. False without a copy. */
  get isHeld(): boolean {
    return this.#table?.copy.marks !== undefined;
  }

  /** Whether this member knows, without asking another, that the cluster is not held. */
  get isOver(): boolean {
    return this.#isOver ||= !this.#table || (this.#consensus.hasCopyHere && !this.isHeld);
  }

  /** Any application is held until it is resumed. Queues and schedules made since are not. */
  markOf(item: HoldItem): HoldMark {
    const marks = this.#table?.copy.marks;
    return marks?.get(item) ?? (marks && item.startsWith("app:") ? "held" : "resumed");
  }

  /** Whether something has yet to be resumed, by the local copy. */
  holds(item: HoldItem): boolean {
    return this.markOf(item) !== "resumed";
  }

  /** On the master: marks what is still held. */
  async mark(items: readonly HoldItem[], mark: HoldMark): Promise<void> {
    const marks = items.filter((item) => this.holds(item))
      .map((item): [HoldItem, HoldMark] => [item, mark]);
    if (marks.length > 0) await this.#table?.propose({ type: "hold-mark", marks });
  }

  /** On the master: ends the hold. */
  async end(): Promise<void> {
    if (this.isHeld) await this.#table?.propose({ type: "hold-end" });
  }

  /**
   * On any member: refuses `what` unless the cluster is known not to be held.
   *
   * @throws {ClusterError} `UNAVAILABLE`, which is retryable if no voter answers.
   */
  async check(what: string): Promise<void> {
    if (this.isOver) return;
    this.#asking ??= this.#askVoters().finally(() => this.#asking = undefined);
    if (await this.#asking) throw heldError(what);
    this.#isOver = true;
  }

  /** Calls `start` once the cluster is known not to be held, unless `signal` aborts first. */
  async whenOver(signal: AbortSignal, start: () => void): Promise<void> {
    while (!this.isOver && !signal.aborted) {
      await this.check("Waiting").catch(() => sleep(this.#node.ports.clock, HOLD_POLL_MS, signal));
    }
    if (!signal.aborted) start();
  }

  /** The note for `status`. The list of problems finds it by the words before the colon. */
  notes(): string[] {
    if (!this.isHeld) return [];
    return [
      "The cluster is held after a restore: applications, queues, transactions, certificate " +
      "orders and backups wait for muster resume",
    ];
  }

  get #isVoter(): boolean {
    const { isLeading, hasCopyHere, view } = this.#consensus;
    return isLeading || (hasCopyHere && view.voters.includes(this.#node.id));
  }

  async #askVoters(): Promise<boolean> {
    if (this.#isVoter) return this.isHeld;
    const ask = (voter: NodeId): Promise<boolean> =>
      HOLD_SERVICE.call(
        null,
        (service, body) => this.#rpc.call(voter, { service, body, timeoutMs: HOLD_CALL_MS }),
      );
    return await Promise.any(this.#consensus.view.voters.map(ask)).catch(() => {
      throw new ClusterError("UNAVAILABLE", "This member has reached no voter since it started");
    });
  }
}
