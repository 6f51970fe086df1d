import { ClusterError, isJsonObject, messageOf } from "../../base/core/mod.ts";
import type { ProgramPlan } from "../../hosting/workers/mod.ts";
import {
  checkVariables,
  readServices,
  type ServicesFile,
} from "../../hosting/workers/configuration/mod.ts";
import { checkProgram, processesOf } from "../../hosting/workers/programs/mod.ts";
import type { CommandContext } from "../context.ts";
import { parseFile } from "../arguments/json_body.ts";
import { sanitize } from "../terminal/mod.ts";
import type { FurtherPart } from "../../node/mod.ts";
import { UsageError } from "../exit_code.ts";

/** Reads and validates a services file. A `UsageError` names the file, field, value and rule. */
export async function readServicesFile(
  path: string,
  context: Pick<CommandContext, "readFile">,
): Promise<ProgramPlan[]> {
  const given = parseFile(path, await context.readFile(path));
  if (isJsonObject(given) && typeof given["name"] === "string" && "programs" in given) {
    throw new UsageError(
      `${sanitize(path)} has a "name", so it describes an application: start the node with ` +
        "--deploys instead of --services, then run muster deploy in the file's directory",
    );
  }
  try {
    const plans = readServices(given);
    checkVariables(given as unknown as ServicesFile);
    return plans;
  } catch (error) {
    throw new UsageError(`${sanitize(path)}: ${sanitize(messageOf(error))}`, { cause: error });
  }
}

/**
 * Returns the part that starts the programs once the node has joined.
 *
 * @param read rereads the services file, if there is one.
 * @throws {ClusterError} `NOT_PERMITTED` if any program cannot be run; then none is started.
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
      // Exit codes 126 and 127 are for commands that run one program; there may be several here.
      const message = messageOf(error);
      const isNamed = error instanceof ClusterError && error.details?.["program"] === plan.name;
      const reason = isNamed ? message : `${message}; it is the command of "${plan.name}"`;
      throw new ClusterError("NOT_PERMITTED", reason, { cause: error });
    }
  }
  for (const note of notes) output.err(`muster: ${sanitize(note)}`);
  return ({ workers }) => ({
    name: "programs",
    supplies: { readPlans: read },
    joined: () => {
      for (const plan of plans) {
        workers.run(plan).catch((error) => output.err(`muster: ${sanitize(messageOf(error))}`));
      }
    },
  });
}
