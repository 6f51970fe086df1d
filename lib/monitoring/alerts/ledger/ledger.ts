import { formatAge } from "../../../base/core/mod.ts";
import {
  type Finding,
  isOver,
  type Problem,
  type ProblemEvent,
  type ProblemList,
  type Subject,
} from "../../problems/mod.ts";
import type { Silence } from "../protocol/mod.ts";
import {
  CLEAR_MS,
  FLAP_FACTOR,
  FLAP_MEMORY_MS,
  LONGEST_CLEAR_MS,
  LONGEST_REPEAT_WAIT_MS,
  MESSAGE_BURST,
  MESSAGE_INTERVAL_MS,
  MESSAGE_ITEMS,
  REMINDER_MS,
  REPEAT_WAIT_MS,
  TOLERATED_ENDS,
  TRACKED,
  WAIT_MS,
} from "./limits.ts";
import { effectLines, isCritical, type Item, itemOf, type News, shortened } from "./message.ts";
import { elapsed, type Sent, track, type Tracked, victimsOf, waitOf } from "./tracking.ts";

/** What has been seen and sent. */
export interface Ledger {
  /** The open problems. */
  readonly tracked: readonly Tracked[];
  /** The recent ends, oldest first. */
  readonly ends: readonly Pick<ProblemEvent, "id" | "at">[];
  /** The events that were sent or silenced, oldest first. */
  readonly events: readonly Pick<ProblemEvent, "id" | "at">[];
  /** Events up to this time are ignored: they precede the first channel, or have left `events`. */
  readonly eventsAfter: number;
  /** When the full burst of messages is available again. */
  readonly restedAt: number;
}

/** An entry of the member list, which tells a recovery from a removal. */
export interface KnownMember {
  /** Its name, which a later member may have too. */
  readonly name: string;
  /** Its state, such as `alive`. */
  readonly state: string;
  /** Set if an operator has removed it. */
  readonly removed?: true;
}

/** A ledger that starts now. */
export function emptyLedger(now: number): Ledger {
  return { tracked: [], ends: [], events: [], eventsAfter: now, restedAt: 0 };
}

/**
 * The ledger with which a new master starts. What became due while there was none waits a little
 * more, since the members that were missing come back one by one.
 */
export function takenOver(ledger: Ledger, now: number): Ledger {
  const tracked = ledger.tracked.map((entry) =>
    elapsed(entry.countsSince, now) > waitOf(entry)
      ? { ...entry, countsSince: now - waitOf(entry) / 2, countedMs: 0 }
      : entry
  );
  return { ...ledger, tracked };
}

/** Whether a silence covers a subject. */
export function isSilenced(silences: readonly Silence[], about: Subject, now: number): boolean {
  return silences.some(({ subject, until }) =>
    now < until && (subject === null || subject === about.name || subject === about.app)
  );
}

/** Takes in a list at its `time`. Everything that is due then makes one message. */
export function advance(
  before: Ledger,
  given: ProblemList,
  silences: readonly Silence[],
  members?: readonly KnownMember[],
): { ledger: Ledger; news?: News } {
  if (given.isHeld) return { ledger: before };
  const list = withoutAdvice(given);
  const now = list.time;
  const isMuted = ({ subject }: Pick<Finding, "subject">) => isSilenced(silences, subject, now);
  const mutedIds = new Set(list.problems.filter(isMuted).map(({ id }) => id));
  const { muted = [], events = [] } = Object.groupBy(
    newEvents(before, list),
    (event) => isMuted(event) || mutedIds.has(event.cause ?? "") ? "muted" : "events",
  );
  const problems = list.problems.filter((each) => !isMuted(each) && each.planned === undefined);
  const ledger: Ledger = {
    ...withEvents(before, muted),
    tracked: track(before.tracked, list, isMuted),
    ends: before.ends.filter(({ at }) => now - at < FLAP_MEMORY_MS),
    restedAt: Math.min(before.restedAt, now + MESSAGE_BURST * MESSAGE_INTERVAL_MS),
  };

  const open = openItems(ledger, problems, events, now);
  const alone = events.filter(({ cause }) => !open.some(({ id }) => id === cause));
  const ended = endedItems(ledger, list, open, isMuted).map((item) => withOutcome(item, members));
  const items = [...open, ...alone.map((event) => itemOf("event", event, event.at)), ...ended];
  if (items.length === 0 || !maySend(ledger, items, now)) return { ledger };

  const untracked = problems.filter(({ id, code, cause }) =>
    cause === undefined && open.some((item) => item.code === code) &&
    !ledger.tracked.some((entry) => entry.id === id)
  );
  const shown = items.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, MESSAGE_ITEMS);
  return {
    ledger: afterSending(withEvents(ledger, events), problems, open, ended, now),
    news: { items: shown, omitted: items.length - shown.length + untracked.length },
  };
}

