import { parseArgs } from "../../base/std/cli/parse_args.ts";
import { nearestOf } from "../../base/core/mod.ts";
import { UsageError } from "../exit_code.ts";

/** A flag of a command. */
export interface Flag {
  /** The name, without dashes. */
  readonly name: string;
  /** Alternative names, familiar from other tools. Single letters take one dash. */
  readonly aliases?: readonly string[];
  /** For a boolean flag: other flags whose value turns it on or off, like `-o json`. */
  readonly choice?: {
    readonly names: readonly string[];
    readonly on: readonly string[];
    readonly off: readonly string[];
  };
  /** The value's placeholder in the help; absent for a boolean flag. */
  readonly value?: string;
  /** Whether it may be given more than once. */
  readonly isRepeatable?: boolean;
  /** Whether `true` or `false` may follow as a separate argument, as in the tutorial. */
  readonly mayBeFollowedByTruth?: boolean;
  /** Whether only the command line sets it, and its `MUSTER_` variable is not read. */
  readonly ignoresVariable?: boolean;
  /** One line for the help. */
  readonly summary: string;
}

/** A command's parsed arguments. Values are not validated yet. */
export interface ParsedArguments {
  /** The arguments that are not flags, in order. */
  readonly positionals: readonly string[];
  /** How many positionals precede `--`. */
  readonly beforeDashes: number;
  /** Whether a boolean flag is on. */
  isOn(name: string): boolean;
  /** A flag's value, if given. */
  text(name: string): string | undefined;
  /** The values of a repeatable flag, each as it was given. */
  rawTexts(name: string): readonly string[];
  /** The values of a repeatable flag, split at commas. */
  texts(name: string): string[];
  /** Where the value came from, for messages: `--myport` or `MUSTER_MYPORT`. */
  sourceOf(name: string): string;
}

/** The result of `parseArgs`. */
interface RawArguments {
  readonly flags: Record<string, unknown>;
  readonly positionals: string[];
  readonly unknown: string[];
}

/** A flag's environment variable: `--makeMasterOnError` is `MUSTER_MAKE_MASTER_ON_ERROR`. */
export function variableOf(flagName: string): string {
  const name = flagName.replace(/[A-Z]/g, (letter) => `_${letter}`).replaceAll("-", "_");
  return `MUSTER_${name.toUpperCase()}`;
}

/**
 * Parses a command's arguments. Flags may appear anywhere before `--`, with one dash or two. A
 * value is the next argument or follows `=`. Omitted flags are read from the environment.
 *
 * @throws {UsageError} for an unknown flag, a missing value or a duplicate flag.
 */
export function parseFlags(
  args: readonly string[],
  flags: readonly Flag[],
  environment: (variable: string) => string | undefined = () => undefined,
): ParsedArguments {
  const raw = readRaw(withTwoDashes(withoutAliases(args, flags), flags), flags);
  const values = new Map<string, string[]>();
  for (const flag of flags) {
    const given = raw.flags[flag.name];
    if (flag.value === undefined) {
      if (given !== undefined) values.set(flag.name, [String(given === true)]);
      continue;
    }
    if (given === undefined) continue;
    const texts = (given as unknown[]).map(String);
    if (texts.includes("")) {
      throw new UsageError(`--${flag.name} needs a value: --${flag.name} ${flag.value}`);
    }
    if (texts.length > 1 && flag.isRepeatable !== true) {
      throw new UsageError(`--${flag.name} was given ${texts.length} times, but takes one value`);
    }
    values.set(flag.name, texts);
  }
  const [unknown] = raw.unknown;
  if (unknown !== undefined) throw unknownFlag(unknown, flags);
  const variables = new Map<string, string>();
  for (const flag of flags) {
    const variable = addFromEnvironment(values, flag, environment);
    if (variable !== undefined) variables.set(flag.name, variable);
  }
  return {
    positionals: raw.positionals,
    beforeDashes: raw.positionals.length - behindDashes(args),
    isOn: (name) => values.get(name)?.[0] === "true",
    text: (name) => values.get(name)?.[0],
    rawTexts: (name) => values.get(name) ?? [],
    texts: (name) => (values.get(name) ?? []).flatMap((text) => text.split(",")),
    sourceOf: (name) => variables.get(name) ?? `--${name}`,
  };
}

