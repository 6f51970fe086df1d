import type { Part } from "../../../base/part/mod.ts";
import type { MemberCalls } from "../../../base/rpc/mod.ts";
import type { Leadership } from "../../../cluster/consensus/mod.ts";
import type { MembershipService } from "../../../cluster/membership/mod.ts";
import type { AppRecord } from "../../../hosting/apps/mod.ts";
import type { HealthWatch } from "../../health_watch/mod.ts";

/** The parts that the history reads. */
export interface HistorySources {
  /** Reports which members are up. */
  readonly membership: MembershipService;
  /** The master, the voters and the write latency. */
  readonly consensus: Leadership;
  /** Reports the calls served. */
  readonly stats: Part;
  /** Reports the programs and their web traffic. */
  readonly workers: Part;
  /** Reports the queues. */
  readonly queues: Part;
  /** Reports the free disk space. */
  readonly disk: Part;
  /** The applications, whose records have their latest rollouts and failovers. */
  readonly apps: {
    readonly records: ReadonlyMap<string, AppRecord>;
    lacksInstances(): boolean;
  };
  /** Decides, on the master, which programs are down. */
  readonly health: Pick<HealthWatch, "alarm" | "onOutage" | "programsDown">;
  /** Calls to specific members. */
  readonly rpc: { readonly client: MemberCalls };
}
