import type { Timer } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { withFolderTag } from "./autopilot_runner.ts";
import { FOLDER_LOOK_MS } from "./limits.ts";

const REMOVED =
  "The data directory was removed while this node was running: its data will be lost when it " +
  "exits. If no other member has a copy, take a backup first (muster backup). Then restart " +
  "this node: it joins as a new member";

/**
 * Detects that the data directory was deleted. Writes to deleted files still succeed, so data
 * acknowledged as durable would be lost without any error.
 *
 * The node keeps running, since it may hold the last copy. It announces that it has no data
 * directory, so that the master stops counting its disk.
 */
export class FolderWatch {
  readonly #context: Pick<NodeContext, "id" | "ports" | "events" | "store">;
  readonly #membership: Pick<MembershipService, "member" | "step">;
  #timer: Timer | undefined;

  constructor(
    context: Pick<NodeContext, "id" | "ports" | "events" | "store">,
    membership: Pick<MembershipService, "member" | "step">,
  ) {
    this.#context = context;
    this.#membership = membership;
  }

  /** Checks periodically, until the removal is detected and reported. */
  start(): void {
    const { id, ports, events, store } = this.#context;
    if (store.isRemoved === undefined) return;
    this.#timer = ports.clock.setTimer(FOLDER_LOOK_MS, () => {
      const [note] = this.notes();
      if (note === undefined) return this.start();
      events.emit({ event: "warning", code: "STORE_FAILED", message: note });
      const tags = withFolderTag(this.#membership.member(id)?.tags ?? {}, false);
      this.#membership.step({ type: "describe", tags });
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** The notes for `status`. */
  notes(): string[] {
    return this.#context.store.isRemoved === true ? [REMOVED] : [];
  }
}
