/**
 * Builds what the npm and JSR packages share: the command and the library as ES modules, and the
 * library's types. The library is the same code on Deno and on Node.js.
 *
 * @module
 */
import ts from "typescript";
import { bundleDoors, commitOfTree } from "./bundle.ts";
import { declarationsOf } from "./declarations.ts";

/**
 * Replaces a directory with `main.js`, `lib/mod.js` and the chunks that they load.
 *
 * @returns the type declarations of `lib/mod.js`.
 * @throws {Error} when the sources cannot be bundled, or a type that they export has no name.
 */
export async function buildModules(directory: string): Promise<string> {
  await Deno.remove(directory, { recursive: true }).catch(() => {});
  await bundleDoors(directory, await commitOfTree(), "main.ts", "lib/mod.ts");
  await lowerSyntax(directory);
  return await declarationsOf("lib/mod.ts");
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
