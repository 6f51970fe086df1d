import { DEFAULT_PORT } from "../../core/mod.ts";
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
import { LOG_MODES } from "../startup/node_log.ts";
import { untilStopped } from "../startup/until_stopped.ts";
import { SECURITY_FLAGS, securityOf } from "../startup/security_flags.ts";
import type { StartEngine } from "../startup/state_choice.ts";
import { TRACE_FLAG, tracingOf } from "../startup/trace_flag.ts";

const PROFILES = ["lan", "wan", "local"] as const;

/** The flags by which a node has its state on an etcd. */
const STATE_FLAGS: readonly Flag[] = [
  {
    name: "state",
    value: "URL",
    summary: "what keeps the state: the members (embedded), or etcd://HOST:PORT[,…][/PREFIX]",
  },
  {
    name: "state-ca",
    value: "FILE",
    summary: "with etcds://, the authority that signed etcd's certificates (the system's)",
  },
  { name: "state-cert", value: "FILE", summary: "a certificate, when etcd asks for one" },
  { name: "state-key", value: "FILE", summary: "its key" },
  { name: "state-user", value: "NAME", summary: "a user of etcd" },
  {
    name: "state-password-file",
    value: "FILE",
    summary: "the password of that user; or set MUSTER_STATE_PASSWORD",
  },
];

/** What a node is told by. */
export const NODE_FLAGS: readonly Flag[] = [
  { name: "myport", value: "N", summary: "port to listen on (8001); 0: any free one, printed" },
  {
    ...CLUSTER_FLAG,
    summary: "members to join through (127.0.0.1:8001; with --data none)",
  },
  {
    name: "makeMasterOnError",
    mayBeFollowedByTruth: true,
    summary: "found a new cluster, as its master, if none of them answers",
  },
  { name: "expect", value: "N", summary: "found one cluster with N nodes that name each other" },
  {
    name: "host",
    value: "ADDR",
    summary: "address to bind (127.0.0.1; all to join other machines)",
  },
  { name: "advertise", value: "HOST:PORT", summary: "address that others dial (inferred)" },
  { name: "name", value: "NAME", summary: "a name for people, unique in the cluster (HOST:PORT)" },
  { name: "tag", value: "K=V", isRepeatable: true, summary: "metadata that other members see" },
  {
    name: "data",
    value: "DIR",
    summary: "keep identity, log and state on disk, to come back with them",
  },
  {
    name: "force-new-cluster",
    summary: "with --data, when most voters are lost for good: go on with what this node has",
  },
  {
    name: "services",
    value: "FILE",
    summary: "programs that serve here, as muster serve --config runs them",
  },
  { name: "profile", value: PROFILES.join("|"), summary: "timing (lan)" },
  { name: "log", value: LOG_MODES.join("|"), summary: "what the node prints (pretty)" },
  {
    name: "http",
    value: "[HOST:]PORT",
    summary: "a status page, metrics and the cluster over HTTP, on this machine alone",
  },
  {
    name: "http-name",
    value: "HOST[:PORT]",
    isRepeatable: true,
    summary: "a name by which a proxy with its own TLS asks for them",
  },
  TRACE_FLAG,
  { name: "observer", summary: "a member that never votes, and founds no cluster" },
  {
    name: "drain-timeout",
    value: "DURATION",
    summary: "how long leaving may take: it waits for the calls that are under way (10s)",
  },
  ...STATE_FLAGS,
  ...SECURITY_FLAGS,
  { name: "insecure", summary: "allow an open cluster beyond this machine, on purpose" },
  { name: "version", summary: "print the version" },
];

/** `muster`: a node, until it leaves. */
export const nodeCommand: Command = {
  name: "",
  summary: "turn machines into a cluster: this one becomes a node of it",
  usage: ["[FLAGS]", "COMMAND [ARGUMENTS] [FLAGS]"],
  flags: NODE_FLAGS,
  examples: [
    ["muster --makeMasterOnError", "the first node: master, on port 8001"],
    ["muster --myport 8002 --clusterip 127.0.0.1:8001", "join through it"],
    ["muster --myport 8003 --clusterip 127.0.0.1:8002", "or through any other member"],
    ["muster members", "who is here"],
  ],
  details: "Before it founds a cluster, a node waits half a second: if members of a cluster that " +
    "it was in before dial its address, it joins through them. So a first node that is " +
    "started again rejoins its cluster. SIGINT and SIGTERM make a node stop in order, and " +
    "so does closing its terminal; a node without a terminal (nohup, a service) ignores " +
    "SIGHUP. A voter with --data, in a set of three or more, keeps its vote while it is stopped.",
  arguments: [0, 0],
  run: runNode,
};

/**
 * The options of a node that flags stand for.
 *
 * @throws {UsageError} when a value makes no sense.
 */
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
    // A host is written with or without its brackets: here no port follows.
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
  const folder = args.text("data");
  // A node with a certificate may listen anywhere, and whether a folder has one is seen later.
  const isOpen = security === undefined && folder === undefined;
  checkOptions(isOpen ? options : { ...options, insecure: true });
  if (options.forceNewCluster === true && folder === undefined) {
    throw new UsageError("--force-new-cluster needs --data DIR: the folder to go on from", {
      missing: "data",
    });
  }
  const engine = await engineOf(args, context);
  const services = args.text("services");
  // First, so that it ends last of these.
  const more: FurtherPart[] = await tracingOf(args, context);
  if (services !== undefined) more.push(await programsIn(services, context));
  more.push(...await httpParts(args, context));
  return await untilStopped(context, {
    options,
    folder,
    security,
    engine,
    mode: choiceOf(args, "log", LOG_MODES) ?? "pretty",
    more,
  });
}

/** What keeps the state, where that is not the members; loaded only then. */
export async function engineOf(
  args: ParsedArguments,
  context: CommandContext,
): Promise<StartEngine | undefined> {
  if (!STATE_FLAGS.some(({ name }) => args.text(name) !== undefined)) return undefined;
  const { stateOf } = await import("../startup/state_choice.ts");
  return await stateOf(args, context);
}

/** What speaks HTTP; loaded only where it is wanted. */
async function httpParts(args: ParsedArguments, context: CommandContext): Promise<FurtherPart[]> {
  if (args.text("http") === undefined && args.texts("http-name").length === 0) return [];
  const { httpOf } = await import("../startup/http_part.ts");
  return await httpOf(args, context);
}

/** What runs the programs of a file; loaded only where there are some. */
async function programsIn(path: string, context: CommandContext): Promise<FurtherPart> {
  const { readServicesFile, runPrograms } = await import("../startup/given_programs.ts");
  const read = () => readServicesFile(path, context);
  return await runPrograms(context, await read(), read);
}

/**
 * Checks a node's options: what it says of them is about the flags that gave them.
 *
 * @throws {UsageError} when they make no sense.
 */
export function checkOptions(options: NodeOptions): void {
  try {
    completeOptions(options);
  } catch (error) {
    throw aboutFlags(error);
  }
}
