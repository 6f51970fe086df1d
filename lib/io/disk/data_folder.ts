import {
  ClusterError,
  diskMessageOf,
  type FolderWait,
  type Millis,
  retry,
  type Store,
} from "../../core/mod.ts";
import { SystemClock } from "../clock_and_entropy.ts";
import {
  DATABASE_FILE,
  folderFailure,
  FolderInUse,
  RECORD_FILE,
  UNFINISHED,
} from "./folder_files.ts";
import { mayUse, syncFolder } from "./file_access.ts";

/** Milliseconds that a folder in use is waited for: a node that ends lets go of its own soon. */
const IN_USE_MS: Millis = 5_000;
/** Milliseconds between two looks whether it still is. */
const LOOK_MS: Millis = 50;

/**
 * Opens a data folder, and makes it when it is not there. One that another process uses is waited
 * for, for 5 s.
 *
 * Nothing of a database is loaded before this is called: a node without a folder starts without it.
 *
 * @throws {ClusterError} `NOT_PERMITTED` naming the permission that is missing, or `STORE_FAILED`
 * when the folder cannot be read, is damaged, or another process uses it.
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
  const clock = new SystemClock();
  let isTold = false;
  const mayPass = (error: unknown) => {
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
    return await retry(clock, () => Promise.try(() => new SqliteStore(folder)), {
      pauseMs: LOOK_MS,
      giveUpAt: clock.now() + IN_USE_MS,
      signals: [wait.signal],
      mayPass,
    });
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    // Of another user, for instance.
    throw folderFailure(folder, diskMessageOf(error), error);
  }
}

/**
 * Checks, without asking anybody, that a folder may be read and written.
 *
 * @throws {ClusterError} `NOT_PERMITTED`.
 */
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

/** What a file system puts into its topmost folder. */
const SYSTEM_FOLDER = "lost+found";

/**
 * Makes a data folder with something in it: all of it, or nothing.
 *
 * It is filled in a folder within, whose files are moved out when they are whole and on disk; what
 * an earlier attempt left there, that was ended half way, is removed.
 *
 * @param fill puts into the store what is to be in it.
 * @throws {ClusterError} `BAD_REQUEST` when there is something in the folder already,
 * `NOT_PERMITTED` naming the permission that is missing, `STORE_FAILED`, or what `fill` throws.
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
    // The error that is under way says more than one of this would.
    await Deno.remove(left, { recursive: true }).catch(() => {});
    // What the system said counts, and not the name of a folder that nobody knows.
    const isOfStore = error instanceof ClusterError && error.code === "STORE_FAILED";
    const said = isOfStore ? error.cause ?? error : error;
    throw said instanceof ClusterError ? said : folderError(folder, said);
  }
}

/** Makes a folder and those above it; gives the topmost that it made. */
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
  const names = (namesIn(folder) ?? []).filter((name) => name !== SYSTEM_FOLDER);
  const isNodes = names.some((name) => name.startsWith(DATABASE_FILE) || name === RECORD_FILE);
  if (isNodes) {
    throw new ClusterError(
      "BAD_REQUEST",
      `The data directory ${folder} already belongs to a node: restore into an empty one, or remove it first`,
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

/** The database first: with it alone a folder is whole, and without it nothing else counts. */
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
