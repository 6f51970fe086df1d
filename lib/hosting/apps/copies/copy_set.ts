/**
 * Reads and updates the stored list of a replicated volume's copies: which members have a directory
 * of it. Each copy has a unique *epoch*, a number that is also in its directory's marker file. A
 * *generation* is a first copy and all that got their data from it; a restore starts a new one.
 */
import type { NodeId } from "../../../base/core/mod.ts";
import type { AppRecord, CopyRecord, CopySet, NamedMember, VolumeRecord } from "../records.ts";

/** The record of a volume with `copies`. */
export type CopiedVolume = VolumeRecord & {
  /** Its copies. */
  readonly copies: CopySet;
};

/** The name and record of an application's volume with `copies`. It has at most one. */
export function copiedVolume(
  { volumes = {} }: Pick<AppRecord, "volumes">,
): [string, CopiedVolume] | undefined {
  return Object.entries(volumes).find((entry): entry is [string, CopiedVolume] =>
    entry[1].copies !== undefined
  );
}

/** The copy that a member has, if any. */
export function copyOf(volume: VolumeRecord | undefined, node: NodeId): CopyRecord | undefined {
  return volume?.copies?.placed.find(({ member }) => member.id === node);
}

/** A copy's id, which is valid as a name in Patroni and as a replication slot. */
export function copyId(volume: VolumeRecord, { number, epoch }: CopyRecord): string {
  return `copy${number}_${volume.id.replace(/[^a-z0-9]/g, "").slice(-4)}${epoch.toString(36)}`;
}

/**
 * Starts a generation whose only copy is the directory that `member` has marked with `epoch`.
 * `wanted` is the number of copies that it should grow to.
 */
export function newGeneration(wanted: number, member: NamedMember, epoch: number): CopySet {
  return { wanted, generation: epoch, hasBegun: false, placed: [{ number: 1, epoch, member }] };
}

/** Adds the directory that `member` has marked with `epoch`, under the lowest free number. */
export function withCopy(volume: CopiedVolume, member: NamedMember, epoch: number): CopiedVolume {
  // `next` is the member that an operator chose for the next copy, so adding a copy clears it.
  const { next: _requestedMember, ...copies } = volume.copies;
  let number = 1;
  while (copies.placed.some((each) => each.number === number)) number++;
  const placed = copies.placed.toSpliced(number - 1, 0, { number, epoch, member });
  return { ...volume, epoch, copies: { ...copies, placed } };
}

/** Removes a member's copy from the record. Its files stay on the member's disk. */
export function withoutCopy(volume: CopiedVolume, node: NodeId): CopiedVolume {
  const placed = volume.copies.placed.filter(({ member }) => member.id !== node);
  return { ...volume, copies: { ...volume.copies, placed } };
}

/**
 * The name of the key-value store in which an application's Patroni elects PostgreSQL's primary.
 * Each generation has its own, so that Patroni never sees keys that describe the data from before a
 * restore.
 */
export function storeName(record: AppRecord): string {
  const [, volume] = copiedVolume(record) ?? [];
  return volume ? `${record.name}/${volume.id}/${volume.copies.generation}` : record.name;
}
