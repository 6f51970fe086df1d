/**
 * Reads volumes while programs use them, for a *round*: one copy of them, sent from their *holder*
 * to a standby. Changing files are *staged* (copied locally) while the programs are paused.
 */
import { formatMebibytes, messageOf, type Millis } from "../../../../base/core/mod.ts";
import {
  COARSE_CTIME_TICK_MS,
  CTIME_TICK_MS,
  REHEARSAL_PERCENT,
  REWRITE_QUIET_MS,
  ROUND_PATH_BYTES,
} from "./limits.ts";
import {
  type Entry,
  entryParser,
  isCurrent,
  isSameVersion,
  listCommand,
  type Listing,
  quotePath,
  typeOf,
  visit,
} from "./listing.ts";
import { type Changes, findChanges, type Plan, planUpdate } from "./plan.ts";
import type { FencedOrder } from "./round.ts";
import { encodeRecords, failure, type Outcome, type Sandbox, type Shell } from "./shell.ts";
import { CLEAR_STAGE, COMPARE_WITH_STAGE, LIVE, Stage } from "./stage.ts";

/** Syncs the paths in its input. One that has vanished since is no error. */
const SYNC_PATHS = `cd ${LIVE} && ! xargs -0r sync -- 2>&1 | grep '^sync: error syncing' >&2`;
const SYNC_PURPOSE = "sync the holder's files";

/** A listing of the volumes, and how it differs from the standby's copy. */
export interface Scan extends Changes {
  readonly entries: Listing;
  /** When it began, in Unix milliseconds. */
  readonly capturedAt: number;
  readonly capturedAtMonotonic: Millis;
  readonly durationMs: Millis;
  /** `find` fails if an entry vanishes under it. The listing may then be incomplete. */
  readonly outcome: Outcome;
}

/** The volumes during one round. */
export class LiveVolumes {
  /** The longest pause so far. */
  pausedMs = 0;
  readonly #sandbox: Sandbox;
  readonly #shell: Shell;
  readonly #order: FencedOrder;

  constructor(sandbox: Sandbox, shell: Shell, order: FencedOrder) {
    this.#sandbox = sandbox;
    this.#shell = shell;
    this.#order = order;
  }

  /**
   * Lists the volumes. An entry is *settled* if its next write is certain to change its ctime. It
   * is not if it has just changed, or is memory-mapped: only the first write to a mapped page sets
   * the ctime. A mapping that is made later still has that first write ahead of it.
   */
  async scan(copy: Listing): Promise<Scan> {
    const { clock } = this.#sandbox.ports;
    const capturedAt = Math.floor(clock.wallTime());
    const capturedAtMonotonic = clock.now();
    const [{ entries, outcome }, mapped] = await Promise.all([
      this.#list(copy),
      this.#order.fence.mappedInodes(),
    ]);
    const { isEmpty } = this.#order.fence;
    const endedAt = clock.wallTime();
    await visit(entries.values(), (entry) => {
      const { changedAt, version } = entry;
      const tickMs = changedAt % 1_000 === 0 ? COARSE_CTIME_TICK_MS : CTIME_TICK_MS;
      const isRewritten = changedAt > capturedAt - REWRITE_QUIET_MS && typeOf(entry) === "f" &&
        copy.has(entry.path) && !isCurrent(copy.get(entry.path), entry);
      const quietMs = isRewritten && !isEmpty ? REWRITE_QUIET_MS : tickMs;
      const isRecent = changedAt > capturedAt - quietMs && changedAt < endedAt + tickMs;
      const isMapped = mapped.size > 0 &&
        mapped.has(version.slice(version.indexOf(" ") + 1, version.lastIndexOf(" ")));
      if (isRecent || isMapped) entries.set(entry.path, { ...entry, isSettled: false });
    });
    return {
      entries,
      outcome,
      capturedAt,
      capturedAtMonotonic,
      durationMs: clock.now() - capturedAtMonotonic,
      ...await findChanges(entries, copy),
    };
  }

