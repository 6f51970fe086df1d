import type { HttpOptions } from "../../workers/mod.ts";
import type { PrivatePort } from "../config/mod.ts";
import type { ReleaseFiles } from "../files/mod.ts";
import type { VolumeRecords } from "../records.ts";
import type { Deployment } from "../rollout/mod.ts";

/** What a member keeps on disk about an application. */
export interface LocalState {
  /** What it starts at boot. */
  running: Deployment | null;
  /** The releases whose `install` has succeeded here, oldest first. */
  installed: { readonly number: number; readonly files: ReleaseFiles }[];
  /** Its volumes, as last heard from the master. */
  volumes?: VolumeRecords;
  /** The ports of the programs in its `uses`, as last heard. */
  usedPorts?: readonly PrivatePort[];
  /** The sites of its live release, as last heard while nothing of it ran here. */
  liveSites?: readonly HttpOptions[] | undefined;
  /** Set while this member is drained, as last heard. */
  isDrained?: true;
  /** Set while it is in maintenance, as last heard. */
  isInMaintenance?: true;
  /** Set if this member may not vote, and so forwards no requests. */
  isUntrusted?: boolean | undefined;
}
