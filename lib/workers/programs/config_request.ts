import { ClusterError, isLoopback, type Message, messageOf } from "../../core/mod.ts";
import type { Connection } from "../../transport/mod.ts";
import { errorMessage, numberOf } from "../../wire/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { ProgramChanges } from "./program_succession.ts";

/** Reads the programs that a file names, and checks all of them. */
export type ReadPlans = () => Promise<readonly ProgramPlan[]>;

/** Programs that may become others. */
export interface ChangingPrograms {
  /** Runs these from now on, and no others. */
  become(plans: readonly ProgramPlan[]): Promise<ProgramChanges>;
}

/**
 * Makes a node run what its file says now: `{"type":"reload-config","id":1}`. Only a client of the
 * same machine may ask for it, since it makes the node read a file of that.
 *
 * @param read reads the file that the node was started with; `undefined`: it was given none.
 */
export async function reloadConfig(
  connection: Connection,
  message: Message,
  read: ReadPlans | undefined,
  load: () => Promise<ChangingPrograms>,
): Promise<void> {
  try {
    const { remote, local } = connection.link;
    if (!isLoopback(remote.host) && remote.host !== local.host) {
      const reason = "A node reloads its configuration only on a request from its own machine";
      throw new ClusterError("NOT_PERMITTED", `${reason}: run muster reload --config there`);
    }
    connection.send({
      type: "reload-config",
      ...numberOf(message),
      ...await applyConfig(read, load),
    });
  } catch (error) {
    connection.send(errorMessage(ClusterError.from(error), numberOf(message)));
  }
}

/** Reads the file and applies it. Returns the names of the programs, by what happened to them. */
export async function applyConfig(
  read: ReadPlans | undefined,
  load: () => Promise<ChangingPrograms>,
): Promise<Record<string, string[]>> {
  if (read === undefined) {
    const how = "muster --services FILE, or muster serve --config FILE";
    throw new ClusterError("BAD_REQUEST", `This node was started without a file: ${how}`);
  }
  const plans = await read().catch((error) => {
    throw new ClusterError("BAD_REQUEST", `Nothing has changed: ${messageOf(error)}`);
  });
  const { added, replaced, scaled, removed } = await (await load()).become(plans);
  const names = (changed: readonly ProgramPlan[]) => changed.map(({ name }) => name);
  return {
    added: names(added),
    replaced: names(replaced),
    scaled: names(scaled),
    removed: [...removed],
  };
}
