/**
 * Builds the server package, which `docs/reference/package.md` describes.
 *
 * @module
 */
import {
  type Architecture,
  architectureOf,
  assemblePackage,
  packageName,
} from "../../lib/cli/package/mod.ts";
import { messageOf } from "../../lib/base/core/mod.ts";
import { readArguments } from "../dev/read_arguments.ts";
import { cachedServerBundle } from "./server_bundle.ts";

const HELP = `Builds the package for Linux servers: Deno's binary and the bundled program.

Usage: deno task tarball [--arch x64|arm64] [--output DIR]

  --arch ARCH   the servers' processor (default: this machine's)
  --output DIR  the directory for the package and SHA256SUMS (default: dist)
  -h, --help    this text`;

/**
 * Writes a package and its line in `SHA256SUMS`, and returns its path.
 *
 * @param bundle what `buildServerBundle` has built.
 */
export async function writeTarball(
  architecture: Architecture,
  bundle: string,
  output: string,
): Promise<string> {
  const { bytes, sha256 } = await assemblePackage(architecture, bundle);
  const name = packageName(architecture);
  await Deno.mkdir(output, { recursive: true });
  await Deno.writeFile(`${output}/.${name}`, bytes);
  await Deno.rename(`${output}/.${name}`, `${output}/${name}`);
  const others = (await Deno.readTextFile(`${output}/SHA256SUMS`).catch(() => "")).split("\n")
    .filter((line) => line !== "" && !line.endsWith(`  ${name}`));
  await Deno.writeTextFile(`${output}/SHA256SUMS`, [...others, `${sha256}  ${name}\n`].join("\n"));
  return `${output}/${name}`;
}

function fail(message: string, code: number): never {
  console.error(message);
  Deno.exit(code);
}

async function main(args: readonly string[]): Promise<void> {
  if (args.includes("--help") || args.includes("-h")) return console.log(HELP);
  const flags = readArguments(args, {
    string: ["arch", "output"],
    default: { arch: Deno.build.arch, output: "dist" },
  });
  if (typeof flags === "string") fail(flags, 2);
  const architecture = architectureOf(String(flags["arch"])) ??
    fail(`Unknown architecture "${flags["arch"]}": use x64 or arm64`, 2);
  console.log(
    await writeTarball(architecture, await cachedServerBundle(), String(flags["output"])),
  );
}

if (import.meta.main) await main(Deno.args).catch((error) => fail(messageOf(error), 1));
