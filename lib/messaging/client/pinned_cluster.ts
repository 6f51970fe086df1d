import {
  type Address,
  ClusterError,
  type ClusterId,
  type Millis,
  type Ports,
} from "../../base/core/mod.ts";
import type { Welcome } from "../../base/transport/mod.ts";
import { Client, type ConnectBounds } from "./client.ts";

/**
 * Pins a client to the cluster of the first member that answers.
 *
 * An address may later belong to a different cluster, if a node restarts without a data directory
 * or another machine takes the address. Locks, leases and revisions are invalid there.
 */
export class PinnedCluster {
  readonly #ports: Pick<Ports, "clock" | "network">;
  #id: ClusterId | undefined;

  /** Starts unpinned. */
  constructor(ports: Pick<Ports, "clock" | "network">) {
    this.#ports = ports;
  }

  /** The cluster's id; `undefined` until a member has answered. */
  get id(): ClusterId | undefined {
    return this.#id;
  }

  /**
   * Connects to the first address at which a member of the cluster answers.
   *
   * @param timeoutMs for each address.
   * @throws {ClusterError} `OTHER_CLUSTER` if only a different cluster answers, otherwise
   * `NOT_A_MEMBER` if a node is still joining, otherwise `NO_CLUSTER`.
   */
  async connect(
    addresses: readonly Address[],
    timeoutMs: Millis,
    bounds: ConnectBounds = {},
  ): Promise<Client> {
    const cluster = this.#id;
    const objection = (welcome: Welcome) => objectionTo(welcome, cluster);
    const client = await Client.connect(this.#ports, addresses, timeoutMs, {
      ...bounds,
      cluster,
      objection,
    });
    this.#id ??= client.cluster;
    return client;
  }
}

/** The reason to reject a node that is not in the expected cluster. */
function objectionTo(
  { cluster, node }: Welcome,
  meant: ClusterId | undefined,
): ClusterError | undefined {
  if (cluster === undefined) {
    // It may yet join a different cluster, and take this connection with it.
    return new ClusterError("NOT_A_MEMBER", `${node.name} is still joining a cluster`);
  }
  if (meant === undefined || cluster === meant) return undefined;
  return new ClusterError("OTHER_CLUSTER", `${node.name} belongs to cluster ${cluster}`);
}
