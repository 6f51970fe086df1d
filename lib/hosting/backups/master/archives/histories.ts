/**
 * Finds a volume's *histories* in the backup repository. A history is a series of the volume's
 * backups, with the archived log files that can be replayed on them. A restore,
 * `muster volume move` or `muster volume adopt` starts a new one.
 */
import type { VolumeRecord } from "../../../apps/mod.ts";
import {
  archiveHistories,
  type ArchiveHistory,
  type Listing,
  volumePart,
} from "../../repository/mod.ts";
import type { BackupsDependencies } from "../session.ts";

/** The fields of the tags that assign a snapshot to a volume's current history. */
export function historyFields(
  { id, epoch, copies, restoredAt = 0 }: VolumeRecord,
): { volume: string; epoch: number; restored: number } {
  return { volume: id, epoch: copies?.generation ?? epoch, restored: restoredAt };
}

/** Whether a volume is still adding to this history. */
export function isCurrentHistory(
  { cluster }: Pick<BackupsDependencies, "cluster">,
  history: ArchiveHistory,
  record: VolumeRecord,
): boolean {
  const { volume, epoch, restored } = historyFields(record);
  return history.cluster === cluster && history.volume === volume &&
    history.generation === epoch && history.restoredAt === restored;
}

/** A volume's histories, oldest first, including those of clusters that this was restored from. */
export function historiesOf(
  { cluster, table }: Pick<BackupsDependencies, "cluster" | "table">,
  listing: Listing,
  app: string,
  volume: string,
): ArchiveHistory[] {
  const clusters = new Set([...table.copy.record.lineage.map((each) => each.cluster), cluster]);
  const archives = listing.archives.filter(({ part }) => part === volumePart(app, volume));
  return archiveHistories({ ...listing, archives }, [...clusters]);
}
