import type { Command } from "../command.ts";
import { type Flag, flagNamed } from "../arguments/flags.ts";

/** The kinds of name that can be completed. */
export type WordKind =
  | "addresses"
  | "apps"
  | "commands"
  | "contexts"
  | "deployed programs"
  | "files"
  | "keys"
  | "locks"
  | "members"
  | "programs"
  | "projects"
  | "roles"
  | "queues"
  | "schedules"
  | "services"
  | "shell commands"
  | "free";

/**
 * The kind of each placeholder. A test checks that every positional placeholder is listed; unlisted
 * flag placeholders are free text.
 */
const KINDS: Readonly<Record<string, WordKind>> = {
  "@FILE": "files",
  "APP": "apps",
  "APP/PROGRAM": "deployed programs",
  "ARGUMENTS": "files",
  "CMD": "shell commands",
  "COMMAND": "commands",
  "CONTEXT": "contexts",
  "DB": "apps",
  "DIR": "files",
  "DURATION": "free",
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
  "PATH": "free",
  "PATTERN": "free",
  "PORT": "free",
  "PREFIX": "keys",
  "PROGRAM": "programs",
  "PROJECT": "projects",
  "QUEUE": "queues",
  "REPOSITORY": "free",
  "RESOURCE": "free",
  "ROLE": "roles",
  "RULE": "free",
  "SCHEDULE": "schedules",
  "SERVICE": "services",
  "SERVICES_FILE": "files",
  "SETTING": "free",
  "SOURCE": "apps",
  "STEP": "free",
  "SUBCOMMAND": "free",
  "SUBJECT": "members",
  "TARGET": "queues",
  "TO": "members",
  "TOPIC": "free",
  "USER@HOST": "free",
  "VALUE": "free",
  "VOLUME": "free",
};

/** What a position accepts: literal words, and kinds of names. */
export interface Meaning {
  readonly words: readonly string[];
  readonly kinds: readonly WordKind[];
  /** Placeholders missing from `KINDS`. */
  readonly unknown: readonly string[];
}

/** One argument of a usage. */
interface Place {
  readonly placeholder: string;
  /** The minimum and maximum number of arguments before it. */
  readonly fewest: number;
  readonly most: number;
}

/** Interprets placeholders like `alive|dead` or `ROLE[,…]`, ignoring optional suffixes. */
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

/** What a command accepts after `before` positional arguments. */
export function argumentMeaning(command: Command, flags: readonly Flag[], before: number): Meaning {
  const places = command.usage.flatMap((usage) => placesOf(command.name, usage, flags));
  return meaningOf(
    ...places.filter(({ fewest, most }) => fewest <= before && before <= most)
      .map(({ placeholder }) => placeholder),
  );
}

/** What a command accepts at any position. */
export function allMeanings(command: Command, flags: readonly Flag[]): Meaning {
  const places = command.usage.flatMap((usage) => placesOf(command.name, usage, flags));
  return meaningOf(...places.map(({ placeholder }) => placeholder));
}

/** The arguments in one form of a usage, such as `call [NODE] SERVICE [JSON]`. */
function placesOf(name: string, usage: string, flags: readonly Flag[]): Place[] {
  const places: Place[] = [];
  let [depth, fewest, isValue] = [0, 0, false];
  // Drop optional suffixes, as in `NAME[#WORKER]`.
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
