import {
  ClusterError,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type NodeId,
} from "../../base/core/mod.ts";
import { reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import type { ServiceHandler, SystemServices } from "../../base/rpc/mod.ts";
import { isBlobRequest } from "./blob_transfer.ts";
import { UNSYNCED_SNAPSHOT_CALLS } from "./limits.ts";
import type { RaftNode } from "./raft_node.ts";
import { type Release, RELEASE_SERVICE } from "./release.ts";
import { SNAPSHOT_SERVICE, SnapshotReceiver } from "./snapshot_transfer.ts";

/**
 * Asks the master to transfer leadership to the member `to`, or else to the best voter.
 *
 * @internal
 */
export const TRANSFER_SERVICE = singleService("muster.transfer", { from: "anyone" }, {
  request: unchecked<{ readonly to?: NodeId } | null>(),
  reply: reply<NodeId>(),
  rights: ["operate"],
});

/** Offers {@linkcode TRANSFER_SERVICE}. A `to` that cannot be an id counts as absent. */
export function offerTransfer(transfer: (to?: NodeId) => Promise<NodeId>): SystemServices {
  return TRANSFER_SERVICE.offer((request) =>
    transfer(isNonEmptyString(request?.to, 64) ? request.to : undefined)
  );
}

/** Errors in receiving a snapshot that no retry can fix. */
const FATAL: readonly string[] = ["NEWER_CLUSTER", "STORE_FAILED"];

/** The snapshot, release and transfer services. `failed` stops the node. */
export function memberServices(
  raft: RaftNode,
  release: Release,
  failed: (error: ClusterError) => void,
): SystemServices {
  const receiver = new SnapshotReceiver((index) => raft.receive(index));
  raft.onChange.subscribe(({ leader }) => leader !== undefined && receiver.follow(leader));
  const store = (from: NodeId, body: Json): Json => {
    try {
      if (isJsonObject(body) && isBlobRequest(body)) return raft.receiveBlobs(body);
      const received = receiver.take(from, body);
      if (received !== undefined) raft.snapshotReceived(received);
      return null;
    } catch (error) {
      // Otherwise the leader would retry forever.
      if (error instanceof ClusterError && FATAL.includes(error.code)) failed(error);
      throw error;
    }
  };
  let unsynced = 0;
  const snapshot: ServiceHandler = (body, { from }) => {
    if (from === undefined) throw new ClusterError("BAD_REQUEST", "Only members send snapshots");
    if (unsynced >= UNSYNCED_SNAPSHOT_CALLS) {
      throw new ClusterError("OVERLOADED", "Earlier parts are still waiting for the disk");
    }
    const stored = store(from, body);
    unsynced++;
    return raft.durable().then(() => {
      unsynced--;
      return stored;
    });
  };
  return {
    [SNAPSHOT_SERVICE]: { from: "voter", serve: snapshot },
    ...RELEASE_SERVICE.offer((request) => release.serve(request)),
    ...offerTransfer((to) => raft.transfer(to)),
  };
}
