/**
 * Turns the cluster's list of problems, which is polled every few seconds, into alert messages. The
 * ledger records what has been seen and sent, so that `advance` can deduplicate, silence, group and
 * rate-limit alerts.
 *
 * A problem lasts until it is resolved, whereas an event, such as a failover, happens once. Either
 * may name another problem as its `cause`, and is then one of that problem's effects.
 */
import {
  type Finding,
  type Findings,
  isUrgentCode,
  type Problem,
  type ProblemEvent,
  type Subject,
} from "../../health/mod.ts";
import type { Silence } from "../protocol/mod.ts";
import { firingItems } from "./firing.ts";
import {
  FLAP_MEMORY_MS,
  MESSAGE_BURST,
  MESSAGE_INTERVAL_MS,
  MESSAGE_ITEMS,
  TRACKED,
} from "./limits.ts";
import { type AlertBatch, isCritical, type Item, itemOf, shortened } from "./message.ts";
import { type KnownMember, resolvedItems, withOutcome } from "./resolved.ts";
import { alertDelayMs, elapsed, type Sent, track, type Tracked, victimsOf } from "./tracking.ts";

/** The alerting state. It is stored as JSON, so that the next master can continue from it. */
export interface Ledger {
  /** The problems that are waiting for their first alert, or for their resolution to be sent. */
  readonly tracked: readonly Tracked[];
  /** The recently sent resolutions, oldest first. Many for one problem mean that it flaps. */
  readonly ends: readonly Pick<ProblemEvent, "id" | "at">[];
  /** The events that were sent or silenced, oldest first. */
  readonly events: readonly Pick<ProblemEvent, "id" | "at">[];
  /**
   * Events up to this time are ignored. Either they happened before the first channel was added, or
   * they were handled and have since been evicted from `events`.
   */
  readonly eventsAfter: number;
  /**
   * The rate limiter's state: the time at which its bucket holds `MESSAGE_BURST` tokens again. Each
   * message moves that time forward by `MESSAGE_INTERVAL_MS`.
   */
  readonly restedAt: number;
}

/** A ledger that starts now. */
export function emptyLedger(now: number): Ledger {
  return { tracked: [], ends: [], events: [], eventsAfter: now, restedAt: 0 };
}

/**
 * Adjusts a stored ledger for a new master. An alert that became due while there was no master must
 * wait half of its delay again: after an outage the members reconnect one by one, so the problem
 * may be about to clear.
 */
export function afterTakeover(ledger: Ledger, now: number): Ledger {
  const tracked = ledger.tracked.map((entry) =>
    elapsed(entry.countsSince, now) > alertDelayMs(entry)
      ? { ...entry, countsSince: now - alertDelayMs(entry) / 2, countedMs: 0 }
      : entry
  );
  return { ...ledger, tracked };
}

/** Whether an operator has silenced the alerts about a subject, such as a member or a program. */
export function isSilenced(silences: readonly Silence[], about: Subject, now: number): boolean {
  return silences.some(({ subject, until }) =>
    now < until && (subject === null || subject === about.name || subject === about.app)
  );
}

/**
 * Updates the ledger from the current problems, and batches all alerts that are due into the
 * contents of one message, `batch`. Alerts that the rate limit blocks stay due for a later call. A
 * cluster that is held (paused after a restore) sends nothing.
 */
export function advance(
  before: Ledger,
  given: Findings,
  silences: readonly Silence[],
  members?: readonly KnownMember[],
): { ledger: Ledger; batch?: AlertBatch } {
  if (given.isHeld) return { ledger: before };
  const list = withoutAdvice(given);
  const now = list.time;
  const isMuted = ({ subject }: Pick<Finding, "subject">) => isSilenced(silences, subject, now);
  const { mutedEvents, events } = newEvents(before, list, isMuted);
  // A problem does not alert while planned work, such as a deploy, explains it.
  const problems = list.problems.filter((each) => !isMuted(each) && each.planned === undefined);
  const ledger: Ledger = {
    ...withEvents(before, mutedEvents),
    tracked: track(before.tracked, list, isMuted),
    ends: before.ends.filter(({ at }) => now - at < FLAP_MEMORY_MS),
    // Urgent messages spend tokens even when the bucket is empty. This cap cancels that debt.
    restedAt: Math.min(before.restedAt, now + MESSAGE_BURST * MESSAGE_INTERVAL_MS),
  };

  const firing = firingItems(ledger.tracked, problems, events, now);
  // An event whose cause is in this message is already listed among that problem's effects.
  const standaloneEvents = events.filter(({ cause }) => !firing.some(({ id }) => id === cause))
    .map((event) => itemOf("event", event, event.at));
  const others = ledger.tracked.filter((entry) =>
    !isMuted(entry) && !firing.some(({ id }) => id === entry.id)
  );
  const resolved = resolvedItems(others, ledger.ends, list).map((item) =>
    withOutcome(item, members)
  );
  const items = [...firing, ...standaloneEvents, ...resolved];
  if (items.length === 0 || !maySend(ledger, items, now)) return { ledger };

  const untracked = untrackedProblems(ledger, problems, firing);
  const shown = items.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, MESSAGE_ITEMS);
  return {
    ledger: afterSending(withEvents(ledger, events), problems, firing, resolved, now),
    batch: { items: shown, omitted: items.length - shown.length + untracked.length },
  };
}

