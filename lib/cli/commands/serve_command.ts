import { messageOf } from "../../base/core/mod.ts";
import {
  listFields,
  PROGRAM_FIELDS,
  readProgram,
} from "../../hosting/workers/configuration/mod.ts";
import type { ProgramOptions, ProgramPlan } from "../../hosting/workers/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { choiceOf, durationOf, integerOf, tagsOf } from "../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { readServicesFile, runPrograms } from "../startup/given_programs.ts";
import { LOG_MODES } from "../startup/node_log.ts";
import { securityOf } from "../startup/security_flags.ts";
import { sanitize } from "../terminal/mod.ts";
import { tracingOf } from "../startup/trace_flag.ts";
import { untilStopped } from "../startup/until_stopped.ts";
import { UsageError } from "../exit_code.ts";
import {
  checkOptions,
  deployParts,
  engineOf,
  httpParts,
  NODE_FLAGS,
  nodeOptionsOf,
  queuesOf,
  resourceParts,
} from "./node_command.ts";
import { CONTEXT_FLAG } from "../access/cluster_access.ts";
import { firstJoin, loginToServeWith } from "../startup/first_join.ts";

/** Flags that configure the program. With `--config`, the file does that instead. */
const PROGRAM_FLAGS: readonly Flag[] = [
  {
    name: "workers",
    value: "N|MIN..MAX",
    summary: "number of worker processes; a range scales with the queue (1)",
  },
  { name: "concurrency", value: "N", summary: "concurrent calls per worker (1)" },
  {
    name: "queue",
    value: "N",
    summary: "maximum queued calls; more fail with OVERLOADED (256)",
  },
  { name: "plain", summary: "CMD is a filter like jq: one line of JSON in, one line out" },
  { name: "daemon", summary: "only keep CMD running; it takes no calls" },
  {
    name: "web",
    value: "[HOST:]PORT",
    summary: "CMD is a web server that listens on $PORT; a proxy serves it at this port",
  },
  {
    name: "health",
    value: "PATH",
    summary: "with --web: a path that answers 2xx when it is ready",
  },
  {
    name: "web-host",
    value: "NAME",
    isRepeatable: true,
    summary: "with --web: serve only this host name, like example.com",
  },
  { name: "web-cert", value: "FILE", summary: "with --web: serve HTTPS with this PEM certificate" },
  { name: "web-key", value: "FILE", summary: "with --web-cert: its PEM private key" },
  {
    name: "trusted-proxy",
    value: "CIDR",
    isRepeatable: true,
    summary: "with --web: keep the X-Forwarded-* headers that come from there",
  },
  { name: "access-log", summary: "with --web: log each request" },
  {
    name: "max-memory",
    value: "SIZE",
    summary: "replace a worker that, with its children, exceeds this size, like 300M",
  },
  {
    name: "group",
    value: "NAME",
    summary: "singleton group: its programs run on one member at a time",
  },
  { name: "fenced", summary: "with --daemon --group: CMD checks MUSTER_GROUP_TOKEN itself" },
  { name: "cwd", value: "DIR", summary: "working directory of CMD (the current one)" },
  { name: "env", value: "K=V", isRepeatable: true, summary: "environment variable for CMD" },
  { name: "env-file", value: "FILE", summary: "a .env file for CMD, reread on reload and restart" },
  {
    name: "allow",
    value: "RULE",
    isRepeatable: true,
    summary: "give CMD this node's address and a token with this right, like consume:mail",
  },
  { name: "send-ahead", summary: "let short calls wait at a busy worker, whose crash fails them" },
  {
    name: "start-timeout",
    value: "DURATION",
    summary: "time for a worker to become ready (10s; --web 30s)",
  },
  {
    name: "stop-timeout",
    value: "DURATION",
    summary: "from SIGTERM to SIGKILL (5s; a daemon 15s)",
  },
  {
    name: "min-healthy",
    value: "DURATION",
    summary: "time that a new version must stay up in a reload (0s; a daemon or --web 10s)",
  },
  {
    name: "replace",
    value: "stop-first",
    summary: "in a reload, stop the old version before the new one starts",
  },
];
/** The flag that sets each field, such as `http.port`, for error messages. */
const FLAG_OF: ReadonlyMap<string, string | undefined> = new Map(
  listFields(PROGRAM_FIELDS).map(({ path, field }) => [path, field.flag]),
);
/** Node flags that do not apply to `serve`. */
const NOT_OURS: ReadonlySet<string> = new Set([
  ...["makeMasterOnError", "expect", "force-new-cluster", "services", "observer"],
  ...["secure", "version", "volatile-transactions", "in-memory"],
]);

