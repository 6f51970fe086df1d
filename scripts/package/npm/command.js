// Finds what `muster` runs: this platform's compiled binary, or else the bundled code on Deno.
"use strict";
const { dirname, join } = require("node:path");

const platform = `${process.platform}-${process.arch}`;
const isWindows = process.platform === "win32";
const extension = isWindows ? ".exe" : "";

/** @type {(file: string, from?: string) => string | undefined} */
function installed(file, from = __dirname) {
  try {
    return require.resolve(file, { paths: [from] });
  } catch {
    return undefined;
  }
}

/** The `deno` package's own launcher does not forward signals, so this finds its binary. */
function denoBinary() {
  const manifest = installed("deno/package.json");
  const name = `@deno/${platform}${process.platform === "linux" ? "-glibc" : ""}`;
  return (manifest && installed(`${name}/deno${extension}`, dirname(manifest))) ?? "deno";
}

const main = join(__dirname, "../../../dist/bundle/main.js");
const isBuilt = installed(main) !== undefined;
const binary = installed(`@muster/${platform}/muster${extension}`);
const [program, ...args] = binary !== undefined ? [binary] : [
  denoBinary(),
  // No deno.json or package.json of the user's project applies.
  ...["run", "--quiet", "--no-config", "--no-lock", "--no-npm", "--unstable-no-legacy-abort"],
  ...["--no-prompt", "--allow-net", "--allow-read", "--allow-write", "--allow-run", "--allow-env"],
  "--allow-sys=statfs",
  main,
];

module.exports = { args, isBuilt, isWindows, program };
