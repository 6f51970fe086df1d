import { CALL_TIMEOUT_MAX_MS, ClusterError, type ErrorCode } from "../../core/mod.ts";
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

/** `--group`, of the commands that start and stop programs. */
export const GROUP_FLAG = {
  name: "group",
  value: "GROUP",
  summary: "apply to all programs in this group, in order",
} as const;

/** An operation on a program or group. */
export interface ProgramOperation {
  /** Sent to each member that runs it. */
  readonly request: Exclude<ServingRequest, { op: "ps" | "logs" }>;
  /** The word that reports success, like `reloaded`. */
  readonly done: string;
  /** Whether to go one member at a time, stopping at the first failure. */
  readonly isOneByOne?: boolean;
}

interface MemberOutcome {
  readonly member: AskedMember;
  /** `null` on success. */
  readonly error: ClusterError | null;
}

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
    return operatePrograms(args, context, { request: { op, program }, done });
  }
  if (program === undefined && group !== undefined) {
    return operatePrograms(args, context, { request: { op, group }, done });
  }
  throw new UsageError(`Specify a program or a group: muster ${op} PROGRAM, or --group GROUP`);
}

/** Runs an operation on each member with the program, or on `--node`, and prints the results. */
export async function operatePrograms(
  args: ParsedArguments,
  context: CommandContext,
  { request, done, isOneByOne = false }: ProgramOperation,
): Promise<ExitCode> {
  const { output } = context;
  const paint = paletteFor(output.isTerminal, output.columns);
  const outcomes: MemberOutcome[] = [];
  const untouched: AskedMember[] = [];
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
        error = memberFailure(thrown);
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
    else untouched.push(...await oneByOne(members, ask));
    if (untouched.length > 0 && !args.isOn("json")) output.out(untouchedLine(untouched));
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
    output.out(jsonLine({ ...about, members: outcomes, ...untouched.length > 0 && { untouched } }));
  }
  return outcomes.every(({ error }) => error === null) ? EXIT.done : EXIT.failed;
}

/** Handles members in turn until `handle` returns false. Returns those that were not reached. */
export async function oneByOne(
  members: readonly AskedMember[],
  handle: (member: AskedMember) => Promise<boolean>,
): Promise<readonly AskedMember[]> {
  for (const [at, member] of members.entries()) {
    if (!await handle(member)) return members.slice(at + 1);
  }
  return [];
}

/** Names the members that a failed reload did not reach. */
export function untouchedLine(members: readonly AskedMember[]): string {
  return `Stopped there. Not touched: ${members.map(({ name }) => sanitize(name)).join(", ")}`;
}

/** A member's error. If its answer was lost, the message says that it may still do the work. */
export function memberFailure(thrown: unknown): ClusterError {
  const error = ClusterError.from(thrown);
  const { code, message, details } = error;
  if (details?.["outcome"] !== "unknown") return error;
  const advice = "it may still finish, so check with muster ps";
  return new ClusterError(code as ErrorCode, `${message}; ${advice}`, { details, cause: error });
}