/** Whether a flag is on the command line, rather than omitted or read from its variable. */
export function hasFlag(args: ParsedArguments, name: string): boolean {
  return args.text(name) !== undefined && args.sourceOf(name) === `--${name}`;
}

/** Counts the arguments after `--`, which are all positionals. */
function behindDashes(args: readonly string[]): number {
  const at = args.indexOf("--");
  return at === -1 ? 0 : args.length - at - 1;
}

/** Finds a flag by name or alias. For a `choice` name, `value` lists the choices. */
export function flagNamed(flags: readonly Flag[], name: string): Flag | undefined {
  const named = flags.find((flag) => flag.name === name || flag.aliases?.includes(name));
  if (named !== undefined) return named;
  const flag = flags.find(({ choice }) => choice?.names.includes(name));
  if (flag?.choice === undefined) return undefined;
  return { ...flag, value: [...flag.choice.on, ...flag.choice.off].join("|") };
}

/** Checks for a boolean flag without parsing the other arguments. */
export function asksFor(args: readonly string[], ...names: readonly string[]): boolean {
  const end = args.indexOf("--");
  return args.slice(0, end === -1 ? args.length : end)
    .some((arg) => names.some((name) => new RegExp(`^--?${name}(?:=true)?$`).test(arg)));
}

/** Replaces flag aliases with canonical names. Throws `UsageError` for an invalid choice. */
export function withoutAliases(args: readonly string[], flags: readonly Flag[]): string[] {
  const plain: string[] = [];
  const end = args.indexOf("--");
  const last = end === -1 ? args.length : end;
  for (let at = 0; at < last; at++) {
    const arg = args[at] as string;
    const [, name = "", value] = shapeOf(arg, flags);
    const renamed = flags.find(({ aliases }) => aliases?.includes(name));
    const chosen = flags.find(({ choice }) => choice?.names.includes(name));
    if (renamed !== undefined) {
      plain.push(`--${renamed.name}${value === undefined ? "" : `=${value}`}`);
    } else if (chosen !== undefined) {
      const isOn = isChosen(chosen, arg, value ?? (at + 1 < last ? args[++at] : undefined));
      if (isOn) plain.push(`--${chosen.name}`);
    } else plain.push(arg);
  }
  return plain.concat(args.slice(last));
}

/** Splits a flag's name from an attached value: `--output=json`, `-o=json`, `-ojson`. */
function shapeOf(arg: string, flags: readonly Flag[]): readonly (string | undefined)[] {
  const [, letter = "", attached = ""] = /^-([A-Za-z])([\w-]+)$/.exec(arg) ?? [];
  const chosen = flags.find(({ choice }) => choice?.names.includes(letter))?.choice;
  const isAttached = chosen !== undefined && [...chosen.on, ...chosen.off].includes(attached);
  if (isAttached) return [arg, letter, attached];
  return /^--?([A-Za-z][\w-]*)(?:=(.*))?$/s.exec(arg) ?? [];
}

function isChosen({ choice }: Flag, arg: string, value: string | undefined): boolean {
  const { on, off } = choice as NonNullable<Flag["choice"]>;
  if (value !== undefined && on.includes(value)) return true;
  if (value !== undefined && off.includes(value)) return false;
  const typed = arg.replace(/=.*$/s, "");
  throw new UsageError(
    `Invalid ${typed} "${value ?? ""}": expected ${[...on, ...off].join(" or ")}`,
  );
}

