import { ClusterError } from "../base/core/mod.ts";
import { flagsOf, withAccess, withAddresses } from "./access/cluster_access.ts";
import type { Command } from "./command.ts";
import { CATALOG, COMMANDS, nodeCommand } from "./commands/mod.ts";
import type { CommandContext } from "./context.ts";
import { EXIT, exitCodeOf, UsageError } from "./exit_code.ts";
import { findCommand, meantBy } from "./arguments/find_command.ts";
import { CLIENT_FLAGS, JSON_FLAG } from "./arguments/flag_values.ts";
import { asksFor, type ParsedArguments, parseFlags, withoutAliases } from "./arguments/flags.ts";
import { exitCodeOfSignal } from "./process/mod.ts";
import { unreadFlags, withVariableHint } from "./arguments/unread_variables.ts";
import { FATAL_EXIT_FLAG, fatalExitCodeOf, isFatal } from "./startup/fatal_error.ts";
import { versionText } from "./output/version_text.ts";
import { hidingSecrets, reportError } from "./output/error_report.ts";

const CLIENT_FLAG_SHAPE = new RegExp(
  `^--?(${CLIENT_FLAGS.map(({ name }) => name).join("|")})(=.*)?$`,
  "s",
);

/**
 * Runs the command that the first argument names, or a node. Returns the exit code once the output
 * is flushed; a failed write counts as a failure.
 */
export async function runProgram(
  typed: readonly string[],
  context: CommandContext,
): Promise<number> {
  const { output } = context;
  if (typed[0] === "__complete") {
    const { completeWords } = await import("./completion/mod.ts");
    const code = await completeWords(CATALOG, typed.slice(1), context);
    await output.flush();
    return code;
  }
  const asJson = wantsJsonErrors(typed);
  const code = await perform(typed, { ...context, output: hidingSecrets(output) }, asJson);
  await output.flush();
  const { failure } = output;
  if (failure === undefined) return code;
  reportError(output, new ClusterError("NOT_PERMITTED", `Cannot write: ${failure}`), asJson);
  await output.flush();
  return code === EXIT.done ? EXIT.failed : code;
}

async function perform(
  typed: readonly string[],
  context: CommandContext,
  asJson: boolean,
): Promise<number> {
  let unread: string[] = [];
  let fatalCode: number | undefined;
  try {
    checkText(typed);
    const args = withCommandFirst(withoutAliases(typed, CLIENT_FLAGS));
    const [first] = args;
    const isNode = first === undefined || first.startsWith("-");
    if (isNode && asksFor(args, "version")) {
      context.output.out(versionText(context));
      return EXIT.done;
    }
    const isHelp = asksFor(args, "help", "h");
    const { command, rest } = isNode
      ? { command: await nodeCommand(), rest: args }
      : await findCommand(CATALOG, args, isHelp);
    if (isHelp) {
      const { helpOf } = await import("./output/help_text.ts");
      context.output.out(await helpOf(command, CATALOG));
      return EXIT.done;
    }
    // A node handles signals received during loading; any other command exits before it starts.
    const signal = command.name === "" ? undefined : context.releaseSignals?.();
    if (signal !== undefined) return exitCodeOfSignal(signal);
    const note = command.mixUpNote?.(rest);
    if (note !== undefined && !asJson) context.output.err(`muster: ${note}`);
    const flags = flagsOf(command);
    const variable = (name: string) => context.environment(name);
    const given = parseFlags(rest, flags, command.ignoresVariables ? undefined : variable);
    const readable = command.ignoresVariables ? [] : flags.map(({ name }) => name);
    unread = unreadFlags(context, readable, given);
    checkPositionals(command, given);
    if (flags.includes(FATAL_EXIT_FLAG)) fatalCode = fatalExitCodeOf(given);
    const access = await withAccess(command, given, context);
    await using _ssh = access.ssh;
    const code = await command.run(withAddresses(given, access.addresses), access.context);
    await access.done?.();
    return code;
  } catch (error) {
    // Closed output caused the cancellation, and `runProgram` reports a failed write instead.
    const isCancelled = error instanceof ClusterError && error.code === "CANCELLED";
    if (isCancelled && context.output.isClosed) return EXIT.failed;
    reportError(context.output, withVariableHint(error, unread), asJson);
    return fatalCode !== undefined && isFatal(error) ? fatalCode : exitCodeOf(error);
  }
}

/** Rewrites `muster --json members` as `muster members --json`. */
function withCommandFirst(args: readonly string[]): readonly string[] {
  let at = 0;
  for (let shape; (shape = CLIENT_FLAG_SHAPE.exec(args[at] ?? "")) !== null;) {
    const [, name, value] = shape;
    const isAlone = value !== undefined || name === JSON_FLAG.name;
    at += isAlone ? 1 : 2;
  }
  const word = args[at] ?? "";
  if (!Object.hasOwn(COMMANDS, word) && meantBy(CATALOG, [word]) === undefined) return args;
  const end = args.indexOf("--", at);
  const last = end === -1 ? args.length : end;
  return [...args.slice(at, last), ...args.slice(0, at), ...args.slice(last)];
}

/** Checked before parsing, because the error may be in the flags themselves. */
function wantsJsonErrors(args: readonly string[]): boolean {
  return asksFor(args, "json") || asksFor(args, "log=json") ||
    asksFor(args, "o=?json", "output=json") ||
    args.some((arg, at) => arg === "json" && /^--?(log|o|output)$/.test(args[at - 1] ?? ""));
}

function checkPositionals(command: Command, given: ParsedArguments): void {
  const [fewest, most] = command.arguments;
  const { length } = given.positionals;
  const usage = `: muster ${command.usage.join(" | muster ")}`;
  if (length < fewest) throw new UsageError(`Too few arguments${usage}`);
  // Otherwise the program after `--` would be taken for the NAME.
  const isNamed = / NAME .*-- /.test(command.usage[0] as string);
  if (isNamed && length > 0 && given.beforeDashes === 0) {
    throw new UsageError(`The NAME before "--" is missing${usage}`);
  }
  if (length <= most) return;
  const extra = given.positionals[most] as string;
  const hint = Object.hasOwn(COMMANDS, extra) && command.name === ""
    ? `: put the command before its flags, as in muster ${extra} --json`
    : usage;
  throw new UsageError(`Unexpected argument "${extra}"${hint}`);
}

/** The runtime substitutes this character for invalid UTF-8. */
const REPLACEMENT = "\ufffd";

/** Rejects arguments with invalid UTF-8: distinct keys, names or paths would collide. */
function checkText(typed: readonly string[]): void {
  const at = typed.findIndex((argument) => argument.includes(REPLACEMENT));
  if (at === -1) return;
  throw new UsageError(
    `Argument ${at + 1}, "${typed[at]}", is not valid UTF-8, or contains a replacement ` +
      "character\n" +
      "Keys, names and paths must be UTF-8; a value can also come from stdin: muster kv put KEY " +
      "-",
  );
}
