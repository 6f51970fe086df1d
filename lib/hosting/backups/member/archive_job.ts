import { posix } from "node:path";
import type { Accepting } from "../../apps/agent/mod.ts";
import { isCopyOn, linkFiles, runTool } from "../../apps/volumes/mod.ts";
import { ClusterError, formatAge, Masker } from "../../../base/core/mod.ts";
import { startIn } from "../../workers/mod.ts";
import { FLUSH_MS } from "../limits.ts";
import {
  ARCHIVE_DIRECTORY,
  lineReader,
  reasonOf,
  type Restic,
  type ResticHost,
  spanText,
  tagsOf,
} from "../repository/mod.ts";
import { parseFlushReport } from "./archive_reports.ts";
import type { Job, SavedArchive } from "../jobs.ts";

/**
 * Stores a volume's *archive* (log files, such as PostgreSQL's WAL) in the backup repository. The
 * application's `flush` command first brings it up to date, and lists its files. A volume must have
 * one such job at a time.
 */
export class ArchiveJob {
  readonly #host: ResticHost;
  readonly #member: Accepting;
  readonly #job: Job<"save-archive">;
  readonly #signal: AbortSignal;

  constructor(host: ResticHost, member: Accepting, job: Job<"save-archive">, signal: AbortSignal) {
    this.#host = host;
    this.#member = member;
    this.#job = job;
    this.#signal = signal;
  }

  /** Flushes before it contacts the repository, so the local archive advances even in an outage. */
  async save(restic: Restic): Promise<SavedArchive> {
    await this.#checkGeneration();
    const report = parseFlushReport(await this.#flush());
    if ("off" in report) return report;
    // This path is the same each time, so restic finds its last snapshot, and skips those files.
    await using scratch = await this.#member.held.disk.scratch(this.#job);
    await this.#link(report.files, scratch.path);
    await this.#checkGeneration();
    const source = {
      directory: scratch.path,
      isIsolated: this.#member.isolates,
      paths: [ARCHIVE_DIRECTORY],
      ignoresChangeTime: true,
    };
    const tags = [...this.#job.tags, ...tagsOf({ span: report.spans.map(spanText) })];
    try {
      return { snapshot: await restic.backUp(source, tags, () => {}) };
    } catch (error) {
      // If restic could not read a file, the tags promise more than the snapshot holds.
      const incomplete = ClusterError.from(error).details?.["snapshot"];
      if (typeof incomplete === "string") await restic.forget([incomplete]).catch(() => {});
      throw error;
    }
  }

  async #checkGeneration(): Promise<void> {
    const { volume } = this.#job;
    const copy = await this.#member.held.disk.find(this.#job);
    if (volume.holder && isCopyOn(volume, volume.holder.id, copy?.marker)) return;
    throw new Error("it is missing, or has been replaced: see muster volume list");
  }

  /** Runs the command, and returns its last line, which can be too long for `runHook`. */
  async #flush(): Promise<string> {
    const { app, command, kept } = this.#job;
    const { clock, processes } = this.#host;
    using live = await this.#member.command(app, this.#signal, { isUpkeep: true });
    const env = { ...live.env, ...kept && { MUSTER_ARCHIVE_KEPT: kept } };
    const start = startIn({ ...live, env }, { command, stopTimeoutMs: 0 });
    const masker = new Masker(Object.values(live.secrets ?? {}));
    const stop = new AbortController();
    const eachLine = (take: (line: string) => void) => {
      const read = lineReader((line) => line.trim() && take(line));
      return (bytes: Uint8Array) => Promise.try(read, bytes).catch((error) => stop.abort(error));
    };
    let printed = "";
    let said = "";
    const late = new Error(`its flush command did not end within ${formatAge(FLUSH_MS)}`);
    const limit = clock.setTimer(FLUSH_MS, () => stop.abort(late));
    const code = await runTool(processes, start, AbortSignal.any([this.#signal, stop.signal]), {
      output: eachLine((line) => printed = line),
      errors: eachLine((line) => {
        said = reasonOf(masker.mask(line));
        this.#member.logs.add({ app, release: live.release, source: "backup", text: said });
      }),
    }).finally(() => limit.cancel());
    if (code !== 0) {
      throw new Error(`its flush command exited with status ${code}${said && ": "}${said}`);
    }
    // Masking a short secret could corrupt a file's name, so a report with files is left as it is.
    return printed.includes('"files"') ? printed : masker.mask(printed);
  }

  /**
   * Hard-links the files into a directory that the program cannot reach. The program may delete
   * them at any time, and restic would then save a snapshot that lacks what its tags name.
   */
  async #link(names: readonly string[], scratch: string): Promise<void> {
    const { isolates: isIsolated, held: { disk } } = this.#member;
    const { processes } = this.#host;
    const source = `${disk.directoryOf(this.#job)}/${this.#job.path}`;
    const target = `${scratch}/${ARCHIVE_DIRECTORY}`;
    await disk.files.createDirectory(target, 0o700);
    const directory = posix.dirname(scratch);
    const setting = { processes, isIsolated, directory, signal: this.#signal };
    await linkFiles(setting, names.map((name) => `${source}/${name}`), target);
    const odd = names.find((name) => disk.files.info(`${target}/${name}`)?.kind !== "file");
    if (odd !== undefined) throw new Error(`${odd} in its archive is not a regular file`);
  }
}
