import { posix } from "node:path";
import { runTool } from "../../apps/volumes/mod.ts";
import type { JsonObject } from "../../../base/core/mod.ts";
import { UNEXPLAINED_FILES } from "../limits.ts";
import type { ResticHost, Workplace } from "./launch.ts";

/**
 * Prints the first of the paths in its input that has not changed since the time $1, or that cannot
 * be examined although it may exist.
 */
const FIND_UNCHANGED = `xargs -0 sh -c 'find "$@" -maxdepth 0 ! -newerct "@$0"' "$1" 2>&1 |
  grep -av -e ': No such file or directory$' -e ': Not a directory$' | sed -n 1p`;

/**
 * Tells the files that were deleted during a backup from those that restic could not read. If
 * restic gives no reason, a file that is still there with a ctime from before the backup counts as
 * unread.
 */
export class SkippedFiles {
  readonly #host: ResticHost;
  readonly #place: Workplace;
  readonly #startedAt: number;
  /** Paths that only a sandbox with the image's user IDs can examine, in `findUnread`. */
  readonly #unexplained: string[] = [];
  #unread: JsonObject | undefined;

  /** Create it just before the backup. */
  constructor(host: ResticHost, place: Workplace) {
    this.#host = host;
    this.#place = place;
    this.#startedAt = host.clock.wallTime();
  }

  /** Takes restic's error about a file. Version 0.14 gives a number, or no reason at all. */
  add(message: JsonObject): void {
    if (this.#unread !== undefined) return;
    const reason = JSON.stringify(message["error"]);
    const path = posix.resolve(this.#place.directory, String(message["item"]));
    // ENOENT, as a number or as text: the file was deleted.
    if (/"Err":2}$|no such file or directory"}$/.test(reason)) return;
    // restic replaces the bytes that are not UTF-8, so such a path would always seem to be gone.
    const mayBeDeleted = reason === "{}" && !path.includes("\ufffd");
    if (!mayBeDeleted || this.#unexplained.length >= UNEXPLAINED_FILES) this.#unread = message;
    else if (this.#place.hasImageUsers) this.#unexplained.push(path);
    else if (this.#isUnchanged(path)) this.#unread = message;
  }

  /** Returns the error about a file that was not deleted, if there is one. */
  async findUnread(signal: AbortSignal): Promise<JsonObject | undefined> {
    if (this.#unread !== undefined || this.#unexplained.length === 0) return this.#unread;
    const { directory: cwd } = this.#place;
    // Round up: our clock drops the fraction of a millisecond, which a ctime has.
    const startedBySeconds = (this.#startedAt + 1) / 1_000;
    const start = {
      command: ["sh", "-c", FIND_UNCHANGED, "sh", String(startedBySeconds)],
      cwd,
      env: { PATH: "/usr/bin:/bin", LC_ALL: "C" },
      isolation: { release: cwd, home: cwd, volumes: [], hasImageUsers: true },
    };
    let item = "";
    const code = await runTool(this.#host.processes, start, signal, {
      input: [new TextEncoder().encode(this.#unexplained.join("\0"))],
      output: (bytes) => void (item += new TextDecoder().decode(bytes)),
    });
    if (code === 0 && item === "") return undefined;
    return { item: item.trim().replace(`${cwd}/`, "") || "some files" };
  }

  #isUnchanged(path: string): boolean {
    return (this.#host.files.info(path)?.changedAt ?? Infinity) < this.#startedAt;
  }
}
