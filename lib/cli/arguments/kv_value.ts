import { FRAME_BYTES, type Json } from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";
import type { Flag, ParsedArguments } from "./flags.ts";
import { parseBody } from "./json_body.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { UsageError } from "../exit_code.ts";
import type { ReadRequest } from "../../cluster/state/access/mod.ts";
import { integerOf } from "./flag_values.ts";

/** `--text` and `--json-value`, of the commands that write values. */
export const VALUE_FLAGS: readonly Flag[] = [
  { name: "text", summary: "treat values as strings, never as JSON" },
  { name: "json-value", summary: "require values to be JSON" },
];

/** The help text about values. */
export const VALUE_DETAILS =
  "A value is stored as JSON if it parses and prints back unchanged, and otherwise as a string: " +
  "42, true, null and '{\"a\":1}' are JSON; blue, 007, 1.10 and 12345678901234567890 are " +
  "strings. These are rejected: invalid JSON that starts like an object, array or quoted " +
  "string (use --text), a number inside JSON that a 64-bit float cannot hold (quote " +
  "9007199254740993), and duplicate object keys.";

/** Parses a value by the rule in {@linkcode VALUE_DETAILS}, or throws `UsageError`. */
export function readValue(text: string, args: ParsedArguments): Json {
  const isJson = args.isOn("json-value");
  if (args.isOn("text")) {
    if (isJson) throw new UsageError("--text and --json-value cannot be combined");
    return text;
  }
  // White space includes the byte order mark of a file.
  if (isJson || /^\s*[{["]/.test(text)) {
    return parseBody(text, "value", "\nTo store it as a string, use --text");
  }
  try {
    const value = JSON.parse(text) as Json;
    // A number that does not round-trip is probably a version or an ID, so it stays a string.
    return JSON.stringify(value) === text ? value : text;
  } catch {
    return text;
  }
}

/** Returns a value argument, or for `-`, stdin without its final line break. */
export async function valueTextOf(argument: string, context: CommandContext): Promise<string> {
  if (argument !== "-") return argument;
  return (await context.readInput(FRAME_BYTES)).replace(/\r?\n$/, "");
}

/** Formats a value: with {@linkcode showValue} on a terminal, otherwise unmodified. */
export function valueText(value: unknown, isTerminal: boolean): string {
  if (isTerminal) return showValue(value);
  return typeof value === "string" ? value : JSON.stringify(value);
}

/** Formats a value for display: a sanitized string, or JSON on one line. */
export function showValue(value: unknown): string {
  return typeof value === "string" ? sanitize(value) : jsonLine(value);
}

/** `--revision` of reads. */
export const REVISION_FLAG: Flag = {
  name: "revision",
  value: "R",
  summary: "read at this revision, if it has not been compacted",
};
/** `--stale` of reads. */
export const STALE_FLAG: Flag = {
  name: "stale",
  summary: "allow a possibly outdated read, which needs no quorum",
};

/** `--revision` and `--stale` as fields of a request. */
export function readFields(args: ParsedArguments): ReadRequest {
  const revision = integerOf(args, "revision");
  return {
    ...(revision === undefined ? {} : { revision }),
    ...(args.isOn("stale") ? { stale: true } : {}),
  };
}

/** The KEY argument or `--prefix`. Throws `UsageError` if both are given. */
export function selectorOf(
  args: ParsedArguments,
): { key: string } | { prefix: string } | undefined {
  const [key] = args.positionals;
  const prefix = args.text("prefix");
  if (key !== undefined && prefix !== undefined) {
    throw new UsageError("Specify a KEY or --prefix, not both");
  }
  if (key !== undefined) return { key };
  return prefix === undefined ? undefined : { prefix };
}
