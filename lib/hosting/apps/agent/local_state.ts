import type { HttpOptions } from "../../workers/mod.ts";
import type { PrivatePort } from "../config/mod.ts";
import type { ReleaseFiles } from "../files/mod.ts";
import type { VolumeRecords } from "../records.ts";
import type { Deployment } from "../rollout/mod.ts";

/**
 * What a member keeps on disk about an application, so that it can start the application after a
 * reboot without a master. Except for `running` and `installed`, the fields cache what the member
 * last heard from the cluster.
 */
export interface LocalState {
  /** The deployment that this member runs, and starts again at boot. */
  running: Deployment | null;
  /** The releases whose `install` has succeeded here, oldest first. */
  installed: { readonly number: number; readonly files: ReleaseFiles }[];
  /** The records of the application's volumes, which say which member holds each. */
  volumes?: VolumeRecords;
  /** The private ports of the programs that the application lists in `uses`. */
  usedPorts?: readonly PrivatePort[];
  /** The live release's host names and paths. `AppSites` reserves them while `running` is null. */
  liveSites?: readonly HttpOptions[] | undefined;
  /** Set while this member is drained. */
  isDrained?: true;
  /** Set while the application is in maintenance mode. */
  isInMaintenance?: true;
  /** Set if this member may not vote, and so forwards no requests. */
  isUntrusted?: boolean | undefined;
}
