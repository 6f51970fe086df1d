import { posix } from "node:path";
import {
  type EntryOperations,
  type FileSystem,
  type FileTree,
  type Millis,
  type Processes,
  shellQuoted,
  sleep,
} from "../../../base/core/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import { isAppName } from "../config/mod.ts";
import type { KeptCause } from "../protocol/mod.ts";
import { FINGERPRINT_ENTRIES, MARKER_BYTES, OWNER_SAMPLES } from "./limits.ts";
import { LISTED_COPIES, VOLUME_CALL_MS } from "../limits.ts";
import { markerText, parseMarker } from "./marker_file.ts";
import type { PreviousPlace, VolumePlace } from "../volume_inventory.ts";
import { hasOnlyMountPoints } from "./mount_points.ts";
import { nextPreviousId, previousAmong, previousOf } from "./previous.ts";
import type { Marker } from "./rules.ts";
import { SourceGuard } from "./source_guard.ts";
import type { ToolSetting } from "./tools.ts";

const MARKER = ".muster-volume";
const SEEDED = `${MARKER}.seeded`;
const SETUP = `${MARKER}.setup`;
const POSITION = ".muster-position";
const ROUND_NUMBER = ".standby-sent";

/** The scratch directory of a fetch. It is beside the volume's files: a rename needs one mount. */
export const FETCHED: string = `${MARKER}.fetched`;
/** In the place of a volume's name: the directory of a standby's round. */
export const STORED_ROUND = ".standby-in";
/** Likewise, the directory in which a holder runs the tools of rounds. */
export const STAGED_ROUND = ".standby-out";
const CRASHED = `${STAGED_ROUND}/crashed`;

/** Whether an error shows that the disk itself has failed, or is read-only after a failure. */
export function isBrokenDisk(error: unknown): boolean {
  const { code } = (error ?? {}) as { code?: unknown };
  return code === "EROFS" || code === "EIO";
}

/** A directory that exists. */
export interface Found {
  /** Its marker, if it has a valid one. */
  readonly marker?: Marker | undefined;
  /** Where a `source` really is, on a node with `--isolate`. */
  readonly realPath?: string | undefined;
}

/** A temporary directory. */
export interface Scratch extends AsyncDisposable {
  /** Its absolute path. */
  readonly path: string;
}

/**
 * The directories of volumes on a member:
 *
 *     volumes/APP/NAME/data/           the files
 *     volumes/APP/NAME/.muster-volume  the marker, beside them so that they start empty
 *     volumes/APP/NAME/.muster-volume.seeded  exists once no image may fill them
 *     volumes/APP/NAME/.muster-volume.setup   exists until a first start on them has succeeded
 *     volumes/APP/NAME/.muster-volume.fetched/  during a fetch, the files that are arriving
 *     volumes/APP/NAME.restored/       likewise, a copy from a backup that is not in use yet
 *     volumes/APP/NAME.previous-TIME/  likewise, a copy that a restore or move has set aside
 *     volumes/APP/NAME/copies/         during a backup, consistent copies of some of the files
 *     volumes/APP/.standby-in/         on a standby, its round
 *     volumes/APP/.standby-out/        on a holder, where the tools of rounds run
 *     volumes/APP/.standby-out/crashed exists from a crash of that member until its next round
 *     volumes/APP/.standby-sent        the number of the last round that it began to send
 *     volumes/.muster-tmp/             copies that are arriving, or being deleted
 *     SOURCE/.muster-volume            a mount's marker, which is absent while it is not mounted
 */
export class VolumeDisk {
  /** The file operations. */
  readonly files: FileSystem;
  readonly #ports: NodeContext["ports"];
  readonly #root: string;
  readonly #sources: SourceGuard;
  readonly #enableImageUsers: (() => Promise<void>) | undefined;
  /** One read at a time for each mount, since a hung one holds a thread. */
  readonly #reading = new Map<string, Promise<Found | undefined>>();
  #removals: Promise<unknown> = Promise.resolve();

