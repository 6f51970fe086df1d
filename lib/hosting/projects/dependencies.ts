import type { Rpc } from "../../base/rpc/mod.ts";
import type { MembersView } from "../../base/wire/mod.ts";
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { ClusterVersion, SharedState } from "../../cluster/state/mod.ts";
import type { Apps } from "../apps/mod.ts";
import type { Backups } from "../backups/mod.ts";
import type { Secrets } from "../secrets/mod.ts";

/** The parts with a project's data, which only a secured cluster has. */
export interface ProjectData {
  /** Stores the settings of the PostgreSQL servers of `replicated` services. */
  readonly secrets: Secrets;
  /** Restores volumes, and replays the WAL archives of databases. */
  readonly backups: Backups;
}

/** The node's components that a project's deploy, rollback or restore (an *operation*) uses. */
export interface ProjectDependencies {
  readonly consensus: Leadership;
  readonly state: SharedState;
  readonly version: ClusterVersion;
  readonly rpc: Rpc;
  readonly apps: Apps;
  readonly members: { all(): MembersView };
  readonly data: () => ProjectData | undefined;
}
