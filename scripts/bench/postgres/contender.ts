import type { IsolatedHost } from "../../../tests/prove/support/isolated_host.ts";
import type { Roles } from "../../../tests/prove/postgres/database_lab.ts";

/**
 * One side of the PostgreSQL failover benchmark: `muster postgres`, or the baseline (`peer`),
 * Patroni on etcd. Each runs a primary and two standbys, with the table `numbers` for the clients
 * to write to.
 */
export interface Contender {
  readonly name: "muster" | "peer";
  /** A connection URL that reaches the current primary from any of the three hosts. */
  readonly url: string;
  /**
   * Waits until the primary and both standbys are ready. Then it moves the Raft leader (of Muster
   * or etcd) to the asynchronous standby's host, so that the faults cause no Raft election.
   */
  settled(): Promise<Roles>;
  /** Simulates a power failure: no TCP reset is sent. Returns a function that boots the host. */
  powerOff(host: IsolatedHost): Promise<() => Promise<void>>;
  /** Makes the synchronous standby the primary. */
  switchOver(roles: Roles): Promise<unknown>;
}
