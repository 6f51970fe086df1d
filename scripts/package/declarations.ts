/**
 * Bundles the types that the entry points export, with their dependencies and docs, into one file.
 *
 * @module
 */
import { generateDtsBundle } from "dts-bundle-generator";
import ts from "typescript";
import { TOP } from "./bundle.ts";
import { type Entry, specifierFrom } from "./entries.ts";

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
/** An `any` that is written on purpose, on a line that the linter is told to skip. */
const WRITTEN_ANY = /(?<=no-explicit-any\n.*)\bany\b/g;
/** Stands for such an `any` until the guessed ones have been looked for. */
const PLACEHOLDER = '"written any"';

/** The types of all entry points. */
export interface Declarations {
  /** The text of `types.d.ts`, at the top of the package. */
  readonly shared: string;
  /** The declarations of each entry point's module, which re-export from `types.d.ts`. */
  readonly byModule: ReadonlyMap<string, string>;
}

/**
 * The types of the entry points. Each is declared once, because two copies of a class or a unique
 * symbol would be incompatible types.
 *
 * @throws {Error} when a type has to be guessed, which the linter forbids where people see it.
 */
export async function declarationsOf(entries: readonly Entry[]): Promise<Declarations> {
  const folder = await Deno.makeTempDir({ prefix: "muster-types-" });
  try {
    const faults = await declareEach(entries.map(({ module }) => `${module}.ts`), folder);
    await Deno.writeTextFile(
      `${folder}/tsconfig.json`,
      JSON.stringify({ compilerOptions: TOGETHER }),
    );
    const exported = exportsOf(folder, entries);
    const all = exported.flatMap(({ module, names }) =>
      names.map(({ name, alias }) => `export { ${name} as ${alias} } from "./${module}.ts";\n`)
    );
    await Deno.writeTextFile(`${folder}/all.d.ts`, all.join(""));
    const [shared = ""] = generateDtsBundle(
      [{ filePath: `${folder}/all.d.ts`, output: { noBanner: true } }],
      { preferredConfigPath: `${folder}/tsconfig.json` },
    );
    if (hasAny(shared)) throw new Error(`The library exports a type without a name:\n${faults}`);
    const byModule = new Map(exported.map(({ module, names }) => {
      const list = names.map(({ name, alias }) => `${alias} as ${name}`);
      const from = specifierFrom(module, "types.js");
      return [module, `export {\n  ${list.join(",\n  ")},\n} from "${from}";\n`];
    }));
    return { shared: shared.replaceAll(PLACEHOLDER, "any"), byModule };
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** What each entry point exports, with an alias that is unique among all of them. */
function exportsOf(folder: string, entries: readonly Entry[]) {
  const pathOf = (module: string) => `${folder}/${module}.d.ts`;
  const { options } = ts.convertCompilerOptionsFromJson({ ...TOGETHER, lib: [] }, folder);
  const paths = entries.map(({ module }) => pathOf(module));
  const program = ts.createProgram(paths, options);
  const checker = program.getTypeChecker();
  return entries.map(({ module }, index) => {
    const source = program.getSourceFile(pathOf(module)) as ts.SourceFile;
    const symbols = checker.getExportsOfModule(checker.getSymbolAtLocation(source) as ts.Symbol);
    return { module, names: symbols.map(({ name }) => ({ name, alias: `${name}$$${index}` })) };
  });
}

/** Writes the types of each file that the sources need, and returns where one has to be guessed. */
async function declareEach(sources: readonly string[], folder: string): Promise<string> {
  const faults: string[] = [];
  const paths = new Set(sources);
  // What is found on the way is visited, too.
  for (const path of paths) {
    const { outputText, diagnostics } = ts.transpileDeclaration(
      (await Deno.readTextFile(new URL(path, TOP))).replace(WRITTEN_ANY, PLACEHOLDER),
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

/** Whether a type was guessed on the way: it is `any` then. */
function hasAny(text: string): boolean {
  const isAny = (node: ts.Node): boolean =>
    node.kind === ts.SyntaxKind.AnyKeyword || ts.forEachChild(node, isAny) === true;
  return isAny(ts.createSourceFile("door.d.ts", text, ts.ScriptTarget.ESNext));
}
