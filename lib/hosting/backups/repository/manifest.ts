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
/** The highest `format` that can be read. It is written once the cluster version allows. */
export const MANIFEST_FORMAT = 4;
/** The file in a restored data directory that holds a {@linkcode RecoveryOrder}. */
export const RECOVERY_FILE = "muster.recovery";

/** What a run holds besides the state and files. Only restic's key protects its secrets. */
export interface Manifest extends Pick<RunReport, "missed" | "leftOut" | "notes"> {
  /** The version of this format. Each has only added to the one before: 4 has overlays. */
  readonly format: number;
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
  if (isManifest(manifest)) return manifest;
  const reason = "The backup's manifest is damaged, or from a newer version: choose another run";
  throw new ClusterError("BAD_MESSAGE", reason);
}

/** restic has authenticated the file, so only its format is in doubt. */
function isManifest(value: { readonly format?: unknown }): value is Manifest {
  return isInteger(value.format, 1, MANIFEST_FORMAT);
}
