import { diskMessageOf, ENV_FILE_BYTES, type Isolation } from "../../core/mod.ts";
import { readWholeSync } from "../../whole_files/mod.ts";
import { pathFrom } from "./environment.ts";
import { readIsolatedFile } from "./read_isolated_file.ts";

/** See `Processes.readEnvFile`. */
export function readEnvFile(file: string, cwd?: string, isolation?: Isolation): Uint8Array {
  const isAbsolute = Deno.build.os === "windows" && /^(?:[a-z]:|\\)/i.test(file);
  const path = cwd === undefined || isAbsolute ? file : pathFrom(cwd, file);
  if (Deno.permissions.querySync({ name: "read", path }).state !== "granted") {
    throw new Error(`start with --allow-read=${path}`);
  }
  if (isolation !== undefined) return readIsolatedFile(path, isolation);
  try {
    // Reading a pipe or a device could block the node.
    if (!Deno.statSync(path).isFile) throw new Error("it is not a regular file");
    return readWholeSync(path, ENV_FILE_BYTES);
  } catch (cause) {
    const isMissing = cause instanceof Deno.errors.NotFound;
    const where = path === file ? "" : ` in ${cwd}`;
    throw new Error(isMissing ? `there is no such file${where}` : diskMessageOf(cause), { cause });
  }
}
