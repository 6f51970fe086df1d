import { DEFAULT_PORT, type OpenSqlPool } from "../../base/core/mod.ts";
import { completeOptions, type FurtherPart, type NodeOptions } from "../../node/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { aboutFlags, type ExitCode, UsageError } from "../exit_code.ts";
import {
  addressesOf,
  addressOf,
  choiceOf,
  CLUSTER_FLAG,
  durationOf,
  portOf,
  tagsOf,
} from "../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { chooseFolder } from "../startup/default_folder.ts";
import { FATAL_EXIT_FLAG } from "../startup/fatal_error.ts";
import { ISOLATION_FLAGS, isolationOf } from "../startup/isolation_flags.ts";
import { PROXY_PORT_FLAGS, proxyPortOf, tcpHostOf } from "../startup/proxy_port_flags.ts";
import { LOG_MODES } from "../startup/node_log.ts";
import { LOG_RETENTION_FLAGS, logRetentionOf } from "../startup/log_retention.ts";
import { untilStopped } from "../startup/until_stopped.ts";
import { SECURITY_FLAGS, securityOf } from "../startup/security_flags.ts";
import type { StartEngine } from "../startup/state_choice.ts";
import { TRACE_FLAG, tracingOf } from "../startup/trace_flag.ts";

const PROFILES = ["lan", "wan", "local"] as const;

/** The flags of the etcd backend. */
const STATE_FLAGS: readonly Flag[] = [
  {
    name: "state",
    value: "URL",
    summary: "state backend: embedded (default), or etcd://HOST:PORT[,…][/PREFIX]",
  },
  {
    name: "state-ca",
    value: "FILE",
    summary: "CA certificate for etcds:// (the system's trust store)",
  },
  { name: "state-cert", value: "FILE", summary: "client certificate for etcd" },
  { name: "state-key", value: "FILE", summary: "private key of that certificate" },
  { name: "state-user", value: "NAME", summary: "etcd user name" },
  {
    name: "state-password-file",
    value: "FILE",
    summary: "file with that user's password; or set MUSTER_STATE_PASSWORD",
  },
];

/** The flags of a node. */
export const NODE_FLAGS: readonly Flag[] = [
  { name: "myport", value: "N", summary: "port to listen on (8001); 0 picks a free port" },
  {
    ...CLUSTER_FLAG,
    summary: "members to join through (127.0.0.1:8001; none with --data)",
  },
  {
    name: "makeMasterOnError",
    mayBeFollowedByTruth: true,
    summary: "create a new cluster, as its master, if no member answers",
  },
  {
    name: "expect",
    value: "N",
    summary: "create a cluster once N nodes that list each other are up",
  },
  {
    name: "host",
    value: "ADDR",
    summary: "address to bind (127.0.0.1; all interfaces when joining another machine)",
  },
  { name: "advertise", value: "HOST:PORT", summary: "address that others dial (inferred)" },
  { name: "name", value: "NAME", summary: "node name, unique in the cluster (HOST:PORT)" },
  { name: "tag", value: "K=V", isRepeatable: true, summary: "metadata that other members see" },
  {
    name: "data",
    value: "DIR",
    summary: "data directory: keeps the identity, log and state across restarts",
  },
  { name: "in-memory", summary: "use no data directory: the state ends with the last node" },
  {
    name: "force-new-cluster",
    summary: "recover from a permanently lost majority, using this node's data",
  },
  {
    name: "services",
    value: "FILE",
    summary: "run the programs in this services.json",
  },
  { name: "deploys", summary: "run the applications that muster deploy sends; needs --data" },
  ...ISOLATION_FLAGS,
  ...PROXY_PORT_FLAGS,
  ...LOG_RETENTION_FLAGS,
  { name: "resources", value: "FILE", summary: "JSON file of the databases that transactions use" },
  { name: "volatile-transactions", summary: "for development: allow transactions without --data" },
  { name: "profile", value: PROFILES.join("|"), summary: "timing (lan)" },
  { name: "log", value: LOG_MODES.join("|"), summary: "log format (pretty)" },
  {
    name: "http",
    value: "[HOST:]PORT",
    summary: "serve the web console, metrics and HTTP API (HOST: 127.0.0.1)",
  },
  {
    name: "http-name",
    value: "HOST[:PORT]",
    isRepeatable: true,
    summary: "host name to accept from a reverse proxy",
  },
  TRACE_FLAG,
  { name: "observer", summary: "never vote or create a cluster" },
  {
    name: "drain-timeout",
    value: "DURATION",
    summary: "limit for a whole shutdown (10s for calls and jobs, 30s with programs)",
  },
  FATAL_EXIT_FLAG,
  ...STATE_FLAGS,
  {
    name: "queues",
    value: "URL",
    summary: "queue engine: embedded (default), postgres://… or env:NAME",
  },
  ...SECURITY_FLAGS,
  {
    name: "insecure",
    summary: "let an unsecured node admit other machines and users",
  },
  { name: "version", summary: "print the version" },
];

