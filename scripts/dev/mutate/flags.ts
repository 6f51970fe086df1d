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
  `Plants slips of one point in lines drawn by chance, and tells which the tests do not see.

Usage: deno task mutate [--seed N] [--mutants N] [--only PATH[,PATH]] [--jobs N] [--quick]
                        [--journal FILE] [--minutes N] [--list] [--json]

Slips are tried in copies of the tree. First the tests of its folder are asked about each: all slips
of a folder are in one program, which makes one after another, so that a hundred take a minute or
two. Of these tests those are asked that reach the place of a slip, and take half a second at most.
What they do not see, the whole suite is asked about, file by file: each runs once without a slip
before, and those that fail without any are not asked at all. A failure counts when it comes twice.
What takes much longer with a slip than without counts as seen, and is marked "timed out".

  --seed N      another draw; the same seed draws the same slips from the same tree (default: 1)
  --mutants N   about how many, shared out over the folders by their size (default: 100)
  --least N     how many of each folder at least (default: 8)
  --only PATH   only files whose paths begin so (lib/wire, lib/state/store/command.ts); several with commas
  --jobs N      how many folders, and then slips, are tried at once, each in a copy (default: 2)
  --quick       only the tests of its folder, without the whole suite
  --journal FILE
                keeps there what was found; the same command goes on from where it was ended
  --minutes N   begins nothing further after so long (default: 600)
  --list        only list what was drawn
  --json        one JSON document instead of tables
  -h, --help    this text

Exit code 1 when a folder falls short of what is promised: 85 % of the slips in a pure folder, 75 % elsewhere; 2 when
the arguments make no sense; 3 when time was over before all were judged.`;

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
