import type { Ports, Store } from "../core/mod.ts";
import {
  type BackedUpState,
  Restore,
  type RestoredNode,
  restoreState as restore,
} from "../bootstrap/mod.ts";
import { OWN_TABLES } from "./compose.ts";

/**
 * Puts a state into a new store, as that of the only voter of a new cluster: a node that starts
 * with it is the master, and goes on far above all that can have been seen.
 *
 * @throws {ClusterError} `BAD_REQUEST` when the store is of a node already or the revisions leave
 * no room to go on, `BAD_MESSAGE` when the state is not whole.
 */
export function restoreState(
  store: Store,
  ports: Pick<Ports, "ids" | "clock">,
  backup: BackedUpState,
): RestoredNode {
  return restore(store, ports, backup, OWN_TABLES);
}

/** As {@linkcode restoreState}, for a backup that is read chunk by chunk. */
export function beginRestore(store: Store, ports: Pick<Ports, "ids" | "clock">): Restore {
  return new Restore(store, ports, OWN_TABLES);
}
