import { ClusterError, isJsonObject, isNonEmptyString } from "../core/mod.ts";

/** Identifies the PostgreSQL database in which a member stores queues. */
export interface QueueStore {
  /** A hash of its hosts and name. */
  readonly address: string;
  /** That hash with 127.0.0.1 for the member's own loopback address, if it uses another. */
  readonly loopback?: string | undefined;
  /** The id of its schema; absent until the member has reached it. */
  readonly id?: string | undefined;
}

/** Copies the `queues` field of a handshake message, if it is valid. */
export function queueStoreIn(message: object): { queues?: QueueStore } {
  const { queues } = message as { queues?: unknown };
  if (!isJsonObject(queues)) return {};
  const { address, loopback, id } = queues;
  if (!isNonEmptyString(address, 64)) return {};
  return {
    queues: {
      address,
      ...isNonEmptyString(loopback, 64) && { loopback },
      ...isNonEmptyString(id, 64) && { id },
    },
  };
}

/**
 * Checks that a node stores queues where its cluster does.
 *
 * @throws {ClusterError} `ENGINE_MISMATCH`, which says how to start the node.
 */
export function checkQueueStore(cluster?: QueueStore, node?: QueueStore): void {
  const isSameAddress = cluster?.address === node?.address ||
    (cluster?.loopback ?? cluster?.address) === (node?.loopback ?? node?.address);
  if (cluster?.id && node?.id ? cluster.id === node.id : isSameAddress) return;
  const where = node === undefined ? "PostgreSQL" : "another PostgreSQL database";
  throw new ClusterError(
    "ENGINE_MISMATCH",
    cluster === undefined
      ? "This cluster uses the embedded queue engine: start the node without --queues, or stop " +
        "all members to switch"
      : `This cluster stores queues in ${where}: start the node with the --queues of its members`,
  );
}
