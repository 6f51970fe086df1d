/** `checkSchema` renames "duration" to this, because the validator rejects even `PT1H1S`. */
export const DURATION_FORMAT = "ISO 8601 duration";

const PART = String.raw`\d+(?:[.,]\d+)?`;
const DURATION = new RegExp(
  `^[-+]?P(?=.)${[..."YMWD"].map((unit) => `(?:${PART}${unit})?`).join("")}` +
    `(?:T(?=.)${[..."HMS"].map((unit) => `(?:${PART}${unit})?`).join("")})?$`,
);

/** Whether a string is an ISO 8601 duration, as pydantic and zod write them. */
export function isDuration(text: string): boolean {
  return DURATION.test(text);
}

/** Hints for the formats in which JSON Schema is stricter than the schema libraries. */
const REQUIREMENTS: ReadonlyMap<string | undefined, string> = new Map([
  ["date-time", "It needs seconds and an offset, like 2026-01-31T12:00:00Z or …+01:00."],
  ["time", "It needs seconds and an offset, like 12:00:00Z or 12:00:00+01:00."],
  ["uri", "It needs a scheme, with spaces, []{}| and non-ASCII characters percent-encoded."],
  ["email", "It must be one address, in ASCII."],
  ["hostname", "It must be in ASCII, without underscores or a final dot."],
  ["ipv6", "It must be one address, without a zone or prefix length."],
  ["regex", "It must be valid in JavaScript with the flag u."],
]);
const NAIVE_TIME = /^(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d(?::\d\d(?:\.\d+)?)?$/i;

/** Adds the reason to the validator's message about a string. */
export function explained(keyword: string, message: string, value: unknown): string {
  if (typeof value !== "string") return message;
  if (keyword === "pattern" && /\P{ASCII}/u.test(value)) {
    return `${message} In a pattern, \\w, \\d and \\b know only ASCII.`;
  }
  const format = keyword === "format" ? /"(.*)"/.exec(message)?.[1] : undefined;
  if (format?.endsWith("time") && NAIVE_TIME.test(value)) {
    return `${message} It has no time zone offset: add Z or one like +01:00, or remove "format" ` +
      "from the schema to allow local times.";
  }
  return [message, REQUIREMENTS.get(format)].join(" ").trimEnd();
}
