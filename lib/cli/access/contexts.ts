import { ClusterError } from "../../base/core/mod.ts";
import {
  contextsPath,
  readContexts,
  type SavedCluster,
  type SavedClusters,
} from "../../messaging/client/mod.ts";
import type { CommandContext } from "../context.ts";
import { jsonLine } from "../terminal/mod.ts";

export {
  contextsPath,
  readContexts,
  type SavedCluster,
  type SavedClusters,
} from "../../messaging/client/mod.ts";

type Machine = Pick<CommandContext, "environment" | "replaceFile">;

/** Saves the logins in an owner-only file. `NOT_PERMITTED` names a missing permission. */
export async function writeContexts(machine: Machine, clusters: SavedClusters): Promise<void> {
  const path = contextsPath(machine);
  if (path === undefined) {
    throw new ClusterError(
      "NOT_PERMITTED",
      "Cannot locate your configuration directory without HOME; start with --allow-env=HOME",
    );
  }
  await using file = await machine.replaceFile(path, true);
  await file.write(`${jsonLine(clusters)}\n`);
  await file.finish();
}

/** Changes some fields of a login, unless it has been deleted. */
export async function updateLogin(
  machine: Machine & Pick<CommandContext, "readFile">,
  name: string,
  change: Partial<SavedCluster>,
): Promise<void> {
  const { current, contexts } = await readContexts(machine);
  const saved = contexts[name];
  if (saved === undefined) return;
  await writeContexts(machine, {
    current,
    contexts: { ...contexts, [name]: { ...saved, ...change } },
  });
}
