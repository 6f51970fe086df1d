import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Architecture } from "./deno_binary.ts";
import { packProgram, programFiles, type ServerPackage } from "./server_package.ts";
import { packTar, unpackTar } from "./tar.ts";

/**
 * The compiled CLI carries the code that it installs on servers. It is packed as an archive,
 * because `deno compile` would take loose scripts for its own modules. Deno 2.9 maps embedded files
 * into memory, so commands that do not read the archive never load it.
 */
const PROGRAM_FILE = "server.tar.gz";
const REGISTRY_FILE = "registry.txt";

/**
 * Adds the files of a server package, except Deno, to a directory that is about to be compiled.
 *
 * @param bundle the servers' bundle, as for `assemblePackage`.
 * @param registry the URL of the npm registry from which the binary downloads Deno by default.
 *   It is left out if it has credentials, a path or a query, since each may hold a token.
 */
export function embedProgram(directory: string, bundle: string, registry: string): void {
  const { href, origin } = new URL(registry);
  Deno.writeTextFileSync(join(directory, REGISTRY_FILE), href === `${origin}/` ? href : "");
  Deno.writeFileSync(join(directory, PROGRAM_FILE), packTar(programFiles(bundle), () => false));
}

/**
 * Makes a package from what `embedProgram` has put into this compiled binary.
 *
 * @throws {Error} if the binary was built in another way, or Deno's binary is unavailable.
 */
export async function packEmbeddedProgram(architecture: Architecture): Promise<ServerPackage> {
  const directory = import.meta.dirname;
  if (directory === undefined || !existsSync(join(directory, PROGRAM_FILE))) {
    throw new Error("this binary was not built with deno task compile, so it cannot make one");
  }
  const program = unpackTar(await Deno.readFile(join(directory, PROGRAM_FILE)));
  const registry = await Deno.readTextFile(join(directory, REGISTRY_FILE));
  return await packProgram(architecture, program, registry || undefined);
}
