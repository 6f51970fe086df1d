import { type Millis, parsePeriod } from "../../../base/core/mod.ts";

const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:?\d\d)?)?$/;
/** Like `20260131090000`. As Unix milliseconds, it would be before 2001 or after 2286. */
const COMPACT_DATE = /^(?:(?:19|20)\d\d|[1-9]\d)(?:0[1-9]|1[0-2])[0-3]\d(?:\d\d){2,3}$/;

/**
 * Parses a time: a period before `now` (`90m`, `2d`), a date with an optional time and offset
 * (local without one), or Unix milliseconds.
 *
 * @throws {TypeError} if it is none of those.
 */
export function parseLogTime(text: string, now: Millis): Millis {
  if (/^\d{12,15}$/.test(text) && !COMPACT_DATE.test(text)) return Number(text);
  const [, day, time = "00:00", offset = ""] = DATE.exec(text) ?? [];
  // The parser would turn 30 February into a day in March.
  if (day !== undefined && new Date(day).toJSON()?.startsWith(day)) {
    const at = Date.parse(`${day}T${time}${offset}`);
    if (!Number.isNaN(at)) return Math.max(0, at);
  }
  try {
    return Math.max(0, Math.floor(now - parsePeriod(text)));
  } catch (cause) {
    const expected =
      'a period like 30m or 2d, or a time like "2026-01-31 09:00" or 2026-01-31T09:00Z';
    throw new TypeError(`expected ${expected}`, { cause });
  }
}
