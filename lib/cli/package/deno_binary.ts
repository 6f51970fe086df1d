import { createHash } from "node:crypto";
import { readWhole } from "../../base/whole_files/mod.ts";
import { UNPACKED_BYTES } from "./limits.ts";
import { downloadPackage } from "./download.ts";

/** The processors that have a package, as npm names them. */
export const ARCHITECTURES = ["x64", "arm64"] as const;
/** A processor that has a package. */
export type Architecture = typeof ARCHITECTURES[number];

/** The version of Deno in the package. */
export const DENO_VERSION = "2.9.6";

/** The SHA-256 of the binary in each of that version's npm packages. */
export const DENO_DIGESTS: Readonly<Record<Architecture, string>> = {
  x64: "bceb5b6a6239b0b010418406d8c77a508f67cf4337d94288f1c19fe71304aab0",
  arm64: "d08d392418df53f4e6e88a08909c0e1bccbf9adcead7232df72b6ad6075ec416",
};

/** The architecture for the output of `uname -m`, if it has a package. */
export function architectureOf(machine: string): Architecture | undefined {
  if (["x86_64", "amd64", "x64"].includes(machine.trim())) return "x64";
  return ["aarch64", "arm64"].includes(machine.trim()) ? "arm64" : undefined;
}

/** The SHA-256 in hexadecimal. */
export function digestOf(bytes: Uint8Array | string): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/**
 * Deno's binary for Linux: the running one if it is identical, or else a download.
 *
 * @param registry the default npm registry, for a computer without npm.
 * @throws {Error} if the download fails or has the wrong checksum.
 */
export async function denoBinary(
  architecture: Architecture,
  registry?: string,
): Promise<Uint8Array> {
  const { os, arch, standalone } = Deno.build;
  if (!standalone && os === "linux" && architectureOf(arch) === architecture) {
    const own = await readWhole(Deno.execPath(), UNPACKED_BYTES);
    if (digestOf(own) === DENO_DIGESTS[architecture]) return own;
  }
  const name = `@deno/linux-${architecture}-glibc`;
  const binary = (await downloadPackage(name, DENO_VERSION, registry)).get("package/deno");
  if (binary !== undefined && digestOf(binary) === DENO_DIGESTS[architecture]) return binary;
  throw new Error(`the binary in ${name}@${DENO_VERSION} has the wrong checksum`);
}
