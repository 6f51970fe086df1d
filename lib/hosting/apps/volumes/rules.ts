import { posix } from "node:path";
import type { NodeId } from "../../../base/core/mod.ts";
import { copyOf } from "../copies/mod.ts";
import type { VolumeOptions } from "../config/mod.ts";
import type { VolumeKind } from "../protocol/mod.ts";
import type { VolumeRecord, VolumeRecords } from "../records.ts";
import type { Marker } from "../volume_inventory.ts";

export type { Marker };

/** The marker of a volume's copies, without the other fields of its record. */
export function markerOf({ id, epoch, hasImageUsers }: Marker): Marker {
  return { id, epoch, ...hasImageUsers && { hasImageUsers } };
}

/** A volume's kind, by its options. */
export function kindOf({ perMember, source, copies }: VolumeOptions): VolumeKind {
  if (copies !== undefined) return "copies";
  return source !== undefined ? "source" : perMember ? "perMember" : "single";
}

/** Where a volume appears in a release, normalized. */
export function pathOf({ path }: VolumeOptions): string {
  return posix.join(path, ".");
}

/** Looks up a volume's record or options. `constructor` is a valid name. */
export function named<Value>(
  all: Readonly<Record<string, Value>> | undefined,
  name: string,
): Value | undefined {
  return all !== undefined && Object.hasOwn(all, name) ? all[name] : undefined;
}

/**
 * Whether a directory is the volume that a record describes. One from a later epoch has been sent
 * to another member, of which an outdated record knows nothing. One for the other `users` has been
 * replaced, as by a conversion.
 */
export function isCopyOf(record: VolumeRecord, marker: Marker | undefined): boolean {
  return wasCopyOf(record, marker) && marker?.hasImageUsers === record.hasImageUsers;
}

/** Whether a directory is that volume, or has been at some time. */
export function wasCopyOf(record: VolumeRecord, marker: Marker | undefined): boolean {
  return marker?.id === record.id && marker.epoch <= record.epoch;
}

/** Likewise for the directory on `member`, which with `copies` must not be from before its own. */
export function isCopyOn(
  record: VolumeRecord,
  member: NodeId,
  marker: Marker | undefined,
): boolean {
  const lowest = record.copies ? copyOf(record, member)?.epoch ?? Infinity : 0;
  return marker !== undefined && isCopyOf(record, marker) && marker.epoch >= lowest;
}

/** Whether one of these volumes can do without `member`: another holds it, or it has copies. */
export function isHeldElsewhere(
  declared: Readonly<Record<string, VolumeOptions>> | undefined,
  records: VolumeRecords | undefined,
  member: NodeId,
): boolean {
  return Object.keys(declared ?? {})
    .map((name) => named(records, name))
    .some((volume) => volume?.copies !== undefined || (volume?.holder?.id ?? member) !== member);
}
