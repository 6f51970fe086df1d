/** The last value of each field of a seven-field expression. Dialects differ on the weekday's. */
const LAST_VALUES: readonly (number | undefined)[] = [59, 59, 23, 31, 12, undefined, 9_999];

/**
 * Why an expression is refused: it is of another dialect, or dialects disagree on its meaning.
 * `undefined` leaves the rest of the syntax to the parser.
 */
export function dialectFault(cron: string): string | undefined {
  const text = cron.trim();
  const [, zone] = /^(?:CRON_)?TZ=(\S*)/i.exec(text) ?? [];
  if (zone !== undefined) return `give the time zone separately, with --tz ${zone} or "timeZone"`;
  if (/^@every\b/i.test(text)) return 'for an interval, use --every or "everyMs"';
  if (/^rate\(/i.test(text)) return 'this is AWS syntax; for an interval, use --every or "everyMs"';
  if (/^@reboot$/i.test(text)) return "@reboot is not supported: a cluster has no single start";
  if (/^@\w+$/.test(text)) return undefined;
  if (text.includes(":")) return "dates and systemd calendar events are not supported";
  const typed = text.toUpperCase().split(/\s+/);
  const hasYearSixth = typed.length === 6 &&
    (typed[2] === "?" || typed[4] === "?" || /^\d{4}/.test(typed[5] as string));
  if (hasYearSixth || /^cron\(/i.test(text)) {
    return "this is AWS syntax; use its first five fields, with weekdays by name";
  }
  if (typed.length < 5 || typed.length > 7) {
    return "expected five fields, such as 0 3 * * *, or six with seconds first";
  }
  const hasSeconds = typed.length > 5;
  const fields = hasSeconds ? typed : ["0", ...typed];
  if (fields.some((field) => /(^|,)H\b/.test(field))) {
    return "Jenkins's H is not supported; choose a value";
  }
  if (text.includes("~")) return "OpenBSD's ~ is not supported; choose a value";
  // In a time field, some dialects read it as the time at which they started.
  if (fields.some((field, at) => field.includes("?") && (field !== "?" || at < 3))) {
    return '"?" can only stand for a whole field of the date; write *';
  }
  return daysFault(fields[3] as string, fields[5] as string, hasSeconds);
}

function daysFault(day: string, weekday: string, hasSeconds: boolean): string | undefined {
  if (day.includes("L-")) return "Quartz's offset from the last day (L-N) is not supported";
  if (weekday === "L") return "Quartz's L as a weekday is not supported; write SAT";
  if (/(^\+?|,)\w+\//.test(weekday)) return "a step over weekdays needs a range, like MON-FRI/2";
  const numbers = weekday.replace(/[#/]\d+/g, "").match(/\d+/g)?.map(Number) ?? [];
  // Quartz has no weekday 0, and writes the working week as 2-6.
  const mayBeQuartz = numbers.length > 0 && !numbers.includes(0) && !/^1-[57]$/.test(weekday);
  if (hasSeconds && day === "?" && mayBeQuartz) {
    return "weekday 1 is Sunday in Quartz but Monday in Spring and cron; use names, like MON";
  }
  if ([day, weekday].some((field) => field === "*" || field === "?") || weekday.startsWith("+")) {
    return undefined;
  }
  if (/^(\*\/1|1-31)$/.test(day) && /^(\*\/1|0-[67]|1-7)$/.test(weekday)) return undefined;
  // With seconds, most dialects take either day too. But 1-7 with MON means the first Monday.
  const [, first, last] = /^(\d+)-(\d+)$/.exec(day) ?? [];
  const meansBoth = hasSeconds
    ? Number(last) - Number(first) === 6
    : day.startsWith("*") || weekday.startsWith("*");
  if (!meansBoth) return undefined;
  return `${hasSeconds ? "Spring" : "Vixie cron"} needs both day fields to match here, and ` +
    `others either; write +${weekday} for both, or set two schedules for either`;
}

/** Rewrites steps such as `0/12` as `0-23/12`, the only form that the parser accepts. */
export function withExplicitRanges(cron: string): string {
  let at = cron.trim().split(/\s+/).length === 5 ? 1 : 0;
  return cron.replace(/\S+/g, (field) => {
    const last = LAST_VALUES[at++];
    return last === undefined ? field : field.replace(/(?<=^|,)\w+(?=\/)/g, `$&-${last}`);
  });
}
