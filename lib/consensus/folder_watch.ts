import type { Timer } from "../core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import { withFolderTag } from "./autopilot_runner.ts";
import { FOLDER_LOOK_MS } from "./limits.ts";

/** What a person is told whose node writes into files that nobody finds again. */
const REMOVED =
  "The data directory was removed while this node was running: its data will be lost when it " +
  "exits. If no other member has a copy, take a backup first (muster backup). Then restart " +
  "this node: it joins as a new member";

/**
 * Looks whether the data folder is still there. The system lets a process go on writing into files
 * that were removed, so nothing fails, and what is acknowledged as durable is not.
 *
 * The node does not end by itself: it may have the last copy that there is. But it says that it has
 * no folder any more, by which the master counts the disks that have what is acknowledged.
 */
export class FolderWatch {
  readonly #context: Pick<NodeContext, "id" | "ports" | "events" | "store">;
  readonly #membership: Pick<MembershipService, "member" | "step">;
  #timer: Timer | undefined;

  /** Does not look yet. */
  constructor(
    context: Pick<NodeContext, "id" | "ports" | "events" | "store">,
    membership: Pick<MembershipService, "member" | "step">,
  ) {
    this.#context = context;
    this.#membership = membership;
  }

  /** Looks from now on, until it has found the folder removed and said so. */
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

  /** Stops looking. */
  stop(): void {
    this.#timer?.cancel();
  }

  /** The notes for `status`. */
  notes(): string[] {
    return this.#context.store.isRemoved === true ? [REMOVED] : [];
  }
}
