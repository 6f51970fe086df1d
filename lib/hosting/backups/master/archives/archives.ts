/**
 * Stores each volume's *archive* in the backup repository, on a schedule. An archive is a directory
 * of log files, such as PostgreSQL's WAL, from which the volume can be recovered to a point in
 * time. Replaying it needs a *base*: a backup of the volume, which a backup *run* stores.
 */
import { flushCommandOf } from "../../../apps/config/mod.ts";
import { type Clock, type Millis, Semaphore, sleep } from "../../../../base/core/mod.ts";
import {
  ARCHIVE_BATCH_MS,
  FLUSH_WAIT_MS,
  REDUNDANT_SNAPSHOTS,
  REPOSITORY_LOCK_MS,
} from "../../limits.ts";
import type { SavedArchive } from "../../jobs.ts";
import {
  ARCHIVE_TAG,
  type Listing,
  reasonOf,
  type Restic,
  tagsOf,
  volumePart,
} from "../../repository/mod.ts";
import { type ArchiveState, type RecordedVolume, volumesOf } from "../../status.ts";
import { type BackupsDependencies, Session, storedRepository, wallTime } from "../session.ts";
import type { Archiving } from "../archiving.ts";
import { DeletionGate } from "../deletion_gate.ts";
import { historiesOf, historyFields, isCurrentHistory } from "./histories.ts";
import { ArchiveTracker, type Outcome, type Source } from "./tracker.ts";

/**
 * The state of one volume's archive. The entry is replaced when the repository or its credentials
 * change.
 */
interface Entry {
  recorded: RecordedVolume;
  readonly tracker: ArchiveTracker;
  readonly removed: AbortController;
  readonly turn: Semaphore;
  /** The attempts that are running or waiting for their turn. */
  attempts: number;
}

/** One master's work on archives. Each volume has its own schedule, so none delays another. */
export class Archives implements Archiving {
  readonly gate: DeletionGate = new DeletionGate();
  readonly #dependencies: BackupsDependencies;
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  readonly #running = new Set<Promise<unknown>>();
  #nextCleanupAt: Millis = -Infinity;
  /** When deletions began to find the repository locked; `undefined` if the last one did not. */
  #lockedSince: Millis | undefined;

  constructor(dependencies: Omit<BackupsDependencies, "archives">) {
    this.#dependencies = { ...dependencies, archives: this };
    this.#clock = dependencies.node.ports.clock;
  }

  /** The state of each volume's archive, for the backup status. */
  get states(): ArchiveState[] {
    return this.#updateEntries().map(({ recorded: { app, name }, tracker }) =>
      tracker.state(app, name, this.#clock.now(), wallTime(this.#dependencies))
    );
  }