/** `muster` without a command: runs a node. */
export const nodeCommand: Command = {
  name: "",
  summary: "turn a few machines into a cluster",
  usage: ["[FLAGS]", "COMMAND [ARGUMENTS] [FLAGS]"],
  flags: NODE_FLAGS,
  examples: [
    ["muster --makeMasterOnError", "the first node: master, on port 8001"],
    ["muster --myport 8002 --clusterip 127.0.0.1:8001", "join through it"],
    ["muster --myport 8003 --clusterip 127.0.0.1:8002", "or through any other member"],
    ["muster members", "list the members"],
  ],
  details: "Without --data, a node with a fixed port keeps its state in a directory for that " +
    "port, on Linux under ~/.local/state/muster. " +
    "Before it creates a cluster, a node waits half a second for members of its previous " +
    "cluster to connect, so a restarted first node rejoins them. SIGINT, SIGTERM and closing " +
    "the terminal shut a node down gracefully. A node without a terminal (nohup, a service) " +
    "ignores SIGHUP. A voter with a data directory, in a set of three or more, keeps its vote " +
    "while it is stopped.",
  arguments: [0, 0],
  run: runNode,
};

/** Converts flags to node options. Throws `UsageError` for an invalid value. */
export function nodeOptionsOf(args: ParsedArguments): NodeOptions {
  const port = portOf(args, "myport");
  const join = addressesOf(args, "clusterip");
  const host = args.text("host");
  const advertise = addressOf(args, "advertise", port ?? DEFAULT_PORT);
  const name = args.text("name");
  const expect = args.text("expect");
  const profile = choiceOf(args, "profile", PROFILES);
  const drainTimeoutMs = durationOf(args, "drain-timeout");
  return {
    makeMasterOnError: args.isOn("makeMasterOnError"),
    insecure: args.isOn("insecure"),
    tags: tagsOf(args, "tag"),
    ...(expect === undefined ? {} : { expect: Number(expect) }),
    ...(args.isOn("force-new-cluster") ? { forceNewCluster: true } : {}),
    ...(port === undefined ? {} : { port }),
    ...(join.length === 0 ? {} : { join }),
    // Brackets around an IPv6 address are optional, since no port follows.
    ...(host === undefined ? {} : { host: host.replace(/^\[(.*)\]$/, "$1") }),
    ...(advertise === undefined ? {} : { advertise }),
    ...(name === undefined ? {} : { name }),
    ...(profile === undefined ? {} : { profile }),
    ...(args.isOn("observer") ? { voter: false } : {}),
    ...(drainTimeoutMs === undefined ? {} : { drainTimeoutMs }),
  };
}