/** `muster serve NAME -- CMD…`: runs a program as a service, on a non-voting member. */
export const serveCommand: Command = {
  name: "serve",
  summary: "run a program as a service",
  usage: [
    "serve NAME [FLAGS] -- CMD [ARGUMENTS]",
    "serve --config FILE [FLAGS]",
    "serve --deploys --data DIR [FLAGS]",
  ],
  flags: [
    { name: "config", value: "FILE", summary: "several programs, from a file (services.json)" },
    ...PROGRAM_FLAGS,
    ...NODE_FLAGS.filter(({ name }) => !NOT_OURS.has(name)).map((flag) =>
      flag.name === "myport" ? { ...flag, summary: "port to listen on (any free one)" } : flag
    ),
    CONTEXT_FLAG,
  ],
  details: "CMD reads calls from stdin and writes replies to stdout as JSON lines; see Workers " +
    "in the protocol reference. With --plain, each input line is a request body and each output " +
    "line is its reply. Its stderr is logged, and it should exit when stdin closes.\n\n" +
    "With --web, CMD is an HTTP server instead. Each worker must listen on 127.0.0.1 at the port " +
    "in the variable PORT, which also replaces '$PORT' in the arguments.\n\n" +
    "A worker that exits is restarted with a backoff of 0.1 s to 30 s, while calls queue. Calls " +
    "go to a free worker, and finish before shutdown on Ctrl-C. muster ps, logs, reload, " +
    "restart, stop, start and scale work from anywhere in the cluster.\n\n" +
    "This command also runs a non-voting member, which waits for the cluster and binds the " +
    "address that reaches it. To run several programs with one member, use --config FILE:\n" +
    '  {"programs": {"greet": {"command": ["python3", "greet.py"], "workers": ' +
    '"1..4"}}}\n' +
    "Apply changes to the file with muster reload --config.\n" +
    "In a secured cluster, give it a join token and --data: the token is used once, and the " +
    "data directory lets it restart. After muster login as an admin it needs neither.\n" +
    "When run from source, this needs --allow-run=CMD, or --allow-run=CMD,kill to signal CMD's " +
    "children too.",
  examples: [
    ["muster serve greet -- python3 greet.py", "offer the service greet"],
    ["muster serve upper --plain -- jq -c --unbuffered ascii_upcase", "use a filter as a service"],
    ["muster serve thumbs --workers 2..8 --max-memory 300M -- ./thumbs", "scale with the load"],
    ["muster serve web --web 3000 --workers 2 -- node server.js", "a web server on port 3000"],
    ["muster serve --config services.json", "several programs"],
  ],
  arguments: [0, Infinity],
  async run(args, context) {
    const options = { port: 0, ...nodeOptionsOf(args), voter: false };
    const security = await securityOf(args, context);
    const folder = args.text("data");
    const login = await loginToServeWith(args, context, security);
    const isOpen = security === undefined && login === undefined && folder === undefined;
    checkOptions(isOpen ? options : { ...options, insecure: true });
    const deploys = await deployParts(args, context);
    const plans = await plansOf(args, context);
    const config = args.text("config");
    const read = config === undefined ? undefined : () => readServicesFile(config, context);
    const programs = await runPrograms(context, plans, read);
    return await untilStopped(context, {
      options,
      mode: choiceOf(args, "log", LOG_MODES) ?? "pretty",
      more: [
        ...await tracingOf(args, context),
        ...await queuesOf(args, context),
        ...await resourceParts(args, context),
        programs,
        ...deploys,
        ...await httpParts(args, context),
      ],
      security,
      folder,
      engine: await engineOf(args, context),
      whenReached: (tell, signal) =>
        firstJoin(context, { options, security, folder }, login, tell, signal),
    });
  },
};

