/**
 * A *standby* is a second copy of a volume, which receives the files in transfers called
 * *rounds*. Before a round that may destroy data, the standby sets its current files aside: a *kept
 * round*. That is listed among the volume's previous copies, with an id that ends in the cause, as
 * in `20260102T030405Z-emptied`.
 */
import { compareAdvice } from "./comparison.ts";
import type { PreviousCopyView, VolumeView } from "./volume_views.ts";

/** `emptied`: the volume has lost most of its files. `crash`: its member did not stop cleanly. */
export type KeptCause = "emptied" | "crash";

/** Days after which a standby deletes a kept round: a mistake is noticed within a week. */
export const KEPT_ROUND_DAYS = 7;

/** The cause in the id of a previous copy, if that is a kept round. */
export function keptCauseOf(id: string): KeptCause | undefined {
  return id.match(/Z-(emptied|crash)$/)?.[1] as KeptCause | undefined;
}

/** What has happened to a volume, as a clause. */
export function keptCauseText(title: string, cause: KeptCause): string {
  return cause === "emptied"
    ? `${title} has lost most or all of its files`
    : `${title} may have lost writes in a crash of its member`;
}

/** A kept round of a volume. */
export interface KeptRound extends PreviousCopyView {
  /** Why it was kept. */
  readonly cause: KeptCause;
  /** A sentence that gives the cause, and the command that fetches its files. */
  readonly text: string;
}

/** Finds the kept rounds among a volume's previous copies. Each member's newest comes first. */
export function keptRoundsOf({ app, name, previousCopies = [] }: VolumeView): KeptRound[] {
  return previousCopies.flatMap((copy) => {
    const cause = keptCauseOf(copy.id);
    if (cause === undefined) return [];
    const advice = compareAdvice(`${app}/${name}`, copy.member.name, copy.id);
    const text = `${keptCauseText(`${app}/${name}`, cause)}: ${copy.member.name} keeps the files ` +
      `from before for ${KEPT_ROUND_DAYS} days, in ${copy.directory}; ${advice}`;
    return { ...copy, cause, text };
  });
}