  /**
   * Creates nothing until a volume is used.
   *
   * @param enableImageUsers does the work of `admit` for a volume with an image's users.
   */
  constructor(
    ports: NodeContext["ports"],
    files: FileSystem,
    data: string,
    enableImageUsers?: () => Promise<void>,
  ) {
    this.#enableImageUsers = enableImageUsers;
    this.files = files;
    this.#ports = ports;
    this.#root = `${data}/volumes`;
    this.#sources = new SourceGuard(files, data);
  }

  /** The file operations for a directory that programs can write, if one is given. */
  filesIn(directory: string | undefined): EntryOperations {
    return directory === undefined ? this.files : this.files.confinedTo?.(directory) ?? this.files;
  }

  /**
   * Call it before any file of a volume is stored. For one with an image's users, it records that
   * format in the data directory.
   *
   * @throws {ClusterError} `NOT_SUPPORTED` if this member lacks the pool of user ids for it.
   */
  async admit(marker: Pick<Marker, "hasImageUsers"> | undefined): Promise<void> {
    if (marker?.hasImageUsers) await this.#enableImageUsers?.();
  }

  /** A copy's files for a walk, with at least its `2 * FINGERPRINT_ENTRIES` shallowest entries. */
  async treeOf(place: VolumePlace): Promise<FileTree> {
    const directory = this.directoryOf(place);
    if (!await this.hasImageUsers(place) || !this.files.info(directory)) return this.files;
    const confined = this.files.confinedTo?.(directory);
    return await confined?.snapshot(2 * FINGERPRINT_ENTRIES) ?? this.files;
  }

  /** Why isolated programs must not get a directory: see `SourceGuard.claim`. */
  claim({ source }: VolumePlace, { realPath }: Found, release?: string): string | undefined {
    return source && realPath && this.#sources.claim(source, realPath, release);
  }

  /** Where a volume's files are. */
  directoryOf(place: VolumePlace): string {
    return place.source ?? `${this.homeOf(place)}/data`;
  }

  /** The volumes that may have a directory in the data directory, with this `suffix`. */
  async list(suffix = "", only?: string): Promise<VolumePlace[]> {
    const places: VolumePlace[] = [];
    for (const app of await this.#apps(only)) {
      const listed = await this.files.list(`${this.#root}/${app}`).catch(() => []);
      const names = listed.filter((name) => name.endsWith(suffix))
        .map((name) => name.slice(0, name.length - suffix.length)).filter(isAppName);
      places.push(...names.slice(0, LISTED_COPIES - places.length).map((name) => ({ app, name })));
    }
    return places;
  }

  /** The previous copies of a volume, newest first. */
  async previous({ app, name }: VolumePlace): Promise<PreviousPlace[]> {
    const all = previousAmong(app, await this.files.list(`${this.#root}/${app}`));
    return all.filter((each) => each.name === name);
  }

  /** The previous copies of all volumes, also of those that have no other copy here. */
  async listPrevious(only?: string): Promise<PreviousPlace[]> {
    const places: PreviousPlace[] = [];
    for (const app of await this.#apps(only)) {
      const listed = await this.files.list(`${this.#root}/${app}`).catch(() => []);
      const found = previousAmong(app, listed).filter(({ name }) => isAppName(name));
      places.push(...found.slice(0, LISTED_COPIES - places.length));
    }
    return places;
  }

