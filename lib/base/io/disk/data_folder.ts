import {
  ClusterError,
  diskMessageOf,
  type FolderWait,
  type Millis,
  retry,
  type Store,
} from "../../core/mod.ts";
import { SystemClock } from "../clock_and_entropy.ts";
import { Ballast } from "./ballast.ts";
import { isDiskFull } from "./disk_space.ts";
import {
  DATABASE_FILE,
  folderFailure,
  FolderInUse,
  RECORD_FILE,
  RESERVE_FOLDER,
  UNFINISHED,
} from "./folder_files.ts";
import { mayUse } from "../read_file.ts";
import { syncFolder } from "./file_access.ts";

/** Milliseconds to wait for a directory in use: a stopping node releases it soon. */
const IN_USE_MS: Millis = 5_000;
/** Milliseconds between attempts. */
const LOOK_MS: Millis = 50;

/**
 * Opens or creates a data directory, waiting up to 5 s if another process uses it. SQLite is loaded
 * only here.
 *
 * @throws {ClusterError} `NOT_PERMITTED` naming the missing permission, or `STORE_FAILED` if the
 * directory is unreadable, corrupt or in use.
 */
export async function openDataFolder(folder: string, wait: FolderWait = {}): Promise<Store> {
  checkFolderPermission(folder);
  try {
    Deno.mkdirSync(folder, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw new ClusterError(
      "STORE_FAILED",
      `Cannot create the data directory ${folder}: ${diskMessageOf(error)}`,
      { cause: error },
    );
  }
  const { SqliteStore } = await import("./sqlite_store.ts");
  const open = async (): Promise<Store> => {
    try {
      return new SqliteStore(folder);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
    // A program of the previous run could still take all that is released.
    const { GroupRecord } = await import("../processes/mod.ts");
    await new GroupRecord(folder, (message) => wait.waits?.(message)).endOrphans();
    return new Ballast(folder).forStart(() => new SqliteStore(folder));
  };
  const clock = new SystemClock();
  let isTold = false;
  const shouldRetry = (error: unknown) => {
    if (!(error instanceof FolderInUse)) return false;
    if (!isTold) {
      wait.waits?.(
        `Another process is using the data directory ${folder}: waiting ${
          IN_USE_MS / 1_000
        } s for it to exit`,
      );
    }
    isTold = true;
    return true;
  };
  try {
    return await retry(clock, open, {
      pauseMs: LOOK_MS,
      giveUpAt: clock.now() + IN_USE_MS,
      signals: [wait.signal],
      shouldRetry,
    });
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    // For example, it belongs to another user.
    throw folderFailure(folder, diskMessageOf(error), error);
  }
}

/** Throws `NOT_PERMITTED` unless the directory may be read and written. It never prompts. */
export function checkFolderPermission(folder: string): void {
  const missing = (["read", "write"] as const)
    .filter((name) => Deno.permissions.querySync({ name, path: folder }).state !== "granted")
    .map((name) => `--allow-${name}=${folder}`);
  if (missing.length === 0) return;
  throw new ClusterError(
    "NOT_PERMITTED",
    `Cannot use the data directory ${folder}: start with ${missing.join(" ")}`,
    { details: { missing } },
  );
}

/** Found in the root of a file system, so it does not count as content. */
const SYSTEM_FOLDER = "lost+found";

/**
 * Atomically creates a data directory with initial contents. `fill` writes to a subdirectory, whose
 * files are moved up once they are durable. Leftovers of an interrupted attempt are removed.
 *
 * @throws {ClusterError} `BAD_REQUEST` if the directory is not empty, `NOT_PERMITTED` naming the
 * missing permission, `STORE_FAILED`, or what `fill` throws.
 */
export async function makeDataFolder<T>(
  folder: string,
  fill: (store: Store) => T | Promise<T>,
): Promise<T> {
  checkFolderPermission(folder);
  checkUnused(folder);
  const made = makeFolder(folder);
  const own = crypto.getRandomValues(new Uint32Array(1))[0]?.toString(16);
  const unfinished = `${folder}/${UNFINISHED}${own}`;
  try {
    const store = await openDataFolder(unfinished);
    let result: T;
    try {
      result = await fill(store);
    } finally {
      store.close();
    }
    moveOut(unfinished, folder);
    return result;
  } catch (error) {
    const left = made ?? unfinished;
    // The original error is more useful than a cleanup failure.
    await Deno.remove(left, { recursive: true }).catch(() => {});
    // Report the cause, not the name of the temporary directory.
    const isOfStore = error instanceof ClusterError && error.code === "STORE_FAILED";
    const said = isOfStore ? error.cause ?? error : error;
    throw said instanceof ClusterError ? said : folderError(folder, said);
  }
}

/** Creates a directory and its parents, and returns the topmost one that it created. */
function makeFolder(folder: string): string | undefined {
  const parts = folder.replace(/[/\\]+$/, "").split(/(?<=[^/\\])[/\\]+/);
  const paths = parts.map((_, at) => parts.slice(0, at + 1).join("/"));
  const made = paths.find(isMissing);
  try {
    Deno.mkdirSync(folder, { recursive: true, mode: 0o700 });
    return made;
  } catch (error) {
    throw folderError(folder, error);
  }
}

/** An ancestor that we may not inspect is not one that we would create or remove. */
function isMissing(path: string): boolean {
  if (!mayUse("read", path)) return false;
  try {
    Deno.statSync(path);
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound;
  }
}

function checkUnused(folder: string): void {
  // A backup does not hold applications' volumes, so they stay for the restored cluster.
  const all = namesIn(folder) ?? [];
  const mayStay = [SYSTEM_FOLDER, RESERVE_FOLDER, "volumes", "muster.history"];
  const names = all.filter((name) => !mayStay.includes(name));
  const what = all.includes("volumes") ? 'everything in it except "volumes"' : "it";
  const isNodes = names.some((name) => name.startsWith(DATABASE_FILE) || name === RECORD_FILE);
  if (isNodes) {
    throw new ClusterError(
      "BAD_REQUEST",
      `The data directory ${folder} already belongs to a node: restore into an empty one, or remove ${what} first`,
    );
  }
  const used = names.find((name) => !name.startsWith(UNFINISHED));
  if (used !== undefined) {
    throw new ClusterError(
      "BAD_REQUEST",
      `The directory ${folder} is not empty: it contains ${used}; use an empty or a new one`,
    );
  }
  for (const name of names) Deno.removeSync(`${folder}/${name}`, { recursive: true });
}

/** Moves the database first: it alone makes the directory complete. */
function moveOut(from: string, to: string): void {
  const names = (namesIn(from) ?? []).toSorted((a, b) =>
    Number(b === DATABASE_FILE) - Number(a === DATABASE_FILE)
  );
  for (const name of names) Deno.renameSync(`${from}/${name}`, `${to}/${name}`);
  Deno.removeSync(from);
  syncFolder(to);
}

function namesIn(folder: string): string[] | undefined {
  try {
    return Array.from(Deno.readDirSync(folder), ({ name }) => name);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw folderError(folder, error);
  }
}

function folderError(folder: string, error: unknown): ClusterError {
  return new ClusterError(
    "STORE_FAILED",
    `Cannot create the data directory ${folder}: ${diskMessageOf(error)}`,
    { cause: error },
  );
}
