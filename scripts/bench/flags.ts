import { readArguments } from "../dev/read_arguments.ts";

/** What the benchmark can measure, in the order in which it does. */
export const SECTIONS = [
  ...[
    "calls",
    "streams",
    "workers",
    "programs",
    "secured",
    "start",
    "idle",
    "writes",
    "engines",
    "queues",
    "transactions",
  ] as const,
] as const;

/** What it can measure of two versions. */
export const COMPARED_SECTIONS = ["calls", "start", "idle", "writes"] as const;

/** One of them. */
export type ComparedSection = typeof COMPARED_SECTIONS[number];

/** One thing that it can measure. */
export type Section = typeof SECTIONS[number];

/** What is to be measured, and how. */
export interface BenchFlags {
  sections: ReadonlySet<Section>;
  /** How long one measurement counts, in seconds. */
  seconds: number;
  /** How often each measurement is made. */
  rounds: number;
  /** Whether the nodes that take writes have no data folders. */
  memory: boolean;
  /** Another revision of this tree, to be measured beside it instead of other programs. */
  against: string | undefined;
  json: boolean;
  help: boolean;
}

/** What `--help` prints. */
export const HELP =
  `Measures Muster beside others, in turns and in one run: ratios carry over from machine to machine, rates do not.

Usage: deno task bench [--only SECTION[,SECTION]] [--seconds N] [--rounds N] [--memory] [--json]
       deno task bench --against REV [the same]

  calls    calls between two processes, beside the best of two bare framers
  streams  chunks of one stream, beside calls at 64 in flight
  workers  calls through one worker in Python, Node and Go, beside the same program on a bare pipe
  programs what programs that serve cost, and how soon a killed one is back, beside supervisord
  secured  calls between members of a secured cluster, beside a plain one
  start    from starting a process to its listening, beside a program that only listens
  idle     memory of a node that has nothing to do, beside the same
  writes   durable writes of 1, 64 and 1,000 clients to three members, beside etcd where it is installed
  engines  writes, watches and rest of a node whose state is on an etcd, beside that etcd alone
  queues   jobs put and worked on one and three durable members, beside BullMQ where Redis is installed
  transactions  commits across PostgreSQL and MariaDB, beside the same SQL without a log; failover

  --only SECTION  only these; several with commas, or several times (default: all)
  --seconds N     how long each measurement counts (default: 1)
  --rounds N      how often each is repeated, in turn with the other's; medians are printed (default: 5)
  --memory        writes to nodes without data folders (and without etcd, which always has one)
  --against REV   this tree beside that revision of it, in pairs: what changed (calls, start, idle, writes)
  --json          one JSON document instead of tables
  -h, --help      this text`;

/**
 * Reads the arguments of the benchmark.
 *
 * @returns what is wrong with them, for a person, when something is.
 */
export function readFlags(args: readonly string[]): BenchFlags | string {
  const given = readArguments(args, {
    boolean: ["json", "help", "memory"],
    string: ["seconds", "rounds", "only", "against"],
    collect: ["only"],
    alias: { h: "help" },
    default: { seconds: "1", rounds: "5" },
  });
  if (typeof given === "string") return given;
  const faults: string[] = [];
  const positive = (flag: "seconds" | "rounds"): number => {
    const value = Number(given[flag]);
    if (!(value > 0) || !Number.isFinite(value)) {
      faults.push(`--${flag} ${given[flag]}: a number above 0 is meant`);
    }
    return value;
  };
  const named = (given["only"] as string[]).flatMap((names) => names.split(","));
  for (const name of named) {
    if (!isSection(name)) faults.push(`--only ${name}: one of ${SECTIONS.join(", ")} is meant`);
  }
  const against = given["against"] as string | undefined;
  const known: readonly Section[] = against === undefined ? SECTIONS : COMPARED_SECTIONS;
  if (against === "") faults.push("--against: a revision is meant, such as HEAD~1");
  const foreign = named.find((name) => isSection(name) && !known.includes(name));
  if (foreign !== undefined) {
    faults.push(`--only ${foreign}: with --against, one of ${known.join(", ")} is meant`);
  }
  const flags = {
    sections: new Set(named.length === 0 ? known : named.filter(isSection)),
    seconds: positive("seconds"),
    rounds: Math.ceil(positive("rounds")),
    memory: given["memory"] === true,
    against,
    json: given["json"] === true,
    help: given["help"] === true,
  };
  return faults[0] ?? flags;
}

function isSection(name: string): name is Section {
  return (SECTIONS as readonly string[]).includes(name);
}
