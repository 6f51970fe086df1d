import { ClusterError, messageOf, type Millis } from "../../base/core/mod.ts";
import { MAX_CATCH_UP, type ScheduleOptions } from "./protocol/mod.ts";

/** How late an occurrence may be enqueued without counting as missed: longer than a failover. */
export const GRACE_MS = 10_000;
/** No zone changes its clocks twice within this time, or by more than it. */
const DAY_MS = 86_400_000;

/** Returns the first occurrence after a time, or `null` if there is none. */
export type Timetable = (after: Millis) => Millis | null;

/**
 * The timetable of a schedule. Intervals count from `anchor`.
 *
 * @throws {ClusterError} `BAD_REQUEST` for an invalid expression or time zone.
 */
export async function timetableOf(
  { cron = "", timeZone = "UTC", everyMs }: ScheduleOptions,
  anchor: Millis,
): Promise<Timetable> {
  if (everyMs !== undefined) {
    return (after) => anchor + (Math.floor((after - anchor) / everyMs) + 1) * everyMs;
  }
  const offsetAt = offsetsOf(timeZone);
  const { Cron, CronPattern } = await import("npm:croner@11.2.0");
  try {
    // The library would read anything with a colon as a single date.
    if (cron.includes(":")) throw new Error("expected five fields, such as 0 3 * * *");
    const isHourly = new CronPattern(cron).hour.every(Boolean);
    // The library only walks the calendar: its own rules for daylight saving skip and repeat runs.
    const pattern = new Cron(cron, { utcOffset: 0 });
    return inZone((wall) => pattern.nextRun(new Date(wall))?.getTime() ?? null, offsetAt, isHourly);
  } catch (error) {
    throw invalidCron(cron, messageOf(error).replace(/^CronPattern: /, ""));
  }
}

/** The error for a cron expression. */
export function invalidCron(cron: string, reason: string): ClusterError {
  return new ClusterError("BAD_REQUEST", `Invalid cron expression "${cron}": ${reason}`);
}

/** Returns how far a zone's clocks are ahead of UTC at a time. */
type Offsets = (at: Millis) => Millis;

function offsetsOf(timeZone: string): Offsets {
  if (timeZone === "UTC") return () => 0;
  try {
    const { format } = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
    return (at) => {
      const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format(at)) ?? [];
      return (sign === "-" ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes));
    };
  } catch {
    throw new ClusterError(
      "BAD_REQUEST",
      `Unknown time zone "${timeZone}": use an IANA name such as Europe/Riga`,
    );
  }
}

/**
 * Turns a timetable of wall-clock times into one of instants. Skipped times run once, when the
 * clocks change, and repeated times run at their first pass. A timetable that covers every hour
 * follows the clock instead, so that it neither pauses for an hour nor runs an extra time.
 */
function inZone(walls: Timetable, offsetAt: Offsets, isHourly: boolean): Timetable {
  const changeIn = (from: Millis, to: Millis): Millis | undefined => {
    const offset = offsetAt(from);
    if (offsetAt(to) === offset) return undefined;
    while (to - from > 1) {
      const middle = Math.floor((from + to) / 2);
      if (offsetAt(middle) === offset) from = middle;
      else to = middle;
    }
    return to;
  };
  return (after) => {
    for (let start = Math.floor(after) + 1;;) {
      const offset = offsetAt(start);
      // The latest wall-clock time that has had its turn before `start`.
      let passed = start - 1 + offset;
      const change = isHourly ? undefined : changeIn(start - DAY_MS, start);
      if (change !== undefined) {
        const beforeChange = change - 1 + offsetAt(change - 1);
        passed = change === start ? beforeChange : Math.max(passed, beforeChange);
      }
      const wall = walls(passed);
      if (wall === null) return null;
      const at = Math.max(start, wall - offset);
      const horizon = Math.min(at, start + DAY_MS);
      const nextChange = changeIn(start, horizon);
      if (nextChange === undefined && at === horizon) return at;
      start = nextChange ?? Math.max(horizon, at - 2 * DAY_MS);
    }
  };
}

/**
 * Decides which of the occurrences from `due` to `now` are enqueued. Those passed over are counted
 * up to the catch-up limit, so that a long outage costs bounded work.
 */
export function planRuns(
  timetable: Timetable,
  policy: ScheduleOptions["missed"],
  due: Millis,
  now: Millis,
): { runs: Millis[]; missed: number; next: Millis | null } {
  const between = (first: Millis | null): Millis[] => {
    const times: Millis[] = [];
    for (
      let at = first;
      at !== null && at <= now && times.length <= MAX_CATCH_UP;
      at = timetable(at)
    ) times.push(at);
    return times;
  };
  const all = between(due);
  const timely = due > now - GRACE_MS ? all : between(timetable(now - GRACE_MS));
  let runs = timely.slice(-MAX_CATCH_UP);
  if (policy === "all") runs = all.slice(0, MAX_CATCH_UP);
  else if (timely !== all) runs = (policy === "skip" || timely.length > 0 ? timely : all).slice(-1);
  return { runs, missed: all.length - runs.length, next: timetable(now) };
}
