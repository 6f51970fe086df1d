/**
 * Builds what the npm and JSR packages share: the command and the library as ES modules, and the
 * library's types. The library is the same code on Deno and on Node.js.
 *
 * @module
 */
import ts from "typescript";
import { bundleDoors, commitOfTree } from "./bundle.ts";
import { declarationsOf } from "./declarations.ts";
import { ENTRIES } from "./entries.ts";

/**
 * Replaces a directory with `main.js`, a module and its types for each entry point, and the chunks
 * that they share.
 *
 * @throws {Error} when the sources cannot be bundled, or a type that they export has no name.
 */
export async function buildModules(directory: string): Promise<void> {
  await Deno.remove(directory, { recursive: true }).catch(() => {});
  const sources = ENTRIES.map(({ module }) => `${module}.ts`);
  await bundleDoors(directory, await commitOfTree(), "main.ts", ...sources);
  await lowerSyntax(directory);
  const { shared, byModule } = await declarationsOf(ENTRIES);
  await Deno.writeTextFile(`${directory}/types.d.ts`, shared);
  for (const [module, types] of byModule) {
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