  get isLockExpected(): boolean {
    if (this.#entries.size === 0 || this.#lockedSince === undefined) return false;
    return this.#clock.now() - this.#lockedSince < REPOSITORY_LOCK_MS;
  }

  noteDeletion({ wasLocked }: { wasLocked: boolean }): void {
    this.#lockedSince = wasLocked ? this.#lockedSince ?? this.#clock.now() : undefined;
  }

  /** Starts to store the archives that are due. */
  tick(): void {
    for (const entry of this.#updateEntries()) {
      const isDue = entry.tracker.isDue(this.#sourceOf(entry), this.#clock.now());
      if (isDue && entry.attempts === 0) void this.#enqueue(entry);
    }
  }

  async flush(app: string, volume: string, signal: AbortSignal): Promise<string | undefined> {
    const entry = this.#updateEntries()
      .find(({ recorded }) => recorded.app === app && recorded.name === volume);
    if (entry === undefined || this.#dependencies.hold.isHeld) return undefined;
    const ended = new AbortController();
    const attempt = this.#enqueue(entry).finally(() => ended.abort());
    await sleep(this.#clock, FLUSH_WAIT_MS, signal, ended.signal);
    signal.throwIfAborted();
    return ended.signal.aborted ? (await attempt).failure : "it is still being stored";
  }

  async flushAll(signal: AbortSignal): Promise<void> {
    await Promise.all(this.states.map(({ app, volume }) => this.flush(app, volume, signal)));
  }

  async refresh(restic: Restic): Promise<void> {
    if (this.#entries.size === 0) return;
    const listing = await restic.listing().catch(() => undefined);
    if (listing === undefined) return;
    for (const entry of this.#entries.values()) this.#observe(entry, listing);
  }

  /** The task for the caller to start: a `run` for a missing base, or a `cleanup` of snapshots. */
  takeTask(): "run" | "cleanup" | undefined {
    const now = this.#clock.now();
    const trackers = [...this.#entries.values()].map(({ tracker }) => tracker);
    const lacking = trackers.filter((tracker) => tracker.needsBase(now));
    for (const tracker of lacking) tracker.requestBase(now);
    if (lacking.length > 0) return "run";
    const hasMany = trackers.some(({ redundant }) => redundant >= REDUNDANT_SNAPSHOTS);
    if (!hasMany || now < this.#nextCleanupAt) return undefined;
    this.#nextCleanupAt = now + ARCHIVE_BATCH_MS;
    return "cleanup";
  }

  /** Resolves once no attempt is left. */
  async settled(): Promise<void> {
    await Promise.all(this.#running);
  }

  /** Keeps one entry for each volume that has an `archive`, and returns the entries. */
  #updateEntries(): Entry[] {
    const { apps, table: { copy: { record: { settings } } } } = this.#dependencies;
    const volumes = settings === null ? [] : [...apps.records.values()].flatMap(volumesOf);
    const wanted = new Map(
      volumes.filter(({ options }) => options.archive !== undefined)
        .map((each) => [`${settings?.secret} ${each.app}/${each.name}`, each]),
    );
    for (const [key, { removed }] of this.#entries) {
      if (wanted.has(key)) continue;
      removed.abort(new Error("the volume or the repository has changed"));
      this.#entries.delete(key);
    }
    return [...wanted].map(([key, recorded]) => {
      const entry = this.#entries.get(key) ?? {
        recorded,
        tracker: new ArchiveTracker(this.#clock.now()),
        removed: new AbortController(),
        turn: new Semaphore(1),
        attempts: 0,
      };
      entry.recorded = recorded;
      this.#entries.set(key, entry);
      return entry;
    });
  }

  #sourceOf({ recorded: { volume } }: Entry): Source {
    const { holder, copies } = volume;
    const copy = copies?.placed.find(({ member }) => member.id === holder?.id);
    return {
      history: JSON.stringify(historyFields(volume)),
      copy: JSON.stringify([copy, copies?.hasBegun, this.#dependencies.hold.isHeld]),
    };
  }

  #enqueue(entry: Entry): Promise<Outcome> {
    entry.attempts++;
    const attempt = entry.turn.run(async () => {
      const outcome = await this.#attempt(entry).catch(failed);
      entry.tracker.end(outcome, this.#clock.now());
      entry.attempts--;
      this.#running.delete(attempt);
      return outcome;
    });
    this.#running.add(attempt);
    return attempt;
  }

  /** Stores the archive if that is allowed. Either way, lists the repository for the status. */
  async #attempt(entry: Entry): Promise<Outcome> {
    const dependencies = this.#dependencies;
    const signal = AbortSignal.any([dependencies.over, entry.removed.signal]);
    using _store = await this.gate.beginStore(signal);
    const { recorded, tracker } = entry;
    const kept = tracker.begin(this.#sourceOf(entry), this.#clock.now());
    const { access, isExposed } = await storedRepository(dependencies);
    // `kept` is the log position up to which the primary may delete its files. It is wrong if
    // `setup` has just replaced the repository, so update the entries, which then aborts `signal`.
    this.#updateEntries();
    signal.throwIfAborted();
    const session = await Session.open(dependencies, { signal, tell: () => {} }, access);
    // Nothing is stored while the cluster is held (paused after a restore), or with credentials
    // that may have been stolen.
    const mayStore = !dependencies.hold.isHeld && !isExposed;
    const { snapshot, ...outcome }: SavedArchive & Outcome = mayStore
      ? await saveArchive(session, recorded, kept).catch(failed)
      : {};
    let listing: Listing;
    try {
      listing = await session.restic.listing();
    } catch (error) {
      return { ...failed(error), ...outcome };
    }
    this.#observe(entry, listing);
    return snapshot === undefined ? outcome : confirm(snapshot, listing);
  }

  #observe({ recorded: { app, name, volume }, tracker }: Entry, listing: Listing): void {
    const histories = historiesOf(this.#dependencies, listing, app, name);
    const current = histories.find((each) => isCurrentHistory(this.#dependencies, each, volume));
    tracker.observe(histories, current);
  }
}

/** Has the primary's member flush and store the archive. */
async function saveArchive(
  session: Session,
  { app, name, volume, options: { archive } }: RecordedVolume,
  kept: string | undefined,
): Promise<SavedArchive> {
  const { dependencies, voters } = session;
  const { holder, movingTo, copies } = volume;
  if (movingTo && !movingTo.isPreparing) throw new Error(`it is being moved to ${movingTo.name}`);
  if (!archive || !copies?.hasBegun) throw new Error("it has no primary yet");
  const host = voters.find(({ id }) => id === holder?.id);
  if (host === undefined) throw new Error(`it is on ${holder?.name}, which is down or gone`);
  const fields = {
    cluster: dependencies.cluster,
    part: volumePart(app, name),
    ...historyFields(volume),
    stored: wallTime(dependencies),
  };
  const job = {
    op: "save-archive" as const,
    app,
    name,
    volume,
    path: archive.path,
    command: flushCommandOf(archive),
    tags: [ARCHIVE_TAG, ...tagsOf(fields)],
    ...kept && { kept },
  };
  return await session.whenUnlocked(() => session.ask(host, job), 0);
}

/** Checks that the master's own listing of the repository has the snapshot that a member stored. */
function confirm(snapshot: string, { archives }: Listing): Outcome {
  const stored = archives.find(({ id }) => id.startsWith(snapshot));
  if (stored === undefined) {
    return { failure: "its member has stored it in another repository at that address" };
  }
  if (stored.spans.some(({ time }) => time > 0)) return { stored };
  return { stored, failure: "its flush command knows no time that it can recover to" };
}

function failed(error: unknown): Outcome {
  return { failure: reasonOf(error) };
}
