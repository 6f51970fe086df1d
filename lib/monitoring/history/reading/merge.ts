/** Merges the members' figures for each *step* of time, and their *marks* (events). */
import { SAME_MARK_MS } from "../limits.ts";
import type { Mark } from "../mark.ts";
import {
  combine,
  fieldsOf,
  type Range,
  RANGES,
  startOf,
  type Step,
  type Values,
} from "../series.ts";

/** The figures of the step that begins at `time`; `null` where unknown. */
export type Point = { time: number } & Record<string, number | null>;

/** A mark that one or more members have recorded. */
export interface SeenMark extends Mark {
  /** The names of those members. A member that is cut off is alone in seeing the others go down. */
  readonly seenBy: readonly string[];
}

/**
 * A point for every step from the first recorded one until `now`, so that gaps stay visible. Each
 * count, such as `requests`, also becomes a rate, such as `requestsPerSecond`.
 */
export function mergeSteps(
  subject: string,
  range: Range,
  steps: readonly Step[],
  now: number,
): Point[] {
  const byTime = Map.groupBy(steps, ([time]) => time);
  const points: Point[] = [];
  for (let time = startOf(range, now); time <= now; time += RANGES[range].stepMs) {
    const found = byTime.get(time) ?? [];
    // An empty step counts as a gap, except the current one, which members have yet to record.
    const isGap = points.length > 0 && time + RANGES[range].stepMs <= now;
    if (found.length > 0 || isGap) points.push(pointOf(subject, time, found));
  }
  return points;
}

/** Lists once what several members have marked at about the same time, oldest first. */
export function mergeMarks(marks: readonly { member: string; mark: Mark }[]): SeenMark[] {
  const events: Map<string, Mark>[] = [];
  const latest = new Map<string, { time: number; byMember: Map<string, Mark> }>();
  for (const { member, mark } of marks.toSorted((a, b) => a.mark.time - b.mark.time)) {
    const key = `${mark.kind} ${mark.tone} ${mark.text}`;
    let event = latest.get(key);
    if (!event || event.byMember.has(member) || mark.time - event.time > SAME_MARK_MS) {
      event = { time: mark.time, byMember: new Map() };
      latest.set(key, event);
      events.push(event.byMember);
    }
    event.byMember.set(member, mark);
  }
  return events.map((byMember) => {
    // A crashed member dates its own crash too early, by its last record, so the median is used.
    const median = [...byMember.values()][Math.floor(byMember.size / 2)] as Mark;
    return { ...median, seenBy: [...byMember.keys()].sort() };
  }).sort((a, b) => a.time - b.time);
}

function pointOf(subject: string, time: number, steps: readonly Step[]): Point {
  const values = steps.reduce<Values>(
    (sum, [, , own]) => combine(subject, "sources", sum, own),
    [],
  );
  const seconds = steps.reduce((most, [, recordedMs]) => Math.max(most, recordedMs / 1_000), 1);
  const point: Point = { time };
  for (const [index, [name, rule]] of fieldsOf(subject).entries()) {
    const value = values[index] ?? null;
    point[name] = value;
    if (rule === "count") point[`${name}PerSecond`] = value && value / seconds;
  }
  const { programsUnserved, ...shown } = point;
  if (!programsUnserved) return shown;
  return { ...shown, programsDown: Math.max(shown["programsDown"] ?? 0, programsUnserved) };
}
