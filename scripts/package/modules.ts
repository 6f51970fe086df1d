/**
 * Builds what the npm and JSR packages are made of: the command and the library as ES modules, and
 * the library's types. It takes a while, so `release.ts` accepts the result as `--modules DIR`:
 *
 *     deno run --allow-all scripts/package/modules.ts DIR
 *
 * @module
 */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import ts from "typescript";
import { bundleDoors, commitOfTree, editChunks, withoutCachePaths } from "./bundle.ts";
import { bundledLicenses } from "./bundled_licenses.ts";
import { declarationsOf } from "./declarations.ts";
import { embedProjects } from "./embed_projects.ts";
import { ENTRIES } from "./entries.ts";
import { buildForNodejs } from "./nodejs_modules.ts";

/**
 * Replaces a directory with `main.js`, a module and its types for each entry point, the chunks that
 * they share, in `nodejs/` the entry points without the server, and in `server/` the licenses of
 * the bundled packages.
 *
 * @throws {Error} when the sources cannot be bundled, or a type that they export has no name.
 */
export async function buildModules(directory: string): Promise<void> {
  await Deno.remove(directory, { recursive: true }).catch(() => {});
  const sources = ENTRIES.map(({ module }) => `${module}.ts`);
  await bundleDoors(directory, await commitOfTree(), "main.ts", ...sources);
  await buildLibrary(directory);
  const licenses = bundledLicenses(directory);
  await editChunks(directory, "the cache paths", withoutCachePaths);
  await embedProjects(directory, directory);
  await Deno.mkdir(`${directory}/server/licenses`, { recursive: true });
  await Deno.writeTextFile(`${directory}/server/licenses/npm.txt`, licenses);
}

/** Adds `nodejs/` and the types to a directory, and makes all of its modules run on Node.js 20. */
export async function buildLibrary(directory: string): Promise<void> {
  await buildForNodejs(`${directory}/nodejs`);
  await lowerSyntax(directory);
  const { shared, byModule } = await declarationsOf(ENTRIES);
  await Deno.writeTextFile(`${directory}/types.d.ts`, shared);
  for (const [module, types] of byModule) {
    await Deno.mkdir(dirname(`${directory}/${module}`), { recursive: true });
    await Deno.writeTextFile(`${directory}/${module}.d.ts`, types);
  }
}

/** Rewrites the `using` declarations in a directory of modules: Node.js 20 cannot parse them. */
export async function lowerSyntax(directory: string): Promise<void> {
  const compilerOptions = { target: ts.ScriptTarget.ES2023, module: ts.ModuleKind.ESNext };
  for await (const { name, isDirectory } of Deno.readDir(directory)) {
    const path = `${directory}/${name}`;
    if (isDirectory) {
      await lowerSyntax(path);
      continue;
    }
    const source = await Deno.readTextFile(path);
    if (!/\busing [\w$]+ (?:=|of) /.test(source)) continue;
    const { outputText } = ts.transpileModule(source, { compilerOptions, fileName: name });
    await Deno.writeTextFile(path, outputText);
  }
}

if (import.meta.main) {
  const [directory] = Deno.args;
  if (directory === undefined || existsSync(directory)) {
    console.error("Name a directory that does not exist yet");
    Deno.exit(2);
  }
  await buildModules(resolve(directory));
}
