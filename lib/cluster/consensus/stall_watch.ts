import {
  BLOCKED_TAG,
  isMetadataInBounds,
  type Millis,
  type NodeId,
  RESERVED_TAG_PREFIX,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { isLive } from "../membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import { PACE_LOOK_MS, STALL_SHOWN_MS, STALL_WARNING_MS, STALLS_KEPT } from "./limits.ts";
import { majority } from "./raft/mod.ts";
import type { RaftNode } from "./raft_node.ts";

/** A membership tag that lists `cpu`, `disk` or both, for a while after they stalled a replica. */
export const STALLED_TAG = `${RESERVED_TAG_PREFIX}stalled`;

const RESOURCES = ["cpu", "disk"] as const;
type Resource = (typeof RESOURCES)[number];

/** A warning about a replica's CPU or disk. */
export interface StallReport {
  /** When this node learned of it, on its monotonic clock. */
  readonly at: Millis;
  /** The message, with advice. */
  readonly text: string;
}

/**
 * Warns the operator when this Raft replica is starved of CPU or waits long for its disk. The other
 * members learn of it through gossiped tags, so `muster status` shows it on any node.
 */
export class StallWatch {
  readonly #context: Pick<NodeContext, "id" | "ports" | "events">;
  readonly #membership: Pick<MembershipService, "member" | "step">;
  readonly #leaders: Pick<LeaderTracker, "view">;
  readonly #raft: Pick<RaftNode, "diskWaitMs">;
  /** Since the last check: the time without CPU, and the longest wait for the disk. */
  #stalledMs: Record<Resource, Millis> = { cpu: 0, disk: 0 };
  /** Until when this node reports each of its own resources as stalled. */
  readonly #shownUntil: Record<Resource, Millis> = { cpu: -Infinity, disk: -Infinity };
  /** When this process resumed after a long pause. Tags are not updated while this is set. */
  #resumedAt: Millis | undefined;
  #lastNotes: string[] = [];
  /** The latest warnings about any replica, oldest first. */
  reports: readonly StallReport[] = [];

  constructor(
    context: Pick<NodeContext, "id" | "ports" | "events">,
    membership: Pick<MembershipService, "member" | "step">,
    leaders: Pick<LeaderTracker, "view">,
    raft: Pick<RaftNode, "diskWaitMs" | "onStall" | "onChange">,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#leaders = leaders;
    this.#raft = raft;
    raft.onStall.subscribe((resource, stalledMs) => {
      if (resource === "cpu") this.#stalledMs.cpu += stalledMs;
      else this.#stalledMs.disk = Math.max(this.#stalledMs.disk, stalledMs);
      if (resource === "cpu" && stalledMs >= STALL_WARNING_MS) {
        this.#resumedAt = context.ports.clock.now();
      }
    });
    raft.onChange.subscribe((_view, reason) => {
      // A stall that cost this node its leadership is always worth a warning.
      if (reason === "this node was stalled") this.#stalledMs.cpu = Infinity;
    });
  }

  /** Whether a member has reported that it is short of CPU. */
  lacksCpu(node: NodeId): boolean {
    const { id, ports } = this.#context;
    if (node === id) return ports.clock.now() < this.#shownUntil.cpu;
    return this.#reportedBy(node).includes("cpu");
  }

  /** Whether a member's disk is stalled now, as far as this node knows. */
  isBlocked(node: NodeId): boolean {
    if (node === this.#context.id) return this.#raft.diskWaitMs >= STALL_WARNING_MS;
    return this.#membership.member(node)?.tags[BLOCKED_TAG] !== undefined;
  }

  /**
   * The members whose stalled disks make this node unhealthy: the stalled voters if there is no
   * majority without them, and otherwise only this node, if it is stalled.
   */
  blockers(): NodeId[] {
    const { voters } = this.#leaders.view;
    const live = voters.filter((voter) => isLive(this.#membership.member(voter)?.state ?? "dead"));
    const blocked = live.filter((voter) => this.isBlocked(voter));
    if (live.length - blocked.length < majority(voters.length)) return blocked;
    return this.isBlocked(this.#context.id) ? [this.#context.id] : [];
  }

  /** The notes for `status`, about all replicas. */
  notes(): string[] {
    const { voters, learners } = this.#leaders.view;
    return [...voters, ...learners].flatMap((node) =>
      this.#reportedBy(node).map((resource) => this.#textOf(node, resource))
    );
  }

  /**
   * Reports the stalls since the last check.
   *
   * @param areLinksSlow whether round trips to the voters are too long. Even short CPU stalls are
   *   reported then, as a likely cause.
   */
  check(areLinksSlow: boolean): void {
    const now = this.#context.ports.clock.now();
    this.#warnOfOwnStalls(now, areLinksSlow);
    this.#updateTags(now);
    this.#recordNewReports(now);
  }

  #warnOfOwnStalls(now: Millis, areLinksSlow: boolean): void {
    const { cpu, disk } = this.#stalledMs;
    this.#stalledMs = { cpu: 0, disk: 0 };
    if (cpu >= STALL_WARNING_MS || (cpu > 0 && areLinksSlow)) this.#warn("cpu", now);
    if (Math.max(disk, this.#raft.diskWaitMs) >= STALL_WARNING_MS) this.#warn("disk", now);
  }

  #updateTags(now: Millis): void {
    // During a long pause, a replacement may have been started from a copy of this node's data
    // directory. Changing a tag would raise this process's incarnation (the version of its gossiped
    // record) above the replacement's, and the replacement would stop instead of this process. So
    // tags wait until this node has a master again.
    const hasSettled = now - (this.#resumedAt ?? now) >= PACE_LOOK_MS;
    if (hasSettled && this.#leaders.view.leader !== undefined) this.#resumedAt = undefined;
    if (this.#resumedAt === undefined) {
      this.#announce(RESOURCES.filter((resource) => now < this.#shownUntil[resource]).join());
    }
  }

  #recordNewReports(now: Millis): void {
    const notes = this.notes();
    const added = notes.filter((text) => !this.#lastNotes.includes(text));
    this.#lastNotes = notes;
    const newReports = added.map((text) => ({ at: now, text }));
    this.reports = [...this.reports, ...newReports].slice(-STALLS_KEPT);
  }

  #warn(resource: Resource, now: Millis): void {
    const { id, events } = this.#context;
    const isNew = now >= this.#shownUntil[resource];
    this.#shownUntil[resource] = now + STALL_SHOWN_MS;
    if (!isNew) return;
    const code = resource === "cpu" ? "SLOW_CPU" : "SLOW_DISK";
    events.emit({ event: "warning", code, message: this.#textOf(id, resource) });
  }

  /** Gossips `value` as `STALLED_TAG`, and sets `BLOCKED_TAG` if the disk is stalled right now. */
  #announce(value: string): void {
    const own = this.#membership.member(this.#context.id);
    const { [STALLED_TAG]: announced = "", [BLOCKED_TAG]: blocked, ...others } = own?.tags ?? {};
    const isBlocked = this.isBlocked(this.#context.id);
    if (value === announced && isBlocked === (blocked !== undefined)) return;
    const tags: Record<string, string> = others;
    if (value !== "") tags[STALLED_TAG] = value;
    if (isBlocked) tags[BLOCKED_TAG] = "disk";
    if (isMetadataInBounds(tags, [])) this.#membership.step({ type: "describe", tags });
  }

  #reportedBy(node: NodeId): Resource[] {
    const member = this.#membership.member(node);
    if (member === undefined || !isLive(member.state)) return [];
    return RESOURCES.filter((resource) => member.tags[STALLED_TAG]?.includes(resource));
  }

  #textOf(node: NodeId, resource: Resource): string {
    const name = this.#membership.member(node)?.name ?? node;
    return resource === "cpu"
      ? `${name} was short of CPU time, or paused: check its host's load, CPU limits and swapping`
      : `The disk of ${name} took over ${STALL_WARNING_MS / 1_000} s to store a write: ` +
        "check what else writes to it, or give the data directory a disk of its own";
  }
}
