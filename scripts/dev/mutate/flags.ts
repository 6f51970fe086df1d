import { readArguments } from "../read_arguments.ts";

/** What is to be mutated, and how. */
export interface MutateFlags {
  seed: number;
  /** About how many slips. */
  mutants: number;
  /** How many of each folder at least. */
  least: number;
  /** How many are tried at once. */
  jobs: number;
  /** Only files whose paths begin so; all without. */
  only: readonly string[];
  /** Only the tests of its folder, without the whole suite for what they do not see. */
  quick: boolean;
  /** After so many minutes nothing further is begun. */
  minutes: number;
  /** The file that keeps what was found, for a run that goes on from there. */
  journal: string | undefined;
  /** Only list the slips that were drawn. */
  list: boolean;
  json: boolean;
  help: boolean;
}

/** What `--help` prints. */
export const HELP =
  `Makes small random changes (mutants) in lib/, and lists those that no test detects.

Usage: deno task mutate [--seed N] [--mutants N] [--only PATH[,PATH]] [--jobs N] [--quick]
                        [--journal FILE] [--minutes N] [--list] [--json]

Mutants run in copies of the tree. Each first faces the tests of its directory that reach it and take
at most half a second: tests/base/wire for lib/base/wire. A failure or a timeout counts only if
it happens twice. Survivors then face the whole suite, except files that fail without any mutant.
The report lists the mutants that were killed by a timeout separately.

  --seed N      the same seed draws the same mutants from the same tree (default: 1)
  --mutants N   about how many, divided among the directories by size (default: 100)
  --least N     the minimum for each directory (default: 8)
  --only PATH   only files with this prefix (lib/base/wire, or lib/wire for short); several with commas
  --jobs N      how many directories, and then mutants, run at once (default: 2)
  --quick       only the tests of each directory, without the whole suite
  --journal FILE
                records results there, so that the same command resumes after an interruption
  --minutes N   start nothing new after this time (default: 600)
  --list        only list the mutants
  --json        one JSON document instead of tables
  -h, --help    this text

Exit code 1 if a directory misses its target (85 % for pure code and the queue client, 75 % elsewhere),
2 for invalid arguments, 3 if time ran out.`;

/**
 * Reads the arguments.
 *
 * @returns what is wrong with them, for a person, when something is.
 */
export function readFlags(args: readonly string[]): MutateFlags | string {
  const given = readArguments(args, {
    boolean: ["quick", "list", "json", "help"],
    string: ["seed", "mutants", "least", "jobs", "minutes", "journal", "only"],
    collect: ["only"],
    alias: { h: "help" },
    default: { seed: "1", mutants: "100", least: "8", jobs: "2", minutes: "600" },
  });
  if (typeof given === "string") return given;
  const faults: string[] = [];
  const whole = (
    flag: "seed" | "mutants" | "least" | "jobs" | "minutes",
    smallest: number,
  ): number => {
    const value = Number(given[flag]);
    if (given[flag] === "" || !Number.isInteger(value) || value < smallest) {
      faults.push(`--${flag} ${given[flag]}: a whole number of ${smallest} or more is meant`);
    }
    return value;
  };
  const only = (given["only"] as string[]).flatMap((paths) => paths.split(","));
  for (const path of only) {
    if (!path.startsWith("lib/")) {
      faults.push(`--only ${path}: a path that begins with lib/ is meant`);
    }
  }
  const flags: MutateFlags = {
    seed: whole("seed", 0),
    mutants: whole("mutants", 1),
    least: whole("least", 0),
    jobs: whole("jobs", 1),
    only,
    minutes: whole("minutes", 1),
    journal: given["journal"] as string | undefined,
    quick: given["quick"] === true,
    list: given["list"] === true,
    json: given["json"] === true,
    help: given["help"] === true,
  };
  return faults[0] ?? flags;
}
