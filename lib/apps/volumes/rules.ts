import { posix } from "node:path";
import type { NodeId } from "../../core/mod.ts";
import type { VolumeOptions } from "../files/mod.ts";
import type { VolumeKind } from "../protocol/mod.ts";
import type { VolumeRecord, VolumeRecords } from "../records.ts";

/** What a directory says about itself. */
export type Marker = Pick<VolumeRecord, "id" | "epoch">;

/** A volume's kind, by its options. */
export function kindOf({ perMember, source }: VolumeOptions): VolumeKind {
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
 * to another member, of which an outdated record knows nothing.
 */
export function isCopyOf(record: VolumeRecord, marker: Marker | undefined): boolean {
  return marker?.id === record.id && marker.epoch <= record.epoch;
}

/** Whether another member holds one of these volumes, so that `member` is not meant to use them. */
export function isHeldElsewhere(
  declared: Readonly<Record<string, VolumeOptions>> | undefined,
  records: VolumeRecords | undefined,
  member: NodeId,
): boolean {
  return Object.keys(declared ?? {})
    .some((name) => (named(records, name)?.holder?.id ?? member) !== member);
}
