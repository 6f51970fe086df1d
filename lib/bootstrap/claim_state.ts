import type { StateOwner } from "../consensus/mod.ts";
import { ClusterError, type ClusterId, DIAL_MS, parseAddress, type Ports } from "../core/mod.ts";
import { askAddress } from "./ask_address.ts";

/**
 * Decides which cluster a node founds whose state is kept elsewhere, and may have outlived one: the
 * state's own, when nobody of that is left, so that what was written goes on.
 *
 * @param owner whose the state is.
 * @param self where this node is: whoever was there is gone.
 * @param certified the cluster that this node's certificate is of, if it has one.
 * @throws {ClusterError} `OTHER_CLUSTER` when that cluster runs, since this one would be a second
 * one; and when it is not that of the certificate, since no token would be valid there.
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
 * Makes sure that a node that comes back finds the state of its cluster.
 *
 * @throws {ClusterError} `OTHER_CLUSTER` when another cluster has taken its place.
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
