import { ClusterError, messageOf, VERSION } from "../../base/core/mod.ts";
import { readWhole, readWholeSync } from "../../base/whole_files/mod.ts";
import { UNPACKED_BYTES } from "./limits.ts";
import {
  type Architecture,
  ARCHITECTURES,
  DENO_DIGESTS,
  denoBinary,
  digestOf,
} from "./deno_binary.ts";
import { packTar, unpackTar } from "./tar.ts";

/** A package, in memory. */
export interface ServerPackage {
  /** Muster's version. */
  readonly version: string;
  /** The version and a hash of the contents. It is the same for both architectures. */
  readonly build: string;
  /** The processor that it runs on. */
  readonly architecture: Architecture;
  /** The `.tar.gz`, with one top directory. */
  readonly bytes: Uint8Array;
  /** The checksum of `bytes`, in hexadecimal. */
  readonly sha256: string;
}

/**
 * Packs a bundle with Deno's binary. The same files give the same bytes.
 *
 * @param bundle the directory of `main.js` and its chunks.
 * @param support the directory of `bin`, `licenses` and `systemd`. Default: `server` in `bundle`.
 * @throws {Error} if a file or Deno's binary is unavailable.
 */
export async function assemblePackage(
  architecture: Architecture,
  bundle: string,
  support?: string,
): Promise<ServerPackage> {
  return await packProgram(architecture, programFiles(bundle, support));
}

/** The files of a package that are the same for both architectures, by their paths in it. */
export function programFiles(
  bundle: string,
  support: string = `${bundle}/server`,
): Map<string, Uint8Array> {
  return new Map([
    ...["bin", "licenses", "systemd"].flatMap((name) => filesIn(`${support}/${name}`, name)),
    ...filesIn(bundle, "lib").filter(([path]) => path.endsWith(".js")),
    // Otherwise a package.json above the installation could make the chunks CommonJS.
    ["lib/package.json", encode({ type: "module" })],
  ]);
}

/**
 * Packs the result of `programFiles` with Deno's binary.
 *
 * @param registry the default npm registry, for a computer without npm.
 */
export async function packProgram(
  architecture: Architecture,
  program: ReadonlyMap<string, Uint8Array>,
  registry?: string,
): Promise<ServerPackage> {
  const files = new Map(program);
  const digests = [...files].map(([path, bytes]) => [path, digestOf(bytes)]);
  const build = `${VERSION}-${digestOf(JSON.stringify([DENO_DIGESTS, digests])).slice(0, 12)}`;
  const manifest = { version: VERSION, build, architecture };
  files.set("libexec/deno", await denoBinary(architecture, registry));
  files.set("build.json", encode(manifest));
  const bytes = packTar(
    new Map([...files].map(([path, contents]) => [`muster-${build}/${path}`, contents])),
    (path) => /\/(?:bin|libexec)\//.test(path),
  );
  return { ...manifest, bytes, sha256: digestOf(bytes) };
}

function encode(value: unknown): Uint8Array {
  return new TextEncoder().encode(`${JSON.stringify(value)}\n`);
}

function filesIn(directory: string, prefix: string): [string, Uint8Array][] {
  return [...Deno.readDirSync(directory)].filter(({ isDirectory }) => !isDirectory)
    .map(({ name }) => name).sort()
    .map((name) => [`${prefix}/${name}`, readWholeSync(`${directory}/${name}`, UNPACKED_BYTES)]);
}

/**
 * Reads a package. Its version and build ID are safe as file names.
 *
 * @throws {ClusterError} `BAD_REQUEST` if the file is unreadable, damaged or something else.
 */
export async function readPackage(path: string): Promise<ServerPackage> {
  try {
    const bytes = await readWhole(path, UNPACKED_BYTES);
    const files = unpackTar(bytes);
    const top = [...files.keys()].find((name) => /^[^/]+\/bin\/muster$/.test(name))?.split("/")[0];
    const manifest = files.get(`${top}/build.json`);
    if (manifest === undefined) throw new Error("it lacks bin/muster or build.json");
    const { version, build, architecture } = JSON.parse(new TextDecoder().decode(manifest));
    const isName = (name: unknown) =>
      typeof name === "string" && /^\d+\.\d+\.\d[\w.-]*$/.test(name);
    if (!isName(version) || !isName(build) || !ARCHITECTURES.includes(architecture)) {
      throw new Error("its build.json is invalid");
    }
    return { version, build, architecture, bytes, sha256: digestOf(bytes) };
  } catch (error) {
    throw new ClusterError(
      "BAD_REQUEST",
      `Cannot use ${path} as a package: ${messageOf(error)}; ` +
        "--package takes a muster-VERSION-linux-ARCH.tar.gz, from a release or deno task tarball",
    );
  }
}
