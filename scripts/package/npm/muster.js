#!/usr/bin/env node
// Runs the command as a child process. Where it can, shortcut.js adds a shortcut past Node.js.
"use strict";
const { spawn } = require("node:child_process");
const { existsSync } = require("node:fs");
const { args, heap, isBuilt, isWindows, program } = require("./command.js");

if (!isBuilt) {
  console.error("muster: the package is not built: allow its install scripts, or use a tarball");
  process.exit(1);
}

// Only a start through npm's symbolic link can use the shortcut.
if (!process.argv[1].endsWith(".js")) require("./shortcut.js");

// A node that hears the same signal from the terminal as well takes both for one.
// Unless forwarded, these would end only this process, and SIGUSR1 would start its debugger.
const signals = isWindows ? ["SIGINT", "SIGBREAK", "SIGHUP"] : [
  ...["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGABRT", "SIGUSR1", "SIGUSR2", "SIGALRM"],
  ...["SIGVTALRM", "SIGPROF", "SIGXCPU", "SIGXFSZ", "SIGSYS"],
  ...(process.platform === "linux" ? ["SIGSTKFLT", "SIGIO", "SIGPWR"] : []),
];
// Windows delivers console events to the child itself, and kill() would end it abruptly.
for (const signal of signals) process.on(signal, () => isWindows || child.kill(signal));
// Deno lets its command line override DENO_V8_FLAGS, so the user's flags are repeated after ours.
const own = process.env.DENO_V8_FLAGS;
const flags = args.map((arg) => arg === heap && own ? `${heap},${own}` : arg);
// Node.js closes low descriptors in a child, such as those that zsh uses for `<(command)`.
/** @type {("inherit" | "ignore")[]} */
const stdio = ["inherit", "inherit", "inherit"];
for (const arg of process.argv.slice(2)) {
  const [path, descriptor] = /\/(?:dev|proc\/self)\/fd\/(\d+)$/.exec(arg) ?? [];
  if (path === undefined || !existsSync(path)) continue;
  while (stdio.length <= Number(descriptor)) stdio.push("ignore");
  stdio[Number(descriptor)] = "inherit";
}
const child = spawn(program, [...flags, ...process.argv.slice(2)], { stdio });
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
