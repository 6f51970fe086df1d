import { CALL_TIMEOUT_MAX_MS, ClusterError } from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, type ExitCode, UsageError } from "../exit_code.ts";
import { timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import {
  type AskedMember,
  type MemberResult,
  membersWith,
  operateMembers,
  outcomesOf,
  type ProgramOperation,
  splitWorker,
} from "../../messaging/client/surveys/mod.ts";
import { appWarnings, warningLine } from "./app_warnings.ts";
import { silentLines } from "./silent_lines.ts";
import { jsonLine, paletteFor, sanitize } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";
import { workerLinesOf } from "../output/error_report.ts";

/** `--group`, of the commands that start and stop programs. */
export const GROUP_FLAG = {
  name: "group",
  value: "GROUP",
  summary: "apply to all programs in this group, in order",
} as const;

/** `--rolling`, of the commands that otherwise go to all members at once. */
export const ROLLING_FLAG = {
  name: "rolling",
  summary: "one member at a time, stopping at the first failure",
} as const;

/** Starts, stops or restarts a program or `--group`. Throws `UsageError` for neither or both. */
export function orderPrograms(
  args: ParsedArguments,
  context: CommandContext,
  op: "start" | "stop" | "restart",
  done: string,
): Promise<ExitCode> {
  const [program] = args.positionals;
  const group = args.text("group");
  if (program !== undefined && group === undefined) {
    return operateProgram(args, context, { op, program }, done);
  }
  if (program === undefined && group !== undefined) {
    return operateProgram(args, context, { op, group }, done);
  }
  throw new UsageError(`Specify a program or a group: muster ${op} PROGRAM, or --group GROUP`);
}

/** Runs an operation on a program or group. `done` reports success, like `reloaded`. */
export function operateProgram(
  args: ParsedArguments,
  context: CommandContext,
  operation: Exclude<ProgramOperation, { op: "reload-config" }>,
  done: string,
): Promise<ExitCode> {
  const what = "group" in operation
    ? `group ${operation.group}`
    : splitWorker(operation.program).name;
  return operate(args, context, operation, ({ member: { name }, error }) => [
    `${name}: ${what} is ${error === null ? done : `not ${done}: ${error.message}`}`,
  ]);
}

/**
 * Runs an operation on all members, or on `--node`, and prints the results.
 *
 * @param linesOf describes the result of a member that was asked.
 */
export async function operate(
  args: ParsedArguments,
  context: CommandContext,
  operation: ProgramOperation,
  linesOf: (result: MemberResult) => readonly string[],
): Promise<ExitCode> {
  const { output } = context;
  const { op, ...about } = operation;
  const paint = paletteFor(output.isTerminal, output.columns);
  const print = (line: string) => args.isOn("json") || output.out(line);
  const results = await withClient(args, context, (access) =>
    operateMembers(access, operation, {
      clock: context.ports().clock,
      node: args.text("node"),
      isRolling: args.isOn("rolling"),
      onResult(result) {
        if (!result.wasAsked) return;
        const tone = result.error === null ? undefined : "bad";
        for (const line of linesOf(result)) print(paint(tone, sanitize(line)));
        workerLinesOf(result.error).forEach(print);
      },
    }), { wholeMs: timeoutOf(args), eachMs: CALL_TIMEOUT_MAX_MS });
  const members = results.filter(({ status, error }) => status === "done" || error !== null);
  if (members.length === 0) {
    throw new ClusterError("BAD_REQUEST", "No member was started with a services file");
  }
  const untouched = membersWith(results, "skipped");
  if (untouched.length > 0) print(`Stopped there. Not touched: ${namesOf(untouched)}`);
  const dead = membersWith(results, "dead");
  if (dead.length > 0) output.err(`muster: Not asked, because dead or cut off: ${namesOf(dead)}`);
  const silent = results.flatMap(({ member, error, wasAsked }) =>
    error === null || wasAsked ? [] : { member, error }
  );
  silentLines(silent, paint).forEach(print);
  const app = op === "reload" ? results.find(({ app }) => app !== undefined)?.app : undefined;
  const warnings = app === undefined ? [] : await appWarnings(args, context, app);
  warnings.map(warningLine).forEach(print);
  if (args.isOn("json")) {
    const isConfig = op === "reload-config";
    output.out(jsonLine({
      ...about,
      members: members.map(({ member, error, reply }) => ({ member, error, ...isConfig && reply })),
      ...(isConfig || untouched.length > 0) && { untouched },
      outcomes: outcomesOf(results),
      ...warnings.length > 0 && { warnings },
    }));
  }
  return results.every(({ error }) => error === null) ? EXIT.done : EXIT.failed;
}

function namesOf(members: readonly AskedMember[]): string {
  return members.map(({ name }) => sanitize(name)).join(", ");
}
