// Builds the package when it is installed from a git URL.
"use strict";
const { execFileSync } = require("node:child_process");
const fs = require("node:fs");
const { join } = require("node:path");
const { name, optionalDependencies } = require("../../../package.json");

/**
 * npm prepares a clone by running `npm install` in it, which inherits `--global`. That installs no
 * dependencies. It replaces the directory that the outer npm is filling with a link to the clone,
 * which is about to be deleted. This puts the directory back, and installs Deno in it, apart from
 * the `node_modules` that the outer npm may have half written.
 */
function repairGlobalInstall() {
  const { _PACOTE_NO_PREPARE_: isClone, npm_config_global_prefix: prefix } = process.env;
  if (!isClone || prefix === undefined) return;
  const target = join(prefix, process.platform === "win32" ? "" : "lib", "node_modules", name);
  if (!fs.existsSync(target) || fs.realpathSync(target) !== fs.realpathSync(".")) return;
  fs.unlinkSync(target);
  const scripts = join(target, "scripts");
  fs.mkdirSync(scripts, { recursive: true });
  fs.writeFileSync(join(scripts, "package.json"), JSON.stringify({ optionalDependencies }));
  const install = ["install", "--global=false", "--location=project", "--prefix", scripts];
  execFileSync(process.execPath, [`${process.env.npm_execpath}`, ...install], { stdio: "inherit" });
  fs.symlinkSync(join(scripts, "node_modules"), "scripts/node_modules", "junction");
}

repairGlobalInstall();
const build = ["run", "--quiet", "--allow-all", "scripts/package/npm.ts", "--prepare"];
execFileSync(require("./command.js").deno, build, { stdio: "inherit" });
