import type { Accepting } from "../../apps/agent/mod.ts";
import { backupCommandOf } from "../../apps/config/mod.ts";
import { discardRestored } from "../../apps/volumes/mod.ts";
import { ClusterError, sleep } from "../../../base/core/mod.ts";
import {
  BACKUP_JOBS_REVISION,
  hasUnverifiedTags,
  onlyIfWhole,
} from "../../../base/previous_release/mod.ts";
import type { ServedCall } from "../../../base/rpc/mod.ts";
import { ChunkWriter } from "../../../base/streams/mod.ts";
import { encodeProgress, type JobProgress } from "../job_progress.ts";
import { PROGRESS_MS } from "../limits.ts";
import type { RepositoryAccess } from "../protocol/mod.ts";
import {
  type OnProgress,
  readSmallFile,
  reasonOf,
  Restic,
  type ResticHost,
  tagsOf,
} from "../repository/mod.ts";
import { ArchiveJob } from "./archive_job.ts";
import type { Description, Job, LackingRelease, SavedArchive, SavedReleases } from "../jobs.ts";
import { MomentJob } from "./moment_job.ts";
import { ReplayJob } from "./replay_job.ts";
import { VolumeJobs } from "./volume_jobs.ts";

/** Where `muster machine` lists the packages of `--install`. */
const PACKAGES_FILE = "/etc/muster/packages";
/** Where it lists the packages' own servers that are enabled. */
const SERVERS_FILE = "/etc/muster/servers";

/** The jobs that run beside a task's. They cancel no others, and no others cancel them. */
const INDEPENDENT_JOBS: readonly Job["op"][] = ["unlock", "save-archive", "replay"];

/** Serves the master's jobs on this member. */
export class MemberJobs {
  readonly #host: ResticHost;
  readonly #accepting: Accepting | undefined;
  /** The results of the running jobs, keyed by the controller that cancels each. */
  readonly #open = new Map<AbortController, Promise<object>>();
  /** The volumes whose archives are being stored, as `APP/NAME`. */
  readonly #archiving = new Set<string>();

  /** `accepting` is absent without `--deploys`. */
  constructor(host: ResticHost, accepting: Accepting | undefined) {
    this.#host = host;
    this.#accepting = accepting;
  }

