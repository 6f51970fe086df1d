/**
 * How archives are stored. A volume's archive is a directory of immutable files, such as a
 * database's write-ahead log. Replaying them on a backup of the volume, its base, recovers to a
 * later time. Tags say what each snapshot covers, so one listing shows what can be restored.
 *
 *     archive  muster-archive-1  cluster=ID  part=volume:APP/NAME  HISTORY  stored=UNIX_MS  span=…
 *     base     the tags of a volume in `catalog.ts`, and  HISTORY  span=AFTER-LAST-TIME
 *     HISTORY  volume=ID  epoch=GENERATION  restored=UNIX_MS
 */
import { isJsonObject } from "../../../base/core/mod.ts";
import { runsOf, type Snapshot, tagged, taggedNumber } from "./catalog.ts";

/** Tags an archive's snapshots. They have their own retention, so they lack the tag of runs. */
export const ARCHIVE_TAG = "muster-archive-1";
/** The only directory in such a snapshot, whatever its name in the volume. */
export const ARCHIVE_DIRECTORY = "archive";

const SPAN = /^([0-9A-Za-z]{1,64})-([0-9A-Za-z]{1,64})-(\d{1,14})$/;

/**
 * A stretch of an archive without a gap. A *position* marks a place in the log: the application
 * chooses it, and Muster only compares positions as strings.
 */
export interface Span {
  /** The position just before the span begins. */
  readonly after: string;
  /** Its last position. */
  readonly last: string;
  /** The latest time that the span can recover to, or 0 if unknown. For a base, the earliest. */
  readonly time: number;
}

/** One snapshot of an archive's directory. */
export interface ArchiveSnapshot extends Omit<Snapshot, "run"> {
  /** When it was begun, by the master's clock. */
  readonly storedAt: number;
  /** What it holds. */
  readonly spans: readonly Span[];
}

/** A backup of a volume from which its archive can be replayed. */
export interface Base extends Span {
  /** The volume's snapshot in a run. */
  readonly snapshot: Snapshot;
}

/** The snapshots of all clusters in a repository. */
export interface Listing {
  /** Those of runs. */
  readonly snapshots: readonly Snapshot[];
  /** Those of archives. */
  readonly archives: readonly ArchiveSnapshot[];
}

/**
 * The archive and bases of one *generation* of a volume in one cluster. A restore or a move of the
 * volume begins a new generation. Positions can be compared only within a history.
 */
export interface ArchiveHistory {
  /** The cluster's id. */
  readonly cluster: string;
  /** `volume:APP/NAME`. */
  readonly part: string;
  /** The volume's id. */
  readonly volume: string;
  /** The volume's generation. */
  readonly generation: number;
  /** When a backup last replaced the volume, or 0. Generations restart if it had been deleted. */
  readonly restoredAt: number;
  /** Its bases, oldest first. */
  readonly bases: readonly Base[];
  /** Its snapshots, oldest first. There is at least one. */
  readonly archives: readonly ArchiveSnapshot[];
}

/** The value of a `span` tag. */
export function spanText({ after, last, time }: Span): string {
  return `${after}-${last}-${time}`;
}

/** Reads the value of a `span` tag. Returns `undefined` if it is invalid. */
export function parseSpan(text: string): Span | undefined {
  const [, after, last = "", time] = SPAN.exec(text) ?? [];
  return after !== undefined && after <= last ? { after, last, time: Number(time) } : undefined;
}

/** Reads the archives in the output of `restic snapshots --json`. */
export function parseArchives(listed: unknown): ArchiveSnapshot[] {
  return (Array.isArray(listed) ? listed : []).filter(isJsonObject).flatMap((each) => {
    const id = String(each["id"]);
    const tags = Array.isArray(each["tags"]) ? each["tags"].map(String) : [];
    if (!tags.includes(ARCHIVE_TAG) || !/^[0-9a-f]{64}$/.test(id)) return [];
    const [cluster] = tagged({ tags }, "cluster");
    const [part] = tagged({ tags }, "part");
    if (!cluster || !part) return [];
    const storedAt = taggedNumber({ tags }, "stored");
    return { id, cluster, part, tags, storedAt, spans: spansOf({ tags }) };
  });
}

/**
 * The histories of these clusters, oldest first.
 *
 * @param clusters their ids, oldest first.
 */
export function archiveHistories(listing: Listing, clusters: readonly string[]): ArchiveHistory[] {
  // Only the snapshots that a run's manifest lists can be bases: others may be incomplete.
  const parts = runsOf(listing.snapshots).flatMap(({ parts }) => [...parts.values()]);
  const bases = Map.groupBy(
    parts.flatMap((snapshot) => spansOf(snapshot).map((span) => ({ ...span, snapshot }))),
    ({ snapshot }) => historyKey(snapshot),
  );
  const ordered = clusters.flatMap((cluster) =>
    listing.archives.filter((each) => each.cluster === cluster)
      .sort((a, b) => a.storedAt - b.storedAt)
  );
  return [...Map.groupBy(ordered, historyKey)].map(([key, archives]) => {
    const first = archives[0] as ArchiveSnapshot;
    return {
      cluster: first.cluster,
      part: first.part,
      volume: tagged(first, "volume")[0] ?? "",
      generation: taggedNumber(first, "epoch"),
      restoredAt: taggedNumber(first, "restored"),
      bases: bases.get(key) ?? [],
      archives,
    };
  });
}

function historyKey(snapshot: Pick<Snapshot, "tags">): string {
  const names = ["cluster", "part", "volume", "epoch", "restored"];
  return names.map((name) => tagged(snapshot, name)).join(" ");
}

function spansOf(snapshot: Pick<Snapshot, "tags">): Span[] {
  return tagged(snapshot, "span").flatMap((text) => parseSpan(text) ?? []);
}
