import { existsSync } from "node:fs";
import { join } from "node:path";
import { ClusterError, messageOf, VERSION } from "../../base/core/mod.ts";
import type { Architecture } from "./deno_binary.ts";
import { packEmbeddedProgram } from "./embedded_program.ts";
import { assemblePackage, readPackage, type ServerPackage } from "./server_package.ts";

/** Where a package comes from. */
export interface PackageOptions {
  /** The files of `--package`. If there are any, nothing is built. */
  readonly files?: readonly string[] | undefined;
  /** Called before a step that takes a while. */
  readonly onProgress?: ((text: string) => void) | undefined;
}

/** The file name of this version's package. */
export function packageName(architecture: Architecture): string {
  return `muster-${VERSION}-linux-${architecture}.tar.gz`;
}

/**
 * The package for a server: one of `files`, or else one of the running program, which may be a
 * clone, a compiled binary, an npm installation or an installed package.
 *
 * @throws {ClusterError} naming `--package`, if there is none.
 */
export async function obtainPackage(
  architecture: Architecture,
  { files = [], onProgress }: PackageOptions = {},
): Promise<ServerPackage> {
  for (const file of files) {
    const given = await readPackage(file);
    if (given.architecture === architecture) return given;
  }
  try {
    if (files.length > 0) throw new Error("each --package is for another architecture");
    onProgress?.(`Building the package for ${architecture}`);
    return await packRunningProgram(architecture);
  } catch (error) {
    const [reason, ...log] = messageOf(error).split("\n");
    throw new ClusterError(
      "BAD_REQUEST",
      `No package for ${architecture}: ${reason}; pass --package ` +
        `${packageName(architecture)}, from a release or deno task tarball --arch ${architecture}`,
      { details: { log } },
    );
  }
}

async function packRunningProgram(architecture: Architecture): Promise<ServerPackage> {
  if (Deno.build.standalone) return await packEmbeddedProgram(architecture);
  const place = import.meta.dirname;
  if (place !== undefined) {
    if (existsSync(`${place}/server/bin`)) return await assemblePackage(architecture, place);
    if (existsSync(`${place}/../libexec/deno`)) {
      return await assemblePackage(architecture, place, `${place}/..`);
    }
    const script = join(place, "../../../scripts/package/server_bundle.ts");
    if (import.meta.url.endsWith(".ts") && existsSync(script)) {
      return await assemblePackage(architecture, await bundleClone(script));
    }
  }
  throw new Error("this installation of Muster cannot build one");
}

async function bundleClone(script: string): Promise<string> {
  const args = ["run", "--quiet", "--allow-all", script];
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args,
    env: { NO_COLOR: "1" },
  }).output();
  if (!success) throw new Error(`the build failed\n${new TextDecoder().decode(stderr).trim()}`);
  return new TextDecoder().decode(stdout).trim();
}