/** Accepts the tutorial's single-dash long flags. A single letter stays a short flag. */
function withTwoDashes(args: readonly string[], flags: readonly Flag[]): string[] {
  const end = args.indexOf("--");
  const rest = end === -1 ? [] : args.slice(end);
  const own = end === -1 ? args : args.slice(0, end);
  return withDashedValues(own, flags).map((arg) => {
    const shape = /^--?([A-Za-z][\w.-]+)(=.*)?$/s.exec(arg);
    if (shape === null) return arg;
    const [, name = "", value = ""] = shape;
    const flag = flags.find((each) => each.name === name);
    if (flag === undefined || flag.value !== undefined) return `--${name}${value}`;
    if (value !== "" && value !== "=true" && value !== "=false") {
      throw new UsageError(
        `--${name} takes true or false, not "${value.slice(1)}"`,
      );
    }
    // Otherwise `parseArgs` would consume a positional "true" as this flag's value.
    const isAlone = value === "" && flag.mayBeFollowedByTruth !== true;
    return `--${name}${isAlone ? "=true" : value}`;
  }).concat(rest);
}

/** Attaches the values in `--myport -1` and `--token -`, which `parseArgs` takes for flags. */
function withDashedValues(args: readonly string[], flags: readonly Flag[]): string[] {
  const given: string[] = [];
  let isValueNext = false;
  for (const arg of args) {
    if (isValueNext && /^-(?:\d|$)/.test(arg)) given[given.length - 1] += `=${arg}`;
    else given.push(arg);
    const name = /^--?([^=]+)$/.exec(arg)?.[1];
    isValueNext = flags.some((flag) => flag.name === name && flag.value !== undefined);
  }
  return given;
}

function readRaw(args: readonly string[], flags: readonly Flag[]): RawArguments {
  const unknown: string[] = [];
  const valued = flags.filter((flag) => flag.value !== undefined).map((flag) => flag.name);
  const { _, ...read } = parseArgs(args, {
    boolean: flags.filter((flag) => flag.value === undefined).map((flag) => flag.name),
    string: [...valued, "_"],
    collect: valued,
    unknown: (arg, key) => {
      if (key === undefined) return true;
      unknown.push(arg);
      return false;
    },
  });
  const given = Object.entries(read).filter(([name, value]) =>
    valued.includes(name) ? (value as unknown[]).length > 0 : args.some((arg) => isOf(arg, name))
  );
  return { flags: Object.fromEntries(given), positionals: _.map(String), unknown };
}

function isOf(arg: string, name: string): boolean {
  return arg === `--${name}` || arg.startsWith(`--${name}=`);
}

function unknownFlag(arg: string, flags: readonly Flag[]): UsageError {
  const name = arg.replace(/^-+/, "").replace(/=.*$/s, "");
  if (/^-\d/.test(arg)) {
    return new UsageError(`Unknown flag "${arg}"; put a value that starts with a dash after --`);
  }
  const known = flags.flatMap((flag) => [flag.name, ...flag.aliases ?? []]);
  const nearest = nearestOf(name, [...known, "help"]);
  const hint = nearest === undefined ? "" : `; did you mean --${nearest}?`;
  return new UsageError(`Unknown flag "${arg.replace(/=.*$/s, "")}"${hint} (--help lists all)`);
}

/**
 * Returns the variable that supplied the value. Like `MUSTER_MYPORT`, a camel-case name may be
 * written without underscores.
 */
function addFromEnvironment(
  values: Map<string, string[]>,
  flag: Flag,
  environment: (variable: string) => string | undefined,
): string | undefined {
  if (values.has(flag.name) || flag.ignoresVariable) return undefined;
  const spellings = [variableOf(flag.name), `MUSTER_${flag.name.toUpperCase()}`];
  const variable = spellings.find((each) => (environment(each) ?? "") !== "");
  if (variable === undefined) return undefined;
  const value = environment(variable) as string;
  if (flag.value === undefined && value !== "true" && value !== "false") {
    throw new UsageError(`${variable} must be true or false, not "${value}"`);
  }
  values.set(flag.name, [value]);
  return variable;
}