/** Advice is never sent, so it must not hide what it explains. */
function withoutAdvice(list: ProblemList): ProblemList {
  const serious = list.problems.filter(({ severity }) => severity !== "advice");
  const ids = new Set(serious.map(({ id }) => id));
  const problems = serious.map(({ cause, ...problem }): Problem =>
    cause !== undefined && ids.has(cause) ? { ...problem, cause } : problem
  );
  return { ...list, problems, events: list.events.filter(({ severity }) => severity !== "advice") };
}

function newEvents(ledger: Ledger, list: ProblemList): ProblemEvent[] {
  const known = new Set(ledger.events.map(({ id }) => id));
  return list.events.filter(({ id, at }) => at > ledger.eventsAfter && !known.has(id));
}

function withEvents(ledger: Ledger, added: readonly ProblemEvent[]): Ledger {
  const all = [...ledger.events, ...added.map(({ id, at }) => ({ id, at }))]
    .sort((a, b) => a.at - b.at);
  const eventsAfter = all.at(-TRACKED - 1)?.at ?? ledger.eventsAfter;
  return { ...ledger, events: all.slice(-TRACKED), eventsAfter };
}

/** The problems that are due, with their effects. An event takes its cause along at once. */
function openItems(
  ledger: Ledger,
  problems: readonly Problem[],
  events: readonly ProblemEvent[],
  now: number,
): Item[] {
  const tracked = new Map(ledger.tracked.map((entry) => [entry.id, entry]));
  const byCause = Map.groupBy<string | undefined, Finding>(problems, ({ cause }) => cause);
  const staysCritical = ({ id }: Finding) =>
    elapsed(tracked.get(id)?.criticalSince, now) >= WAIT_MS;
  const roots = byCause.get(undefined) ?? [];
  // One reminder covers all, or each problem would have its own time of day.
  const isReminderDue = roots.some(({ id }) =>
    elapsed(tracked.get(id)?.sent?.at, now) >= REMINDER_MS
  );
  return roots.flatMap((root) => {
    const entry = tracked.get(root.id);
    if (entry === undefined) return [];
    const caused = events.filter(({ cause }) => cause === root.id);
    const effects = [...caused, ...byCause.get(root.id) ?? []];
    const isFiring = entry.sent === null
      ? caused.length > 0 || entry.countedMs + elapsed(entry.countsSince, now) >= waitOf(entry)
      : hasSpread(entry.sent, [root, ...effects].filter(staysCritical), now);
    if (isFiring) return itemOf("firing", root, entry.since, effects);
    if (hasRelapsed(entry, now)) {
      const message = `${root.message} (again, for ${formatAge(elapsed(entry.since, now))})`;
      return itemOf("firing", { ...root, message }, entry.since, effects);
    }
    return entry.sent && isReminderDue ? itemOf("reminder", root, entry.since, effects) : [];
  });
}

/** Whether a flapping problem, whose end was never sent, has come back to stay. */
function hasRelapsed({ sent, since, countsSince }: Tracked, now: number): boolean {
  if (sent === null || since <= sent.at || since === sent.since) return false;
  const waitMs = Math.min(REPEAT_WAIT_MS * 2 ** (sent.count - 1), LONGEST_REPEAT_WAIT_MS);
  return elapsed(countsSince, now) >= waitMs;
}

