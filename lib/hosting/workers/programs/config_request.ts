import { ClusterError, isLoopback, type Message, messageOf } from "../../../base/core/mod.ts";
import type { Connection } from "../../../base/transport/mod.ts";
import { errorMessage, numberOf } from "../../../base/wire/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { ProgramChanges } from "./program_changes.ts";

/** Reads and validates the configuration file. */
export type ReadPlans = () => Promise<readonly ProgramPlan[]>;

/** A set of programs that can be reconfigured. */
export interface ChangingPrograms {
  /** Switches to exactly these programs. */
  become(plans: readonly ProgramPlan[]): Promise<ProgramChanges>;
}

/**
 * Handles `{"type":"reload-config","id":1}`. Only a client on the same machine may send it, since
 * it makes the node read a local file. `read` is `undefined` if the node has no such file.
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
    throw new ClusterError("BAD_REQUEST", `This node was started without a file: ${how}`, {
      details: { noFile: true },
    });
  }
  const plans = await read().catch((error) => {
    throw new ClusterError("BAD_REQUEST", `Nothing has changed: ${messageOf(error)}`);
  });
  const { added, replaced, scaled, removed, untried = [] } = await (await load()).become(plans);
  const names = (changed: readonly ProgramPlan[]) => changed.map(({ name }) => name);
  const reply: Record<string, string[]> = {
    added: names(added),
    replaced: names(replaced),
    scaled: names(scaled),
    removed: [...removed],
  };
  for (const { program, reason } of untried) (reply[reason] ??= []).push(program);
  return reply;
}
