import {
  ClusterError,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type NodeId,
  OPERATE_NEEDS,
} from "../../base/core/mod.ts";
import type { ServiceHandler, SystemServices } from "../../base/rpc/mod.ts";
import { isBlobRequest } from "./blob_transfer.ts";
import { UNSYNCED_SNAPSHOT_CALLS } from "./limits.ts";
import type { RaftNode } from "./raft_node.ts";
import { type Release, RELEASE_SERVICE } from "./release.ts";
import { SNAPSHOT_SERVICE, SnapshotReceiver } from "./snapshot_transfer.ts";

/** The service that asks the master to transfer leadership: `{"to": ID}` or `{}`. */
export const TRANSFER_SERVICE = "muster.transfer";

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
    const reply = store(from, body);
    unsynced++;
    return raft.durable().then(() => {
      unsynced--;
      return reply;
    });
  };
  const transfer: ServiceHandler = async (body) => {
    const to = isJsonObject(body) && isNonEmptyString(body["to"], 64) ? body["to"] : undefined;
    return await raft.transfer(to);
  };
  return {
    [SNAPSHOT_SERVICE]: { from: "voter", serve: snapshot },
    [RELEASE_SERVICE]: { from: "voter", serve: (body) => release.serve(body) },
    [TRANSFER_SERVICE]: { from: "anyone", needs: () => OPERATE_NEEDS, serve: transfer },
  };
}
