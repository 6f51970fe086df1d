import { primaryOf } from "../../../hosting/apps/copies/mod.ts";
import type { CopyView } from "../../../hosting/apps/protocol/mod.ts";
import type { AppSession } from "../apps/mod.ts";

/**
 * Prints the primary's warning that a switchover would lose a replication slot. It must be shown
 * beforehand, because the warning disappears once the slot is lost.
 */
export function warnBeforeMove(session: AppSession, copies: readonly CopyView[]): void {
  const note = primaryOf(copies)?.note;
  if (note?.includes("--keep-slot")) session.warn([note]);
}
