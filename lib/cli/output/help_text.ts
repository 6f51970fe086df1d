import { DEFAULT_PORT, VERSION } from "../../base/core/mod.ts";
import type { Catalog, Command } from "../command.ts";
import { flagsOf } from "../access/cluster_access.ts";
import { type Flag, variableOf } from "../arguments/flags.ts";
import { formatTable } from "../terminal/mod.ts";

const EXIT_CODES =
  "0 success, 1 failure, 2 usage error, 3 no cluster reachable, 4 refused by the cluster";

/** The first node flags are enough to form a cluster, so the help lists them above the commands. */
const STARTING_FLAGS = 3;

/** A command's help. The unnamed node command's help covers the whole program. */
export async function helpOf(
  command: Command,
  { aliases, summaries, topics }: Catalog,
): Promise<string> {
  const isNode = command.name === "";
  const blocks = [
    isNode ? `muster ${VERSION}: ${command.summary}` : `muster ${command.name}: ${command.summary}`,
    section("Usage", command.usage.map((form) => `muster ${form}`.trimEnd())),
  ];
  const others = Object.keys(aliases).filter((typed) => aliases[typed] === command.name);
  if (others.length > 0) {
    blocks.push(`Aliases: ${others.map((typed) => `muster ${typed}`).join(", ")}.`);
  }
  const flags = flagLines(flagsOf(command));
  if (isNode) {
    blocks.push(section("Start a node", flags.slice(0, STARTING_FLAGS)));
    const width = Math.max(...Object.keys(summaries).map((name) => name.length));
    for (const [topic, commands] of Object.entries(topics)) {
      const lines = Object.keys(commands).map((name) =>
        `${name.padEnd(width)}  ${summaries[name]}`
      );
      blocks.push(section(topic, lines));
    }
    blocks.push(section("More node flags", flags.slice(STARTING_FLAGS)));
  } else {
    const commands = await summariesOf(command);
    if (commands.length > 0) blocks.push(section("Commands", tableLines(commands)));
    blocks.push(section("Flags", flags));
  }
  if (command.details !== undefined) blocks.push(wrapped(command.details));
  blocks.push(section("Examples", tableLines(command.examples)));
  blocks.push(
    isNode
      ? wrapped(
        `Defaults are in parentheses. An address without a port uses ${DEFAULT_PORT}, or the ` +
          "node's own port for --advertise.\n" +
          "Every flag can also be an environment variable (with --allow-env): --myport as " +
          `${variableOf("myport")}, --makeMasterOnError as ${variableOf("makeMasterOnError")}.\n` +
          `Exit codes: ${EXIT_CODES}.\n` +
          'Run "muster help COMMAND" for details on a command.',
      )
      : `Exit codes: ${EXIT_CODES}.`,
  );
  return blocks.join("\n\n");
}

/** The width of a paragraph: it fits a wide terminal and is still readable. */
const TEXT_COLUMNS = 110;

/** Wraps long lines, except indented ones. */
function wrapped(text: string): string {
  const tooLong = new RegExp(`(.{1,${TEXT_COLUMNS}})(?: +|$)`, "g");
  return text.split("\n")
    .map((line) => line.startsWith(" ") ? line : line.replace(tooLong, "$1\n").trimEnd())
    .join("\n");
}

async function summariesOf({ subcommands = {} }: Command): Promise<string[][]> {
  const commands = await Promise.all(Object.values(subcommands).map((load) => load()));
  return commands.map(({ name, summary }) => [name, summary]);
}

function flagLines(flags: readonly Flag[]): string[] {
  const rows = flags.map((flag) => [
    flag.value === undefined ? `--${flag.name}` : `--${flag.name} ${flag.value}`,
    `${flag.summary}${alsoText(flag)}`,
  ]);
  return tableLines([...rows, ["-h, --help", "show this help"]]);
}

function alsoText({ aliases = [], choice }: Flag): string {
  const dashed = (name: string) => name.length === 1 ? `-${name}` : `--${name}`;
  const name = choice?.names[0];
  const value = choice?.on[0];
  const others = [
    ...aliases.map(dashed),
    ...(name === undefined || value === undefined ? [] : [`${dashed(name)} ${value}`]),
  ];
  return others.length === 0 ? "" : `; also ${others.join(", ")}`;
}

function tableLines(rows: readonly (readonly string[])[]): string[] {
  return formatTable(rows).split("\n");
}

function section(title: string, lines: readonly string[]): string {
  return [`${title}:`, ...lines.map((line) => `  ${line}`)].join("\n");
}