  /** @internal Runs a job, and streams its progress. */
  async serve(
    { access, ...job }: Job & { access: RepositoryAccess },
    { pipe }: ServedCall,
    given: AbortSignal,
  ): Promise<object> {
    if (pipe === undefined) throw new ClusterError("BAD_REQUEST", "A job needs a stream");
    const own = new AbortController();
    const signal = AbortSignal.any([given, own.signal]);
    let progress: JobProgress = { phase: "transfer", bytes: 0, totalBytes: 0 };
    const writer = new ChunkWriter(pipe, pipe.output);
    const report = async () => {
      while (!signal.aborted) {
        await writer.write(encodeProgress(progress));
        await sleep(this.#host.clock, PROGRESS_MS, signal);
      }
    };
    report().catch((error) => own.abort(error));
    const perform = () => this.#perform(job, access, signal, (now) => progress = now);
    try {
      if (INDEPENDENT_JOBS.includes(job.op)) return await perform();
      const isConcurrent = job.op === "save-volume" && job.isConcurrent;
      const result = isConcurrent ? perform() : this.#endOpenJobs().then(perform);
      this.#open.set(own, result);
      return await result;
    } catch (error) {
      const { details } = ClusterError.from(error);
      throw new ClusterError("FAILED", reasonOf(error), { ...details && { details } });
    } finally {
      own.abort();
      this.#open.delete(own);
    }
  }

  /** Cancels the running jobs. The master has given up on them, or it would not send a new one. */
  async #endOpenJobs(): Promise<void> {
    for (const job of this.#open.keys()) job.abort(new Error("another job has begun"));
    await Promise.allSettled(this.#open.values());
  }

  async #perform(
    job: Job,
    access: RepositoryAccess,
    signal: AbortSignal,
    report: (progress: JobProgress) => void,
  ): Promise<object> {
    const progress: OnProgress = (bytes, totalBytes) =>
      report({ phase: "transfer", bytes, totalBytes });
    const restic = new Restic(this.#host, access, signal);
    const volumes = () => new VolumeJobs(this.#host, access, this.#accepted(), signal, progress);
    const saveMoment = async (job: Omit<Job<"save-moment">, "op">) => {
      const setting = { host: this.#host, member: this.#accepted(), signal };
      const outcomes = await new MomentJob(setting, job.app, restic, progress).save(job.volumes);
      for (const [at, volume] of job.mayRollBack ? job.volumes.entries() : []) {
        const saved = outcomes[at];
        if (saved && "snapshot" in saved) outcomes[at] = await volumes().saveMerged(volume, saved);
      }
      return outcomes;
    };
    switch (job.op) {
      case "discard-fetched":
        return await this.#discardFetched() ?? {};
      case "describe":
        return await this.#describe(restic);
      case "prove": {
        const { id } = await restic.identify();
        const snapshot = job.tags &&
          await restic.store("probe", [...job.tags], [new Uint8Array(1)]);
        return { id, ...snapshot && { snapshot } };
      }
      case "unlock":
        return await restic.unlock() ?? {};
      case "save-release":
        return await this.#saveRelease(job, restic, signal, progress);
      case "fetch-release":
        return await this.#fetchRelease(job, restic, progress) ?? {};
      case "save-moment":
        return await saveMoment(job);
      case "save-volume": {
        const command = backupCommandOf(job.options);
        if (command) return await volumes().save(job, command);
        return onlyIfWhole(await saveMoment({ app: job.app, volumes: [job], mayRollBack: true }));
      }
      case "save-archive":
        return await this.#saveArchive(job, restic, signal);
      case "fetch-volume":
        return await volumes().fetch(job) ?? {};
      case "replay":
        return await new ReplayJob(this.#host, access, this.#accepted(), signal)
          .run(job, progress, () => report({ phase: "replay" }));
    }
  }

  async #describe(restic: Restic): Promise<Description> {
    const versionProblem = await restic.versionProblem();
    const listed = await readSmallFile(this.#host.files, PACKAGES_FILE).catch(() => "");
    const servers = await readSmallFile(this.#host.files, SERVERS_FILE).catch(() => undefined);
    return {
      ...BACKUP_JOBS_REVISION,
      packages: listed.match(/\S+/g) ?? [],
      ...servers !== undefined && { servers: servers.match(/\S+/g) ?? [] },
      ...versionProblem && { versionProblem },
    };
  }

  /** No program can write `objects`, so this needs no sandbox. */
  async #saveRelease(
    { app, files: live, tags, earlier = [], sources }: Job<"save-release">,
    restic: Restic,
    signal: AbortSignal,
    progress: OnProgress,
  ): Promise<SavedReleases> {
    const { files } = this.#accepted();
    const soundLayers = new Set<string>();
    const directory = await files.verify(app, live, signal, soundLayers);
    const held = [live];
    const lacking: LackingRelease[] = [];
    for (const release of earlier) {
      const obtain = async () => {
        // A member has only the releases that were live since it joined.
        await files.fetch(app, release, { sources, signal });
        await files.verify(app, release, signal, soundLayers);
      };
      try {
        // The first attempt deletes a corrupt file, which the second then fetches.
        await obtain().catch(obtain);
        held.push(release);
      } catch (error) {
        signal.throwIfAborted();
        const isUnavailable = ClusterError.from(error).code === "UNREACHABLE";
        lacking.push({ id: release.id, reason: reasonOf(error), isUnavailable });
      }
    }
    const checked = hasUnverifiedTags(tags)
      ? []
      : tagsOf({ kept: held.map(({ id }) => id), checked: 1 });
    const source = { directory, paths: ["objects"], maySkip: true };
    const snapshot = await restic.backUp(source, [...tags, ...checked], progress);
    for (const release of held) {
      if (!await files.holds(app, release)) throw new Error("a release was deleted meanwhile");
    }
    return { snapshot, lacking };
  }

  async #fetchRelease(
    { app, releases: [live, ...earlier], snapshot }: Job<"fetch-release">,
    restic: Restic,
    progress: OnProgress,
  ): Promise<void> {
    const { files, held: { disk } } = this.#accepted();
    if (live === undefined) return;
    const held = await Promise.all([live, ...earlier].map((each) => files.holds(app, each)));
    if (held.every(Boolean)) return;
    await using scratch = await disk.scratch();
    await restic.restore(snapshot, scratch.path, progress);
    const objects = `${scratch.path}/objects`;
    await files.import(app, live, objects);
    for (const each of earlier) await files.import(app, each, objects).catch(() => {});
  }

  /** The job of an earlier master may not have ended yet, and uses the same directory. */
  async #saveArchive(
    job: Job<"save-archive">,
    restic: Restic,
    signal: AbortSignal,
  ): Promise<SavedArchive> {
    const key = `${job.app}/${job.name}`;
    const work = new ArchiveJob(this.#host, this.#accepted(), job, signal);
    if (this.#archiving.has(key)) throw new Error("an earlier attempt is still running");
    this.#archiving.add(key);
    return await work.save(restic).finally(() => this.#archiving.delete(key));
  }

  async #discardFetched(): Promise<void> {
    const held = this.#accepting?.held;
    await held?.changes.run(() => discardRestored(held.disk));
  }

  #accepted(): Accepting {
    if (this.#accepting !== undefined) return this.#accepting;
    throw new Error("it does not accept deploys: start it with --deploys");
  }
}
