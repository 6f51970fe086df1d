// Builds the package when it is installed from a git URL.
"use strict";
const { execFileSync } = require("node:child_process");
const { deno } = require("./command.js");

const build = ["run", "--quiet", "--allow-all", "scripts/package/npm.ts", "--prepare"];
execFileSync(deno, build, { stdio: "inherit" });
