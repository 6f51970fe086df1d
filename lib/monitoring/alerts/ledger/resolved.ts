/** Decides when to announce that a problem, for which an alert was sent, is resolved. */
import { type Findings, isOver } from "../../health/mod.ts";
import { TOLERATED_RESOLUTIONS } from "./limits.ts";
import { effectLines, type Item } from "./message.ts";
import { flapBackoffMs, type Tracked } from "./tracking.ts";

/** An entry of the member list. It shows whether a member has recovered or was removed. */
export interface KnownMember {
  /** Its name, which a later member may have too. */
  readonly name: string;
  /** Its state, such as `alive`. */
  readonly state: string;
  /** Set if an operator has removed it. */
  readonly removed?: true;
}

/**
 * Returns a message item for each problem that has been gone for long enough. That time grows if
 * the problem flaps, which `recentResolutions` shows.
 *
 * A resolution also waits if the problem caused another one that is still open and may soon alert.
 * Otherwise the channels would get an all-clear while something is still broken.
 */
export function resolvedItems(
  entries: readonly Tracked[],
  recentResolutions: readonly { readonly id: string }[],
  list: Findings,
): Item[] {
  return entries.flatMap((entry): Item | [] => {
    const { id, code, subject, sent, goneSince } = entry;
    if (sent === null || goneSince === null || !isOver(entry, list)) return [];
    const resolutions = recentResolutions.filter((each) => each.id === id).length;
    const flaps = Math.max(0, resolutions - TOLERATED_RESOLUTIONS);
    const effects = entries.filter(({ cause }) => cause === id);
    const hasPendingEffect = effects.some((effect) =>
      effect.sent === null && effect.countsSince !== null
    );
    if (list.time - goneSince < flapBackoffMs(flaps) || hasPendingEffect) return [];
    const remaining = list.problems.filter((each) => effects.some(({ id }) => id === each.id));
    return {
      state: "resolved",
      id,
      code,
      subject,
      severity: sent.severity,
      since: sent.since,
      endedAt: goneSince,
      message: sent.message,
      next: null,
      effects: effectLines(remaining),
    };
  });
}

/**
 * A member's problems also disappear when it is removed, or expires from the member list. This
 * marks such a resolution, so that the message does not claim that the member has recovered.
 */
export function withOutcome(item: Item, members: readonly KnownMember[] | undefined): Item {
  if (members === undefined || item.subject.kind !== "member") return item;
  const named = members.filter(({ name }) => name === item.subject.name);
  if (named.length === 0) return { ...item, outcome: "forgotten" };
  const isBack = named.some(({ state }) => state === "alive" || state === "suspect");
  return !isBack && named.some(({ removed }) => removed) ? { ...item, outcome: "removed" } : item;
}
