/**
 * Bundles the types that an entry point exports, with their dependencies and docs, into one file.
 *
 * @module
 */
import { generateDtsBundle } from "dts-bundle-generator";
import ts from "typescript";
import { TOP } from "./bundle.ts";

/** How the types of one file are told from its text alone. */
const EACH: ts.CompilerOptions = {
  ...{ strict: true, exactOptionalPropertyTypes: true, allowImportingTsExtensions: true },
  ...{ declaration: true, isolatedDeclarations: true },
  ...{ module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ESNext },
};
/** How they are read together: a door exports nothing of a runtime. */
const TOGETHER = {
  ...{ strict: true, exactOptionalPropertyTypes: true, allowImportingTsExtensions: true },
  ...{ module: "esnext", moduleResolution: "bundler", target: "esnext", noEmit: true },
  ...{ lib: ["esnext", "dom", "dom.asynciterable"], types: [], skipLibCheck: true },
};

/**
 * The types of a door of the tree.
 *
 * @param door its path, from the top.
 * @throws {Error} when a type has to be guessed, which the linter forbids where people see it.
 */
export async function declarationsOf(door: string): Promise<string> {
  const folder = await Deno.makeTempDir({ prefix: "muster-types-" });
  try {
    const faults = await declareEach(door, folder);
    await Deno.writeTextFile(
      `${folder}/tsconfig.json`,
      JSON.stringify({ compilerOptions: TOGETHER }),
    );
    const entry = { filePath: `${folder}/${declaredBy(door)}`, output: { noBanner: true } };
    const options = { preferredConfigPath: `${folder}/tsconfig.json` };
    const [text = ""] = generateDtsBundle([entry], options);
    if (hasAny(text)) throw new Error(`${door} exports a type without a name:\n${faults}`);
    return text;
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Writes the types of each file that a door needs, and returns where one has to be guessed. */
async function declareEach(door: string, folder: string): Promise<string> {
  const faults: string[] = [];
  const paths = new Set([door]);
  // What is found on the way is visited, too.
  for (const path of paths) {
    const { outputText, diagnostics } = ts.transpileDeclaration(
      await Deno.readTextFile(new URL(path, TOP)),
      { compilerOptions: EACH, fileName: path, reportDiagnostics: true },
    );
    for (const { messageText } of diagnostics ?? []) {
      faults.push(`${path}: ${ts.flattenDiagnosticMessageText(messageText, " ")}`);
    }
    const to = `${folder}/${declaredBy(path)}`;
    await Deno.mkdir(to.slice(0, to.lastIndexOf("/")), { recursive: true });
    await Deno.writeTextFile(to, outputText);
    for (const { fileName } of ts.preProcessFile(outputText).importedFiles) {
      const found = new URL(fileName, new URL(path, TOP)).href;
      if (found.startsWith(TOP.href)) paths.add(found.slice(TOP.href.length));
    }
  }
  return faults.join("\n");
}

function declaredBy(path: string): string {
  return path.replace(/\.ts$/, ".d.ts");
}

/** Whether a type was guessed on the way: it is `any` then, as no type of ours is. */
function hasAny(text: string): boolean {
  const isAny = (node: ts.Node): boolean =>
    node.kind === ts.SyntaxKind.AnyKeyword || ts.forEachChild(node, isAny) === true;
  return isAny(ts.createSourceFile("door.d.ts", text, ts.ScriptTarget.ESNext));
}
