/**
 * Reads and changes the standby's part of an application's record, for the other rules.
 *
 * Each volume has an *epoch*, a counter that every restore, adoption, move and promotion raises.
 * The volumes' ids and epochs together are a *generation*, and a standby's files are valid for one
 * generation only.
 */
import {
  allowsLoss,
  type Application,
  defaultVolumesOf,
  type StandbyOptions,
  standbyOptionsOf,
} from "../../config/mod.ts";
import {
  type AppRecord,
  type Markers,
  type NamedMember,
  releaseOf,
  rolloutOf,
  type StandbyRecord,
  type VolumeRecords,
} from "../../records.ts";

/**
 * A string that identifies the generation of these volumes. It also marks those with `"users":
 * "image"`.
 */
export function generationOf(volumes: Markers): string {
  return Object.entries(volumes).map(([name, { id, epoch, hasImageUsers }]) =>
    `${name}/${id}/${epoch}${hasImageUsers ? "/users" : ""}`
  ).sort().join(" ");
}

/** The ids, epochs and `hasImageUsers` that the record has for these volumes. */
export function markersOf(names: readonly string[], records: VolumeRecords = {}): Markers {
  const wanted = Object.entries(records).filter(([name]) => names.includes(name));
  return Object.fromEntries(
    wanted.map((
      [name, { id, epoch, hasImageUsers }],
    ) => [name, { id, epoch, ...hasImageUsers && { hasImageUsers } }]),
  );
}

/**
 * The ids and epochs of the live release's default volumes, which are those that a standby copies.
 */
export function liveMarkers(record: AppRecord): Markers {
  return markersOf(defaultVolumesOf(releaseOf(record, record.live)?.application), record.volumes);
}

/** The live release's standby options, if it has any. */
export function liveOptions(record: AppRecord): StandbyOptions | undefined {
  return standbyOptionsOf(releaseOf(record, record.live)?.application);
}

/** The live release, and that of a rollout from the step at which it may get processes. */
export function releasesInUse(record: AppRecord): (Application | undefined)[] {
  const live = releaseOf(record, record.live)?.application;
  const rollout = rolloutOf(record);
  if (rollout === undefined) return [live];
  const isPreparing = ["copy", "build", "install"].includes(rollout.failure?.step ?? rollout.step);
  return isPreparing ? [live] : [live, releaseOf(record, rollout.to)?.application];
}

/** Whether a release's responses wait for rounds, and the rounds copy all its volumes. */
export function canSync({ volumes }: StandbyRecord, application: Application | undefined): boolean {
  return standbyOptionsOf(application)?.wait === true &&
    defaultVolumesOf(application).every((name) => Object.hasOwn(volumes, name));
}

/** Whether `canSync` holds for every release that may have processes. */
export function canAllSync(record: AppRecord, standby: StandbyRecord): boolean {
  return releasesInUse(record).every((application) => canSync(standby, application));
}

/** Whether the standby would replace a failed holder without a command. */
export function takesOver(record: AppRecord, { isEligible, isInSync }: StandbyRecord): boolean {
  return isEligible && (isInSync || allowsLoss(releaseOf(record, record.live)?.application));
}

/** The standby's record, unless it is of an earlier generation, as during a restore. */
export function currentStandby(record: AppRecord): StandbyRecord | undefined {
  const { standby } = record;
  if (!standby || generationOf(standby.volumes) !== generationOf(liveMarkers(record))) return;
  return standby;
}

/**
 * Replaces the standby's record, and raises its barrier. The holder (the member that has the
 * volumes) sends a round (a copy of their files) at once when it sees a new barrier.
 */
export function withStandby(record: AppRecord, standby: Omit<StandbyRecord, "barrier">): AppRecord {
  return { ...record, standby: { ...standby, barrier: record.version + 1 } };
}

/** Gives the role of the standby to a member that has no round yet, or to none. */
export function withMember(standby: StandbyRecord, member: NamedMember | undefined): StandbyRecord {
  const { isInSync: _isInSync, handedOver: _handedOver, ...kept } = standby;
  return { ...kept, member, hasRound: false, isEligible: false };
}

/** Makes `holder` the holder of all the standby's volumes, which begins a generation. */
export function promote(
  record: AppRecord,
  standby: StandbyRecord,
  holder: NamedMember,
  next: Omit<StandbyRecord, "holder" | "volumes" | "barrier">,
): AppRecord {
  const names = Object.keys(standby.volumes);
  const entries = Object.entries(record.volumes ?? {}).map(([name, volume]) => {
    if (!names.includes(name)) return [name, volume] as const;
    const { moveFailure: _failure, ...kept } = volume;
    const epoch = volume.epoch + 1;
    return [name, { ...kept, holder, epoch, promotedEpoch: epoch }] as const;
  });
  const volumes = Object.fromEntries(entries);
  const promoted = { ...next, holder, volumes: markersOf(names, volumes) };
  return withStandby({ ...record, volumes }, promoted);
}
