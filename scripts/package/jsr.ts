/**
 * Builds the JSR package: the command and the library as JavaScript modules, with their types. The
 * sources would be five times as many files, most of them useless to users.
 *
 * @module
 */
import { VERSION } from "../../lib/base/core/mod.ts";
import { readArguments } from "../dev/read_arguments.ts";
import { editChunks, TOP } from "./bundle.ts";
import { ENTRIES } from "./entries.ts";
import { provideModules } from "./provide_modules.ts";

const HELP = `Builds the JSR package, for deno publish.

Usage: deno task jsr [--output DIR]

  --output DIR  the output directory; DIR/jsr is replaced (default: dist)
  -h, --help    this text`;

const NAME = "@muster/muster";
const PROGRAM_TYPES = `/**
 * The program: \`deno run --allow-net jsr:${NAME}/cli --help\`.
 *
 * @module
 */
export {};
`;
/** What a person reads beside them. */
const DOCUMENTS = ["LICENSE", "README.md", "docs/reference/protocol.md"];

const MANIFEST = {
  name: NAME,
  version: VERSION,
  license: "MIT",
  exports: {
    ...Object.fromEntries(ENTRIES.map(({ name, module }) => [name, `./${module}.js`])),
    "./cli": "./main.js",
  },
  // It is made by a program: nobody reads it in the tree.
  lint: { exclude: ["**/*"] },
  fmt: { exclude: ["**/*"] },
};

/**
 * Makes the package in a folder, in the place of what it held.
 *
 * @param modules what `buildModules` has built. Default: a new build.
 * @throws {Error} when the sources cannot be bundled, or a type that they export has no name.
 */
export async function packForJsr(folder: string, modules?: string): Promise<void> {
  await provideModules(folder, modules);
  await Deno.rename(`${folder}/server/licenses`, `${folder}/licenses`);
  await Deno.remove(`${folder}/server`, { recursive: true });
  // JSR has no conditional exports.
  await Deno.remove(`${folder}/nodejs`, { recursive: true });
  await editChunks(folder, "require", allowUrls);
  await editChunks(folder, "imports in JSDoc", withoutTypeImports);
  for (const { module } of ENTRIES) {
    const source = await Deno.readTextFile(new URL(`${module}.ts`, TOP));
    const types = await Deno.readTextFile(`${folder}/${module}.d.ts`);
    // Deno does not look for a `.d.ts` file in place of a `.js` file.
    await addTypes(`${folder}/${module}`, docOf(source) + types.replace(/\.js";$/m, '.d.ts";'));
  }
  await addTypes(`${folder}/main`, PROGRAM_TYPES);
  for (const path of DOCUMENTS) {
    const to = `${folder}/${path}`;
    await Deno.mkdir(to.slice(0, to.lastIndexOf("/")), { recursive: true });
    await Deno.copyFile(new URL(path, TOP), to);
  }
  await Deno.writeTextFile(`${folder}/deno.json`, `${JSON.stringify(MANIFEST, null, 2)}\n`);
}

/**
 * The bundler creates a `require` from its chunk's URL, which throws unless that is a file. Deno
 * loads JSR packages from `https:` URLs. Only built-in modules are required, so any path will do.
 */
function allowUrls(code: string): string {
  return code.replace(
    "createRequire(import.meta.url)",
    "createRequire(globalThis.process.execPath)",
  );
}

/** `deno check` follows imports in the JSDoc of dependencies, to files that the bundle lacks. */
function withoutTypeImports(code: string): string {
  return code.replaceAll(/^ *\/\*\* @type \{.*\bimport\(.*\} \*\/$/gm, "");
}

/** Lays the types of a module beside it, and names them there. */
async function addTypes(module: string, types: string): Promise<void> {
  await Deno.writeTextFile(`${module}.d.ts`, types);
  const script = await Deno.readTextFile(`${module}.js`);
  const name = module.slice(module.lastIndexOf("/") + 1);
  await Deno.writeTextFile(`${module}.js`, `/* @ts-self-types="./${name}.d.ts" */\n${script}`);
}

/** What the library says of itself, to those who import it from the registry. */
function docOf(source: string): string {
  const [doc = ""] = /^\/\*\*.*?\*\/\n/s.exec(source) ?? [];
  return doc.replace(`from "${NAME}"`, `from "jsr:${NAME}"`);
}

async function main(args: readonly string[]): Promise<void> {
  if (args.includes("--help") || args.includes("-h")) return console.log(HELP);
  const flags = readArguments(args, { string: ["output"], default: { output: "dist" } });
  if (typeof flags === "string") {
    console.error(flags);
    Deno.exit(2);
  }
  try {
    await packForJsr(`${flags["output"]}/jsr`);
    console.log(`${flags["output"]}/jsr`);
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    Deno.exit(1);
  }
}

if (import.meta.main) await main(Deno.args);
