/**
 * The last step of a volume's backup: finds what programs changed while restic read the volume. The
 * node uses the result to have restic read it again, to warn the operator, or to fail.
 *
 * Each entry that existed before the read must have a consistent copy from `make.ts`, or be in the
 * snapshot unchanged. Entries that were created later do not count.
 */
import { basename, dirname, join } from "node:path";
import { isWithin, statOf, usedBytes, versionOf, walk } from "./files.ts";
import { isGitObject } from "./git.ts";
import { BUSY_BYTES, BUSY_DIRECTORIES } from "./limits.ts";
import { compactSet, type Listed, rowsOf } from "./listing.ts";

/** What `make` passes to `check`, in `copies/work/plan.json`. */
export interface Plan {
  /** When `make` began to prepare for this read, in Unix milliseconds. */
  readonly startedAt: number;
  /**
   * The files and directories that a restore replaces with copies, so their changes do not matter.
   */
  readonly covered: string[];
  /**
   * The directories that `make` copied files from and listed again, in `copies/work/captured`. For
   * their files, that listing replaces the first one.
   */
  readonly captured: string[];
  /** The directories whose copies are from different moments. */
  readonly unsettled: string[];
}

/** What `check` prints. */
export interface Changes {
  /** How many paths may be half-written or missing in the snapshot. */
  readonly count: number;
  /** The first few of those paths. */
  readonly examples: string[];
  /** The directories whose changing files should be copied before the next read. */
  readonly busy: string[];
  /** Set if the snapshot lacks data and must not be used. It says what happened. */
  loss?: string;
  /**
   * Whether entries were created, deleted or renamed. To learn whether restic missed any, the node
   * must write the snapshot's listing to `copies/work/stored`, and run the check again.
   */
  needsListing?: boolean;
}

/** A row of `copies/work/stored`: an entry of the snapshot. */
type Stored = [path: string, size: number, modifiedAt: number];

const STORED = "copies/work/stored";
const EXAMPLES = 3;

/** The inputs of one check. */
interface Comparison {
  readonly plan: Plan;
  /** `plan.covered`, as a set. */
  readonly covered: ReadonlySet<string>;
  /** The paths and fingerprints in the snapshot, if the node has listed it. */
  readonly stored: { has(key: string): boolean } | undefined;
}

/** What the stages of a check have found so far. */
interface Findings extends Pick<Changes, "loss" | "needsListing"> {
  /** The paths that may be half-written or missing in the snapshot. */
  readonly differing: Set<string>;
}

/**
 * Compares the volume with the listing that `make` wrote before restic read it.
 *
 * @param since when the first read of this backup began, in Unix milliseconds.
 */
export function check(since: number): Changes {
  const plan: Plan = JSON.parse(Deno.readTextFileSync("copies/work/plan.json"));
  const stored = statOf(STORED) && compactSet(
    rowsOf<Stored>(STORED)
      .flatMap(([path, size, modifiedAt]) => [path, fingerprintOf(path, size, modifiedAt)]),
  );
  const comparison = { plan, covered: new Set(plan.covered), stored };
  const findings: Findings = { differing: new Set(plan.unsettled) };
  findChangedEntries(comparison, findings);
  findMovedFiles(comparison, since, findings);

  const { differing, ...verdict } = findings;
  const busy = new Set(differing.values().filter(isWorthRereading).map((path) => dirname(path)));
  return {
    ...verdict,
    count: differing.size,
    examples: differing.values().take(EXAMPLES).toArray(),
    busy: busy.values().take(BUSY_DIRECTORIES).toArray(),
  };
}

/** Adds the entries that existed before the read, and have changed or are not in the snapshot. */
function findChangedEntries({ plan, covered, stored }: Comparison, findings: Findings): void {
  for (const [path, version, isDirectory] of expected(plan)) {
    if (isWithin(path, covered)) continue;
    const info = statOf(`data/${path}`);
    const isChanged = versionOf(info) !== version;
    const isObject = isGitObject(path, covered);
    if (stored && !stored.has(path === "." ? "/data" : `/data/${path}`)) {
      findings.differing.add(path);
      // A missing Git object matters only if its repository still exists: Git servers keep creating
      // and deleting temporary clones.
      const isNeeded = isObject && statOf(join("data", path, "../../../HEAD")) !== undefined;
      if (isNeeded) findings.loss ??= `Git replaced ${path} while it was read`;
    } else if (info === undefined || (isChanged && isDirectory)) {
      findings.needsListing = !stored;
    } else if (isChanged && !isObject && !info.isFifo) {
      findings.differing.add(path);
    }
  }
}

/**
 * Adds the files that are older than this read, yet not in the snapshot at their present path.
 * Renaming a directory causes that: its files keep their timestamps, and both restic and `make`
 * may have walked past them.
 */
function findMovedFiles(
  { plan, covered, stored }: Comparison,
  since: number,
  findings: Findings,
): void {
  if (stored === undefined) return;
  for (const { path, info } of walk()) {
    if (!info?.isFile || isWithin(path, covered) || stored.has(`/data/${path}`)) continue;
    const changedAt = Math.max(Number(info.ctime), Number(info.birthtime ?? info.mtime));
    if (changedAt >= plan.startedAt) continue;
    findings.differing.add(path);
    // A file that is newer than the start of the backup need not be in it.
    if (changedAt >= since) continue;
    const isStoredElsewhere = stored.has(fingerprintOf(path, info.size, Number(info.mtime)));
    if (!isStoredElsewhere) findings.loss ??= `${path} was moved while it was read`;
  }
}

/** The entries that the snapshot should hold, as `make` listed them. */
function* expected(plan: Plan): Generator<Listed> {
  const captured = new Set(plan.captured);
  yield* rowsOf<Listed>("copies/work/listed")
    .filter(([path, , isDirectory]) => isDirectory || !captured.has(dirname(path)));
  yield* rowsOf<Listed>("copies/work/captured");
}

/** Identifies a file after its directory has moved. Old versions of restic list no inodes. */
function fingerprintOf(path: string, size: number, modifiedAt: number): string {
  return `${size} ${modifiedAt} ${basename(path)}`;
}

/** Another read does not help with a file that is too large to be copied first. */
function isWorthRereading(path: string): boolean {
  const info = statOf(`data/${path}`);
  return info === undefined || usedBytes(info) <= BUSY_BYTES;
}
