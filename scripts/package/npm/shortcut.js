// An optional speed-up: makes the launcher a shell script that execs the command. That saves the
// start of Node.js, and the node gets the launcher's PID and so every signal. The file remains
// valid JavaScript, and falls back to Node.js if the project is moved or copied. The launcher runs
// this, because pnpm and Yarn do not run install scripts by default.
"use strict";
const { randomUUID } = require("node:crypto");
const { chmodSync, readFileSync, renameSync, writeFileSync } = require("node:fs");
const { args, heap, isWindows, program } = require("./command.js");

/** @type {(word: string) => string} */
const quote = (word) => `'${word.replaceAll("'", "'\\''")}'`;

// As in muster.js, the user's V8 flags follow ours.
const words = [program, ...args].map((word) =>
  word === heap ? quote(word) + '"${DENO_V8_FLAGS:+,$DENO_V8_FLAGS}"' : quote(word)
);
const launcher = require.resolve("./muster.js");
// Without `--`, Node.js takes the `--env-file` of `muster serve` for its own.
const shortcut = `":" //; [ "$0" -ef ${quote(launcher)} ] && [ -x ${quote(program)} ] && ` +
  `exec ${words.join(" ")} "$@"; exec node -- "$0" "$@"`;

// A checkout stays unchanged, and a line break in a path would end the JavaScript comment.
// `deno` from the PATH has no fixed location.
if (
  !isWindows && launcher.includes("/node_modules/") && program !== "deno" && /^.*$/.test(shortcut)
) {
  try {
    const script = readFileSync(launcher, "utf8").replace(/^#!.*\n(?:":" .*\n)?/, "");
    // The launcher may be a hard link into a package manager's store: replace it, do not edit it.
    const temporary = `${launcher}.${randomUUID()}`;
    writeFileSync(temporary, `#!/bin/sh\n${shortcut}\n${script}`);
    chmodSync(temporary, 0o755);
    renameSync(temporary, launcher);
  } catch {
    // The installation is read-only, so the command keeps starting through Node.js.
  }
}
