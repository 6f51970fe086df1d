/**
 * A run is some snapshots, and a last one, its manifest, whose tags name them. So one listing shows
 * all runs, and a snapshot that no manifest names, such as a fragment, is never used.
 *
 *     every snapshot   muster-1  cluster=ID  run=NUMBER  part=PART
 *     release:APP      bytes=SIZE  files=HASH  kept=HASH…  checked=1, by which later runs reuse it
 *     volume:APP/NAME  bytes=SIZE  volume=ID  epoch=EPOCH  restored=UNIX_MS  release=NUMBER
 *                      [bulk=SNAPSHOT]
 *     manifest         started=UNIX_MS  has=PART@SNAPSHOT…  missed=PART…  torn=PART@REASON…
 *                      [interim=1 | trimmed=1]
 *
 * A volume's snapshot with `bulk` is only an overlay for that other one. Version 0.8.0 finds no
 * files in it, and so refuses it. A *torn* volume is not one moment. It is stored, yet also missed.
 *
 * A volume whose files have their own owners has the tag `muster-users-1` instead of `muster-1`.
 *
 * Until the next deletion, a run can have several manifests, of which one counts.
 */
import { isJsonObject } from "../../../base/core/mod.ts";
import { upgradeSnapshotTags } from "../../../base/migrations/backups/mod.ts";
import type { Omission, RunView } from "../protocol/mod.ts";

/** Marks the snapshots of this format. Any others in the repository are ignored. */
export const TAG = "muster-1";
/** Replaces it if only the user pool can restore the owners. */
export const IMAGE_USERS_TAG = "muster-users-1";
/** Replaces either on a bulk. No manifest names that, so 0.8.0 would delete it if it saw it. */
export const BULK_TAG = "muster-bulk-1";
/** The tags of which each snapshot of a run has one. */
export const FORMAT_TAGS: readonly string[] = [TAG, IMAGE_USERS_TAG, BULK_TAG];
/** The latest time that a manifest can have, which is still a valid date. */
const LATEST_TIME = 2 ** 48;

/** One of our snapshots. */
export interface Snapshot {
  /** restic's id. */
  readonly id: string;
  /** The cluster that made it. */
  readonly cluster: string;
  /** The number of the run that made it. */
  readonly run: number;
  /** What it holds. */
  readonly part: string;
  /** All its tags. */
  readonly tags: readonly string[];
  /** For an overlay, the id of its bulk, if that exists. */
  readonly bulk?: string;
}

/** A run that has a manifest. */
export interface Run extends Pick<RunView, "cluster" | "number" | "startedAt" | "missed"> {
  /** The id of the manifest's snapshot. */
  readonly manifest: string;
  /** Whether retention has deleted its state and secrets. */
  readonly isTrimmed: boolean;
  /** Whether it is still in progress, or was interrupted. */
  readonly isInterim: boolean;
  /** Its snapshots that exist, by part. The others count as missed. */
  readonly parts: ReadonlyMap<string, Snapshot>;
  /** Those parts that are not one moment. They count as missed too. */
  readonly torn: readonly Omission[];
}

/** A cluster that another was restored from. */
export interface Ancestor {
  /** Its id. */
  readonly cluster: string;
  /** The run that was restored. It may have made later ones. */
  readonly run: number;
}

/** A volume's files in the repository. */
export interface VolumeCopy {
  /** The application. */
  readonly app: string;
  /** The volume. */
  readonly name: string;
  /** The id of their snapshot. */
  readonly snapshot: string;
  /** Their size. */
  readonly bytes: number;
  /** Set if they have their own owners. */
  readonly hasImageUsers?: true;
}

/** Whether the files in a volume's snapshot have their own owners. */
export function kindOf({ tags }: Snapshot): Pick<VolumeCopy, "hasImageUsers"> {
  return tags.includes(IMAGE_USERS_TAG) ? { hasImageUsers: true } : {};
}

/** The name of a volume's part. */
export function volumePart(app: string, name: string): string {
  return `volume:${app}/${name}`;
}

/** The name of the part with an application's releases. */
export function releasePart(app: string): string {
  return `release:${app}`;
}

/** Tags for a snapshot. A field with an array gives several. */
export function tagsOf(fields: Record<string, string | number | readonly string[]>): string[] {
  return Object.entries(fields)
    .flatMap(([name, values]) => [values].flat().map((value) => `${name}=${value}`));
}

/** The values of a snapshot's tags with that name. */
export function tagged({ tags }: Pick<Snapshot, "tags">, name: string): string[] {
  return tags.filter((tag) => tag.startsWith(`${name}=`)).map((tag) => tag.slice(name.length + 1));
}

/** The value of a numeric tag; 0 if there is none. */
export function taggedNumber(snapshot: Pick<Snapshot, "tags">, name: string): number {
  return Number(tagged(snapshot, name).find((value) => /^\d{1,15}$/.test(value)) ?? 0);
}

/** The value of a manifest's `has` tag. */
export function partReference(part: string, snapshot: string): string {
  return `${part}@${snapshot.slice(0, 16)}`;
}

/** The value of a manifest's `torn` tag. restic would split it at a comma. */
export function tornReference({ part, reason }: Omission): string {
  return `${part}@${encodeURIComponent(reason.toWellFormed())}`;
}

/** The tags of a volume's bulk, given those of its overlay. */
export function bulkTags(tags: readonly string[]): string[] {
  return tags.map((tag) => FORMAT_TAGS.includes(tag) ? BULK_TAG : tag);
}

