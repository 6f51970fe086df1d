import {
  type Address,
  CALL_TIMEOUT_MAX_MS,
  messageOf,
  type Millis,
  parseTypedAddress,
  TAG_KEY_CHARACTERS,
} from "../../base/core/mod.ts";
import { parseDuration } from "../terminal/mod.ts";
import type { Flag, ParsedArguments } from "./flags.ts";
import { UsageError } from "../exit_code.ts";

/** `--clusterip`, of the node and of every command. */
export const CLUSTER_FLAG: Flag = {
  name: "clusterip",
  aliases: ["e", "endpoints"],
  value: "HOST:PORT[,…]",
  isRepeatable: true,
  summary: "members to try connecting to (127.0.0.1:8001)",
};
/** `--json`, of every command. */
export const JSON_FLAG: Flag = {
  name: "json",
  choice: { names: ["o", "output"], on: ["json"], off: ["table", "text"] },
  summary: "print JSON",
};
/** `--timeout`, of every command. */
export const TIMEOUT_FLAG: Flag = {
  name: "timeout",
  value: "DURATION",
  summary: "overall timeout, like 500ms, 5s or 1m30s (5s per request)",
};
/** `--force`, of the commands that remove a voter. */
export const FORCE_FLAG: Flag = {
  name: "force",
  summary: "proceed even if the cluster loses its quorum and can no longer write",
};
/** The flags of every client command. */
export const CLIENT_FLAGS: readonly Flag[] = [CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG];

/** Reads an integer flag. Throws `UsageError` if it is invalid or out of range. */
export function integerOf(
  args: ParsedArguments,
  name: string,
  least = 0,
  most: number = Number.MAX_SAFE_INTEGER,
): number | undefined {
  const text = args.text(name);
  if (text === undefined) return undefined;
  const number = integerIn(text, least, most);
  if (number !== undefined) return number;
  const bounds = most === Number.MAX_SAFE_INTEGER ? `${least}` : `${least} to ${most}`;
  throw new UsageError(
    `Invalid ${args.sourceOf(name)} "${text}": expected an integer from ${bounds}`,
  );
}

/** Reads a port flag; 0 means any free port. Throws `UsageError` if it is invalid. */
export function portOf(args: ParsedArguments, name: string): number | undefined {
  const text = args.text(name);
  const port = text === undefined ? undefined : integerIn(text, 0, 65_535);
  if (port !== undefined || text === undefined) return port;
  throw new UsageError(
    `Invalid ${args.sourceOf(name)} "${text}": expected a number from 0 (any free port) to 65535`,
  );
}

function integerIn(text: string, least: number, most: number): number | undefined {
  const number = /^\d{1,16}$/.test(text) ? Number(text) : NaN;
  return number >= least && number <= most ? number : undefined;
}

/**
 * Reads a repeatable address flag, skipping empty items, which scripts often produce. Throws
 * `UsageError` if an address is invalid or all are empty.
 */
export function addressesOf(args: ParsedArguments, name: string): Address[] {
  const texts = args.texts(name);
  const addresses = texts.map((text) => text.trim()).filter((text) => text !== "");
  if (texts.length > 0 && addresses.length === 0) {
    throw new UsageError(`${args.sourceOf(name)} "${texts.join(",")}" contains no address`);
  }
  return addresses.map((text) => readAddress(text, args.sourceOf(name)));
}

/** Reads an address flag. Throws `UsageError` if it is invalid. */
export function addressOf(
  args: ParsedArguments,
  name: string,
  defaultPort: number,
): Address | undefined {
  const text = args.text(name);
  return text === undefined ? undefined : readAddress(text, args.sourceOf(name), defaultPort);
}

/** Reads `--timeout`, as {@linkcode durationOf} does. */
export function timeoutOf(args: ParsedArguments): Millis | undefined {
  return durationOf(args, "timeout");
}

/** Reads a duration flag. Throws `UsageError` if it is invalid or exceeds the longest call. */
export function durationOf(args: ParsedArguments, name: string): Millis | undefined {
  const text = args.text(name);
  if (text === undefined) return undefined;
  const durationMs = parseDuration(text);
  if (durationMs <= CALL_TIMEOUT_MAX_MS) return durationMs;
  throw new UsageError(`Invalid ${args.sourceOf(name)} "${text}": expected at most 1h`);
}

/**
 * Reads a repeatable `K=V` flag. Each occurrence is one tag, so values may contain commas. Throws
 * `UsageError` for an invalid or duplicate key.
 */
export function tagsOf(args: ParsedArguments, name: string): Record<string, string> {
  const tags = new Map<string, string>();
  for (const text of args.rawTexts(name)) {
    const at = text.indexOf("=");
    const key = text.slice(0, at);
    if (at < 1 || key.length > TAG_KEY_CHARACTERS) {
      throw new UsageError(
        `Invalid ${
          args.sourceOf(name)
        } "${text}": expected KEY=VALUE, with a key of at most ${TAG_KEY_CHARACTERS} characters`,
      );
    }
    if (tags.has(key)) throw new UsageError(`${args.sourceOf(name)} gives "${key}" twice`);
    tags.set(key, text.slice(at + 1));
  }
  return Object.fromEntries(tags);
}

/** Reads a flag whose value must be one of `choices`, or throws `UsageError`. */
export function choiceOf<T extends string>(
  args: ParsedArguments,
  name: string,
  choices: readonly T[],
): T | undefined {
  const text = args.text(name);
  if (text === undefined) return undefined;
  const choice = choices.find((each) => each === text);
  if (choice !== undefined) return choice;
  throw new UsageError(
    `Invalid ${args.sourceOf(name)} "${text}": expected one of ${choices.join(", ")}`,
  );
}

function readAddress(text: string, source: string, defaultPort?: number): Address {
  try {
    return parseTypedAddress(text, defaultPort);
  } catch (error) {
    throw new UsageError(`${source}: ${messageOf(error)}`);
  }
}