async function runNode(args: ParsedArguments, context: CommandContext): Promise<ExitCode> {
  const options = nodeOptionsOf(args);
  const security = await securityOf(args, context);
  // A secured node may listen anywhere; whether the data directory is secured is checked later.
  checkOptions({ ...options, insecure: true });
  const choice = await chooseFolder(args, options, context);
  const { folder } = choice;
  if (security === undefined && folder === undefined) checkOptions(options);
  if (options.forceNewCluster === true && folder === undefined) {
    throw new UsageError("--force-new-cluster needs --data DIR: the directory to recover from", {
      missing: "data",
    });
  }
  const deploys = await deployParts(args, context);
  const engine = await engineOf(args, context);
  const services = args.text("services");
  // Tracing comes first, so that it stops after the other optional parts.
  const more: FurtherPart[] = await tracingOf(args, context);
  more.push(...await resourceParts(args, context));
  more.push(...await queuesOf(args, context));
  if (services !== undefined) more.push(await programsIn(services, context));
  more.push(...deploys, ...await httpParts(args, context));
  return await untilStopped(context, {
    options,
    ...choice,
    security,
    engine,
    mode: choiceOf(args, "log", LOG_MODES) ?? "pretty",
    more,
  });
}

/** The etcd engine; loaded only for the `--state…` flags. */
export async function engineOf(
  args: ParsedArguments,
  context: CommandContext,
): Promise<StartEngine | undefined> {
  if (!STATE_FLAGS.some(({ name }) => args.text(name) !== undefined)) return undefined;
  const { stateOf } = await import("../startup/state_choice.ts");
  return await stateOf(args, context);
}

/** The part for transaction databases; loaded only if its flags are given. */
export async function resourceParts(
  args: ParsedArguments,
  context: CommandContext,
): Promise<FurtherPart[]> {
  const path = args.text("resources");
  const allowsVolatile = args.isOn("volatile-transactions");
  if (path === undefined && !allowsVolatile) return [];
  const { resourcesIn } = await import("../startup/resources_file.ts");
  return [await resourcesIn(path, allowsVolatile, context)];
}

/** The part that stores queues in PostgreSQL; loaded only for `--queues`. */
export async function queuesOf(
  args: ParsedArguments,
  context: CommandContext,
): Promise<FurtherPart[]> {
  const url = args.text("queues") ?? "embedded";
  if (url === "embedded") return [];
  const { postgresQueuesPart } = await import("../../messaging/queues/postgres/mod.ts");
  const readSecret = (variable: string): string | undefined => context.takeSecret?.(variable);
  const open = context.openSqlPool as OpenSqlPool;
  try {
    return [await postgresQueuesPart(url, readSecret, open, context.ports().clock)];
  } catch (error) {
    throw aboutFlags(error);
  }
}

/** The part that runs deployed applications, for `--deploys`. */
export async function deployParts(
  args: ParsedArguments,
  context: CommandContext,
): Promise<FurtherPart[]> {
  const isolation = await isolationOf(args, context);
  const tcpHost = tcpHostOf(args);
  const proxyPort = proxyPortOf(args);
  if (!args.isOn("deploys")) return [];
  const retention = logRetentionOf(args);
  if (args.text("data") !== undefined) {
    return [({ apps }) => ({
      ...apps.accept(retention, isolation, proxyPort, tcpHost),
      supplies: { runsCommands: true },
    })];
  }
  throw new UsageError("--deploys needs --data DIR: the directory that stores the releases", {
    missing: "data",
  });
}

/** The HTTP part; loaded only if its flags are given. */
export async function httpParts(
  args: ParsedArguments,
  context: CommandContext,
): Promise<FurtherPart[]> {
  if (args.text("http") === undefined && args.texts("http-name").length === 0) return [];
  const { httpOf } = await import("../startup/http_part.ts");
  return await httpOf(args, context);
}

/** The part that runs a services file's programs. */
async function programsIn(path: string, context: CommandContext): Promise<FurtherPart> {
  const { readServicesFile, runPrograms } = await import("../startup/given_programs.ts");
  const read = () => readServicesFile(path, context);
  return await runPrograms(context, await read(), read);
}

/** Validates node options, reporting errors as `UsageError`. */
export function checkOptions(options: NodeOptions): void {
  try {
    completeOptions(options);
  } catch (error) {
    throw aboutFlags(error);
  }
}
