import { flagsOf } from "../access/cluster_access.ts";
import type { Catalog, Command } from "../command.ts";
import { findCommand } from "../arguments/find_command.ts";
import { type Flag, flagNamed } from "../arguments/flags.ts";
import { argumentMeaning, type Meaning, meaningOf } from "./usage_places.ts";

/** What the word being completed is. */
export type LastWord =
  | { readonly is: "command"; readonly of: Catalog["commands"] }
  | { readonly is: "flag"; readonly command: Command }
  | {
    readonly is: "name";
    readonly meaning: Meaning;
    /** The name's prefix within the same word, like `--node=`. */
    readonly before: string;
  };

/** What was typed before the last word. */
interface Before {
  /** The flag whose value comes next. */
  readonly awaiting: Flag | undefined;
  /** How many words are not flags. */
  readonly positionals: number;
  /** Whether `--` has ended the flags. */
  readonly isPlain: boolean;
  /** The flags with values, as `--canonical-name=value`. */
  readonly given: readonly string[];
}

/** The word being completed, and the flags before it. */
export interface TypedWords {
  readonly last: LastWord;
  readonly given: readonly string[];
}

/**
 * Parses a partial command line, without the program name.
 *
 * @param access the flags that may precede the command.
 * @throws {UsageError} for an unknown command.
 */
export async function readTyped(
  catalog: Catalog,
  typed: readonly string[],
  access: readonly Flag[],
): Promise<TypedWords> {
  const before = typed.slice(0, -1);
  const last = typed.at(-1) ?? "";
  const start = commandAt(before, access);
  const named = before.slice(start);
  const isNode = named[0] === undefined || named[0].startsWith("-");
  const { command, rest } = isNode
    ? { command: await catalog.node(), rest: before }
    : await findCommand(catalog, named, true);
  const flags = isNode ? [...flagsOf(command), ...access] : flagsOf(command);
  const read = readBefore(isNode ? before : [...before.slice(0, start), ...rest], flags);
  const meant = meaningOfLast(last, command, flags, read);
  if (meant !== undefined) return { last: meant, given: read.given };
  const of = isNode ? catalog.commands : command.subcommands;
  // After a node flag, no command can follow.
  const isCommand = of !== undefined && read.positionals === 0 &&
    (!isNode || named.length === 0);
  if (isCommand) return { last: { is: "command", of }, given: read.given };
  const meaning = of === undefined
    ? argumentMeaning(command, flags, read.positionals)
    : meaningOf();
  return { last: { is: "name", meaning, before: "" }, given: read.given };
}

/** Classifies the last word if it is a flag or a flag's value. */
function meaningOfLast(
  last: string,
  command: Command,
  flags: readonly Flag[],
  { awaiting, isPlain }: Before,
): LastWord | undefined {
  if (awaiting !== undefined) {
    return { is: "name", meaning: meaningOf(awaiting.value ?? ""), before: "" };
  }
  if (isPlain || !last.startsWith("-")) return undefined;
  const [, before = "", name = ""] = /^(--?([\w-]+)=)/.exec(last) ?? [];
  if (before === "") return { is: "flag", command };
  return { is: "name", meaning: meaningOf(flagNamed(flags, name)?.value ?? ""), before };
}

/** The index of the command, after any leading connection flags. */
function commandAt(words: readonly string[], access: readonly Flag[]): number {
  let at = 0;
  while (at < words.length) {
    const [, name = "", value] = /^--?([\w-]+)(=.*)?$/s.exec(words[at] as string) ?? [];
    const flag = flagNamed(access, name);
    if (flag === undefined) break;
    at += flag.value === undefined || value !== undefined ? 1 : 2;
  }
  return Math.min(at, words.length);
}

function readBefore(words: readonly string[], flags: readonly Flag[]): Before {
  let awaiting: Flag | undefined;
  let [positionals, isPlain] = [0, false];
  const given: string[] = [];
  for (const word of words) {
    const [, name = "", value] = /^--?([\w-]+)(?:=(.*))?$/s.exec(isPlain ? "" : word) ?? [];
    const flag = flagNamed(flags, name);
    if (awaiting !== undefined) {
      given.push(`--${awaiting.name}=${word}`);
      awaiting = undefined;
    } else if (word === "--" && !isPlain) isPlain = true;
    else if (name === "") positionals++;
    else if (flag?.value === undefined) continue;
    else if (value === undefined) awaiting = flag;
    else given.push(`--${flag.name}=${value}`);
  }
  return { awaiting, positionals, isPlain, given };
}
