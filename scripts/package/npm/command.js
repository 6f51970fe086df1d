// Finds what `muster` runs: this platform's compiled binary, or else the bundled code on Deno.
"use strict";
const { join } = require("node:path");
const { heap, permissions, run } = require("./deno_flags.json");

const platform = `${process.platform}-${process.arch}`;
const isWindows = process.platform === "win32";
const extension = isWindows ? ".exe" : "";

/** @type {(file: string) => string | undefined} */
function installed(file) {
  try {
    return require.resolve(file);
  } catch {
    return undefined;
  }
}

// The `deno` package wraps these binaries, but it has an install script and forwards no signals.
const libc = process.platform === "linux" ? "-glibc" : "";
const deno = installed(`@deno/${platform}${libc}/deno${extension}`) ?? "deno";

const main = join(__dirname, "../../../dist/bundle/main.js");
const isBuilt = installed(main) !== undefined;
const binary = installed(`@muster/${platform}/muster${extension}`);
const [program, ...args] = binary !== undefined
  ? [binary]
  : [deno, "run", ...run, ...permissions, heap, main];

module.exports = { args, deno, heap, isBuilt, isWindows, program };
