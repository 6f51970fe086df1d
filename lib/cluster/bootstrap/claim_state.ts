import type { StateOwner } from "../consensus/mod.ts";
import {
  ClusterError,
  type ClusterId,
  DIAL_MS,
  parseAddress,
  type Ports,
} from "../../base/core/mod.ts";
import { askAddress } from "./ask_address.ts";

/**
 * Chooses the id of a cluster created on an external backend, whose state may have outlived an
 * earlier cluster. If that cluster's master is gone, its id and data are taken over.
 *
 * @param self this node's address. A master that was there is gone.
 * @param certified the cluster in this node's certificate, if any.
 * @throws {ClusterError} `OTHER_CLUSTER` if the owning cluster is running, or is not the one in the
 * certificate, since no token would be valid in it.
 */
export async function clusterToFound(
  ports: Ports,
  { cluster, where, master }: StateOwner,
  self: string,
  certified?: ClusterId,
): Promise<ClusterId> {
  const goOn = () => {
    if (certified === undefined || certified === cluster) return cluster;
    throw new ClusterError(
      "OTHER_CLUSTER",
      `${where} holds the state of an earlier cluster, so a secured cluster cannot be created ` +
        "there: start one of its members with its --data directory, or use a different --state " +
        "prefix",
      { details: { cluster } },
    );
  };
  if (master === undefined || master.address === self) return goOn();
  const asked = await askAddress(ports, parseAddress(master.address), { timeoutMs: DIAL_MS });
  if (!("welcome" in asked) || asked.welcome.cluster !== cluster) return goOn();
  throw new ClusterError(
    "OTHER_CLUSTER",
    `${where} is in use by a running cluster: join it with --clusterip ${master.address}, the ` +
      `address of its master ${master.name}, or use a different --state prefix`,
    { details: { cluster, master: master.address } },
  );
}

/**
 * Checks that the external backend still belongs to a restarted node's cluster.
 *
 * @throws {ClusterError} `OTHER_CLUSTER` otherwise.
 */
export function checkOwner({ cluster, where }: StateOwner, kept: ClusterId): void {
  if (cluster === kept) return;
  throw new ClusterError(
    "OTHER_CLUSTER",
    `This node's data directory belongs to cluster ${kept}, but ${where} holds the state of ` +
      `${cluster}: start it with its previous --state, or with another --data directory`,
    { details: { cluster } },
  );
}
