/**
 * Tracks one volume's *archive*: log files, such as PostgreSQL's WAL, that the master stores in the
 * backup repository. They can be replayed on a *base*, a backup of the volume, if there is no gap
 * between the two.
 */
import { backoffMs, formatAge, isoTime, type Millis } from "../../../../base/core/mod.ts";
import {
  ARCHIVE_BATCH_MS,
  ARCHIVE_INTERVAL_MS,
  ARCHIVE_RETRY_MS,
  BASE_RETRY_MS,
  GAP_REPORTED_MS,
  LISTED_PERIODS,
  LONGEST_BASE_RETRY_MS,
  SLOW_ARCHIVE_INTERVAL_MS,
  SLOWING_SNAPSHOTS,
  STALE_ARCHIVE_MS,
} from "../../limits.ts";
import type { BackupFault, Period } from "../../protocol/mod.ts";
import {
  type ArchiveHistory,
  type ArchiveSnapshot,
  type Chain,
  chainsOf,
  periodsOf,
  planArchiveExpiry,
} from "../../repository/mod.ts";
import type { ArchiveState } from "../../status.ts";

/** How an attempt to store an archive ended. */
export interface Outcome {
  /** The new snapshot, as the repository lists it. */
  readonly stored?: ArchiveSnapshot;
  /** Why the application keeps no archive. */
  readonly off?: string;
  /** Why the archive has not advanced. */
  readonly failure?: string;
}

/** Where an archive is taken from. Each field is only compared with its earlier values. */
export interface Source {
  /** Changes when the volume starts a new *history*, as after a restore or a move. */
  readonly history: string;
  /** Changes when another copy of the volume becomes the primary. */
  readonly copy: string;
}

/**
 * What the master knows of one volume's archive in one repository: when to store it, when it needs
 * a base backup, and what is wrong. It does no I/O, and `now` is monotonic.
 */
export class ArchiveTracker {
  /** How many snapshots hold only files that other snapshots hold too, as of the last listing. */
  redundant = 0;
  #periods: Period[] = [];
  #storedAt: number | null = null;
  /** The gapless stretches of the archive since the volume was last restored or moved. */
  #chains: Chain[] = [];
  #lacksBase = false;
  #source: Source | undefined;
  #outcome: Outcome = {};
  #failures = 0;
  #attemptedAt: Millis = -Infinity;
  #advancedAt: Millis;
  #hasAdvanced = false;
  /** When the primary was last told which files it may delete. */
  #releasedAt: Millis = -Infinity;
  #isReleasing = false;
  #baseRequests = 0;
  #nextBaseAt: Millis = -Infinity;

  constructor(now: Millis) {
    this.#advancedAt = now;
  }

