import {
  ClusterError,
  isMetadataInBounds,
  type Metric,
  type NodeId,
  RESERVED_TAG_PREFIX,
  type Timer,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { isLive, type Member } from "../membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { SNAPSHOT_BYTES, SPACE_CHECK_BYTES, SPACE_CHECK_MS } from "./limits.ts";
import type { RaftNode } from "./raft_node.ts";

/**
 * Set to `disk` or `memory` while a replica has no room for more blobs, or to `freeing` if its next
 * snapshot will free some disk space.
 */
const FULL_TAG = `${RESERVED_TAG_PREFIX}full`;

const UNKNOWN_SPACE = "Cannot measure free disk space, so jobs are not refused before the disk " +
  "fills: start with --allow-sys=statfs";

/**
 * Refuses new blobs while any replica is nearly full, so that consuming and key writes still work.
 *
 * Each replica measures its own store and gossips a tag. Free space differs between replicas, so
 * the leader decides before it proposes, never while a command is applied. No timer runs
 * until the cluster uses blobs.
 */
export class SpaceWatch {
  readonly #context: Pick<NodeContext, "id" | "ports" | "events" | "store">;
  readonly #membership: Pick<MembershipService, "member" | "step">;
  readonly #raft: RaftNode;
  #timer: Timer | undefined;
  #isStopped = false;
  #room = Infinity;
  /** The fewest unsaved bytes since the last measurement: saved blobs must not hide new ones. */
  #fewestUnsaved = 0;
  #warning: string | undefined;

  /** Starts with the first blob. */
  constructor(
    context: Pick<NodeContext, "id" | "ports" | "events" | "store">,
    membership: Pick<MembershipService, "member" | "step">,
    raft: RaftNode,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#raft = raft;
    raft.onApplied.subscribe(() => {
      if (raft.machine.blobs?.isUsed === true) this.#refresh();
    });
  }

  /**
   * Checks that this node and the other live replicas can store more blobs.
   *
   * @throws {ClusterError} `NO_SPACE`, naming the node that cannot, and whether it `isFreeing`.
   */
  check(bytes: number, replicas: readonly NodeId[]): void {
    this.#refresh();
    if (bytes > this.#room) this.#measure();
    for (const id of replicas) {
      const member = this.#membership.member(id);
      if (member === undefined || !isLive(member.state)) continue;
      const full = id === this.#context.id ? this.#fullAfter(bytes) : member.tags[FULL_TAG];
      if (full === undefined) continue;
      const details = { node: id, ...full === "freeing" && { isFreeing: true } };
      throw new ClusterError("NO_SPACE", fullText(member, full), { details });
    }
  }

  /** The notes for `status`. */
  notes(): string[] {
    return this.#warning === undefined ? [] : [this.#warning];
  }

  /** The room that is left, if it can be measured. */
  *metrics(): Iterable<Metric> {
    const room = this.#roomNow() ?? Infinity;
    if (room !== Infinity) yield ["muster_job_room_bytes", Math.max(0, room)];
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  get #unsavedBytes(): number {
    return this.#raft.machine.blobs?.unsavedBytes ?? 0;
  }

  #fullAfter(bytes: number): string | undefined {
    if (bytes <= this.#room) return undefined;
    if (!this.#context.store.isDurable) return "memory";
    return this.#raft.hasGarbage ? "freeing" : "disk";
  }

  #refresh(): void {
    if (this.#isStopped) return;
    this.#fewestUnsaved = Math.min(this.#fewestUnsaved, this.#unsavedBytes);
    if (this.#timer === undefined) this.#tick();
    else if (this.#unsavedBytes > this.#fewestUnsaved + SPACE_CHECK_BYTES) this.#measure();
  }

  #tick(): void {
    this.#timer = this.#context.ports.clock.setTimer(SPACE_CHECK_MS, () => this.#tick());
    this.#measure();
    // Draining adds little to the log, so the snapshot that frees the space might never be due.
    if (this.#room < SNAPSHOT_BYTES) this.#raft.reclaimSpace();
  }

  #roomNow(): number | undefined {
    const { store } = this.#context;
    const room = store.blobs.room();
    const nextSnapshotBytes = store.isDurable ? this.#raft.machine.bytes : 0;
    return room === undefined ? undefined : room - this.#unsavedBytes - nextSnapshotBytes;
  }

  #measure(): void {
    if (this.#isStopped) return;
    const { id, events } = this.#context;
    const room = this.#roomNow();
    this.#fewestUnsaved = this.#unsavedBytes;
    this.#room = room ?? Infinity;
    const own = this.#membership.member(id);
    if (own === undefined) return;
    const full = this.#fullAfter(SPACE_CHECK_BYTES);
    const message = room === undefined ? UNKNOWN_SPACE : full && fullText(own, full);
    if (message !== undefined && message !== this.#warning) {
      events.emit({ event: "warning", code: full ? "NO_SPACE" : "NOT_PERMITTED", message });
    }
    this.#warning = message;
    const { [FULL_TAG]: announced, ...others } = own.tags;
    if (full === announced) return;
    const tags = full === undefined ? others : { ...others, [FULL_TAG]: full };
    // Service names make room for tags.
    if (isMetadataInBounds(tags, [])) this.#membership.step({ type: "describe", tags });
  }
}

function fullText({ name }: Member, what: string): string {
  return what === "memory"
    ? `${name} keeps jobs in memory and has no room for more: consume or purge some, or start it ` +
      "with --data"
    : `The disk of ${name} is nearly full, so new jobs are refused: consume or purge some, or free ` +
      "disk space";
}
