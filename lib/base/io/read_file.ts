import { ClusterError, decodeFile, diskMessageOf, UNCLEAR_ENCODING } from "../core/mod.ts";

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
 * Reads a text file in UTF-8 or UTF-16.
 *
 * @param warn makes a line of unclear encoding a warning instead of an error.
 * @throws {ClusterError} `NOT_PERMITTED` with the missing permission or the failure; `BAD_REQUEST`
 * for another encoding.
 */
export async function readFile(path: string, warn?: (message: string) => void): Promise<string> {
  checkFilePermission("read", path);
  const bytes = await useFile(path, () =>
    Deno.readFile(path).catch((error) => {
      if (standardStreamAt(path) !== "stdin") throw error;
      return new Response(Deno.stdin.readable).bytes();
    }));
  return decodeFile(bytes, {
    decode: (lines) => decodeUtf8(path, lines),
    onGuess(line) {
      const message = `${path}, line ${line}: ${UNCLEAR_ENCODING}`;
      if (warn === undefined) throw new ClusterError("BAD_REQUEST", message);
      warn(message);
    },
  });
}

function decodeUtf8(path: string, bytes: Uint8Array): string {
  try {
    // Keep a byte order mark.
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch (error) {
    throw new ClusterError("BAD_REQUEST", `${path} is not valid UTF-8`, { cause: error });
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
    throw new ClusterError("NOT_PERMITTED", `Cannot use the file ${path}: ${why}`, {
      cause: error,
    });
  }
}
