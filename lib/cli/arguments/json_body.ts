import { type Json, lossIn, messageOf, tryParseJson, withoutSecrets } from "../../base/core/mod.ts";
import { displayWidth, sanitize } from "../terminal/mod.ts";
import { UsageError } from "../exit_code.ts";

/** Characters shown on each side of a syntax error. */
const AROUND_FAULT = 30;

/** Parses a file's JSON. Throws `UsageError` for a syntax error or if parsing loses data. */
export function parseFile(path: string, written: string): Json {
  const text = withoutMark(written);
  let found: Json;
  try {
    found = JSON.parse(text) as Json;
  } catch (error) {
    const reason = `${sanitize(path)} is not JSON: ${faultIn(text)}${adviceFor(text)}`;
    throw new UsageError(reason, { cause: error });
  }
  const loss = lossIn(text);
  if (loss !== undefined) throw new UsageError(`${sanitize(path)}: ${loss}`);
  return found;
}

/**
 * Parses a JSON argument. Throws `UsageError` for a syntax error or if parsing loses data. `what`
 * names the argument in a syntax error, and `advice` is appended to it.
 */
export function parseBody(typed: string, what = "body", advice = ""): Json {
  const text = withoutMark(typed);
  const body = parse(text, what, advice);
  const loss = lossIn(text);
  if (loss !== undefined) throw new UsageError(loss);
  return body;
}

/** Some editors put a byte order mark before JSON (RFC 8259, 8.1). */
function withoutMark(text: string): string {
  return text.replace(/^\ufeff/, "");
}

function parse(text: string, what: string, advice: string): Json {
  try {
    return JSON.parse(text) as Json;
  } catch (error) {
    throw new UsageError(
      `The ${what} is not JSON: ${faultIn(text)}\n` +
        "Put strings and keys in double quotes, and the whole argument in single quotes: " +
        '\'{"name":"Ada"}\'' +
        advice,
      { cause: messageOf(error) },
    );
  }
}

/** Describes a syntax error and its position, with an excerpt on the following lines. */
function faultIn(text: string): string {
  const at = jsonFaultAt(text);
  const line = text.slice(0, at).split("\n").length;
  const lineStart = text.lastIndexOf("\n", at - 1) + 1;
  const lineEnd = text.indexOf("\n", at) === -1 ? text.length : text.indexOf("\n", at);
  // Count code points, so that an emoji is one character.
  const before = Array.from(text.slice(lineStart, at));
  const after = Array.from(text.slice(at, lineEnd));
  const found = at >= text.length
    ? "unexpected end of input"
    : `unexpected "${sanitize(after[0] ?? "\n")}"`;
  const place = `character ${before.length + 1}`;
  const where = line > 1 ? `line ${line}, ${place}` : place;
  const whole = text.slice(lineStart, lineEnd);
  // An excerpt may start in the middle of a password, where it can no longer be recognized.
  if (withoutSecrets(whole) !== whole) return `${found} at ${where}`;
  return `${found} at ${where}\n${excerpt(before, after)}`;
}

/** A further line for the mistakes that come from JavaScript or YAML; otherwise empty. */
function adviceFor(text: string): string {
  const at = jsonFaultAt(text);
  const [before, rest] = [text.slice(0, at).trimEnd(), text.slice(at)];
  if (text.trim() === "") return "\nIt is empty";
  if (/^(\/[/*]|#)/.test(rest)) return "\nJSON has no comments: remove it";
  if (before.endsWith(",") && /^[\]}]/.test(rest)) return "\nRemove the comma before it";
  return /^['“”]/.test(rest) ? '\nPut strings and keys in straight double quotes (")' : "";
}

/** Whether an argument is JSON, or starts like a JSON object, array or string. */
export function isMeantAsJson(text: string): boolean {
  if (/^\s*[{["]/.test(text)) return true;
  return tryParseJson(text) !== undefined;
}

/** The text around a syntax error, with a caret below it. */
function excerpt(before: readonly string[], after: readonly string[]): string {
  const near = (before.length > AROUND_FAULT ? "…" : "") +
    sanitize(before.slice(-AROUND_FAULT).join(""));
  const rest = sanitize(after.slice(0, AROUND_FAULT).join("")) +
    (after.length > AROUND_FAULT ? "…" : "");
  return `  ${near}${rest}\n  ${" ".repeat(displayWidth(near))}^`;
}

const SPACE = /[ \t\n\r]*/y;
/** One piece of a string. Repeating it within the pattern would overflow the stack. */
const STRING_PIECE = /[^"\\\p{Cc}]{1,4096}|[\x7f-\x9f]|\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/uy;
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const WORDS = ["true", "false", "null"];

/**
 * The index of the first character that is invalid JSON. `JSON.parse` reports a position for only
 * some errors.
 */
export function jsonFaultAt(text: string): number {
  // The open brackets, innermost last. An explicit stack cannot overflow on deep nesting.
  const closers: string[] = [];
  let at = 0;
  let wants: "value" | "value-or-end" | "key" | "key-or-end" | "more" = "value";
  while (true) {
    at += lengthOf(SPACE, text, at);
    const next = text.charAt(at);
    if (next === "") return at;
    if (wants === "more") {
      const closer = closers.at(-1);
      if (closer === undefined) return at;
      if (next === ",") wants = closer === "}" ? "key" : "value";
      else if (next === closer) closers.pop();
      else return at;
      at++;
    } else if (wants.endsWith("-or-end") && next === closers.at(-1)) {
      closers.pop();
      at++;
      wants = "more";
    } else if (wants.startsWith("key")) {
      if (next !== '"') return at;
      at = endOfContents(text, at);
      if (text.charAt(at) !== '"') return at;
      at += 1 + lengthOf(SPACE, text, at + 1);
      if (text.charAt(at) !== ":") return at;
      at++;
      wants = "value";
    } else if (next === "{" || next === "[") {
      closers.push(next === "{" ? "}" : "]");
      wants = next === "{" ? "key-or-end" : "value-or-end";
      at++;
    } else if (next === '"') {
      at = endOfContents(text, at);
      if (text.charAt(at) !== '"') return at;
      at++;
      wants = "more";
    } else {
      const end = at + scalarLength(text, at);
      if (end === at) return end;
      at = end;
      wants = "more";
    }
  }
}

function scalarLength(text: string, at: number): number {
  const word = WORDS.find((each) => text.startsWith(each, at));
  return word === undefined ? lengthOf(NUMBER, text, at) : word.length;
}

/** Where a string's valid contents end: at its closing quote, or else at a fault. */
function endOfContents(text: string, quoteAt: number): number {
  let at = quoteAt + 1;
  for (let length; (length = lengthOf(STRING_PIECE, text, at)) > 0;) at += length;
  return at;
}

function lengthOf(shape: RegExp, text: string, at: number): number {
  shape.lastIndex = at;
  return shape.exec(text)?.[0].length ?? 0;
}
