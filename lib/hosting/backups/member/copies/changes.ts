/**
 * Finds what programs have changed while restic read the volume. Each entry that existed before
 * must have a copy, or be in the snapshot unchanged. Entries that were created later do not count.
 */
import { basename, dirname, join } from "node:path";
import { isWithin, statOf, usedBytes, versionOf, walk } from "./files.ts";
import { isGitObject } from "./git.ts";
import { BUSY_BYTES, BUSY_DIRECTORIES } from "./limits.ts";
import { compactSet, type Listed, rowsOf } from "./listing.ts";

/** What `make` leaves for `check`. */
export interface Plan {
  /** When this read began, in Unix milliseconds. */
  readonly startedAt: number;
  /** The paths whose changes do not matter, with all below them. */
  readonly covered: string[];
  /** The directories whose files count as they were listed in `copies/work/captured`. */
  readonly captured: string[];
  /** The directories whose copies are from different moments. */
  readonly unsettled: string[];
}

/** What `check` prints. */
export interface Changes {
  /** How many paths may be torn or absent. */
  readonly count: number;
  /** The first few. */
  readonly examples: string[];
  /** The directories with changes that another read could get right. */
  readonly busy: string[];
  /** Why the snapshot is of no use. */
  loss?: string;
  /** Whether names have changed, so that the answer is incomplete without `copies/work/stored`. */
  needsListing?: boolean;
}

/** A row of `copies/work/stored`: an entry of the snapshot. */
type Stored = [path: string, size: number, modifiedAt: number];

const STORED = "copies/work/stored";
const EXAMPLES = 3;

/** `since` is when the first read began. */
export function check(since: number): Changes {
  const plan: Plan = JSON.parse(Deno.readTextFileSync("copies/work/plan.json"));
  const covered = new Set(plan.covered);
  const changes: Pick<Changes, "loss" | "needsListing"> = {};
  const differing = new Set(plan.unsettled);
  const stored = statOf(STORED) && compactSet(
    rowsOf<Stored>(STORED).flatMap((row) => [row[0], fingerprintOf(...row)]),
  );

  for (const [path, version, isDirectory] of expected(plan)) {
    if (isWithin(path, covered)) continue;
    const info = statOf(`data/${path}`);
    const isChanged = versionOf(info) !== version;
    const isObject = isGitObject(path, covered);
    if (stored && !stored.has(path === "." ? "/data" : `/data/${path}`)) {
      differing.add(path);
      // Git servers keep creating and deleting temporary clones.
      const isNeeded = isObject && statOf(join("data", path, "../../../HEAD")) !== undefined;
      if (isNeeded) changes.loss ??= `Git replaced ${path} while it was read`;
    } else if (info === undefined || (isChanged && isDirectory)) changes.needsListing = !stored;
    else if (isChanged && !isObject && !info.isFifo) differing.add(path);
  }

  // A file keeps its times when its directory is renamed, which the listings may have missed too.
  for (const { path, info } of stored ? walk() : []) {
    if (!info?.isFile || isWithin(path, covered) || stored?.has(`/data/${path}`)) continue;
    const changedAt = Math.max(...[info.ctime, info.birthtime ?? info.mtime].map(Number));
    if (changedAt >= plan.startedAt) continue;
    differing.add(path);
    if (changedAt >= since || stored?.has(fingerprintOf(path, info.size, Number(info.mtime)))) {
      continue;
    }
    changes.loss ??= `${path} was moved while it was read`;
  }

  const busy = new Set(differing.values().filter(isWorthRereading).map((path) => dirname(path)));
  return {
    ...changes,
    count: differing.size,
    examples: differing.values().take(EXAMPLES).toArray(),
    busy: busy.values().take(BUSY_DIRECTORIES).toArray(),
  };
}

function* expected(plan: Plan): Generator<Listed> {
  const captured = new Set(plan.captured);
  yield* rowsOf<Listed>("copies/work/listed")
    .filter(([path, , isDirectory]) => isDirectory || !captured.has(dirname(path)));
  yield* rowsOf<Listed>("copies/work/captured");
}

/** Recognizes a file in another directory. Old versions of restic list no inode numbers. */
function fingerprintOf(path: string, size: number, modifiedAt: number): string {
  return `${size} ${modifiedAt} ${basename(path)}`;
}

function isWorthRereading(path: string): boolean {
  const info = statOf(`data/${path}`);
  return info === undefined || usedBytes(info) <= BUSY_BYTES;
}
