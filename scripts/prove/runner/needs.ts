/** Finds what the proofs need on this machine. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { HAS_RELEASES, mainOf, RELEASES } from "../../../tests/support/release.ts";

/** A need is `root`, `releases` (git's history), `postgresql`, an absolute path or a program. */
export function isAvailable(need: string): boolean {
  if (need === "root") return Deno.uid() === 0;
  if (need === "releases") return HAS_RELEASES;
  // Debian keeps the server's programs off the PATH.
  if (need === "postgresql") return isAvailable("initdb") || isAvailable("pg_createcluster");
  return need.startsWith("/") ? existsSync(need) : pathOf(need) !== undefined;
}

/** Replaces `{release}` with the last release's sources, and `{chromium}` with the browser. */
export async function expand(argument: string): Promise<string> {
  if (argument === "{release}") return dirname(await mainOf(RELEASES.at(-1) ?? RELEASES[0]));
  return argument === "{chromium}" ? String(pathOf("chromium-headless-shell")) : argument;
}

function pathOf(program: string): string | undefined {
  const directories = (Deno.env.get("PATH") ?? "").split(":");
  return directories.map((directory) => `${directory}/${program}`).find(existsSync);
}
