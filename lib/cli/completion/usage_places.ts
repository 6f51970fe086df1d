import type { Command } from "../command.ts";
import { type Flag, flagNamed } from "../arguments/flags.ts";

/** What a word may name, in the cluster, on this machine or in the program. */
export type WordKind =
  | "addresses"
  | "commands"
  | "contexts"
  | "files"
  | "keys"
  | "locks"
  | "members"
  | "programs"
  | "roles"
  | "queues"
  | "schedules"
  | "services"
  | "shell commands"
  | "free";

/**
 * What the placeholders of usages and flags stand for. Those of arguments are all here, as a test
 * finds: nobody is to forget a new command. Any other value of a flag is free.
 */
const KINDS: Readonly<Record<string, WordKind>> = {
  "@FILE": "files",
  "ARGUMENTS": "files",
  "CMD": "shell commands",
  "COMMAND": "commands",
  "CONTEXT": "contexts",
  "DIR": "files",
  "EXPECTED": "free",
  "FILE": "files",
  "FROM": "members",
  "HOST:PORT": "addresses",
  "ID": "free",
  "JSON": "free",
  "KEY": "keys",
  "LOCK": "locks",
  "MIN..MAX": "free",
  "N": "free",
  "NAME": "free",
  "NEW": "free",
  "NODE": "members",
  "P": "keys",
  "PATTERN": "free",
  "PREFIX": "keys",
  "PROGRAM": "programs",
  "QUEUE": "queues",
  "RESOURCE": "free",
  "ROLE": "roles",
  "RULE": "free",
  "SCHEDULE": "schedules",
  "SERVICE": "services",
  "SUBCOMMAND": "free",
  "TARGET": "queues",
  "TO": "members",
  "TOPIC": "free",
  "VALUE": "free",
};

/** What may stand somewhere: words as they are, and kinds of names. */
export interface Meaning {
  readonly words: readonly string[];
  readonly kinds: readonly WordKind[];
  /** Placeholders that nothing is known of. */
  readonly unknown: readonly string[];
}

/** One argument of a usage. */
interface Place {
  readonly placeholder: string;
  /** How many arguments stand before it at least, and at most. */
  readonly fewest: number;
  readonly most: number;
}

/**
 * What a placeholder stands for, as `alive|dead`, `NODE|master` or `ROLE[,…]`. What may follow in
 * the same word is left out.
 */
export function meaningOf(...placeholders: readonly string[]): Meaning {
  const parts = placeholders
    .flatMap((placeholder) => placeholder.replace(/\[[^\]]*\]|…/g, "").split("|"))
    .filter((part) => part !== "-");
  const words = parts.filter((part) => /^[a-z][a-z-]*$/.test(part));
  const names = parts.filter((part) => !words.includes(part));
  return {
    words,
    kinds: [...new Set(names.map((name) => KINDS[name] ?? "free"))],
    unknown: names.filter((name) => !Object.hasOwn(KINDS, name)),
  };
}

/** What may be a command's argument, when that many stand before it. */
export function argumentMeaning(command: Command, flags: readonly Flag[], before: number): Meaning {
  const places = command.usage.flatMap((usage) => placesOf(command.name, usage, flags));
  return meaningOf(
    ...places.filter(({ fewest, most }) => fewest <= before && before <= most)
      .map(({ placeholder }) => placeholder),
  );
}

/** All that the arguments of a command may be. */
export function allMeanings(command: Command, flags: readonly Flag[]): Meaning {
  const places = command.usage.flatMap((usage) => placesOf(command.name, usage, flags));
  return meaningOf(...places.map(({ placeholder }) => placeholder));
}

/** The arguments in one form of a usage, such as `call [NODE] SERVICE [JSON]`. */
function placesOf(name: string, usage: string, flags: readonly Flag[]): Place[] {
  const places: Place[] = [];
  let [depth, fewest, isValue] = [0, 0, false];
  // A bracket within a word is an addition to it: `NAME[#WORKER]`.
  const words = usage.slice(name.length).replace(/([^\s[])\[[^\]]*\]/g, "$1").split(" ");
  for (const word of words.filter((each) => each !== "" && each !== "--")) {
    depth += word.split("[").length - 1;
    const placeholder = word.replace(/[[\]]/g, "");
    const flag = /--([a-z-]+)$/.exec(placeholder)?.[1];
    if (flag !== undefined) isValue = flagNamed(flags, flag)?.value !== undefined;
    else if (isValue) isValue = false;
    else if (placeholder !== "FLAGS") {
      const isRepeated = placeholder.endsWith("…") || placeholder === "ARGUMENTS";
      places.push({ placeholder, fewest, most: isRepeated ? Infinity : places.length });
      if (depth === 0) fewest++;
    }
    depth -= word.split("]").length - 1;
  }
  return places;
}
