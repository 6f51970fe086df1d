import type { Clock, Processes } from "../../../base/core/mod.ts";
import type { MemberLogs } from "../../logs/store/mod.ts";
import type { MemberFiles, StoredRelease } from "../files/mod.ts";
import type { UnpackedLayers } from "../images/mod.ts";

/** A release whose files a member keeps. */
export interface KeptRelease extends StoredRelease {
  /** Whether the member runs another release of the application. */
  readonly isOld: boolean;
}

/** What measuring and freeing a disk needs from its member. */
export interface DiskDependencies {
  /** Its clock. */
  readonly clock: Clock;
  /** Runs `du` and `df`, and knows the writable layers. */
  readonly processes: Processes;
  /** Its data directory, and the files of releases. */
  readonly files: Pick<MemberFiles, "system" | "data" | "layersOf" | "homeOf">;
  /** Its unpacked image layers. */
  readonly images: Pick<UnpackedLayers, "layersOf">;
  /** Its applications' logs. */
  readonly logs: Pick<MemberLogs, "delete">;
  /** The releases that it keeps. */
  releases(): readonly KeptRelease[];
}
