/** Reads the holder's volumes while programs use them. */
import { messageOf, type Millis } from "../../../../base/core/mod.ts";
import { COARSE_CTIME_TICK_MS, CTIME_TICK_MS, ROUND_PATH_BYTES } from "./limits.ts";
import {
  type Entry,
  entryParser,
  isSameVersion,
  LIST,
  type Listing,
  mebibytes,
  quotePath,
  typeOf,
  visit,
} from "./listing.ts";
import { type Changes, findChanges, type Plan, planUpdate } from "./plan.ts";
import type { RoundOrder } from "./round.ts";
import { encodeRecords, failure, type Outcome, type Sandbox, type Shell } from "./shell.ts";

/** Where the holder's sandboxes have the volumes, read-only. */
export const LIVE = "/run/volumes";
/** The directory with the copies from the last pause. */
export const STAGE = "stage";

/** Copies the paths in its input. tar skips holes, and starts much faster than rsync. */
const COPY_TO_STAGE =
  `{ tar -C ${LIVE} -cSf - -b 128 --format=pax --no-recursion --null -T - || : >/tmp/failed; }` +
  ` | tar -C ${STAGE} -xpf - -b 128 --delay-directory-restore --warning=none && [ ! -e /tmp/failed ]`;
/** Compares the paths in its input with their copies. Status 255 stops xargs. */
const COMPARE_WITH_STAGE =
  `xargs -0 sh -c 'for path do cmp -s "${LIVE}/$path" "${STAGE}/$path" || exit 255; done' sh`;

/** A listing of the volumes, and how it differs from the standby's copy. */
export interface Scan extends Changes {
  readonly entries: Listing;
  /** When it began, in Unix milliseconds. */
  readonly capturedAt: number;
  readonly capturedAtMonotonic: Millis;
  /** `find` fails if an entry vanishes under it. The listing may then be incomplete. */
  readonly outcome: Outcome;
}

/** The volumes during one round. */
export class LiveVolumes {
  /** The longest pause so far. */
  pausedMs = 0;
  readonly #sandbox: Sandbox;
  readonly #shell: Shell;
  readonly #order: RoundOrder;

  constructor(sandbox: Sandbox, shell: Shell, order: RoundOrder) {
    this.#sandbox = sandbox;
    this.#shell = shell;
    this.#order = order;
  }

  /**
   * Lists the volumes. An entry is not settled if it changed within a tick of the scan, or is
   * mapped: only the first write to a mapped page sets the ctime. A mapping that is made later
   * still has that first write ahead of it.
   */
  async scan(copy: Listing): Promise<Scan> {
    const { clock } = this.#sandbox.ports;
    const capturedAt = Math.floor(clock.wallTime());
    const capturedAtMonotonic = clock.now();
    const [{ entries, outcome }, mapped] = await Promise.all([
      this.#list(copy),
      this.#order.fence.mappedInodes(),
    ]);
    const endedAt = clock.wallTime();
    await visit(entries.values(), (entry) => {
      const { changedAt, version } = entry;
      const tickMs = changedAt % 1_000 === 0 ? COARSE_CTIME_TICK_MS : CTIME_TICK_MS;
      const isRecent = changedAt > capturedAt - tickMs && changedAt < endedAt + tickMs;
      const isMapped = mapped.size > 0 &&
        mapped.has(version.slice(version.indexOf(" ") + 1, version.lastIndexOf(" ")));
      if (isRecent || isMapped) entries.set(entry.path, { ...entry, isSettled: false });
    });
    return {
      entries,
      outcome,
      capturedAt,
      capturedAtMonotonic,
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
    const command = `rm -rf ${STAGE} || { chmod -R u+rwX ${STAGE}; rm -rf ${STAGE}; }`;
    return this.#shell.run("delete the holder's staged files", command);
  }

  /** Waits for the writes in flight. A write sets the ctime first, so no scan would see its end. */
  async awaitWrites(): Promise<void> {
    if (!this.#order.fence.isEmpty) await this.#whilePaused(() => Promise.resolve());
  }

  /** Pauses the programs, and stages what `copy` lacks. `latest` is the scan just before. */
  async capture(latest: Scan, copy: Listing): Promise<{ scan: Scan; plan: Plan }> {
    this.#checkRoom(await planUpdate(latest.entries, latest));
    await this.#shell.run("stage files on the holder", `mkdir ${STAGE}`);
    let scan = latest;
    const plan = await this.#whilePaused(async () => {
      scan = await this.scan(copy);
      if (scan.outcome.status !== 0) throw failure("list the volumes", scan.outcome);
      const plan = await planUpdate(scan.entries, scan);
      this.#checkRoom(plan);
      await this.#shell.run("stage files on the holder", COPY_TO_STAGE, {
        input: encodeRecords(plan.sent.keys()),
      });
      return plan;
    });
    if (plan === undefined) throw pauseTooShort(scan, this.#order.pauseMs);
    return { scan, plan };
  }

  async #list(known: Listing): Promise<Pick<Scan, "entries" | "outcome">> {
    const entries: Listing = new Map();
    const parse = entryParser(known);
    const outcome = await this.#shell.attempt(`cd ${LIVE} && ${LIST}`, {
      output(records) {
        for (const entry of records.map(parse)) {
          if (entry.path.length > ROUND_PATH_BYTES) {
            throw new Error(
              `the path ${
                quotePath(entry.path)
              } has over ${ROUND_PATH_BYTES} bytes: shorten or delete it`,
            );
          }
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

  #checkRoom({ bytes, sent }: Plan): void {
    const { files, directory } = this.#sandbox;
    if (
      bytes <= (files.room(directory) ?? Infinity) &&
      sent.size <= (files.inodeRoom?.(directory) ?? Infinity)
    ) return;
    throw new Error(
      `the holder's disk is too full to stage ${
        mebibytes(bytes)
      } of changing files: free some space there`,
    );
  }
}

function pauseTooShort({ entries, changed }: Scan, pauseMs: number): Error {
  const files = changed.filter((entry) => typeOf(entry) === "f");
  let work = `check ${entries.size} files`;
  if (files.length > 0) {
    const { path, bytes } = files.reduce((one, other) => other.bytes > one.bytes ? other : one);
    work += ` and copy ${files.length}, of which the largest is ${quotePath(path)} (${
      mebibytes(bytes)
    })`;
  }
  return new Error(`a pause of ${pauseMs} ms is too short to ${work}: raise "standby.pauseMs"`);
}
