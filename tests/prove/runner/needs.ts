/** Checks and locates the prerequisites of the proofs that `deno task prove` runs. */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { isInstalled } from "../../support/is_installed.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../../support/release.ts";
import type { Proof } from "./proofs.ts";

/** Appends to `PATH` the tools that `.ci/run` has fetched, and `/usr/sbin` for Debian's daemons. */
export function extendPath(): void {
  const tools = ["unpacked/usr/bin", "conda/bin"].map((path) => resolve(".toolchain", path));
  Deno.env.set("PATH", [Deno.env.get("PATH"), "/usr/sbin", ...tools].join(":"));
}

/** What a proof needs and this machine lacks. */
export function missingNeeds({ needs = [] }: Proof): string[] {
  return needs.filter((need) => !isAvailable(need));
}

/**
 * A prerequisite is `root`, `releases` (the clone has the commits of Muster's past releases), the
 * absolute path of a file, or the name of a program or package that `isInstalled` can check.
 */
function isAvailable(need: string): boolean {
  if (need === "root") return Deno.uid() === 0;
  if (need === "releases") return HAS_RELEASES;
  return need.startsWith("/") ? existsSync(need) : isInstalled(need);
}

/**
 * Expands a placeholder in a proof's arguments: `{release}` to the directory of the last release's
 * sources, and `{chromium}` to the path of the browser.
 */
export async function expand(argument: string): Promise<string> {
  if (argument === "{release}") return dirname(await mainOf(LAST_RELEASE));
  return argument === "{chromium}" ? String(pathOf("chromium-headless-shell")) : argument;
}

function pathOf(program: string): string | undefined {
  const directories = (Deno.env.get("PATH") ?? "").split(":");
  return directories.map((directory) => `${directory}/${program}`).find(existsSync);
}
