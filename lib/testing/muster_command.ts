import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import process from "node:process";

/**
 * The program and arguments that run `muster`: `MUSTER_BIN`, the command in this package, which has
 * the library's version, or else the one on the `PATH`.
 */
export function musterCommand(): string[] {
  const chosen = process.env["MUSTER_BIN"];
  if (chosen) return [chosen];
  return (process.versions["deno"] === undefined ? inNpmPackage() : besideModule()) ?? ["muster"];
}

function besideModule(): string[] | undefined {
  const isSource = import.meta.url.endsWith(".ts");
  const main = new URL(isSource ? "../../main.ts" : "../../main.js", import.meta.url);
  // The copy that `muster init` writes has no command.
  if (main.protocol === "file:" && !existsSync(main)) return undefined;
  // The settings of the user's project must not apply to the bundled command.
  const flags = isSource ? [] : ["--no-config", "--no-lock", "--unstable-no-legacy-abort"];
  return [process.execPath, "run", "--quiet", "--allow-all", ...flags, main.href];
}

function inNpmPackage(): string[] | undefined {
  try {
    const require = createRequire(import.meta.url);
    const path = require.resolve("@muster/muster/package.json");
    return [process.execPath, "--", join(dirname(path), require(path).bin.muster)];
  } catch {
    // The library was bundled into the test.
    return undefined;
  }
}
