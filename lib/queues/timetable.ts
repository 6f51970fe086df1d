import { ClusterError, messageOf, type Millis } from "../core/mod.ts";
import { MAX_CATCH_UP, type ScheduleOptions } from "./protocol/mod.ts";

/** How late an occurrence may be enqueued without counting as missed: longer than a failover. */
const GRACE_MS = 10_000;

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
  try {
    new Intl.DateTimeFormat("en", { timeZone });
  } catch {
    throw new ClusterError(
      "BAD_REQUEST",
      `Unknown time zone "${timeZone}": use an IANA name such as Europe/Riga`,
    );
  }
  const { Cron } = await import("npm:croner@11.2.0");
  try {
    // The library would read anything with a colon as a single date.
    if (cron.includes(":")) throw new Error("expected five fields, such as 0 3 * * *");
    const pattern = new Cron(cron, { timezone: timeZone });
    return (after) => {
      // From inside a repeated hour, the library can answer with that hour's first pass.
      for (let from = after;; from += 60_000) {
        const next = pattern.nextRun(new Date(from))?.getTime() ?? null;
        if (next === null || next > after) return next;
      }
    };
  } catch (error) {
    const reason = messageOf(error).replace(/^CronPattern: /, "");
    throw new ClusterError("BAD_REQUEST", `Invalid cron expression "${cron}": ${reason}`);
  }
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
