import { readArguments } from "../dev/read_arguments.ts";
import { INTERFACES, OPERATIONS, type Selection, type Size, SIZES } from "./matrix/cells.ts";

/** What the benchmark can measure, in the order in which it does. */
export const SECTIONS = [
  ...[
    "matrix",
    "commands",
    "deploy",
    "apps",
    "calls",
    "workers",
    "programs",
    "secured",
    "start",
    "idle",
    "writes",
    "slow-disk",
    "busy-host",
    "engines",
    "queues",
    "workflows",
    "transactions",
    "proxy",
    "slow-line",
    "static",
    "hosts",
    "postgres",
    "pgbench",
    "restores",
    "exec",
    "isolation",
    "images",
    "backups",
    "standby",
    "logs",
    "history",
    "dev",
    "xatmi",
    "direct",
    "commits",
    "bundle",
  ] as const,
] as const;

/** What it can measure of two versions. */
export const COMPARED_SECTIONS = [
  "calls",
  "workers",
  "start",
  "idle",
  "writes",
  "queues",
  "direct",
] as const;

/** These take `--against` too, if `--only` names them, and keep their peers. */
const VERSIONED_SECTIONS: readonly Section[] = ["matrix", "commands", "deploy"];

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
  /** The cells of the matrix. */
  matrix: Selection;
  json: boolean;
  help: boolean;
}

/** What `--help` prints. */
export const HELP =
  `Compares Muster with baselines, interleaved in one run. Ratios carry over between machines; rates do not.

Usage: deno task bench [--only SECTION[,SECTION]] [--seconds N] [--rounds N] [--memory] [--json]
       deno task bench --against REV [FLAGS]

  matrix   each operation through each interface at four sizes, against etcd, NATS and BullMQ
  commands kv get and kv list of 50,000 keys, as installed, against etcdctl (needs unshare)
  deploy   20,000 files, then unchanged and with one changed, against rsync and an empty deploy
  apps     an idle node and one more deploy with 500 applications, against 5 (needs BusyBox)
  calls    calls between two processes, against the faster of two minimal TCP echo servers
  workers  calls through one worker in Python, Node and Go, against the same program on a bare pipe
  programs the cost of supervised programs and their restart time, against supervisord
  secured  calls between members of a secured cluster, against an unsecured one
  start    time until a new process listens, against a program that only listens
  idle     memory of an idle node, against the same program
  writes   durable writes of 1, 64 and 1,000 clients to three members, against etcd if it is installed
  slow-disk  calls to a node that writes keys at 5 ms per sync, against the same node idle (needs cc)
  busy-host  elections and writes during 30 s of disk or CPU load, beside etcd (2 minutes per round)
  engines  writes, watches and idle load with the etcd backend, against etcd alone
  queues   jobs enqueued and run on one and three durable members, against BullMQ if Redis is installed
  workflows  workflows of three steps, against Restate and DBOS (needs npm, PostgreSQL, unshare)
  transactions  commits across PostgreSQL and MariaDB, against a bare two-phase client; a queue; failover
  proxy    HTTP requests to a web program, against Caddy and nginx if they are installed (needs wrk)
  slow-line  HTTP/2 beside a download in Firefox, and a distant upload, against Caddy (needs root)
  static   a 10 kB file of a static site, against Caddy (needs root, wrk and caddy)
  hosts    forwarding against two Caddys, a private port against two HAProxys; losing a host (needs root)
  postgres failovers and pgbench of muster postgres, against Patroni on etcd behind HAProxy (needs root)
  pgbench  the same without the failovers
  restores a restore of 1 GB, against one by hand; the cost of the WAL archive (needs root, 12 minutes)
  exec     muster exec of a command that does nothing, against muster members
  isolation  a worker's start, a call and a proxied request with --isolate, against a node without it
  images   a release, a start and requests, against a plain program and Podman (needs root and wrk)
  backups  the first backup of 1 GB in 20,000 files and key writes meanwhile, against restic alone
  standby  failovers, drains, pauses and idle CPU with 1.1 GB in a volume, against rsync (needs root)
  logs     searches of 100 MB of stored logs on each of three members, against grep -F
  history  the size of a member's history after a week, and the time to read it
  dev      from saving a file in muster dev to the new answer, against the program's own start
  xatmi    tpcall and tpacall to an XATMI server, against the TypeScript client and a C worker
  direct   direct tpcall of three buffer types, against a C echo; delays behind slow calls
  commits  tpcommit across two XATMI servers on PostgreSQL, against a bare C client (needs libpq)
  bundle   size and import time of the Node.js client, against BullMQ (needs npm)

  --only SECTION  run only these sections; comma-separated or repeated (default: all)
  --seconds N     the duration of each measurement (default: 1)
  --rounds N      repetitions, alternating with the baseline; medians are printed (default: 5)
  --memory        writes to nodes without data directories (skips etcd, which always has one)
  --against REV   compare this tree with that revision, in paired runs (calls, workers, start, idle,
                  writes, queues, direct; and if named, ${VERSIONED_SECTIONS.join(", ")})
  --json          one JSON document instead of tables
  -h, --help      this text

The matrix needs Linux and Node.js, and for its peers npm and unshare. Each list defaults to all:

  --operations LIST  of ${OPERATIONS.join(", ")}
  --interfaces LIST  of ${INTERFACES.join(", ")}
  --sizes LIST       of ${Object.keys(SIZES).join(", ")}
  --nodes LIST       1 for one node, 3 for three secured nodes; deploy takes it too, unsecured
  --targets          only the cells that have a speed target
  --without-peers    only Muster`;

const LISTS = ["only", "operations", "interfaces", "sizes", "nodes"];

/**
 * Reads the arguments of the benchmark.
 *
 * @returns what is wrong with them, for a person, when something is.
 */
export function readFlags(args: readonly string[]): BenchFlags | string {
  const given = readArguments(args, {
    boolean: ["json", "help", "memory", "targets", "without-peers"],
    string: ["seconds", "rounds", "against", ...LISTS],
    collect: LISTS,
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
  const listed = <Name extends string>(flag: string, all: readonly Name[], usual = all) => {
    const names = (given[flag] as string[]).flatMap((names) => names.split(",")) as Name[];
    for (const name of names.filter((name) => !all.includes(name))) {
      faults.push(`--${flag} ${name}: one of ${all.join(", ")} is meant`);
    }
    return names.length === 0 ? usual : all.filter((name) => names.includes(name));
  };
  const against = given["against"] as string | undefined;
  const sections = listed("only", SECTIONS, against === undefined ? SECTIONS : COMPARED_SECTIONS);
  const known = against === undefined ? SECTIONS : [...COMPARED_SECTIONS, ...VERSIONED_SECTIONS];
  if (against === "") faults.push("--against: a revision is meant, such as HEAD~1");
  const foreign = sections.find((name) => !known.includes(name));
  if (foreign !== undefined) {
    faults.push(`--only ${foreign}: with --against, one of ${known.join(", ")} is meant`);
  }
  const flags = {
    sections: new Set(sections),
    seconds: positive("seconds"),
    rounds: Math.ceil(positive("rounds")),
    memory: given["memory"] === true,
    against,
    matrix: {
      operations: listed("operations", OPERATIONS),
      interfaces: listed("interfaces", INTERFACES),
      sizes: listed("sizes", Object.keys(SIZES) as Size[]),
      nodes: listed("nodes", ["1", "3"]).map(Number),
      onlyTargets: given["targets"] === true,
      hasPeers: given["without-peers"] !== true,
    },
    json: given["json"] === true,
    help: given["help"] === true,
  };
  return faults[0] ?? flags;
}
