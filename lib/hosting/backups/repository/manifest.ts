import type { NamedMember } from "../../apps/mod.ts";
import type { ExportedCertificates } from "../../certificates/mod.ts";
import { ClusterError, isInteger } from "../../../base/core/mod.ts";
import type { ExportedSecret } from "../../secrets/mod.ts";
import type { BackedUpMember, RepositoryAccess, Retention, RunReport } from "../protocol/mod.ts";
import type { Ancestor, VolumeCopy } from "./catalog.ts";
import { messageIn } from "./output.ts";
import type { Restic } from "./restic.ts";

/** The file in a run's `state`, as `muster backup` writes it. */
export const STATE_FILE = "state.backup";
/** The file in its `manifest`. */
export const MANIFEST_FILE = "manifest.json";
/** The file in a restored data directory that holds a {@linkcode RecoveryOrder}. */
export const RECOVERY_FILE = "muster.recovery";

/** What a run holds besides the state and files. Only restic's key protects its secrets. */
export interface Manifest extends Pick<RunReport, "missed" | "leftOut" | "notes"> {
  /**
   * The lowest version of this format that can hold the run. Alert channels need 2, which 0.5.0
   * refuses. Volumes whose files have their own owners need 3, which only 0.8.0 and later read.
   */
  readonly format: 1 | 2 | 3;
  /** The clusters before this one, oldest first. */
  readonly ancestors: readonly Ancestor[];
  /** The schedule. */
  readonly everyMs: number;
  /** The retention. */
  readonly keep: Retention;
  /** How long archives are kept, if that was set. */
  readonly keepArchiveMs?: number;
  /** The members. */
  readonly members: readonly BackedUpMember[];
  /** The live release of each application in the state, with the id of its files. */
  readonly releases: readonly { app: string; release: number; files: string }[];
  /** The volumes in the state that runs are meant to hold. */
  readonly volumes: readonly { app: string; name: string; id: string; holder: NamedMember }[];
  /** The applications' secrets, and the alert channels. */
  readonly secrets: readonly ExportedSecret[];
  /** The ACME account and its certificates. */
  readonly certificates: ExportedCertificates | null;
}

/** Tells a restored cluster where the rest of its data is. */
export interface RecoveryOrder {
  /** The repository. */
  readonly access: RepositoryAccess;
  /** The run. */
  readonly from: Ancestor;
  /** The snapshot with each application's live release, and the id of that release's files. */
  readonly releases: readonly { app: string; files: string; snapshot: string }[];
  /** The copies that the operator was shown. `holder` is the old id, `member` the new name. */
  readonly volumes: readonly (VolumeCopy & { holder: string; member: string })[];
}

/** Reads a run's manifest. */
export async function readManifest(restic: Restic, snapshot: string): Promise<Manifest> {
  const manifest = messageIn(await restic.readFile(snapshot, `/${MANIFEST_FILE}`));
  if (isInteger(manifest["format"], 1, 3)) return manifest as unknown as Manifest;
  const reason = "The backup's manifest is damaged, or from a newer version: choose another run";
  throw new ClusterError("BAD_MESSAGE", reason);
}
