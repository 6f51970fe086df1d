import { CALL_TIMEOUT_MAX_MS, ClusterError } from "../../core/mod.ts";
import type { ServingRequest } from "../../workers/mod.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, type ExitCode, UsageError } from "../exit_code.ts";
import { timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { type AskedMember, clusterPrograms } from "../../client/surveys/mod.ts";
import { askServing, membersOfGroup, programsNamed } from "./serving_members.ts";
import { jsonLine, paletteFor, sanitize } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";
import { workerLinesOf } from "../output/error_report.ts";

/** `--group`, of the commands that start and end programs. */
export const GROUP_FLAG = {
  name: "group",
  value: "GROUP",
  summary: "apply to all programs in this group, in order",
} as const;

/** What a person wants done with a program. */
export interface ProgramWish {
  /** What each member that runs it is asked. */
  readonly request: Exclude<ServingRequest, { op: "ps" | "logs" }>;
  /** What has been done then, as `reloaded`. */
  readonly done: string;
  /** Whether one member follows the other, and the first that fails ends it. */
  readonly isOneByOne?: boolean;
}

/** What came of it at one member. */
interface MemberOutcome {
  readonly member: AskedMember;
  /** `null`: it is done. */
  readonly error: ClusterError | null;
}

/**
 * Starts or ends a program, or those of `--group`.
 *
 * @param done as `started`.
 * @throws {UsageError} when neither is named, or both.
 */
export function orderPrograms(
  args: ParsedArguments,
  context: CommandContext,
  op: "start" | "stop" | "restart",
  done: string,
): Promise<ExitCode> {
  const [program] = args.positionals;
  const group = args.text("group");
  if (program !== undefined && group === undefined) {
    return operatePrograms(args, context, { request: { op, program }, done });
  }
  if (program === undefined && group !== undefined) {
    return operatePrograms(args, context, { request: { op, group }, done });
  }
  throw new UsageError(`Specify a program or a group: muster ${op} PROGRAM, or --group GROUP`);
}

/**
 * Has every member that runs a program (or the one of `--node`) do something with it, and says what
 * came of it at each.
 */
export async function operatePrograms(
  args: ParsedArguments,
  context: CommandContext,
  { request, done, isOneByOne = false }: ProgramWish,
): Promise<ExitCode> {
  const { output } = context;
  const paint = paletteFor(output.isTerminal, output.columns);
  const outcomes: MemberOutcome[] = [];
  const what = "group" in request ? `group ${request.group}` : request.program;
  await withClient(args, context, async (access) => {
    const node = args.text("node");
    const found = await clusterPrograms(access, node);
    const members = "group" in request
      ? membersOfGroup(found, request.group)
      : programsNamed(found, request.program, node).map(({ member }) => member);
    const silent = found.silent.map(({ member, error }) => ({ member, error }));
    const ask = async (member: AskedMember): Promise<boolean> => {
      let error: ClusterError | null = null;
      try {
        await askServing(access, member, request, access.timeoutMs);
      } catch (thrown) {
        error = ClusterError.from(thrown);
      }
      outcomes.push({ member, error });
      if (!args.isOn("json")) {
        const program = sanitize(what);
        const name = sanitize(member.name);
        output.out(
          error === null
            ? `${name}: ${program} is ${done}`
            : paint("bad", `${name}: ${program} is not ${done}: ${sanitize(error.message)}`),
        );
        for (const line of workerLinesOf(error)) output.out(line);
      }
      return error === null;
    };
    if (!isOneByOne) await Promise.all(members.map(ask));
    else for (const member of members) if (!await ask(member)) break;
    for (const { member, error } of silent) {
      outcomes.push({ member, error });
      if (args.isOn("json")) continue;
      output.out(
        paint("bad", `${sanitize(member.name)} did not answer: ${sanitize(error.message)}`),
      );
    }
  }, { wholeMs: timeoutOf(args), eachMs: CALL_TIMEOUT_MAX_MS });
  if (args.isOn("json")) {
    const { op: _op, ...about } = request;
    output.out(jsonLine({ ...about, members: outcomes }));
  }
  return outcomes.every(({ error }) => error === null) ? EXIT.done : EXIT.failed;
}