  /** Whether to store the archive now. After a change of primary, it is due at once. */
  isDue(source: Source, now: Millis): boolean {
    const intervalMs = this.#intervalMs();
    const pauseMs = this.#failures === 0
      ? intervalMs
      : backoffMs(ARCHIVE_RETRY_MS, intervalMs, this.#failures - 1);
    return !this.#isFrom(source) || now - this.#attemptedAt >= pauseMs;
  }

  /**
   * Notes the start of an attempt. About once an hour, it returns the log position up to which the
   * primary may delete its files. It does so only if the previous attempt stored that same
   * primary's files, because a new primary may have files that the repository lacks.
   */
  begin(source: Source, now: Millis): string | undefined {
    if (source.history !== this.#source?.history) {
      this.#baseRequests = 0;
      this.#nextBaseAt = -Infinity;
    }
    if (!this.#isFrom(source)) {
      this.#outcome = {};
      this.#failures = 0;
    }
    this.#source = source;
    this.#attemptedAt = now;
    const kept = this.#outcome.stored?.spans.map(({ last }) => last).sort().at(-1);
    this.#isReleasing = kept !== undefined && now - this.#releasedAt >= ARCHIVE_BATCH_MS;
    return this.#isReleasing ? kept : undefined;
  }

  /** Notes the end of that attempt. */
  end(outcome: Outcome, now: Millis): void {
    this.#outcome = outcome;
    if (outcome.stored && this.#isReleasing) this.#releasedAt = this.#attemptedAt;
    this.#failures = outcome.failure === undefined ? 0 : this.#failures + 1;
    if (outcome.failure !== undefined) return;
    this.#advancedAt = now;
    this.#hasAdvanced = true;
  }

  /** Updates what can be restored, from a new listing of the repository. */
  observe(histories: readonly ArchiveHistory[], current: ArchiveHistory | undefined): void {
    this.#periods = histories.flatMap(periodsOf).slice(-LISTED_PERIODS);
    this.#storedAt = histories.at(-1)?.archives.at(-1)?.storedAt ?? null;
    this.#chains = current ? chainsOf(current) : [];
    const newest = this.#chains.at(-1);
    // `after` is the log position at which a base or chain starts. A base that starts within the
    // newest chain counts, even if the archive has not reached the base's end yet.
    this.#lacksBase = newest !== undefined &&
      !current?.bases.some(({ after }) => after >= newest.after);
    this.redundant = current ? planArchiveExpiry([current], 0).expired.length : 0;
  }

  /**
   * Whether to start a backup run, because what is being stored cannot be replayed on any backup.
   */
  needsBase(now: Millis): boolean {
    return this.#lacksBase && this.#outcome.stored !== undefined && now >= this.#nextBaseAt;
  }

  /**
   * Notes that a backup run was started to get a base. The delay before the next such run grows
   * while they do not help, or new gaps keep appearing.
   */
  requestBase(now: Millis): void {
    if (now - this.#nextBaseAt >= GAP_REPORTED_MS) this.#baseRequests = 0;
    this.#nextBaseAt = now + backoffMs(BASE_RETRY_MS, LONGEST_BASE_RETRY_MS, this.#baseRequests);
    this.#baseRequests++;
  }

  /** What the status shows. */
  state(app: string, volume: string, now: Millis, wallTime: number): ArchiveState {
    const title = `The archive of ${app}/${volume}`;
    const known = { app, volume, periods: this.#periods, storedAt: this.#storedAt };
    const { off, failure } = this.#outcome;
    if (off !== undefined) {
      return { ...known, faults: [], notice: { text: `${title} is off`, reason: off } };
    }
    const faults = [this.#staleFault(title, now), this.#gapFault(title, wallTime)]
      .filter((fault) => fault !== undefined);
    const slowed = `${title} is stored only every ${formatAge(SLOW_ARCHIVE_INTERVAL_MS)}, ` +
      "until its old snapshots can be deleted";
    const notices = [
      ...faults,
      ...failure ? [{ text: `${title} could not be updated`, reason: failure }] : [],
      ...this.#lacksBase ? [{ text: `${title} is waiting for a backup to start from` }] : [],
      ...this.#intervalMs() > ARCHIVE_INTERVAL_MS ? [{ text: slowed }] : [],
    ];
    const lagMs = now - this.#advancedAt;
    return { ...known, faults, notice: notices[0], lagMs, isUnchecked: !this.#hasAdvanced };
  }

  #staleFault(title: string, now: Millis): BackupFault | undefined {
    const lagMs = now - this.#advancedAt;
    if (lagMs < this.#intervalMs() + STALE_ARCHIVE_MS) return undefined;
    const text = `${title} has not advanced for ${formatAge(lagMs)}`;
    const reason = this.#outcome.failure ?? "an upload or a deletion is still running";
    return { kind: "archive-stale", text, reason };
  }

  #gapFault(title: string, wallTime: number): BackupFault | undefined {
    const kind = "archive-gap";
    const before = this.#chains.slice(0, -1).findLast(({ bases }) => bases.length > 0);
    if (before === undefined) {
      // Each history starts without a base, which the first run normally supplies.
      if (!this.#lacksBase || this.#baseRequests < 2) return undefined;
      return { kind, text: `${title} has no backup to start from` };
    }
    const endedAt = this.#chains.at(-1)?.bases[0]?.time;
    if (endedAt !== undefined && wallTime - endedAt >= GAP_REPORTED_MS) return undefined;
    const end = endedAt === undefined ? "the next backup" : isoTime(endedAt);
    return { kind, text: `${title} has a gap from ${isoTime(before.time)} to ${end}` };
  }

  #isFrom({ history, copy }: Source): boolean {
    return history === this.#source?.history && copy === this.#source.copy;
  }

  #intervalMs(): Millis {
    return this.redundant < SLOWING_SNAPSHOTS ? ARCHIVE_INTERVAL_MS : SLOW_ARCHIVE_INTERVAL_MS;
  }
}
