import { ClusterError, messageOf } from "../../core/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import { readServices } from "../../workers/configuration/mod.ts";
import { checkProgram, processesOf } from "../../workers/programs/mod.ts";
import type { CommandContext } from "../context.ts";
import { parseFile } from "../arguments/json_body.ts";
import { sanitize } from "../terminal/mod.ts";
import type { FurtherPart } from "../../node/mod.ts";
import { UsageError } from "../exit_code.ts";

/**
 * Reads the programs of a file, and checks all of them.
 *
 * @throws {UsageError} naming the file, the field, its value and the rule.
 */
export async function readServicesFile(
  path: string,
  context: Pick<CommandContext, "readFile">,
): Promise<ProgramPlan[]> {
  const given = parseFile(path, await context.readFile(path));
  try {
    return readServices(given);
  } catch (error) {
    throw new UsageError(`${sanitize(path)}: ${sanitize(messageOf(error))}`, { cause: error });
  }
}

/**
 * What runs programs once its node is a member.
 *
 * @param read reads their file anew, if they are from one.
 * @throws {ClusterError} `NOT_PERMITTED` when one of them cannot be run, with the reason: then none
 * is.
 */
export async function runPrograms(
  { output, ports }: CommandContext,
  plans: readonly ProgramPlan[],
  read?: () => Promise<ProgramPlan[]>,
): Promise<FurtherPart> {
  const processes = await processesOf(ports());
  const notes = new Set<string>();
  for (const plan of plans) {
    try {
      const note = await checkProgram(processes, plan);
      if (note !== undefined) notes.add(note);
    } catch (error) {
      // Its exit code is that of a program which we run in our place; here there may be others.
      const message = messageOf(error);
      const isNamed = error instanceof ClusterError && error.details?.["program"] === plan.name;
      const reason = isNamed ? message : `${message}; it is the command of "${plan.name}"`;
      throw new ClusterError("NOT_PERMITTED", reason, { cause: error });
    }
  }
  for (const note of notes) output.err(`muster: ${sanitize(note)}`);
  return ({ workers }) => ({
    name: "programs",
    joined: () => {
      workers.readPlans = read;
      for (const plan of plans) {
        workers.run(plan).catch((error) => output.err(`muster: ${sanitize(messageOf(error))}`));
      }
    },
  });
}