async function plansOf(args: ParsedArguments, context: CommandContext): Promise<ProgramPlan[]> {
  const config = args.text("config");
  const [name, ...command] = args.positionals;
  const extra = PROGRAM_FLAGS.find((flag) => args.text(flag.name) ?? args.isOn(flag.name));
  if (config === undefined) {
    if (name === undefined && extra === undefined && args.isOn("deploys")) return [];
    if (name === undefined || command.length === 0) {
      throw new UsageError(`Too few arguments: muster ${serveCommand.usage.join(" | muster ")}`);
    }
    return [planOf(name, command, args)];
  }
  if (name !== undefined) {
    throw new UsageError(
      `Unexpected argument "${name}": with --config, the file lists the programs`,
    );
  }
  if (extra !== undefined) {
    throw new UsageError(`--${extra.name} and --config cannot be combined: set it in the file`);
  }
  return await readServicesFile(config, context);
}

function planOf(name: string, command: readonly string[], args: ParsedArguments): ProgramPlan {
  if (args.isOn("plain") && args.isOn("daemon")) {
    throw new UsageError("--plain and --daemon cannot be combined");
  }
  if (args.isOn("plain") && args.text("web") !== undefined) {
    throw new UsageError("--plain and --web cannot be combined");
  }
  const given: Partial<Record<keyof ProgramOptions, unknown>> = {
    command,
    workers: args.text("workers"),
    concurrency: integerOf(args, "concurrency", 1),
    queue: integerOf(args, "queue"),
    sendAhead: args.isOn("send-ahead") || undefined,
    protocol: args.isOn("plain") ? "plain" : args.isOn("daemon") ? "none" : undefined,
    maxMemory: args.text("max-memory"),
    group: args.text("group"),
    fenced: args.isOn("fenced"),
    cwd: args.text("cwd"),
    env: tagsOf(args, "env"),
    envFile: args.text("env-file"),
    allow: args.texts("allow").length === 0
      ? undefined
      : args.texts("allow").flatMap((rules) => rules.split(",")),
    startTimeoutMs: durationOf(args, "start-timeout"),
    drainTimeoutMs: durationOf(args, "drain-timeout"),
    stopTimeoutMs: durationOf(args, "stop-timeout"),
    http: httpOf(args),
    minHealthyMs: durationOf(args, "min-healthy"),
    replace: args.text("replace"),
  };
  try {
    const plan = readProgram(name, given, (path) => FLAG_OF.get(path) ?? path);
    return { ...plan, supervision: { ...plan.supervision, isFromFlags: true } };
  } catch (error) {
    throw new UsageError(sanitize(messageOf(error)), { cause: error });
  }
}

/** The `http` options, not yet validated. */
function httpOf(args: ParsedArguments): object | undefined {
  const list = (name: string) => args.texts(name).length > 0 ? args.texts(name) : undefined;
  const [cert, key] = [args.text("web-cert"), args.text("web-key")];
  const options = Object.entries({
    health: args.text("health"),
    hosts: list("web-host"),
    tls: (cert ?? key) === undefined ? undefined : { cert, key },
    trustedProxies: list("trusted-proxy"),
    accessLog: args.isOn("access-log") || undefined,
  }).filter(([, value]) => value !== undefined);
  const web = args.text("web");
  if (web === undefined) {
    const [field] = options[0] ?? [];
    if (field === undefined) return undefined;
    throw new UsageError(`${FLAG_OF.get(`http.${field}`)} needs --web PORT`);
  }
  const [, ipv6, other, port] = /^(?:(?:\[(.+)\]|([^:]+)):)?(\d+)$/.exec(web) ?? [];
  const host = ipv6 ?? other;
  if (port === undefined) {
    throw new UsageError(`--web is "${sanitize(web)}": expected a port, like 3000 or 0.0.0.0:80`);
  }
  return { port: Number(port), ...host && { bind: host }, ...Object.fromEntries(options) };
}
