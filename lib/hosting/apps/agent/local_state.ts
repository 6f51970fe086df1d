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
  /** The release, with its secrets' versions, that this member runs and starts again at boot. */
  running: Deployment | null;
  /** The releases whose `install` has succeeded here, oldest first. */
  installed: { readonly number: number; readonly files: ReleaseFiles }[];
  /** The records of the application's volumes, which say which member holds each. */
  volumes?: VolumeRecords;
  /** The `tcp` ports of the other applications' programs that this one lists in `uses`. */
  usedPorts?: readonly PrivatePort[];
  /** The live release's host names and paths. `AppSites` reserves them while `running` is null. */
  liveSites?: readonly HttpOptions[] | undefined;
  /** Set from `muster drain` of this member until that is undone. */
  isDrained?: true;
  /** Set while the application is in maintenance mode. */
  isInMaintenance?: true;
  /** The id of the application's pause. Only the master ends it, also after a reboot. */
  pause?: number | undefined;
  /** Set if that pause stops only commands and tunnels. */
  keepsPrograms?: true | undefined;
  /** Set if this member is not allowed to vote. It then forwards no HTTP requests to others. */
  isUntrusted?: boolean | undefined;
}
