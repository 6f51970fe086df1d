import { type Millis, parsePeriod } from "../../../base/core/mod.ts";

const DATE =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?)(?: ?([+-]\d\d)(?::?(\d\d))?)?(?: ?([A-Z]{1,5}))?)?$/;
/** The hours by which zones are ahead of UTC. Names with several meanings, like CST, are absent. */
const ZONES: Readonly<Record<string, number>> = {
  Z: 0,
  UTC: 0,
  GMT: 0,
  WET: 0,
  WEST: 1,
  CET: 1,
  CEST: 2,
  EET: 2,
  EEST: 3,
  JST: 9,
  EDT: -4,
  EST: -5,
  MDT: -6,
  MST: -7,
  PDT: -7,
};
/** A date like `20260131090000`, which is refused rather than misread as Unix milliseconds. */
const COMPACT_DATE = /^(?:(?:19|20)\d\d|[1-9]\d)(?:0[1-9]|1[0-2])[0-3]\d(?:\d\d){2,3}$/;

/**
 * Parses a time: a period before `now` (`90m`, `2d`), a date with an optional time and offset
 * (local without one), or Unix milliseconds.
 *
 * @throws {TypeError} if it is none of those.
 */
export function parseLogTime(text: string, now: Millis): Millis {
  if (/^\d{12,15}$/.test(text) && !COMPACT_DATE.test(text)) return Number(text);
  const date = parseDate(text);
  if (date !== undefined) return Math.max(0, date.at);
  try {
    return Math.max(0, Math.floor(now - parsePeriod(text)));
  } catch (cause) {
    const expected =
      'a period like 30m or 2d, or a time like "2026-01-31 09:00" or 2026-01-31T09:00Z';
    throw new TypeError(`expected ${expected}`, { cause });
  }
}

/**
 * Parses a date as ISO 8601, psql or PostgreSQL's log has it, and rounds it down to a millisecond.
 * Without an offset or a zone, it is in local time.
 *
 * @throws {TypeError} if the name of its zone does not tell the offset.
 */
export function parseDate(text: string): { at: Millis; isLocal: boolean } | undefined {
  const [, day, time = "00:00", hours, minutes = "00", zone] = DATE.exec(text.trim()) ?? [];
  // The parser would turn 30 February into a day in March.
  if (day === undefined || !new Date(day).toJSON()?.startsWith(day)) return undefined;
  const offset = hours === undefined ? offsetOf(zone) : `${hours}:${minutes}`;
  const at = Date.parse(`${day}T${time.replace(",", ".")}${offset}`);
  return Number.isNaN(at) ? undefined : { at, isLocal: offset === "" };
}

function offsetOf(zone: string | undefined): string {
  if (zone === undefined) return "";
  const hours = ZONES[zone];
  if (hours === undefined) {
    throw new TypeError(`replace ${zone} with its offset from UTC, like +05:30 or -08`);
  }
  return `${hours < 0 ? "-" : "+"}0${Math.abs(hours)}:00`;
}
