/** Keeps the release table within its size. Only the master decides this, never a replica. */
import { ClusterError, utf8Bytes } from "../../../../base/core/mod.ts";
import { PREVIOUS_APPS } from "../../../../base/previous_release/mod.ts";
import { type Application, needsIsolation } from "../../config/mod.ts";
import type { AppDependencies } from "../../dependencies.ts";
import {
  APP_TABLE_BYTES,
  APPS,
  NEW_RELEASE_BYTES,
  ROLLOUT_BYTES,
  SMALL_TABLE_BYTES,
} from "../../limits.ts";
import type { ReleaseImages } from "../../protocol/mod.ts";
import { type AppRecord, type Release, releaseOf, rolloutOf } from "../../records.ts";
import { grantingRelease } from "../../rollout/mod.ts";
import { withoutHooks } from "../starts.ts";

type Records = ReadonlyMap<string, AppRecord>;

const NOT_KEPT = ["The output is not kept, because the table of releases is full"];

/** A record never changes, and a deploy needs the sizes of all. */
const SIZES = new WeakMap<AppRecord, { readonly all: number; readonly needed: number }>();

/** How many applications a cluster may have, and how many bytes of records. */
export function capacityOf(
  { state, version }: Pick<AppDependencies, "state" | "version">,
): { readonly apps: number; readonly bytes: number } {
  if (version.known < 9) return { apps: PREVIOUS_APPS, bytes: SMALL_TABLE_BYTES };
  return { apps: APPS, bytes: state.log === undefined ? SMALL_TABLE_BYTES : APP_TABLE_BYTES };
}

/** What has to go before a new release fits. */
export interface Room {
  /** The records that change. */
  readonly trimmed: Records;
  /** The releases that are deleted, each as `release 3 of shop`. */
  readonly deleted: readonly string[];
}

/**
 * Makes room for a new release. Hooks' output goes first, then failed releases, and then the oldest
 * release of the application whose spare releases take the most space.
 *
 * @throws {ClusterError} `NO_SPACE` if the releases in use leave none.
 */
export function makeRoom(
  apps: Records,
  tableBytes: number,
  application: Application,
  images: ReleaseImages = {},
): Room {
  const trimmed = new Map<string, AppRecord>();
  const deleted: string[] = [];
  const records = () => [...apps.values()].map((record) => trimmed.get(record.name) ?? record);
  const addedBytes = bytesOf(application) + imageBytes(images);
  const isFull = () => totalOf(records(), "all") + addedBytes > tableBytes - ROLLOUT_BYTES;
  checkFits(apps, tableBytes, application.name, addedBytes);
  if (!isFull()) return { trimmed, deleted };
  for (const record of records().filter((each) => !rolloutOf(each) && each.rollouts[0]?.hooks)) {
    trimmed.set(record.name, { ...record, rollouts: record.rollouts.map(withoutHooks) });
  }
  const rank = (record: AppRecord) => {
    const { all, needed } = sizesOf(record);
    return spareOf(record).some(({ wasLive }) => !wasLive) ? Number.MAX_VALUE : all - needed;
  };
  while (isFull()) {
    const [record] = records().sort((a, b) => rank(b) - rank(a));
    const spare = record === undefined ? [] : spareOf(record);
    const release = spare.find(({ wasLive }) => !wasLive) ?? spare.at(-1);
    if (record === undefined || release === undefined) break;
    const { name, releases } = record;
    trimmed.set(name, { ...record, releases: releases.filter((each) => each !== release) });
    deleted.push(`release ${release.number} of ${name}`);
  }
  return { trimmed, deleted };
}

/** Drops the releases that nothing runs, except the newest `keep` that a rollback can return to. */
export function withoutOldReleases(record: AppRecord, keep = 0): AppRecord {
  const spare = spareOf(record);
  const kept = record.releases
    .filter(({ wasLive, number }) => wasLive && number !== record.live?.release).slice(0, keep);
  const releases = record.releases.filter((each) => kept.includes(each) || !spare.includes(each));
  return { ...record, releases };
}

/** Leaves out a rollout's new output if the table is full: a refused write would stall it. */
export function withFittingOutput(
  before: AppRecord,
  after: AppRecord,
  apps: Records,
  tableBytes: number,
): AppRecord {
  const [[known], [latest, ...earlier]] = [before.rollouts, after.rollouts];
  if (latest === undefined) return after;
  const failure = known?.failure === null && latest.failure?.output.length && latest.failure;
  const hooks = latest.hooks?.filter((each) => !known?.hooks?.includes(each)) ?? [];
  if (!failure && hooks.length === 0) return after;
  if (totalOf(apps.values(), "all") + bytesOf([failure, hooks]) <= tableBytes) return after;
  const fitted = {
    ...latest,
    ...failure && { failure: { ...failure, output: NOT_KEPT } },
    hooks: latest.hooks?.map((each) => hooks.includes(each) ? { ...each, lines: NOT_KEPT } : each),
  };
  return { ...after, rollouts: [fitted, ...earlier] };
}

/** Only growth must leave `NEW_RELEASE_BYTES`, so that what is deployed can be deployed again. */
function checkFits(apps: Records, tableBytes: number, app: string, addedBytes: number): void {
  const own = apps.get(app);
  const live = own && releaseOf(own, own.live);
  const replacedBytes = live === undefined ? 0 : bytesOf(live.application) + imageBytes(live);
  const bytes = totalOf(apps.values(), "needed") + addedBytes;
  const liveBytes = tableBytes - NEW_RELEASE_BYTES;
  const mayGrow = bytes - replacedBytes <= liveBytes;
  if (bytes <= tableBytes && (mayGrow || addedBytes <= replacedBytes)) return;
  const advice = apps.values().some(rolloutOf) ? "wait for the other rollouts, " : "";
  throw new ClusterError(
    "NO_SPACE",
    `The services.json files of the live releases would exceed ${liveBytes} bytes ` +
      `together: ${advice}shorten one, or undeploy an application`,
  );
}

function totalOf(records: Iterable<AppRecord>, which: "all" | "needed"): number {
  return Iterator.from(records).reduce((sum, record) => sum + sizesOf(record)[which], 0);
}

/** The bytes of a record, and of what `makeRoom` cannot take from it. */
function sizesOf(record: AppRecord): { readonly all: number; readonly needed: number } {
  const sizes = SIZES.get(record) ?? {
    all: bytesOf(record),
    needed: bytesOf({ ...withoutOldReleases(record), rollouts: record.rollouts.map(withoutHooks) }),
  };
  SIZES.set(record, sizes);
  return sizes;
}

/** The releases that nothing runs, newest first. A record is not touched during a rollout. */
function spareOf(record: AppRecord): Release[] {
  if (rolloutOf(record) !== undefined) return [];
  const { releases, live } = record;
  // Among releases of admins alone, the live one can take over as the grant.
  const granting = releases.some(({ application }) => needsIsolation(application)) &&
    grantingRelease(releases);
  return releases.filter((each) => each !== granting && each.number !== live?.release);
}

function imageBytes({ image, programImages }: ReleaseImages): number {
  return (image ? bytesOf(image) : 0) + (programImages ? bytesOf(programImages) : 0);
}

function bytesOf(value: unknown): number {
  return utf8Bytes(JSON.stringify(value));
}
