import { ClusterError, decodeFile, diskMessageOf, messageOf } from "../core/mod.ts";
import { FileTooLarge, readWhole, readWholeStream } from "../whole_files/mod.ts";

const STANDARD_STREAMS = ["stdin", "stdout", "stderr"] as const;

/**
 * The standard stream that a path such as `/dev/stdin` or `/dev/fd/1` names. Deno opens those paths
 * only with `--allow-all`, which the packages do not have.
 */
export function standardStreamAt(path: string): typeof STANDARD_STREAMS[number] | undefined {
  return STANDARD_STREAMS.find((name, descriptor) =>
    [`/dev/${name}`, `/dev/fd/${descriptor}`, `/proc/self/fd/${descriptor}`].includes(path)
  );
}

/**
 * Reads a text file in UTF-8, or in UTF-16 with a byte order mark.
 *
 * @throws {ClusterError} `NOT_PERMITTED` with the missing permission or the failure; `BAD_REQUEST`
 * for another encoding, or beyond `limitBytes`, which is `TEXT_FILE_BYTES` by default.
 */
export async function readFile(path: string, limitBytes?: number): Promise<string> {
  checkFilePermission("read", path);
  const bytes = await useFile(path, () =>
    readWhole(path, limitBytes).catch((error) => {
      if (error instanceof FileTooLarge || standardStreamAt(path) !== "stdin") throw error;
      return readWholeStream(Deno.stdin.readable, limitBytes);
    }));
  try {
    return decodeFile(bytes);
  } catch (cause) {
    throw new ClusterError("BAD_REQUEST", `${path}, ${messageOf(cause)}`, { cause });
  }
}

/** Whether a file may be read or written. It never prompts. */
export function mayUse(name: "read" | "write", path: string): boolean {
  return Deno.permissions.querySync({ name, path }).state === "granted";
}

/** Throws `NOT_PERMITTED` without the permission, or `BAD_REQUEST` for an empty path. */
export function checkFilePermission(name: "read" | "write", path: string): void {
  if (path === "") {
    throw new ClusterError("BAD_REQUEST", "The file path is empty");
  }
  if (mayUse(name, path)) return;
  throw new ClusterError(
    "NOT_PERMITTED",
    `Cannot ${name} ${path}: start with --allow-${name}=${path}`,
  );
}

/** Runs a file operation, and wraps a failure in an error that names the file. */
export async function useFile<T>(path: string, use: () => Promise<T>): Promise<T> {
  try {
    return await use();
  } catch (error) {
    const why = error instanceof Deno.errors.NotFound
      ? "there is no such file or directory"
      : error instanceof Deno.errors.NotCapable && error.message.includes("--allow-all")
      ? "Deno opens it only with --allow-all: name a regular file, a pipe or /dev/stdin"
      : diskMessageOf(error);
    const code = error instanceof FileTooLarge ? "BAD_REQUEST" : "NOT_PERMITTED";
    throw new ClusterError(code, `Cannot use the file ${path}: ${why}`, {
      cause: error,
    });
  }
}