/** Whether more is down than the channels know. Repeats slow down as ends do. */
function hasSpread(sent: Sent, lasting: readonly Finding[], now: number): boolean {
  const added = victimsOf(lasting).filter((victim) => !sent.victims.includes(victim));
  if (added.length === 0) return false;
  // A full list cannot tell what is new.
  const isRepeat = sent.reported.length >= TRACKED ||
    added.every((victim) => sent.reported.includes(victim));
  const backoffMs = calmMs(sent.count - 1);
  return elapsed(sent.at, now) >= (isRepeat ? backoffMs : Math.min(backoffMs, MESSAGE_INTERVAL_MS));
}

function calmMs(repeats: number): number {
  return Math.min(CLEAR_MS * FLAP_FACTOR ** repeats, LONGEST_CLEAR_MS);
}

/** An end waits until each former effect is gone too, or is sent as a problem of its own. */
function endedItems(
  ledger: Ledger,
  list: ProblemList,
  open: readonly Item[],
  isMuted: (entry: Tracked) => boolean,
): Item[] {
  const others = ledger.tracked.filter((entry) =>
    !isMuted(entry) && !open.some(({ id }) => id === entry.id)
  );
  return others.flatMap((entry): Item | [] => {
    const { id, code, subject, since, sent, goneSince } = entry;
    if (sent === null || goneSince === null || !isOver(entry, list)) return [];
    const flaps = Math.max(0, ledger.ends.filter((end) => end.id === id).length - TOLERATED_ENDS);
    const effects = others.filter(({ cause }) => cause === id);
    const isWaiting = effects.some((effect) => effect.sent === null && effect.countsSince !== null);
    if (list.time - goneSince < calmMs(flaps) || isWaiting) return [];
    const remaining = list.problems.filter((each) => effects.some(({ id }) => id === each.id));
    return {
      state: "resolved",
      id,
      code,
      subject,
      severity: sent.severity,
      since: sent.since ?? since,
      endedAt: goneSince,
      message: sent.message,
      next: null,
      effects: effectLines(remaining),
    };
  });
}

/** A member's problems also end when it leaves the member list, which is no recovery. */
function withOutcome(end: Item, members: readonly KnownMember[] | undefined): Item {
  if (members === undefined || end.subject.kind !== "member") return end;
  const named = members.filter(({ name }) => name === end.subject.name);
  if (named.length === 0) return { ...end, outcome: "forgotten" };
  const isBack = named.some(({ state }) => state === "alive" || state === "suspect");
  return !isBack && named.some(({ removed }) => removed) ? { ...end, outcome: "removed" } : end;
}

/** Members are few, and noisy programs must not delay the news of a host's death or return. */
function isUrgent({ state, subject }: Item): boolean {
  return state !== "reminder" && subject.kind === "member";
}

function maySend({ restedAt }: Ledger, items: readonly Item[], now: number): boolean {
  return restedAt - now <= (MESSAGE_BURST - 1) * MESSAGE_INTERVAL_MS || items.some(isUrgent);
}

function rankOf(item: Item): number {
  if (item.state === "resolved") return 4;
  if (isUrgent(item)) return 0;
  if (item.state === "reminder") return 3;
  return isCritical(item) ? 1 : 2;
}

function afterSending(
  ledger: Ledger,
  problems: readonly Problem[],
  open: readonly Item[],
  ended: readonly Item[],
  now: number,
): Ledger {
  const remaining = ledger.tracked.filter((entry) => !ended.some(({ id }) => id === entry.id));
  return {
    ...ledger,
    tracked: remaining.map((entry) => {
      const item = open.find(({ id }) => id === entry.id);
      if (item === undefined) return entry;
      const { severity, state, since } = item;
      const count = state === "firing" ? (entry.sent?.count ?? 0) + 1 : 1;
      const group = problems.filter(({ id, cause }) => (cause ?? id) === entry.id);
      // The end repeats the problem's own message, without the remark about a relapse.
      const message = shortened((group.find(({ id }) => id === entry.id) ?? item).message);
      const victims = victimsOf(group).slice(0, TRACKED);
      const reported = [...new Set(victims.concat(entry.sent?.reported ?? []))].slice(0, TRACKED);
      return { ...entry, sent: { at: now, since, message, severity, count, victims, reported } };
    }),
    ends: [...ledger.ends, ...ended.map(({ id }) => ({ id, at: now }))].slice(-TRACKED),
    restedAt: Math.max(ledger.restedAt, now) + MESSAGE_INTERVAL_MS,
  };
}
