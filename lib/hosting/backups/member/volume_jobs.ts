import { posix } from "node:path";
import { type Accepting, runHook } from "../../apps/agent/mod.ts";
import type { backupCommandOf } from "../../apps/config/mod.ts";
import {
  diskUsage,
  isCopyOf,
  type Marker,
  runTool,
  stageRestored,
  syncFiles,
  type ToolSetting,
  type VolumeDisk,
} from "../../apps/volumes/mod.ts";
import { type ImageUser, messageOf } from "../../../base/core/mod.ts";
import { sizeToRestore } from "../../../base/migrations/backups/mod.ts";
import { MERGED_BYTES } from "../limits.ts";
import type { RepositoryAccess } from "../protocol/mod.ts";
import {
  type OnProgress,
  readSmallFile,
  reasonOf,
  Restic,
  type ResticHost,
  type Snapshot,
  spanText,
  taggedNumber,
} from "../repository/mod.ts";
import { BASE_FILE, parseBaseReport } from "./archive_reports.ts";
import { runConsistencyStep, type StepSetting } from "./consistency_step.ts";
import type { Job, Saved } from "../jobs.ts";
import { savedWith, undecodableNote } from "./notes.ts";
import { NO_PIPEFAIL, withPipefail } from "./pipefail.ts";
import { noSpaceMessage, type RoomGuard, withRoom } from "./room.ts";

/**
 * Gives all files to root. It skips those that root owns, since any `chown` clears setuid. No link
 * is an argument of `chown`, since that of uutils 0.8 would follow it despite `-h`.
 */
const CHOWN_TO_ROOT = `owners=$(find . -printf '%U:%G\\n')
for old in $(echo "$owners" | sort -u); do
  [ "$old" = 0:0 ] || chown -hR --from="$old" 0:0 .
done`;
/** The start of a line of a `backup` command's output that becomes a note of the run. */
const WARNING_PREFIX = "muster: warning: ";

type BackupCommand = NonNullable<ReturnType<typeof backupCommandOf>>;

/** One backup of a volume by its `backup` command, or one download. */
export class VolumeJobs {
  readonly #host: ResticHost;
  readonly #member: Accepting;
  readonly #disk: VolumeDisk;
  readonly #failed = new AbortController();
  readonly #guard: RoomGuard;
  readonly #signal: AbortSignal;
  readonly #restic: Restic;
  readonly #progress: OnProgress;
  /** Whether the files have their own owners, so that every tool runs in the pool of user ids. */
  #hasImageUsers = false;
  #snapshots: Snapshot[] | undefined;

  constructor(
    host: ResticHost,
    access: RepositoryAccess,
    member: Accepting,
    signal: AbortSignal,
    progress: OnProgress,
  ) {
    this.#host = host;
    this.#member = member;
    this.#disk = member.held.disk;
    this.#guard = { clock: host.clock, files: this.#disk.files, failed: this.#failed };
    this.#signal = AbortSignal.any([signal, this.#failed.signal]);
    this.#restic = new Restic(host, access, this.#signal);
    this.#progress = progress;
  }

