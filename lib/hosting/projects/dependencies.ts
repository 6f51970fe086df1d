import type { Rpc } from "../../base/rpc/mod.ts";
import type { MembersView } from "../../base/wire/mod.ts";
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { ClusterVersion, SharedState } from "../../cluster/state/mod.ts";
import type { Apps } from "../apps/mod.ts";
import type { Backups } from "../backups/mod.ts";
import type { Secrets } from "../secrets/mod.ts";

/** The parts with a project's data, which only a secured cluster has. */
export interface ProjectData {
  /** They describe the servers of `replicated` services. */
  readonly secrets: Secrets;
  /** They restore volumes, and replay archives. */
  readonly backups: Backups;
}

/** The parts that operations build on. */
export interface ProjectDependencies {
  readonly consensus: Leadership;
  readonly state: SharedState;
  readonly version: ClusterVersion;
  readonly rpc: Rpc;
  readonly apps: Apps;
  readonly members: { all(): MembersView };
  readonly data: () => ProjectData | undefined;
}
