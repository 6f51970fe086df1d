import { type AskedMember, clusterPrograms } from "../../client/surveys/mod.ts";
import { CALL_TIMEOUT_MAX_MS, ClusterError, findMember, type JsonObject } from "../../core/mod.ts";
import { readMembersView } from "../../wire/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, type ExitCode, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { workerLinesOf } from "../output/error_report.ts";
import {
  memberFailure,
  oneByOne,
  operatePrograms,
  untouchedLine,
} from "../programs/operate_programs.ts";
import { jsonLine, paletteFor, sanitize } from "../terminal/mod.ts";
import { askedNodeOf, withClient } from "../access/with_client.ts";
import { NODE_FLAG } from "./ps_command.ts";

/** The word printed for each kind of configuration change. */
const CHANGES: Readonly<Record<string, string>> = {
  added: "started",
  replaced: "replaced",
  scaled: "scaled",
  removed: "ended",
};

/** `muster reload`: reloads one program, or with `--config`, the services file. */
export const reloadCommand: Command = {
  name: "reload",
  summary: "replace a program's workers without dropping calls",
  usage: ["reload PROGRAM [--node NODE]", "reload --config [--all|--node NODE]"],
  flags: [
    {
      name: "config",
      summary: "make the node reread its services.json and apply the changes",
    },
    { name: "all", summary: "with --config: every member that has a file, one at a time" },
    NODE_FLAG,
    ...CLIENT_FLAGS,
  ],
  details: "Replaces the workers one member at a time. Each new worker is ready before the old " +
    "one stops, except for a daemon. The new version must stay up for the program's " +
    "minHealthyMs before the next member is touched. If it fails, the reload stops, prints the " +
    "worker's last output, and exits with 1.\n" +
    "With --config, the node at --clusterip (127.0.0.1:8001), which must be on this machine " +
    "unless it joined with a --join token, starts, replaces, scales and stops programs to match " +
    "its file. Unchanged programs keep running. After an invalid file or a failing new program, " +
    "the previous programs run on. With --all or --node, it works from anywhere, and each " +
    "member reads its own file.",
  examples: [
    ["muster reload greet", "after its files have changed"],
    ["muster reload greet --node node2", "on one member, as a canary"],
    ["muster reload --config", "after services.json has changed"],
    ["muster reload --config --all", "after it has changed on every machine"],
  ],
  arguments: [0, 1],
  meansLocalNode: (args) => args.isOn("config") && !isRemote(args),
  async run(args, context) {
    const [program] = args.positionals;
    if (args.isOn("config")) {
      if (program !== undefined) {
        throw new UsageError(
          `Unexpected "${program}": --config applies to all programs of the node at --clusterip`,
        );
      }
      if (args.isOn("all") && args.text("node") !== undefined) {
        throw new UsageError("--all and --node cannot be combined");
      }
      return await (isRemote(args) ? reloadConfigs : reloadConfig)(args, context);
    }
    if (args.isOn("all")) {
      throw new UsageError("--all needs --config: a program is reloaded on all members anyway");
    }
    if (program === undefined) {
      throw new UsageError(`Too few arguments: muster ${reloadCommand.usage.join(" | muster ")}`);
    }
    return await operatePrograms(args, context, {
      request: { op: "reload", program },
      done: "reloaded",
      isOneByOne: true,
    });
  },
};

async function reloadConfig(args: ParsedArguments, context: CommandContext): Promise<ExitCode> {
  const { output } = context;
  const time = { wholeMs: timeoutOf(args), eachMs: CALL_TIMEOUT_MAX_MS };
  const { node, changes } = await withClient(
    args,
    context,
    async ({ client, ask }) => ({
      node: client.target,
      changes: await ask({ type: "reload-config" }),
    }),
    time,
    askedNodeOf(args),
  );
  if (args.isOn("json")) {
    output.out(jsonLine({ node: node.id, ...changes }));
    return EXIT.done;
  }
  for (const line of reportOf(node.name, changes)) output.out(line);
  return EXIT.done;
}

function isRemote(args: ParsedArguments): boolean {
  return args.isOn("all") || args.text("node") !== undefined;
}

/** Has each member apply its own file, and stops at the first that fails. */
async function reloadConfigs(args: ParsedArguments, context: CommandContext): Promise<ExitCode> {
  const { output } = context;
  const paint = paletteFor(output.isTerminal, output.columns);
  const print = (line: string) => args.isOn("json") || output.out(line);
  const outcomes: { member: AskedMember; error: ClusterError | null }[] = [];
  const fail = (member: AskedMember, error: ClusterError) => {
    outcomes.push({ member, error });
    print(paint("bad", `${sanitize(member.name)} is not reloaded: ${sanitize(error.message)}`));
    workerLinesOf(error).forEach(print);
  };
  const untouched = await withClient(args, context, async (access) => {
    const node = args.text("node");
    const { members } = readMembersView(await access.ask({ type: "members" }));
    const { programs, silent } = await clusterPrograms(access, node);
    // A file lists at least one program, so the other members have none.
    const wanted = node !== undefined
      ? [findMember(members, node)]
      : members.filter(({ id }) =>
        programs.some(({ member, app }) => member.id === id && app === undefined)
      );
    for (const { member, error } of node === undefined ? silent : []) fail(member, error);
    const inOrder = wanted.map(({ id, name }) => ({ id, name }))
      .toSorted((a, b) => a.name.localeCompare(b.name));
    return await oneByOne(inOrder, async (member) => {
      try {
        const request = { type: "reload-config", remote: true };
        const { type: _type, ...changes } = await access.client
          .requestOf(member.id, request, access.timeoutMs);
        outcomes.push({ member, error: null, ...changes });
        reportOf(member.name, changes as JsonObject).forEach(print);
        return true;
      } catch (thrown) {
        const error = memberFailure(thrown);
        if (node === undefined && error.details?.["noFile"] === true) return true;
        fail(member, error);
        if (error.code !== "FORBIDDEN") return false;
        // Nothing was tried there, so the others may go on.
        print(
          "  You need the right to operate. On version 0.2.0, run muster reload --config there",
        );
        return true;
      }
    });
  }, { wholeMs: timeoutOf(args), eachMs: CALL_TIMEOUT_MAX_MS });
  if (outcomes.length === 0) {
    throw new ClusterError("BAD_REQUEST", "No member was started with a services file");
  }
  if (untouched.length > 0) print(untouchedLine(untouched));
  if (args.isOn("json")) output.out(jsonLine({ members: outcomes, untouched }));
  return outcomes.every(({ error }) => error === null) ? EXIT.done : EXIT.failed;
}

function reportOf(member: string, changes: JsonObject): string[] {
  const name = sanitize(member);
  const lines = linesOf(changes).map((line) => `${name}: ${line}`);
  return lines.length > 0 ? lines : [`${name} already matches its configuration`];
}

function linesOf(changes: JsonObject): string[] {
  return Object.entries(CHANGES).flatMap(([change, done]) => {
    const names = changes[change];
    return Array.isArray(names) ? names.map((name) => `${sanitize(String(name))} is ${done}`) : [];
  });
}
