import { type Accepting, runHook } from "../../apps/agent/mod.ts";
import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import { REPLAY_MS, REPLAY_SPARE_BYTES } from "../limits.ts";
import type { RepositoryAccess } from "../protocol/mod.ts";
import { type OnProgress, Restic, type ResticHost } from "../repository/mod.ts";
import type { Job, JobResult } from "../jobs.ts";
import { withRoom } from "./room.ts";
import { VolumeJobs } from "./volume_jobs.ts";

/**
 * Point-in-time recovery: replays a volume's *archive* (log files, such as PostgreSQL's WAL) on one
 * of its backups. It works in a scratch directory, so the volume's programs keep running.
 */
export class ReplayJob {
  readonly #host: ResticHost;
  readonly #access: RepositoryAccess;
  readonly #member: Accepting;
  readonly #failed = new AbortController();
  readonly #signal: AbortSignal;

  constructor(host: ResticHost, access: RepositoryAccess, member: Accepting, signal: AbortSignal) {
    this.#host = host;
    this.#access = access;
    this.#member = member;
    this.#signal = AbortSignal.any([signal, this.#failed.signal]);
  }

  /**
   * Fetches the backup and the archive, and runs the replay command. It then moves the command's
   * output into the volume, and deletes everything else.
   *
   * @param onFetched called once the job no longer reads the repository.
   */
  async run(
    job: Job<"replay">,
    progress: OnProgress,
    onFetched: () => void,
  ): Promise<JobResult<"replay">> {
    const { disk, disk: { files } } = this.#member.held;
    await using scratch = await disk.scratch();
    const out = `${scratch.path}/out`;
    const guard = {
      clock: this.#host.clock,
      files,
      failed: this.#failed,
      spareBytes: REPLAY_SPARE_BYTES,
    };
    const output = await withRoom(guard, scratch.path, job.bytes, async () => {
      await this.#fetch(job, scratch.path, progress);
      onFetched();
      await files.createDirectory(out, 0o700);
      return await this.#runCommand(job, scratch.path);
    });
    if (files.info(out)?.kind !== "directory") throw new Error('its replay command removed "out"');
    const path = `.muster-replayed-${crypto.randomUUID()}`;
    await files.rename(out, `${disk.directoryOf(job)}/${path}`);
    return { path, output };
  }

  async #fetch(job: Job<"replay">, directory: string, progress: OnProgress): Promise<void> {
    const restic = new Restic(this.#host, this.#access, this.#signal);
    // These snapshots have only regular files, so none can leave a link for the next to follow.
    for (const snapshot of job.archives) await restic.restore(snapshot, directory, progress);
    const volumes = new VolumeJobs(this.#host, this.#access, this.#member, this.#signal, progress);
    const data = await volumes.fetchFiles(job.snapshot, job.bytes, directory);
    await this.#member.held.disk.files.rename(data, `${directory}/base`);
  }

  /** Returns the command's last line. */
  async #runCommand({ app, command, at, last }: Job<"replay">, directory: string): Promise<string> {
    using live = await this.#member.command(app, this.#signal);
    const { release, isolation } = live;
    const to = isolation ? "/.muster-replay" : directory;
    const variables = {
      MUSTER_REPLAY_DIR: to,
      MUSTER_REPLAY_TIME: String(at),
      MUSTER_REPLAY_LAST: last,
    };
    const mounts = [{ from: directory, to }];
    const setting = {
      cwd: live.cwd,
      env: { ...live.env, ...variables },
      secrets: undefined,
      isolation: isolation && { ...isolation, volumes: [], mounts, isOffline: true },
    };
    let lastLine = "";
    const print = (text: string) => {
      if (text.trim() !== "") lastLine = text;
      this.#member.logs.add({ app, release, source: "replay", text });
    };
    const hook = { name: "replay", command, setting, limitMs: REPLAY_MS, print };
    try {
      await runHook(this.#host.clock, this.#host.processes, hook, this.#signal);
      return lastLine;
    } catch (cause) {
      this.#signal.throwIfAborted();
      const reason = lastLine || `its replay command failed, as ${messageOf(cause)}`;
      throw new ClusterError("FAILED", reason, { cause });
    }
  }
}
