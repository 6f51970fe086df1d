/** Decides which ongoing problems are due for a first alert, a repeated alert or a reminder. */
import { formatAge } from "../../../base/core/mod.ts";
import type { Finding, Problem, ProblemEvent } from "../../health/mod.ts";
import {
  LONGEST_REPEAT_WAIT_MS,
  MESSAGE_INTERVAL_MS,
  REMINDER_MS,
  REPEAT_WAIT_MS,
  TRACKED,
  WAIT_MS,
} from "./limits.ts";
import { type Item, itemOf } from "./message.ts";
import {
  alertDelayMs,
  elapsed,
  flapBackoffMs,
  type Sent,
  type Tracked,
  victimsOf,
} from "./tracking.ts";

/**
 * Returns an item for each root cause that is due, which also lists the problems and events that it
 * caused. The first alert normally waits until the problem has lasted for a while. Events, such as
 * a failover, are sent immediately, though, so a problem that caused one skips that delay.
 */
export function firingItems(
  entries: readonly Tracked[],
  problems: readonly Problem[],
  events: readonly ProblemEvent[],
  now: number,
): Item[] {
  const tracked = new Map(entries.map((entry) => [entry.id, entry]));
  const byCause = Map.groupBy<string | undefined, Finding>(problems, ({ cause }) => cause);
  const hasStayedCritical = ({ id }: Finding) =>
    elapsed(tracked.get(id)?.criticalSince, now) >= WAIT_MS;
  const roots = byCause.get(undefined) ?? [];
  // When one reminder is due, all are sent, so that they make a single daily message.
  const isReminderDue = roots.some(({ id }) =>
    elapsed(tracked.get(id)?.sent?.at, now) >= REMINDER_MS
  );
  return roots.flatMap((root) => {
    const entry = tracked.get(root.id);
    if (entry === undefined) return [];
    const caused = events.filter(({ cause }) => cause === root.id);
    const effects = [...caused, ...byCause.get(root.id) ?? []];
    const isFiring = entry.sent === null
      ? caused.length > 0 ||
        entry.countedMs + elapsed(entry.countsSince, now) >= alertDelayMs(entry)
      : hasSpread(entry.sent, [root, ...effects].filter(hasStayedCritical), now);
    if (isFiring) return itemOf("firing", root, entry.since, effects);
    if (hasRelapsed(entry, now)) {
      const message = `${root.message} (again, for ${formatAge(elapsed(entry.since, now))})`;
      return itemOf("firing", { ...root, message }, entry.since, effects);
    }
    return entry.sent && isReminderDue ? itemOf("reminder", root, entry.since, effects) : [];
  });
}

/**
 * Whether a problem cleared too briefly for its resolution to be sent, and has now been back for
 * long enough to alert again. The required time doubles with each alert.
 */
function hasRelapsed({ sent, since, countsSince }: Tracked, now: number): boolean {
  if (sent === null || since <= sent.at || since === sent.since) return false;
  const waitMs = Math.min(REPEAT_WAIT_MS * 2 ** (sent.count - 1), LONGEST_REPEAT_WAIT_MS);
  return elapsed(countsSince, now) >= waitMs;
}

/**
 * Whether a problem should alert again because it has taken down more applications or members
 * ("victims"). If earlier alerts named all of them, they are flapping, and the alert backs off
 * exponentially. If one of them has never been reported, the backoff is capped at
 * `MESSAGE_INTERVAL_MS`.
 */
function hasSpread(sent: Sent, lasting: readonly Finding[], now: number): boolean {
  const added = victimsOf(lasting).filter((victim) => !sent.victims.includes(victim));
  if (added.length === 0) return false;
  // `reported` lists the victims of all earlier alerts. Once it is full, it may have dropped names,
  // so every victim counts as a repeat.
  const isRepeat = sent.reported.length >= TRACKED ||
    added.every((victim) => sent.reported.includes(victim));
  const backoffMs = flapBackoffMs(sent.count - 1);
  return elapsed(sent.at, now) >= (isRepeat ? backoffMs : Math.min(backoffMs, MESSAGE_INTERVAL_MS));
}