/** Drops advice, which never alerts. No cause is lost: it is as severe as its worst effect. */
function withoutAdvice(list: Findings): Findings {
  return { ...list, problems: list.problems.filter(({ severity }) => severity !== "advice") };
}

/** The events that the ledger has not handled. Silencing a problem also mutes its events. */
function newEvents(
  ledger: Ledger,
  list: Findings,
  isMuted: (finding: Finding) => boolean,
): { mutedEvents: ProblemEvent[]; events: ProblemEvent[] } {
  const mutedIds = new Set(list.problems.filter(isMuted).map(({ id }) => id));
  const known = new Set(ledger.events.map(({ id }) => id));
  const { mutedEvents = [], events = [] } = Object.groupBy(
    list.events.filter(({ id, at }) => at > ledger.eventsAfter && !known.has(id)),
    (event) => isMuted(event) || mutedIds.has(event.cause ?? "") ? "mutedEvents" : "events",
  );
  return { mutedEvents, events };
}

/** Records events as handled. `eventsAfter` advances to the newest event that has to be evicted. */
function withEvents(ledger: Ledger, added: readonly ProblemEvent[]): Ledger {
  const all = [...ledger.events, ...added.map(({ id, at }) => ({ id, at }))]
    .sort((a, b) => a.at - b.at);
  const eventsAfter = all.at(-TRACKED - 1)?.at ?? ledger.eventsAfter;
  return { ...ledger, events: all.slice(-TRACKED), eventsAfter };
}

/**
 * The root causes that did not fit into the ledger, and have the same code as a firing alert. The
 * message counts them, so that it shows the true size of a mass failure.
 */
function untrackedProblems(
  ledger: Ledger,
  problems: readonly Problem[],
  firing: readonly Item[],
): Problem[] {
  return problems.filter(({ id, code, cause }) =>
    cause === undefined && firing.some((item) => item.code === code) &&
    !ledger.tracked.some((entry) => entry.id === id)
  );
}

/**
 * Whether an item bypasses the rate limit. Noisy programs must not delay the alert that a host has
 * died or recovered, and a cluster has too few members for these alerts to flood a channel.
 */
function isUrgent({ state, code, subject }: Item): boolean {
  return state !== "reminder" && (subject.kind === "member" || isUrgentCode(code));
}

function maySend({ restedAt }: Ledger, items: readonly Item[], now: number): boolean {
  const hasToken = restedAt - now <= (MESSAGE_BURST - 1) * MESSAGE_INTERVAL_MS;
  return hasToken || items.some(isUrgent);
}

/** An item's sort key in a message: the lowest comes first. */
function rankOf(item: Item): number {
  if (item.state === "resolved") return 4;
  if (isUrgent(item)) return 0;
  if (item.state === "reminder") return 3;
  return isCritical(item) ? 1 : 2;
}

/** Records a message: marks its alerts as sent, forgets resolved problems, and spends a token. */
function afterSending(
  ledger: Ledger,
  problems: readonly Problem[],
  firing: readonly Item[],
  resolved: readonly Item[],
  now: number,
): Ledger {
  const remaining = ledger.tracked.filter((entry) => !resolved.some(({ id }) => id === entry.id));
  return {
    ...ledger,
    tracked: remaining.map((entry) => {
      const item = firing.find(({ id }) => id === entry.id);
      return item === undefined ? entry : { ...entry, sent: sentOf(entry, item, problems, now) };
    }),
    ends: [...ledger.ends, ...resolved.map(({ id }) => ({ id, at: now }))].slice(-TRACKED),
    restedAt: Math.max(ledger.restedAt, now) + MESSAGE_INTERVAL_MS,
  };
}

function sentOf(entry: Tracked, item: Item, problems: readonly Problem[], now: number): Sent {
  const { severity, state, since } = item;
  const count = state === "firing" ? (entry.sent?.count ?? 0) + 1 : 1;
  const group = problems.filter(({ id, cause }) => (cause ?? id) === entry.id);
  // The resolution will quote this message, so it must not have the item's "(again, …)" suffix.
  const message = shortened((group.find(({ id }) => id === entry.id) ?? item).message);
  const victims = victimsOf(group).slice(0, TRACKED);
  const reported = [...new Set(victims.concat(entry.sent?.reported ?? []))].slice(0, TRACKED);
  return { at: now, since, message, severity, count, victims, reported };
}
