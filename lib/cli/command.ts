import type { CommandContext } from "./context.ts";
import type { Flag, ParsedArguments } from "./arguments/flags.ts";

/** A CLI command. */
export interface Command {
  /** The name as typed; empty for the command that runs a node. */
  readonly name: string;
  /** One line for the list of commands. */
  readonly summary: string;
  /** The usage forms, without the leading `muster`. */
  readonly usage: readonly string[];
  /** Additional text for the command's help. */
  readonly details?: string;
  /** Its flags, besides `--help`. */
  readonly flags: readonly Flag[];
  /** Whether omitted flags are not read from `MUSTER_…` variables. */
  readonly ignoresVariables?: boolean;
  /** Example invocations, each with a short explanation. */
  readonly examples: readonly (readonly [typed: string, means: string])[];
  /** The minimum and maximum number of positional arguments. */
  readonly arguments: readonly [fewest: number, most: number];
  /** Whether, without `--clusterip`, this machine's node is preferred to the members of a login. */
  readonly meansLocalNode?: (args: ParsedArguments) => boolean;
  /** Whether it waits for this machine's node, and so gets `findLocalNode` with a login. */
  readonly awaitsLocalNode?: boolean;
  /** Whether, with only a token, no other member may answer for this machine's node. */
  readonly checksOneNode?: boolean;
  /** Whether it reads `--token` itself, and uses no saved login. */
  readonly connectsItself?: (args: ParsedArguments) => boolean;
  /** Whether SSH must fail quickly instead of asking for a passphrase. */
  readonly neverPrompts?: boolean;
  /** Lazily loaded subcommands. A command that has them is never run itself. */
  readonly subcommands?: Readonly<Record<string, () => Promise<Command>>>;
  /** The subcommand that runs if none is named. */
  readonly defaultSubcommand?: string;
  /** A line for the error about a subcommand that resembles none of its own. */
  readonly unknownSubcommandHint?: string;
  /** A note for stderr, if the unparsed arguments seem meant for another command. It still runs. */
  readonly mixUpNote?: (words: readonly string[]) => string | undefined;
  /** Returns an `EXIT` code or a child program's exit code. The caller reports thrown errors. */
  run(args: ParsedArguments, context: CommandContext): Promise<number>;
}

/** All commands. */
export interface Catalog {
  /** The lazily loaded commands, in help order. */
  readonly commands: Readonly<Record<string, () => Promise<Command>>>;
  /** The same commands under their headings in `muster -h`. */
  readonly topics: Readonly<Record<string, Catalog["commands"]>>;
  /** Each command's `summary`, for the main help: loading them all takes four times as long. */
  readonly summaries: Readonly<Record<string, string>>;
  /** Maps aliases to canonical command names. */
  readonly aliases: Readonly<Record<string, string>>;
  /** Loads the unnamed command that runs a node. */
  node(): Promise<Command>;
}