  /**
   * Whether the volumes still equal the last round. Files that are not settled, like the mapped
   * index of an idle SQLite database, are compared with the copies that were staged for it.
   */
  async matchesRound({ outcome, changed, removed }: Scan, round: Listing): Promise<boolean> {
    if (outcome.status !== 0 || removed.length > 0) return false;
    const isComparable = (entry: Entry) =>
      "fd".includes(typeOf(entry)) && isSameVersion(round.get(entry.path), entry);
    if (!changed.every(isComparable)) return false;
    const paths = changed.filter((entry) => typeOf(entry) === "f").map(({ path }) => path);
    if (paths.length === 0) return true;
    const { status } = await this.#shell.attempt(COMPARE_WITH_STAGE, {
      input: encodeRecords(paths),
    });
    return status === 0;
  }

  /** Deletes the staged files. */
  clearStage(): Promise<void> {
    return this.#shell.run("delete the holder's staged files", CLEAR_STAGE);
  }

  /** Waits for the writes in flight. A write sets the ctime first, so no scan would see its end. */
  async awaitWrites(): Promise<void> {
    if (!this.#order.fence.isEmpty) await this.#whilePaused(() => Promise.resolve());
  }

  /**
   * Makes the volumes durable. A round must not have writes that a power cut takes from the holder,
   * since the next round would then take them from the standby too.
   */
  syncAll(): Promise<void> {
    return this.#shell.run(SYNC_PURPOSE, `sync -f ${LIVE}/*`);
  }

  /** Like `syncAll`, but only for a plan's entries, to avoid syncing their staged copies too. */
  sync({ sent }: Plan): Promise<void> {
    const paths = sent.values().filter((entry) => "fd".includes(typeOf(entry)));
    const input = encodeRecords(paths.map(({ path }) => path));
    return this.#shell.run(SYNC_PURPOSE, SYNC_PATHS, { input });
  }

  /** Times the work of `capture` without a pause, and throws if it would not fit in one. */
  async rehearse(latest: Scan, expected: Plan): Promise<void> {
    const { clock } = this.#sandbox.ports;
    const { pauseMs } = this.#order;
    const limitMs = pauseMs * REHEARSAL_PERCENT / 100;
    await using stage = new Stage(this.#sandbox);
    await stage.prepare(expected);
    const expired = Promise.withResolvers<false>();
    const timer = clock.setTimer(limitMs, () => expired.resolve(false));
    const staged = Promise.all([this.#list(latest.entries), stage.copyLarge()])
      .then(() => stage.rehearseRest(expected)).then(() => true);
    const fits = await Promise.race([staged, expired.promise]).finally(() => timer.cancel());
    if (!fits) throw pauseTooShort(latest, pauseMs);
  }

  /** Pauses the programs, and stages what `copy` lacks. `latest` is the scan just before. */
  async capture(latest: Scan, copy: Listing): Promise<{ scan: Scan; plan: Plan }> {
    await using stage = new Stage(this.#sandbox);
    await stage.prepare(await planUpdate(latest.entries, latest));
    let scan = latest;
    const plan = await this.#whilePaused(async () => {
      [scan] = await Promise.all([this.scan(copy), stage.copyLarge()]);
      if (scan.outcome.status !== 0) throw failure("list the volumes", scan.outcome);
      const plan = await planUpdate(scan.entries, scan);
      await stage.copyRest(plan);
      return plan;
    });
    if (plan === undefined) throw pauseTooShort(scan, this.#order.pauseMs);
    return { scan, plan };
  }

  async #list(known: Listing): Promise<Pick<Scan, "entries" | "outcome">> {
    const entries: Listing = new Map();
    const parse = entryParser(known);
    const outcome = await this.#shell.attempt(listCommand(LIVE, this.#shell), {
      output(records) {
        for (const entry of records.map(parse)) {
          if (entry.path.length > ROUND_PATH_BYTES) throw pathTooLong(entry);
          // A socket is useless without its process.
          if ("fdlp".includes(typeOf(entry))) entries.set(entry.path, entry);
        }
      },
    });
    return { entries, outcome };
  }

  /** Returns `undefined` if the programs ran again before the work was done. */
  async #whilePaused<Value>(work: () => Promise<Value>): Promise<Value | undefined> {
    const { clock } = this.#sandbox.ports;
    const { fence, pauseMs } = this.#order;
    const startedAt = clock.now();
    const pause = await fence.pause(pauseMs).catch((cause) => {
      // An early failure has another cause than the limit.
      if (clock.now() - startedAt < pauseMs / 2) throw cause;
      throw new Error(`${messageOf(cause)}: raise "standby.pauseMs"`, { cause });
    });
    const expired = Promise.withResolvers<undefined>();
    const timer = clock.setTimer(pauseMs, () => expired.resolve(undefined));
    const result = Promise.race([work(), expired.promise]);
    await Promise.allSettled([result]);
    timer.cancel();
    const hasHeld = await pause.resume();
    this.pausedMs = Math.max(this.pausedMs, Math.ceil(clock.now() - startedAt));
    this.#sandbox.signal.throwIfAborted();
    return hasHeld ? await result : undefined;
  }
}

function pathTooLong({ path }: Entry): Error {
  const problem = `the path ${quotePath(path)} has over ${ROUND_PATH_BYTES} bytes`;
  return new Error(`${problem}: shorten or delete it`);
}

function pauseTooShort({ entries, changed }: Scan, pauseMs: number): Error {
  const files = changed.filter((entry) => typeOf(entry) === "f");
  let work = `check ${entries.size} files`;
  let remedy = 'raise "standby.pauseMs"';
  if (files.length > 0) {
    const { path, bytes } = files.reduce((one, other) => other.bytes > one.bytes ? other : one);
    const largest = `${quotePath(path)} (${formatMebibytes(bytes)})`;
    work += ` and copy ${files.length}, of which the largest is ${largest}`;
    remedy += ", or keep changing files smaller";
  }
  return new Error(`a pause of ${pauseMs} ms is too short to ${work}: ${remedy}`);
}