/** Reads the output of `restic snapshots --json`. */
export function parseSnapshots(listed: unknown): Snapshot[] {
  const all = (Array.isArray(listed) ? listed : []).filter(isJsonObject).flatMap((each) => {
    const { id, tags: given } = each;
    const tags = upgradeSnapshotTags(Array.isArray(given) ? given.map(String) : []);
    const [cluster] = tagged({ tags }, "cluster");
    const [part] = tagged({ tags }, "part");
    const run = taggedNumber({ tags }, "run");
    const isOurs = typeof id === "string" && /^[0-9a-f]{64}$/.test(id) &&
      FORMAT_TAGS.some((tag) => tags.includes(tag));
    if (!isOurs || !cluster || !part || run === 0) return [];
    // `restic tag` and `restic copy` give a snapshot another id.
    return { id, cluster, run, part, tags: [...tags, `original=${each["original"] ?? id}`] };
  });
  const bulks = Map.groupBy(all.filter(({ tags }) => tags.includes(BULK_TAG)), ({ run }) => run);
  return all.map((snapshot) => {
    const [prefix] = tagged(snapshot, "bulk");
    const bulk = prefix && bulks.get(snapshot.run)?.find((each) => hasId(each, prefix));
    return bulk ? { ...snapshot, bulk: bulk.id } : snapshot;
  });
}

function hasId({ id, tags }: Snapshot, prefix: string): boolean {
  return id.startsWith(prefix) || String(tags.at(-1)).startsWith(`original=${prefix}`);
}

/** All runs. Those of one cluster are in the order of their numbers, whatever its clocks said. */
export function runsOf(snapshots: readonly Snapshot[]): Run[] {
  const byPart = Map.groupBy(snapshots, ({ cluster, part }) => `${cluster} ${part}`);
  return manifestsOf(snapshots).map((manifest): Run => {
    const { id, cluster, run: number } = manifest;
    const parts = new Map<string, Snapshot>();
    const missed = tagged(manifest, "missed");
    for (const [part = "", prefix] of tagged(manifest, "has").map((each) => each.split("@"))) {
      const found = prefix && byPart.get(`${cluster} ${part}`)?.find((each) => hasId(each, prefix));
      if (found && (found.bulk || tagged(found, "bulk").length === 0)) parts.set(part, found);
      else if (!missed.includes(part)) missed.push(part);
    }
    const torn = tagged(manifest, "torn").map((each) => each.split("@"))
      .map(([part = "", reason = ""]) => ({ part, reason: decodeURIComponent(reason) }))
      .filter(({ part }) => parts.has(part));
    const startedAt = Math.min(taggedNumber(manifest, "started"), LATEST_TIME);
    const isTrimmed = taggedNumber(manifest, "trimmed") === 1;
    const isInterim = taggedNumber(manifest, "interim") === 1;
    return { cluster, number, startedAt, manifest: id, isTrimmed, isInterim, parts, missed, torn };
  }).sort((a, b) => a.number - b.number);
}

/**
 * Picks one manifest for each run: the one that lists the most parts. An interim manifest, written
 * during the run, ranks last, since it may lack a part that retention has kept.
 */
function manifestsOf(snapshots: readonly Snapshot[]): Snapshot[] {
  const ranked = snapshots.filter(({ part }) => part === "manifest").sort((a, b) =>
    taggedNumber(a, "interim") - taggedNumber(b, "interim") ||
    tagged(b, "has").length - tagged(a, "has").length
  );
  const keyOf = (each: Snapshot) => `${each.cluster} ${each.run} ${tagged(each, "started")}`;
  return [...Map.groupBy(ranked, keyOf).values()].map(([best]) => best as Snapshot);
}

/** The runs that lead up to the last of these clusters, oldest first. */
export function historyOf(runs: readonly Run[], lineage: readonly Ancestor[]): Run[] {
  return lineage.flatMap(({ cluster, run }) =>
    runs.filter((each) => each.cluster === cluster && each.number <= run)
  );
}

/** Whether a run holds a part, and that is not torn. */
export function holdsWhole({ parts, torn }: Run, part: string): boolean {
  return parts.has(part) && !torn.some((each) => each.part === part);
}

/**
 * The last of these runs that holds a volume, and a torn one only if there is no other. A volume of
 * another id had only the same name.
 */
export function lastCopy(runs: readonly Run[], part: string, id?: string): Run | undefined {
  const holding = runs.filter(({ parts }) => {
    const snapshot = parts.get(part);
    return snapshot !== undefined && (id === undefined || tagged(snapshot, "volume")[0] === id);
  });
  return holding.findLast((run) => holdsWhole(run, part)) ?? holding.at(-1);
}

/** The id that operators see for a run. It uses the end of the cluster's id, which is random. */
export function runId({ cluster, number }: Run): string {
  return `${cluster.slice(-8)}-${number}`;
}

/** What operators see of a run. */
export function runView(run: Run): RunView {
  const { cluster, number, startedAt, parts, missed, torn, isTrimmed } = run;
  const bytes = parts.values().reduce((sum, each) => sum + taggedNumber(each, "bytes"), 0);
  const view = {
    id: runId(run),
    cluster,
    number,
    startedAt,
    parts: [...parts.keys()],
    missed,
    ...torn.length > 0 && { torn },
    bytes,
  };
  return isTrimmed ? { ...view, isTrimmed } : view;
}