  async #apps(only: string | undefined): Promise<string[]> {
    return (only === undefined ? await this.files.list(this.#root) : [only]).filter(isAppName);
  }

  /** Looks for a volume's directory. It throws if that cannot be told. */
  async find(place: VolumePlace, waitMs: Millis = VOLUME_CALL_MS): Promise<Found | undefined> {
    const { source } = place;
    if (source === undefined) {
      const isThere = this.files.info(this.directoryOf(place))?.kind === "directory";
      return isThere ? { marker: await this.#readMarker(place) } : undefined;
    }
    const answered = new AbortController();
    const earlier = this.#reading.get(source);
    const reading = earlier ?? this.#findMount(place, source);
    this.#reading.set(source, reading);
    const done = () => answered.abort();
    reading.finally(() => earlier ?? this.#reading.delete(source)).then(done, done);
    await sleep(this.#ports.clock, waitMs, answered.signal);
    if (answered.signal.aborted) return await reading;
    throw new Error(`${source} does not answer`);
  }

  /** Uses no synchronous call, which a hung mount would stop the node in. */
  async #findMount(place: VolumePlace, source: string): Promise<Found | undefined> {
    const marker = await this.#readMarker(place);
    const isThere = marker !== undefined ||
      (await this.files.list(posix.dirname(source))).includes(posix.basename(source));
    if (!isThere || (marker === undefined && await this.#isFile(source))) return undefined;
    return { marker, realPath: await this.files.confinedTo?.(source).realPath() };
  }

  /** A directory that is not empty needs no synchronous call. */
  async #isFile(path: string): Promise<boolean> {
    if ((await this.files.list(path)).length > 0) return false;
    return ["file", "other"].includes(this.files.info(path)?.kind ?? "");
  }

  async #readMarker(place: VolumePlace): Promise<Marker | undefined> {
    const buffer = new Uint8Array(MARKER_BYTES);
    const files = this.filesIn(place.source);
    const bytes = await files.readAt(`${this.homeOf(place)}/${MARKER}`, 0, buffer);
    const marker = parseMarker(new TextDecoder().decode(buffer.subarray(0, bytes)));
    // A `source` has no kind of owners, whatever a program has written there.
    return place.source !== undefined && marker?.hasImageUsers ? undefined : marker;
  }

  /** Reads the replication position that a program with `tcp.primary` writes into its copy. */
  async positionOf(place: VolumePlace): Promise<string | undefined> {
    const directory = this.directoryOf(place);
    const path = `${directory}/${POSITION}`;
    if (place.source !== undefined || this.files.info(path)?.kind !== "file") return undefined;
    const buffer = new Uint8Array(MARKER_BYTES);
    const bytes = await this.filesIn(directory).readAt(path, 0, buffer);
    return /^[ -~]+/.exec(new TextDecoder().decode(buffer.subarray(0, bytes)))?.[0];
  }

  /** Whether a copy in the data directory has top-level files that only another user may write. */
  async hasForeignFiles(place: VolumePlace): Promise<boolean> {
    const user = this.#user;
    // Root has no privileges in a sandbox.
    if (place.source !== undefined || (user === 0 && !this.files.confinedTo)) return false;
    const directory = this.directoryOf(place);
    return [".", ...await this.files.list(directory)].slice(0, OWNER_SAMPLES).some((name) => {
      const info = this.files.info(`${directory}/${name}`);
      return info !== undefined && info.owner !== user && (info.mode & 0o002) === 0;
    });
  }

  /** How to give a volume's files to the node's user, and leave the owners in other volumes. */
  async ownerAdvice(place: VolumePlace): Promise<string> {
    const user = this.#user;
    if (place.source !== undefined) return `let the user with id ${user} write ${place.source}`;
    if (await this.hasImageUsers(place).catch(() => false)) {
      return "its files need ids from this host's pool: see docs/reference/volumes.md#file-owners";
    }
    const home = this.homeOf(place);
    const parents = [this.#root, posix.dirname(home)].map(shellQuoted).join(" ");
    return `as root, run chown ${user} ${parents}; chown -R ${user} ${shellQuoted(home)}`;
  }

  /** The node's user id, from a directory that it has made: asking needs another permission. */
  get #user(): number | undefined {
    return this.files.info(`${posix.dirname(this.#root)}/apps/.tmp`)?.owner;
  }

  /** Whether a copy's files have their own owners, so that tools need the pool of user ids. */
  async hasImageUsers(place: VolumePlace): Promise<boolean> {
    return place.source === undefined && (await this.#readMarker(place))?.hasImageUsers === true;
  }

  /** Where a tool works on a copy's files. */
  async toolSetting(
    place: VolumePlace,
    processes: Processes,
    signal: AbortSignal,
  ): Promise<ToolSetting> {
    const isIsolated = this.files.confinedTo !== undefined;
    const hasImageUsers = await this.hasImageUsers(place);
    return { processes, isIsolated, hasImageUsers, directory: this.directoryOf(place), signal };
  }

  /**
   * Replaces the marker of an existing directory, atomically and durably. `hasImageUsers` describes
   * the files, so it is taken from `marker` only if the directory has no marker yet.
   */
  async mark(place: VolumePlace, marker: Marker): Promise<void> {
    const earlier = place.source === undefined ? await this.#readMarker(place) : undefined;
    const next = { ...earlier ?? marker, id: marker.id, epoch: marker.epoch };
    await this.#writeMarker(this.filesIn(place.source), this.homeOf(place), next);
  }

  /** Removes a marker whose directory is gone, so that it cannot vouch for a new, empty one. */
  async unmarkIfLost(place: VolumePlace): Promise<void> {
    const marker = `${this.homeOf(place)}/${MARKER}`;
    if (!this.files.info(marker) || this.files.info(this.directoryOf(place))) return;
    await this.files.remove(marker);
    await this.files.syncDirectory(this.homeOf(place));
  }

  #writeMarker(files: EntryOperations, home: string, marker: Marker): Promise<void> {
    return this.#replaceFile(files, `${home}/${MARKER}`, markerText(marker));
  }

  async #replaceFile(files: EntryOperations, path: string, text: string): Promise<void> {
    const unfinished = `${path}.new`;
    await files.remove(unfinished);
    await files.create(unfinished, 0o644, [new TextEncoder().encode(text)]);
    await files.rename(unfinished, path);
    await files.syncDirectory(posix.dirname(path));
  }

  /** Creates a copy, which appears only once `fill` has made its files durable. */
  async create(
    place: VolumePlace,
    marker?: Marker,
    fill?: (directory: string) => Promise<void>,
  ): Promise<void> {
    const { files } = this;
    await this.admit(marker);
    const home = this.homeOf(place);
    const unfinished = await this.#temporary();
    try {
      await this.#ensure(`${unfinished}/data`, 0o755);
      await fill?.(`${unfinished}/data`);
      if (fill === undefined) await files.create(`${unfinished}/${SETUP}`, 0o644, []);
      if (marker !== undefined) await this.#writeMarker(files, unfinished, marker);
      await this.#ensure(posix.dirname(home));
      // The rename fails if anything else is left there, so it never replaces files.
      const left = await files.list(home);
      if (left.every((name) => [MARKER, SEEDED, SETUP].includes(name))) {
        for (const name of left) await files.remove(`${home}/${name}`);
      }
      await files.rename(unfinished, home);
      await files.syncDirectory(posix.dirname(home));
    } finally {
      await files.remove(unfinished);
    }
  }

  /**
   * Replaces an empty copy's directory with a `scratch` one. A single rename means that nothing
   * sees half of the files, and that the kernel refuses if a program has written any meanwhile.
   */
  async replaceIfEmpty(place: VolumePlace, directory: string): Promise<void> {
    try {
      await this.files.rename(directory, this.directoryOf(place));
    } catch (error) {
      if (await this.isEmpty(place)) throw error;
    }
  }

  /** Whether it is too late for an image to fill a copy. */
  isSeeded(place: VolumePlace): boolean {
    return this.files.info(`${this.homeOf(place)}/${SEEDED}`) !== undefined;
  }

  /** Records durably that no image may fill this copy any more. */
  async markSeeded(place: VolumePlace): Promise<void> {
    if (this.isSeeded(place)) return;
    // The seeded files are synced first, or a power failure could keep the mark and lose the files.
    await this.files.syncDirectory(this.homeOf(place));
    await this.files.create(`${this.homeOf(place)}/${SEEDED}`, 0o644, []);
    await this.files.syncDirectory(this.homeOf(place));
  }

  /**
   * Reads a copy's setup file: see `first_start.ts`. The result is empty until a fingerprint is
   * recorded, and `undefined` once the setup has succeeded.
   */
  async readSetup(place: VolumePlace): Promise<string | undefined> {
    const path = `${this.homeOf(place)}/${SETUP}`;
    if (this.files.info(path) === undefined) return undefined;
    const buffer = new Uint8Array(MARKER_BYTES);
    return new TextDecoder().decode(buffer.subarray(0, await this.files.readAt(path, 0, buffer)));
  }

  /** Replaces the fingerprint in a copy's setup file durably. */
  writeSetup(place: VolumePlace, fingerprint: string): Promise<void> {
    return this.#replaceFile(this.files, `${this.homeOf(place)}/${SETUP}`, fingerprint);
  }

  /** Records durably that a copy needs no first setup. */
  async endSetup(place: VolumePlace): Promise<void> {
    const path = `${this.homeOf(place)}/${SETUP}`;
    if (this.files.info(path) === undefined) return;
    await this.files.remove(path);
    await this.files.syncDirectory(this.homeOf(place));
  }

  /** Whether a copy has no files, apart from mount points. */
  async isEmpty(place: VolumePlace): Promise<boolean> {
    return await hasOnlyMountPoints(await this.treeOf(place), this.directoryOf(place));
  }

  /** Deletes a copy in the data directory: at once by its name, and its files in the background. */
  async delete({ app, name }: VolumePlace): Promise<void> {
    if (this.files.info(this.homeOf({ app, name })) === undefined) return;
    const doomed = await this.#temporary();
    await this.files.rename(this.homeOf({ app, name }), doomed);
    await this.files.syncDirectory(`${this.#root}/${app}`);
    this.#removeLater(doomed);
  }

  /** Frees the name of `copy`, and keeps its files as the newest previous copy of a volume. */
  async setAside(volume: VolumePlace, copy: VolumePlace = volume): Promise<void> {
    const names = await this.files.list(this.homeOf(copy));
    // An operator may have given the directory `data` another name.
    const hasFiles = names.some((name) => name !== "copies" && !name.startsWith(MARKER));
    if (!hasFiles) return await this.delete(copy);
    await this.rename(copy, await this.nextPrevious(volume));
  }

  /** The place for a volume's next previous copy. */
  async nextPrevious(volume: VolumePlace, cause?: KeptCause): Promise<VolumePlace> {
    const [newest] = await this.previous(volume);
    const time = nextPreviousId(this.#ports.clock.wallTime(), newest?.id);
    return previousOf({ ...volume, id: cause === undefined ? time : `${time}-${cause}` });
  }

  /**
   * Creates a copy from files that may exist nowhere else. Unlike in `create`, they never pass
   * through the temporary directory, which a restart empties.
   */
  async moveIn(
    place: VolumePlace,
    marker: Marker,
    rename: (to: string) => Promise<void>,
  ): Promise<void> {
    await this.admit(marker);
    await this.#ensure(this.homeOf(place));
    await this.#writeMarker(this.files, this.homeOf(place), marker);
    await rename(this.directoryOf(place));
  }

  /** Likewise for a new previous copy. If it fails, a retry finds no copy without files. */
  async moveInPrevious(...[place, ...rest]: Parameters<VolumeDisk["moveIn"]>): Promise<void> {
    await this.moveIn(place, ...rest).catch(async (error) => {
      if (await this.find(place) === undefined) await this.delete(place);
      throw error;
    });
  }

  /** Creates the directory of an application's volumes, if it is missing. */
  ensureApp(app: string): Promise<void> {
    return this.#ensure(`${this.#root}/${app}`);
  }

  /** The applications that have a stored or staged round here. */
  async appsWithRounds(): Promise<string[]> {
    return (await this.files.list(this.#root)).filter(isAppName).filter((app) =>
      [STORED_ROUND, STAGED_ROUND].some((name) => this.files.info(this.homeOf({ app, name })))
    );
  }

  /** Makes all that an application has written to its volumes in the data directory durable. */
  flush(app: string): Promise<void> {
    return this.files.flush(`${this.#root}/${app}`, { isWhole: true });
  }

  /** The number of the last round that this member began to send; 0 before the first. */
  async lastRoundSent(app: string): Promise<number> {
    const buffer = new Uint8Array(MARKER_BYTES);
    const bytes = await this.files.readAt(`${this.#root}/${app}/${ROUND_NUMBER}`, 0, buffer);
    return parseInt(new TextDecoder().decode(buffer.subarray(0, bytes))) || 0;
  }

  /** Sets `lastRoundSent` durably, also on a full disk, from which a drain is the way out. */
  recordRoundSent(app: string, number: number): Promise<void> {
    return this.#replaceWithReserve(`${this.#root}/${app}/${ROUND_NUMBER}`, `${number}\n`);
  }

  /** Whether this member has crashed since its last round, in whichever run of the node. */
  hasCrashed(app: string): boolean {
    return this.files.info(`${this.#root}/${app}/${CRASHED}`) !== undefined;
  }

  /** Sets `hasCrashed` durably, or clears it. Setting it fails unless this member sends rounds. */
  recordCrash(app: string, hasCrashed: boolean): Promise<void> {
    const path = `${this.#root}/${app}/${CRASHED}`;
    return hasCrashed ? this.#replaceWithReserve(path, "") : this.files.remove(path);
  }

  #replaceWithReserve(path: string, text: string): Promise<void> {
    const files = this.files.withReserve?.(posix.dirname(this.#root)) ?? this.files;
    return this.#replaceFile(files, path, text);
  }

  /** Gives a copy in the data directory another name. It fails if a copy has that name. */
  async rename(from: VolumePlace, to: VolumePlace): Promise<void> {
    await this.files.rename(this.homeOf(from), this.homeOf(to));
    await this.files.syncDirectory(`${this.#root}/${to.app}`);
  }

  /** An empty directory on the volumes' disk, until it is disposed of. */
  scratch(): Promise<Scratch>;
  /** Likewise, `copies` or {@linkcode FETCHED} beside a volume's files. */
  scratch(place: VolumePlace, name?: string): Promise<Scratch>;
  async scratch(place?: VolumePlace, name = "copies"): Promise<Scratch> {
    return await this.#scratchAt(place ? `${this.homeOf(place)}/${name}` : await this.#temporary());
  }

  /** Likewise, for small files on the node's own disk, since the volumes' may be read-only. */
  scratchOutside(): Promise<Scratch> {
    return this.#scratchAt(`${posix.dirname(this.#root)}/apps/.tmp/${this.#ports.ids.next()}`);
  }

  async #scratchAt(path: string): Promise<Scratch> {
    await this.files.remove(path);
    await this.files.createDirectory(path, 0o700);
    return { path, [Symbol.asyncDispose]: () => this.files.remove(path).catch(() => {}) };
  }

  /** Starts to delete what an earlier process has left unfinished. */
  async cleanUp(): Promise<void> {
    // No further backup or fetch may come, which would clear its scratch directory.
    for (const place of await this.list().catch(() => [])) {
      for (const name of ["copies", FETCHED]) {
        await this.#abandon(`${this.homeOf(place)}/${name}`).catch(() => {});
      }
    }
    const temporaries = `${this.#root}/.muster-tmp`;
    for (const name of await this.files.list(temporaries).catch(() => [])) {
      this.#removeLater(`${temporaries}/${name}`);
    }
  }

  /** Waits for the deletions in progress. */
  async stop(): Promise<void> {
    await this.#removals;
  }

  async #abandon(path: string): Promise<void> {
    if (this.files.info(path) !== undefined) await this.files.rename(path, await this.#temporary());
  }

  /** The next start tries again if it fails. */
  #removeLater(path: string): void {
    this.#removals = this.#removals.then(() => this.files.remove(path)).catch(() => {});
  }

  /** The directory with a copy's marker. */
  homeOf({ app, name, source }: VolumePlace): string {
    return source ?? `${this.#root}/${app}/${name}`;
  }

  async #temporary(): Promise<string> {
    await this.#ensure(`${this.#root}/.muster-tmp`);
    return `${this.#root}/.muster-tmp/${this.#ports.ids.next()}`;
  }

  async #ensure(directory: string, mode = 0o700): Promise<void> {
    if (this.files.info(directory) !== undefined) return;
    await this.#ensure(posix.dirname(directory));
    await this.files.createDirectory(directory, mode).catch((error) => {
      // Another volume may have needed it at the same time.
      if (this.files.info(directory) === undefined) throw error;
    });
    await this.files.syncDirectory(posix.dirname(directory));
  }
}
