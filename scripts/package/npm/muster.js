#!/usr/bin/env node
// Runs this platform's compiled binary if npm has installed one, or else the bundled code on Deno.
"use strict";
const { spawn } = require("node:child_process");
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

const binary = installed(`@muster/${platform}/muster${extension}`);
const [program, ...args] = binary !== undefined ? [binary] : [
  denoBinary(),
  // No deno.json or package.json of the user's project applies.
  ...["run", "--quiet", "--no-config", "--no-lock", "--no-npm", "--unstable-no-legacy-abort"],
  ...["--no-prompt", "--allow-net", "--allow-read", "--allow-write", "--allow-run", "--allow-env"],
  join(__dirname, "../../../dist/bundle/main.js"),
];

// A node that hears the same signal from the terminal as well takes both for one.
const signals = isWindows
  ? ["SIGINT", "SIGBREAK", "SIGHUP"]
  : ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR2"];
// Windows delivers console events to the child itself, and kill() would end it abruptly.
for (const signal of signals) process.on(signal, () => isWindows || child.kill(signal));
const child = spawn(program, [...args, ...process.argv.slice(2)], {
  stdio: "inherit",
  env: { ...process.env, DENO_NO_UPDATE_CHECK: "1" },
});
child.on("error", (error) => {
  console.error(
    `muster: cannot run ${program} (${error.message}): install the package without ` +
      "--omit=optional, or put Deno 2.9 or later on the PATH",
  );
  process.exit(1);
});
child.on("exit", (code, signal) => {
  if (signal === null) process.exit(code);
  for (const each of signals) process.removeAllListeners(each);
  process.kill(process.pid, signal);
});
