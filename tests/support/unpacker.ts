/** Test support for unpacking image layers with the real sandbox, and inspecting the result. */
import {
  type LayerUnpacking,
  type UnpackedLayer,
  unpackLayer,
} from "../../lib/hosting/apps/images/unpack/mod.ts";
import { SYSTEM_FILES } from "../../lib/base/io/disk/mod.ts";
import { SystemProcesses } from "../../lib/base/io/processes/mod.ts";

/** Unpacks a blob into `layers/NAME`. */
export type Unpack = (
  name: string,
  blob: Uint8Array,
  more?: Partial<LayerUnpacking>,
) => Promise<UnpackedLayer>;

/** Sets up a sandbox and a directory `layers` in `folder`. */
export async function unpackerIn(folder: string, userPool?: string): Promise<Unpack> {
  const processes = new SystemProcesses();
  await processes.isolate(folder, { visible: [], hidden: [], userPool });
  Deno.mkdirSync(`${folder}/layers`);
  return (name, blob, more) =>
    unpackLayer({
      processes,
      files: SYSTEM_FILES,
      blob: inPieces(blob, 7_001),
      directory: `${folder}/layers/${name}`,
      maxBytes: 2 ** 30,
      signal: new AbortController().signal,
      ...more,
    });
}

/** Yields `bytes` in chunks. Like `FileSystem.read`, it overwrites one buffer for each chunk. */
export async function* inPieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(size);
  for (let at = 0; at < bytes.length; at += size) {
    const piece = bytes.subarray(at, at + size);
    buffer.set(piece);
    yield buffer.subarray(0, piece.length);
  }
}

/** The lines that a script prints in a directory, with one character for each byte. */
export async function linesOf(cwd: string, script: string, prefix = ["env"]): Promise<string[]> {
  const [command = "", ...args] = [...prefix, "sh", "-ec", script];
  const output = await new Deno.Command(command, { args, cwd, env: { LC_ALL: "C" } }).output();
  if (!output.success) throw new Error(new TextDecoder().decode(output.stderr));
  return new TextDecoder("latin1").decode(output.stdout).split("\n").slice(0, -1);
}
