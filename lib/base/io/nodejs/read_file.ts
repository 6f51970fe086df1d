import { createReadStream } from "node:fs";
import { ClusterError, decodeFile, diskMessageOf } from "../../core/mod.ts";
import { readWholeStream } from "../../whole_files/mod.ts";

/**
 * Reads a text file on Node.js.
 *
 * @throws {ClusterError} `NOT_PERMITTED` with the reason, as on Deno.
 */
export async function readFile(path: string): Promise<string> {
  try {
    return decodeFile(await readWholeStream(createReadStream(path)));
  } catch (cause) {
    const reason = `Cannot use the file ${path}: ${diskMessageOf(cause)}`;
    throw new ClusterError("NOT_PERMITTED", reason, { cause });
  }
}
