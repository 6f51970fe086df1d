/**
 * Builds the library for Node.js: the entry points without the server, in chunks that they share,
 * so that a class is the same object in all of them.
 *
 * @module
 */
import { dirname, join } from "node:path";
import ts from "typescript";
import { bundle, withoutCachePaths } from "./bundle.ts";
import { ENTRIES, specifierFrom } from "./entries.ts";

const MAIN = "scripts/package/nodejs_main";

/** The columns of the operation tables that only members and the manual read. */
const SERVER_COLUMNS: ReadonlySet<string> = new Set(["description", "reply", "rights", "http"]);

/**
 * Writes each entry point's module, and the chunks that they load, into a new directory.
 *
 * @throws {Error} when the sources cannot be bundled.
 */
export async function buildForNodejs(directory: string): Promise<void> {
  const all = await Deno.makeTempDir({ prefix: "muster-nodejs-" });
  try {
    const modules = ENTRIES.map(({ name, module }) => name === "." ? MAIN : module);
    await bundle(all, modules.map((module) => `${module}.ts`));
    const main = `export * from "${specifierFrom("lib/mod", MAIN)}.js";\n`;
    await Deno.writeTextFile(`${all}/lib/mod.js`, main);
    // The bundler also writes chunks for `import()` calls in unused code. Those are not copied.
    const paths = new Set(ENTRIES.map(({ module }) => join(`${module}.js`)));
    for (const path of paths) {
      const text = withoutServerColumns(await Deno.readTextFile(join(all, path)))
        // This lets a bundler drop the sockets and files of Deno.
        .replaceAll("IS_DENO ? ", "false ? ");
      await Deno.mkdir(dirname(join(directory, path)), { recursive: true });
      await Deno.writeTextFile(join(directory, path), withoutCachePaths(text));
      for (const { fileName } of ts.preProcessFile(text).importedFiles) {
        if (fileName.startsWith(".")) paths.add(join(dirname(path), fileName));
      }
    }
  } finally {
    await Deno.remove(all, { recursive: true });
  }
}

/** A client validates requests with the operation tables, and no bundler drops unused columns. */
function withoutServerColumns(text: string): string {
  if (!/\boperation\d*\(/.test(text)) return text;
  const source = ts.createSourceFile("chunk.js", text, ts.ScriptTarget.ESNext);
  let [result, copiedTo] = ["", 0];
  const visit = (node: ts.Node): void => {
    const [row] =
      ts.isCallExpression(node) && /^operation\d*$/.test(node.expression.getText(source))
        ? node.arguments
        : [];
    if (row === undefined || !ts.isObjectLiteralExpression(row)) {
      return ts.forEachChild(node, visit);
    }
    const kept = row.properties
      .filter(({ name }) => !SERVER_COLUMNS.has(name?.getText(source) ?? ""))
      .map((column) => column.getText(source));
    result += `${text.slice(copiedTo, row.getStart(source))}{ ${kept.join(", ")} }`;
    copiedTo = row.end;
  };
  visit(source);
  return result + text.slice(copiedTo);
}
