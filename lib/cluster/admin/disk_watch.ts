import {
  type DiskSpace,
  isLive,
  isMetadataInBounds,
  type Metric,
  RESERVED_TAG_PREFIX,
  type Timer,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import {
  DISK_CHECK_MS,
  DISK_NOTES,
  LOW_DISK_BYTES,
  LOW_DISK_INODES,
  LOW_DISK_PERCENT,
  LOW_DISK_RECOVERY_PERCENT,
} from "./limits.ts";

/** Set to `space` or `inodes` while a member's disk is running out of that. */
const LOW_DISK_TAG = `${RESERVED_TAG_PREFIX}low`;

/** Maintains the node's disk reserve, and warns before any member's disk is full. */
export class DiskWatch implements Part {
  /** Its prefix in metrics and logs. */
  readonly name = "disk";
  readonly #node: NodeContext;
  readonly #membership: MembershipService;
  #timer: Timer | undefined;
  #space: DiskSpace | undefined;
  #shortage: string | undefined;

  /** Does nothing without a data directory. */
  constructor(node: NodeContext, membership: MembershipService) {
    this.#node = node;
    this.#membership = membership;
  }

  /** Makes the first check, before any deployed program starts. */
  joined(): void {
    if (this.#node.store.reserveSpace !== undefined) this.#check();
  }

  /** Ends the checks. */
  stop(): void {
    this.#timer?.cancel();
  }

  /** The notes for `status`, about all members. */
  notes(): string[] {
    return this.#membership.members().flatMap(({ name, state, tags }) => {
      const shortage = tags[LOW_DISK_TAG];
      return shortage !== undefined && isLive(state) ? shortageText(name, shortage) : [];
    }).slice(0, DISK_NOTES);
  }

  /** How the data directory was found, and the last measurement. */
  *metrics(): Iterable<Metric> {
    const { followsCrash } = this.#node.store;
    if (followsCrash !== undefined) yield ["muster_started_after_crash", Number(followsCrash)];
    if (this.#space === undefined) return;
    yield ["muster_disk_size_bytes", this.#space.bytes];
    yield ["muster_disk_free_bytes", this.#space.freeBytes];
    yield ["muster_disk_inodes", this.#space.inodes];
    yield ["muster_disk_free_inodes", this.#space.freeInodes];
  }

  #check(): void {
    const { id, self, ports, store, events } = this.#node;
    this.#timer = ports.clock.setTimer(DISK_CHECK_MS, () => this.#check());
    this.#space = store.reserveSpace?.();
    const shortage = this.#space && shortageOf(this.#space, this.#shortage !== undefined);
    if (shortage !== undefined && shortage !== this.#shortage) {
      const message = shortageText(self.name, shortage);
      events.emit({ event: "warning", code: "NO_SPACE", message });
    }
    this.#shortage = shortage;
    const { [LOW_DISK_TAG]: announced, ...others } = this.#membership.record(id)?.tags ?? {};
    if (shortage === announced) return;
    const tags = shortage === undefined ? others : { ...others, [LOW_DISK_TAG]: shortage };
    // Service names make room for tags.
    if (isMetadataInBounds(tags, [])) this.#membership.step({ type: "describe", tags });
  }
}

function shortageOf(space: DiskSpace, wasLow: boolean): string | undefined {
  const isLow = (free: number, all: number, enough: number) =>
    free <
      Math.min(enough, all * LOW_DISK_PERCENT / 100) *
        (wasLow ? LOW_DISK_RECOVERY_PERCENT / 100 : 1);
  if (isLow(space.freeBytes, space.bytes, LOW_DISK_BYTES)) return "space";
  return isLow(space.freeInodes, space.inodes, LOW_DISK_INODES) ? "inodes" : undefined;
}

function shortageText(name: string, shortage: string): string {
  return `The disk of ${name} is running out of ${shortage === "inodes" ? "inodes" : "space"}: ` +
    "delete files or enlarge it; muster disk shows what uses it";
}
