/**
 * Writes the directory that `compile.ts` compiles: the program, the projects of `muster init`, and
 * the servers' program for `muster machine`. MODULES is what `modules.ts` has built.
 *
 *     deno run --allow-all scripts/package/binary_bundle.ts DIR [MODULES]
 *
 * @module
 */
import { execFileSync } from "node:child_process";
import { embedProgram } from "../../lib/cli/package/mod.ts";
import { bundleProgram, commitOfTree, editChunks, TOP, withoutCachePaths } from "./bundle.ts";
import { embedProjects } from "./embed_projects.ts";
import { buildServerBundle } from "./server_bundle.ts";

/** The URL of the npm registry that Deno uses for this tree's dependencies. */
function registryOfBuild(): string {
  const args = ["info", "--json", "lib/base/std/cli/parse_args.ts"];
  const report = JSON.parse(execFileSync(Deno.execPath(), args, { cwd: TOP, encoding: "utf8" }));
  // A scope may have a registry of its own.
  const unscoped = Object.values<{ name: string; registryUrl?: string }>(report.npmPackages)
    .find(({ name }) => !name.startsWith("@"));
  if (unscoped?.registryUrl === undefined) throw new Error("deno info names no npm registry");
  return unscoped.registryUrl;
}

async function buildBinaryBundle(directory: string, modules?: string): Promise<void> {
  await bundleProgram(directory, await commitOfTree());
  await editChunks(directory, "the cache paths", withoutCachePaths);
  const serverBundle = `${directory}/server`;
  await buildServerBundle(serverBundle, modules);
  await embedProjects(directory, serverBundle);
  embedProgram(directory, serverBundle, registryOfBuild());
  await Deno.remove(serverBundle, { recursive: true });
}

if (import.meta.main) {
  const [directory, modules] = Deno.args;
  if (directory === undefined) throw new TypeError("Name the directory to write");
  await buildBinaryBundle(directory, modules);
}