  /** Stores the command's output as `data`, with `copies` beside it. */
  async save(job: Job<"save-volume">, command: BackupCommand): Promise<Saved> {
    const isCurrent = async () => isCopyOf(job.volume, (await this.#disk.find(job))?.marker);
    if (!await isCurrent()) throw new Error("it is missing: see muster volume list");
    await this.#usePoolFor(job.volume);
    const saved = await this.#saveOutput(job, command);
    if (await isCurrent()) return saved;
    throw new Error("it was moved or deleted meanwhile");
  }

  /**
   * Stores an overlay and its bulk again as one snapshot, which 0.8.0 can restore. If that fails,
   * the overlay stays: a backup that needs this release is better than none.
   */
  async saveMerged(
    { volume, tags }: Job<"save-moment">["volumes"][number],
    saved: Saved,
  ): Promise<Saved> {
    try {
      const bytes = taggedNumber(await this.#find(saved.snapshot), "bytes");
      if (bytes > MERGED_BYTES) throw new Error("it is too large to store in both formats");
      await this.#usePoolFor(volume);
      await using scratch = await this.#disk.scratch();
      await this.fetchFiles(saved.snapshot, bytes, scratch.path);
      const source = { ...this.#setting(scratch.path), paths: ["data", "copies/sparse.json"] };
      const merged = await this.#restic.backUp(source, [...tags, `bytes=${bytes}`], this.#progress);
      return { ...saved, snapshot: merged };
    } catch (error) {
      const note = `a restore needs Muster 0.9: ${reasonOf(error)}`;
      return { ...saved, ...savedWith(saved.snapshot, [note, saved.note]) };
    }
  }

  /** Fetches a snapshot into a new directory. The current copy is not touched. */
  async fetch(job: Job<"fetch-volume">): Promise<void> {
    const { app, name, snapshot, bytes, copy, hasImageUsers } = job;
    await this.#usePoolFor(job);
    await using scratch = await this.#disk.scratch();
    const data = await this.fetchFiles(snapshot, bytes, scratch.path);
    await syncFiles(this.#setting(scratch.path));
    await stageRestored(this.#disk, { app, name }, copy, data, hasImageUsers);
  }

  /** Fetches a snapshot into a scratch directory, and returns the path of the volume's files. */
  async fetchFiles(snapshot: string, bytes: number, directory: string): Promise<string> {
    const { files } = this.#disk;
    const data = `${directory}/data`;
    await this.#download(snapshot, bytes, directory);
    if (files.info(data) === undefined) {
      const bulk = await this.#find((await this.#find(snapshot)).bulk);
      await this.#download(bulk.id, taggedNumber(bulk, "bytes"), directory);
    }
    if (!this.#hasImageUsers && this.#member.isolates && files.info(directory)?.owner === 0) {
      // Root restores the old owners, whose files it could not use in a sandbox.
      const start = { command: ["sh", "-ec", CHOWN_TO_ROOT], cwd: directory };
      const code = await runTool(this.#host.processes, start, this.#signal, {});
      if (code !== 0) throw new Error(`chown exited with status ${code}`);
    }
    if (files.info(`${directory}/copies`)) {
      await runConsistencyStep(this.#stepIn(directory), "merge");
    }
    if (files.info(data)?.kind !== "directory") throw new Error("the backup has no files of it");
    return data;
  }

  /** Throws if files of this kind need the pool of user ids, and this member lacks it. */
  async #usePoolFor(kind: Pick<Marker, "hasImageUsers">): Promise<void> {
    await this.#disk.admit(kind);
    this.#hasImageUsers = kind.hasImageUsers === true;
  }

  async #download(snapshot: string, recorded: number, directory: string): Promise<void> {
    const restic = this.#restic;
    const room = this.#disk.files.room(directory) ?? Infinity;
    const isSparse = await restic.canRestoreSparse();
    const bytes = await sizeToRestore(recorded, room, () => restic.restoreSize(snapshot));
    const withHoles = isSparse ? bytes : await restic.restoreSize(snapshot);
    if (bytes <= room && withHoles > room) {
      throw new Error(
        `${noSpaceMessage(withHoles)}: restic 0.15 or later needs less for sparse files`,
      );
    }
    const options = { isSparse, hasImageUsers: this.#hasImageUsers };
    const restore = () => restic.restore(snapshot, directory, this.#progress, options);
    await withRoom(this.#guard, directory, Math.min(bytes, withHoles), restore);
  }

  /** The snapshot whose id has this prefix. */
  async #find(prefix: string | undefined): Promise<Snapshot> {
    this.#snapshots ??= await this.#restic.snapshots();
    const snapshot = this.#snapshots.find(({ id }) => prefix && id.startsWith(prefix));
    if (snapshot === undefined) throw new Error("the backup has no files of it");
    return snapshot;
  }

  async #saveOutput(job: Job<"save-volume">, command: BackupCommand): Promise<Saved> {
    const { files } = this.#disk;
    const volume = this.#disk.directoryOf(job);
    await using scratch = await this.#disk.scratch();
    const output = `${scratch.path}/data`;
    // PostgreSQL refuses a directory that others can read.
    const mode = (files.info(volume)?.mode ?? 0) & (this.#hasImageUsers ? 0o7777 : 0o777);
    await files.createDirectory(output, mode | 0o700);
    const needed = await diskUsage(this.#setting(volume)) ?? 0;
    const run = () => this.#runCommand(job, command, output);
    const warning = await withRoom(this.#guard, output, needed, run);
    const baseTags = job.options.archive ? await this.#takeBaseTags(output) : [];
    const setting = this.#setting(scratch.path);
    const prepared = await runConsistencyStep(this.#stepIn(scratch.path), "measure");
    if (prepared.isEmpty || files.info(output)?.kind !== "directory") {
      throw new Error("its backup command wrote nothing into $MUSTER_BACKUP_DIR");
    }
    const snapshot = await this.#restic.backUp(
      { ...setting, paths: ["data", "copies"] },
      [...job.tags, ...baseTags, `bytes=${prepared.bytes}`],
      this.#progress,
    );
    return savedWith(snapshot, [warning, undecodableNote(prepared)]);
  }

  /** Turns the file that makes a backup a base into tags, and deletes it. */
  async #takeBaseTags(output: string): Promise<string[]> {
    const { files } = this.#disk;
    const path = `${output}/${BASE_FILE}`;
    if (files.info(output)?.kind !== "directory" || files.info(path)?.kind !== "file") return [];
    const span = parseBaseReport(await readSmallFile(files, path));
    await files.remove(path);
    return span ? [`span=${spanText(span)}`] : [];
  }

  /** Runs a volume's `backup` command. Returns its warning, such as that of unchecked pipelines. */
  async #runCommand(
    job: Job<"save-volume">,
    { words, timeoutMs, program }: BackupCommand,
    output: string,
  ): Promise<string | undefined> {
    const { app } = job;
    using live = await this.#member.command(app, this.#signal, { program });
    const { release, isolation } = live;
    await this.#giveOutput(job, output, isolation?.image?.user);
    const { words: command, note } = withPipefail(words);
    // The path on the host could be inside a volume of the image.
    const to = isolation?.image ? "/.muster-backup" : output;
    const mounts = [...isolation?.mounts ?? [], { from: output, to }];
    const setting = {
      ...live,
      env: { ...live.env, MUSTER_BACKUP_DIR: to },
      isolation: isolation && { ...isolation, mounts },
    };
    let last = "";
    let warning = note;
    const print = (text: string) => {
      if (text === NO_PIPEFAIL) warning = text;
      else if (text.startsWith(WARNING_PREFIX)) warning = text.slice(WARNING_PREFIX.length);
      else if (text.trim() !== "") last = `: ${text}`;
      this.#member.logs.add({ app, release, source: "backup", text });
    };
    const { clock, processes } = this.#host;
    const hook = { name: "backup", command, setting, limitMs: timeoutMs, print };
    await runHook(clock, processes, hook, this.#signal)
      .catch((error) => {
        this.#signal.throwIfAborted();
        const reason = `its backup command failed, as ${messageOf(error)}${last}`;
        throw new Error(reason, { cause: error });
      });
    await this.#giveOutput(job, output);
    return warning;
  }

  /**
   * Gives a command's output directory to the volume's owner, since a restore makes it the volume.
   * While the command runs as a `user` other than root, it must belong to that user instead.
   */
  async #giveOutput(job: Job<"save-volume">, output: string, user?: ImageUser): Promise<void> {
    if (!this.#hasImageUsers) return;
    const owner = user?.uid ? `${user.uid}:${user.gid}` : "--reference=/run/volume";
    const cwd = posix.dirname(output);
    const mounts = [{ from: this.#disk.directoryOf(job), to: "/run/volume", isReadOnly: true }];
    const start = {
      command: ["chown", "-h", owner, output],
      cwd,
      env: { PATH: "/usr/bin:/bin" },
      isolation: { release: cwd, home: cwd, volumes: [], mounts, hasImageUsers: true },
    };
    const code = await runTool(this.#host.processes, start, this.#signal, {});
    if (code !== 0) throw new Error(`chown exited with status ${code}`);
  }

  #stepIn(directory: string): StepSetting {
    return {
      host: this.#host,
      member: this.#member,
      signal: this.#signal,
      directories: [directory],
      hasImageUsers: this.#hasImageUsers,
    };
  }

  #setting(directory: string): ToolSetting {
    const { processes } = this.#host;
    return {
      processes,
      isIsolated: this.#member.isolates,
      hasImageUsers: this.#hasImageUsers,
      directory,
      signal: this.#signal,
    };
  }
}
