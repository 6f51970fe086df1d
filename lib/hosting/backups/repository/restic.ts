import { posix } from "node:path";
import { runTool, type ToolStreams } from "../../apps/volumes/mod.ts";
import {
  adviceFor,
  ClusterError,
  formatAge,
  type JsonObject,
  Masker,
  type Millis,
  type Mistake,
  sleep,
  type Timer,
} from "../../../base/core/mod.ts";
import {
  FAILED_UPLOAD_EXIT_MS,
  FORGOTTEN_SNAPSHOTS,
  OUTPUT_CHARACTERS,
  REPOSITORY_ANSWER_MS,
  STALLED_MS,
  STALLED_RESTORE_MS,
} from "../limits.ts";
import type { RepositoryAccess } from "../protocol/mod.ts";
import { ARCHIVE_TAG, type Listing, parseArchives } from "./archive_catalog.ts";
import { FORMAT_TAGS, parseSnapshots, type Snapshot } from "./catalog.ts";
import {
  findRestic,
  keysDirectory,
  launchOf,
  readSmallFile,
  type ResticHost,
  versionProblem,
  type Workplace,
} from "./launch.ts";
import { lineReader, messageIn, reasonOf } from "./output.ts";

export type { Workplace };

/** restic's exit code if it has saved a snapshot without some files. */
const INCOMPLETE = 3;
/** ENOENT in an error about a file, as a number or as text. */
const DELETED = /"Err":2}|no such file or directory"}/;
const ERROR_LINES = 5;
const SKIPPED_SNAPSHOT = /^(?:could not load snapshot |Ignoring ")([0-9a-f]{8})/;
/** A download that does not fit into the cache. restic would retry each file for minutes. */
const FULL_CACHE = /^Load\(.* returned error, .*(?:no space left on device|disk quota exceeded)$/;
/**
 * An upload that restic has given up, as it reports from 0.17 on. No command can succeed after
 * that, but `backup` can deadlock: it queues its last data for upload workers that have exited.
 */
const FAILED_UPLOAD = /^Save\(<(?:data|index)\/\w+>\) failed: /;
/** S3's refusals of a key. The first says "does not exist", though not of the repository. */
const WRONG_KEY = /Access Key Id|request signature|Stat: Access Denied/i;
const MISSING_BUCKET = /specified bucket does not exist/;
/** A failure to open the repository. restic 0.18 retries even those above, for 15 minutes. */
const OPENING_RETRIED = /^\w+\(<config\/\w*>.* returned error, retrying /;

/** By command, the errors after which some versions of restic still exit with 0. */
const SILENT_FAILURES: Readonly<Record<string, RegExp>> = {
  snapshots: /^could not load snapshots:/,
  forget: /^(?:could not load snapshots:|Ignoring "|unable to remove .* from the repository)/,
  prune: /^unable to remove .* from the repository/,
  backup: / does not exist, skipping$/,
  restore: /^ignoring error for /,
};

/** The known failures; the first match counts. Before 0.17, restic has no exit codes for them. */
const FAULTS = {
  locked: /repository is already locked/,
  password: /wrong password or no key found/,
  key: WRONG_KEY,
  absent: /unable to open config file.*(?:no such file|does not exist)|bucket does not exist/,
};

const MISTAKES: readonly Mistake[] = [
  {
    pattern: /read-only file system/i,
    advice: "Under systemd, a mount must be in the unit's ReadWritePaths",
  },
  { pattern: WRONG_KEY, advice: "Check AWS_ACCESS_KEY_ID, its secret and its permissions" },
];

/** Whether restic has failed for that reason, also on another member. */
export function isFault(error: unknown, fault: "locked" | "password" | "absent"): boolean {
  return error instanceof ClusterError && error.details?.["fault"] === fault;
}

/** Told how many bytes are done, and of how many if that is known. */
export type OnProgress = (bytes: number, totalBytes: number) => void;

/** Files to back up. */
export interface BackupSource extends Workplace {
  /** Relative to the directory. */
  readonly paths: readonly string[];
  /** A file of patterns to skip. */
  readonly excludeFile?: string;
  /** Whether files may vanish or be unreadable, because the caller checks those that it needs. */
  readonly maySkip?: boolean;
  /** Whether a file counts as unchanged despite a new ctime, as after a new hard link. */
  readonly ignoresChangeTime?: boolean;
}

interface Invocation extends Pick<ToolStreams, "input"> {
  readonly place?: Workplace;
  /** Takes its output. Without this, that is read as reports of progress. */
  readonly output?: (bytes: Uint8Array) => unknown;
  /** Takes those reports, and its errors about single files. */
  readonly message?: (message: JsonObject) => void;
  readonly errorLine?: (line: string) => void;
  /** Called with the directory of its keys, after it has succeeded. */
  readonly ended?: (keys: string) => Promise<void>;
  readonly stalledMs?: Millis;
}

/** restic's commands on one repository. Those that only read take no lock, and so write nothing. */
export class Restic {
  readonly #host: ResticHost;
  readonly #access: RepositoryAccess;
  readonly #signal: AbortSignal;
  #path: Promise<string> | undefined;

  /** `signal` stops every command. */
  constructor(host: ResticHost, access: RepositoryAccess, signal: AbortSignal) {
    this.#host = host;
    this.#access = access;
    this.#signal = signal;
  }

  /** Throws if restic is not installed. */
  #find(): Promise<string> {
    return this.#path ??= findRestic(this.#host, this.#signal);
  }

  /** Returns a message if restic is too old. Throws if it is not installed. */
  async versionProblem(): Promise<string | undefined> {
    return await versionProblem(this.#host, await this.#find(), this.#signal);
  }

  /** Opens the repository. Returns its id, and the key of an SFTP server. */
  async identify(): Promise<{ id: string; knownHosts: string }> {
    let knownHosts = "";
    const config = await this.#read(["cat", "config", "--no-lock"], {
      stalledMs: REPOSITORY_ANSWER_MS,
      ended: async (keys) =>
        void (knownHosts = await readSmallFile(this.#host.files, `${keys}/hosts`)),
    });
    return { id: String(JSON.parse(config.slice(config.indexOf("{"))).id), knownHosts };
  }

  /** Creates the repository. */
  async init(): Promise<void> {
    await this.#run(["init"], {});
  }

  /** The snapshots of all clusters' runs: see `listing`. */
  async snapshots(onSkipped?: (problem: string) => void): Promise<Snapshot[]> {
    return [...(await this.listing(onSkipped)).snapshots];
  }

  /** The snapshots of all clusters. restic leaves out any that it cannot read, and succeeds. */
  async listing(onSkipped?: (problem: string) => void): Promise<Listing> {
    const tags = [...FORMAT_TAGS, ARCHIVE_TAG].flatMap((tag) => ["--tag", tag]);
    const args = ["snapshots", "--json", "--no-lock", ...tags];
    const errorLine = (line: string) => {
      const [, id] = SKIPPED_SNAPSHOT.exec(line) ?? [];
      if (id) onSkipped?.(`restic cannot read the snapshot ${id}`);
    };
    const listed = JSON.parse(await this.#read(args, { errorLine }));
    return { snapshots: parseSnapshots(listed), archives: parseArchives(listed) };
  }

  /** Stores one file, and returns the snapshot's id. A failed `input` may leave a fragment. */
  async store(name: string, tags: string[], input: ToolStreams["input"]): Promise<string> {
    return await this.#save(["--stdin", "--stdin-filename", name], tags, { input });
  }

  /** Like `store`, but from a file, so that it leaves no fragment even if this process dies. */
  async storeWhole(name: string, tags: string[], bytes: Uint8Array): Promise<string> {
    const { files } = this.#host;
    await using scratch = await keysDirectory(this.#host);
    await files.writeAt(`${scratch.path}/${name}`, 0, bytes, false);
    return await this.#save([name], tags, { place: { directory: scratch.path } });
  }

  /** Stores directories. Without `maySkip`, it fails unless it has read every file. */
  async backUp(source: BackupSource, tags: string[], progress: OnProgress): Promise<string> {
    const { paths, excludeFile } = source;
    let unread: JsonObject | undefined;
    const args = [...excludeFile ? ["--exclude-file", excludeFile] : [], ...paths];
    if (source.ignoresChangeTime) args.unshift("--ignore-ctime");
    const id = await this.#save(args, tags, {
      place: source,
      message: (message) => {
        const { message_type: type, during, bytes_done: bytes = 0, total_bytes: all = 0 } = message;
        if (type === "status") progress(Number(bytes), Number(all));
        // No caller can check a path that is not UTF-8, so that must have been deleted.
        const isExcused = source.maySkip &&
          (!String(message["item"]).includes("\ufffd") || DELETED.test(JSON.stringify(message)));
        if (type === "error" && during !== "scan" && !isExcused) unread ??= message;
      },
    });
    if (unread === undefined) return id;
    const details = { snapshot: id };
    throw new ClusterError("FAILED", `restic cannot read ${fileError(unread)}`, { details });
  }

  /**
   * Writes a snapshot into an empty directory, which no program may reach. It restores links as
   * links, last. In a sandbox it would fail for a file of any other user id, as after a recovery,
   * so it runs in one only with `hasImageUsers`, for a snapshot that has the pool's ids.
   */
  async restore(
    id: string,
    directory: string,
    progress: OnProgress,
    { isSparse = false, hasImageUsers = false }: { isSparse?: boolean; hasImageUsers?: boolean } =
      {},
  ): Promise<void> {
    const flags = ["--json", "--no-lock", ...isSparse ? ["--sparse"] : []];
    await this.#run(["restore", id, ...flags, "--target", "."], {
      place: { directory, isIsolated: hasImageUsers, hasImageUsers },
      stalledMs: STALLED_RESTORE_MS,
      message: ({ bytes_restored: bytes = 0, total_bytes: all = 0 }) =>
        progress(Number(bytes), Number(all)),
    });
  }

  /** Whether `restore` can leave holes in files, as it can from 0.15 on. */
  async canRestoreSparse(): Promise<boolean> {
    return (await this.#read(["restore", "--help"])).includes("--sparse");
  }

  /** The bytes of a snapshot's files, with their holes. Hard links count once. */
  async restoreSize(id: string): Promise<number> {
    const printed = await this.#read(["stats", "--json", "--no-lock", id]);
    return Number(messageIn(printed.slice(printed.indexOf("{")))["total_size"] ?? 0);
  }

  /** Lists a snapshot, with a line of JSON for each entry. */
  async list(id: string, output: (bytes: Uint8Array) => Promise<void>): Promise<void> {
    await this.#run(["ls", "--json", "--no-lock", id], { output });
  }

  /** Reads a file of a snapshot, or a directory as an archive, from the repository itself. */
  async dump(id: string, path: string, output: (bytes: Uint8Array) => void): Promise<void> {
    await this.#run(["dump", "--quiet", "--no-lock", "--no-cache", id, path], { output });
  }

  /** Like `dump`, for a small text file. */
  readFile(id: string, path: string): Promise<string> {
    return this.#read(["dump", "--quiet", "--no-lock", "--no-cache", id, path]);
  }

  /** Removes the locks that are old, or whose process on this machine has ended. */
  async unlock(): Promise<void> {
    await this.#run(["unlock"], {});
  }

  /** Deletes snapshots. */
  async forget(ids: readonly string[]): Promise<void> {
    for (let at = 0; at < ids.length; at += FORGOTTEN_SNAPSHOTS) {
      await this.#run(["forget", ...ids.slice(at, at + FORGOTTEN_SNAPSHOTS)], {});
    }
  }

  /** Deletes the data that no snapshot needs. Repacking copies data before it deletes any. */
  async prune({ repacks }: { repacks: boolean }): Promise<void> {
    await this.#run(["prune", "--cleanup-cache", ...repacks ? [] : ["--max-repack-size=0"]], {});
  }

  async #save(args: string[], tags: string[], invocation: Invocation): Promise<string> {
    let id: unknown;
    let hasErrors = false;
    const command = ["backup", "--json", ...tags.map((tag) => `--tag=${tag}`), ...args];
    const code = await this.#run(command, {
      ...invocation,
      message(message) {
        id = message["snapshot_id"] ?? id;
        hasErrors ||= message["message_type"] === "error";
        invocation.message?.(message);
      },
    });
    const isAccountedFor = code === 0 || (hasErrors && invocation.message !== undefined);
    if (typeof id === "string" && isAccountedFor) return id;
    throw new ClusterError("FAILED", "restic has saved no complete snapshot");
  }

  async #read(args: string[], invocation: Invocation = {}): Promise<string> {
    const decoder = new TextDecoder();
    let text = "";
    await this.#run(args, {
      ...invocation,
      output(bytes) {
        text += decoder.decode(bytes, { stream: true });
        if (text.length > OUTPUT_CHARACTERS) throw new Error(`restic ${args[0]} prints too much`);
      },
    });
    return text;
  }

  async #run(args: string[], invocation: Invocation): Promise<number> {
    const { place, input, output, message, ended, stalledMs = STALLED_MS } = invocation;
    const { clock, processes } = this.#host;
    const command = [await this.#find(), ...args];
    await using keys = await keysDirectory(this.#host);
    const start = await launchOf(this.#host, this.#access, keys.path, command, place);
    const stop = new AbortController();
    const signal = AbortSignal.any([this.#signal, stop.signal]);
    const said = new Set<string>();
    let progressAt = clock.now();
    let lastReport = "";
    const readReport = lineReader((line) => {
      // A report that differs only in its times shows no progress.
      const report = line.replace(/^\[[\d:]+\]|"seconds_\w+":\d+,/g, "");
      if (report !== lastReport) {
        progressAt = clock.now();
        lastReport = report;
      }
      message?.(messageIn(line));
    });
    const stopBecause = (why: string) => stop.abort(this.#failure(why, said, keys.path));
    const stopAsFailed = () => stopBecause(`restic ${args[0]} failed`);
    let exitDeadline: Timer | undefined;
    let hasCrashed = false;
    let silentFailure: string | undefined;
    const readError = lineReader((line) => {
      // Version 0.14 can panic after an error, which the trace would push out of `said`.
      hasCrashed ||= /^goroutine \d+ \[/.test(line);
      if (hasCrashed) return;
      invocation.errorLine?.(line);
      if (SILENT_FAILURES[String(args[0])]?.test(line)) silentFailure = line;
      if (FULL_CACHE.test(line)) throw new ClusterError("FAILED", "the disk is full");
      if (FAILED_UPLOAD.test(line)) {
        exitDeadline ??= clock.setTimer(FAILED_UPLOAD_EXIT_MS, stopAsFailed);
      }
      const parsed = messageIn(line);
      message?.(parsed);
      const text = "item" in parsed ? fileError(parsed) : String(parsed["message"] ?? line);
      // Skips empty lines and stack traces.
      if (/^\S+ ./.test(text)) said.add(text.replace(/ returned error, retrying after \S+:/, ":"));
      if (said.size > ERROR_LINES) said.delete(said.values().next().value as string);
      const isLasting = WRONG_KEY.test(line) || MISSING_BUCKET.test(line);
      if (isLasting && OPENING_RETRIED.test(line)) stopAsFailed();
    });
    const guarded = (take: (bytes: Uint8Array) => unknown) => async (bytes: Uint8Array) => {
      if (take === output) progressAt = clock.now();
      try {
        if (!signal.aborted) await take(bytes);
      } catch (error) {
        stop.abort(error);
      }
    };
    const watching = this.#watch(() => clock.now() - progressAt, stalledMs, signal)
      .then(stopBecause);
    try {
      const streams = { input, output: guarded(output ?? readReport), errors: guarded(readError) };
      const code = await runTool(processes, start, signal, streams);
      if (code !== 0 && (code !== INCOMPLETE || args[0] !== "backup")) {
        const outdated = await this.versionProblem().catch(() => undefined);
        const what = `restic ${args[0]} exited with status ${code}`;
        throw this.#failure(outdated ? `${outdated}. ${what}` : what, said, keys.path);
      }
      if (silentFailure !== undefined) {
        throw this.#failure(`restic ${args[0]} failed`, said.add(silentFailure), keys.path);
      }
      await ended?.(keys.path);
      return code;
    } finally {
      exitDeadline?.cancel();
      stop.abort();
      await watching;
    }
  }

  /** Resolves to why a command is to be stopped. restic itself waits for a repository for ever. */
  async #watch(idleMs: () => Millis, stalledMs: Millis, signal: AbortSignal): Promise<string> {
    while (true) {
      await sleep(this.#host.clock, REPOSITORY_ANSWER_MS, signal);
      if (signal.aborted || stalledMs === REPOSITORY_ANSWER_MS) break;
      if (idleMs() >= stalledMs) return `restic has made no progress for ${formatAge(stalledMs)}`;
      if (idleMs() < REPOSITORY_ANSWER_MS / 2) continue;
      const answer = await new Restic(this.#host, this.#access, signal).identify().catch(() => {});
      if (answer === undefined && idleMs() >= REPOSITORY_ANSWER_MS) break;
    }
    return "the repository does not answer";
  }

  #failure(what: string, said: Iterable<string>, keys: string): ClusterError {
    const { repository, password = "", env } = this.#access;
    const secrets = [password, env["AWS_SECRET_ACCESS_KEY"] ?? "", env["AWS_SESSION_TOKEN"] ?? ""];
    const text = [...said].join("; ").replaceAll(`${keys}/repository`, () => repository)
      .replaceAll(posix.basename(keys), "…").replace(/(?<=https?:\/\/)[^/\s]*@/g, "")
      .replace(/;?\sIs there a repository at the following location\?.*/s, "");
    const [fault] = Object.entries(FAULTS).find(([, pattern]) => pattern.test(text)) ?? [];
    const advice = adviceFor(text, MISTAKES);
    const quoted = `${what}${text && ": "}${new Masker(secrets).mask(text)}`;
    const reason = reasonOf(advice ? `${quoted.replace(/\.$/, "")}. ${advice}` : quoted);
    return new ClusterError("FAILED", reason, { details: { ...fault && { fault } } });
  }
}

function fileError({ item, error }: JsonObject): string {
  const { message, Err: number } = { ...error as JsonObject };
  if ((message ?? number) === undefined) return `${item}: check its permissions, and the disk`;
  return `${item}: ${message ?? (number === 13 ? "permission denied" : `error ${number}`)}`;
}
