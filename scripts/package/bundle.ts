/** What the sources say of their commit, as the bundler writes it. */
const NO_COMMIT = 'var COMMIT = "";';
const NO_PROXY_CODE = 'var PROXY_CODE = "";';

/** How the bundler defines `require`, in a chunk that every other chunk imports. */
const EAGER_REQUIRE =
  /^import \{ createRequire as (\w+) \} from "node:module";\nvar __require = \1\(.*/m;
/** `node:module` loads dozens of Deno's internal scripts. Only MySQL and ACME need it. */
const LAZY_REQUIRE =
  'var __require = (id) => process.getBuiltinModule("node:module").createRequire(import.meta.url)(id);';

/** The path of an npm package up to its `NAME/VERSION/`, in a comment or a CommonJS wrapper. */
const CACHE_PATH =
  /^(\/\/ | {2}")[^"\n]*?\/npm\/[^"\n]+?\/(?=(?:@[\w.-]+\/)?[\w.-]+\/\d+\.\d+\.\d+[\w.-]*\/)/gm;

/** The top of the tree. */
export const TOP: URL = new URL("../../", import.meta.url);

/**
 * Puts the program and all that it imports into a few dozen files of a folder, of which `main.js`
 * is the first. A binary of it starts in half the time of one with each module for itself, and
 * holds nothing of npm that the program does not run.
 *
 * @param commit what `--version` says.
 * @throws {Error} with what the bundler says.
 */
export async function bundleProgram(folder: string, commit: string): Promise<void> {
  await bundleDoors(folder, commit, "main.ts");
  // How the runtime is to behave is of the settings what counts for the program itself. It is a
  // workspace of its own: the folder may lie in the tree, whose workspace does not know it.
  const { unstable } = JSON.parse(await Deno.readTextFile(new URL("deno.json", TOP)));
  await Deno.writeTextFile(`${folder}/deno.json`, JSON.stringify({ unstable, workspace: [] }));
}

/**
 * Puts doors of the tree and all that they import into files of a folder, as JavaScript. What is
 * loaded only when it is used, as commands are, stays in files of its own.
 *
 * @param commit what `--version` says.
 * @param doors their paths, from the top; one of them is the program.
 * @throws {Error} with what the bundler says.
 */
export async function bundleDoors(
  folder: string,
  commit: string,
  ...doors: string[]
): Promise<void> {
  await bundle(folder, doors);
  const withCommit = `var COMMIT = ${JSON.stringify(commit)};`;
  if (commit !== "") {
    await editChunks(folder, "the commit", (text) => text.replace(NO_COMMIT, withCommit));
  }
  await editChunks(folder, "require", (text) => text.replace(EAGER_REQUIRE, LAZY_REQUIRE));
}

/**
 * Keeps the code of other commands, and of features that no flag selects, out of a node's memory.
 *
 * `deno run` reads every module that a literal `import()` names before it starts, and keeps its
 * source. That lets a node load a feature after an upgrade has replaced the files. The imports
 * of the CLI are rewritten to read from the disk instead, so each must first run while its command
 * starts. They then need read permission, which the npm command has.
 *
 * @throws {Error} if the bundle has no such imports.
 */
export async function deferStartupImports(folder: string): Promise<void> {
  const defer = (code: string) => code.replaceAll(/\bimport\(("[^"]+")\)/g, "import(String($1))");
  // The bundler starts the code of each source file with its path.
  await editChunks(folder, "the imports of the CLI", (text) =>
    text.split(/^(?=\/\/ \S+\.[jt]s$)/m)
      .map((code) => /^\/\/ (?:lib\/cli\/|main\.ts)/.test(code) ? defer(code) : code).join(""));
}

/** Puts the proxy's code into a bundle as a string: see `PROXY_CODE` in `proxy_entry.ts`. */
export async function embedProxy(folder: string): Promise<void> {
  const line = JSON.stringify(withoutCachePaths(await runBundler("lib/hosting/web/proxy/mod.ts")));
  const embedded = `var PROXY_CODE = ${JSON.stringify(line)};`;
  await editChunks(folder, "the proxy", (text) => text.replace(NO_PROXY_CODE, () => embedded));
}

/**
 * The bundler labels each npm file with its path in Deno's cache. That path includes the host and
 * path of the builder's registry, where some mirrors put a token, so it must not be shipped.
 */
export function withoutCachePaths(code: string): string {
  return code.replaceAll(CACHE_PATH, "$1npm/");
}

/** Rewrites the files at the top of a bundle. Throws if `edit` changes none. */
export async function editChunks(
  folder: string,
  subject: string,
  edit: (text: string) => string,
): Promise<void> {
  let hasChanged = false;
  for await (const { name, isFile } of Deno.readDir(folder)) {
    const text = isFile ? await Deno.readTextFile(`${folder}/${name}`) : "";
    const edited = edit(text);
    if (edited === text) continue;
    hasChanged = true;
    await Deno.writeTextFile(`${folder}/${name}`, edited);
  }
  if (!hasChanged) throw new Error(`Cannot find ${subject} in the bundle`);
}

/**
 * Bundles source files, given by their paths from the top, into modules and shared chunks.
 *
 * @throws {Error} with the bundler's message.
 */
export async function bundle(folder: string, sources: readonly string[]): Promise<void> {
  await runBundler("--code-splitting", "--outdir", folder, ...sources);
}

async function runBundler(...args: string[]): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["bundle", "--quiet", "--frozen", "--platform", "deno", ...args],
    cwd: TOP,
    env: { NO_COLOR: "1" },
    stdin: "null",
  }).output();
  if (!success) throw new Error(`Cannot bundle: ${new TextDecoder().decode(stderr).trim()}`);
  return new TextDecoder().decode(stdout);
}

/** The commit of the tree, with a mark when something differs; empty where git knows nothing. */
export async function commitOfTree(): Promise<string> {
  try {
    const { success, stdout } = await new Deno.Command("git", {
      args: ["describe", "--always", "--dirty", "--exclude=*", "--abbrev=12"],
      cwd: TOP,
      stdin: "null",
      stderr: "null",
    }).output();
    return success ? new TextDecoder().decode(stdout).trim() : "";
  } catch {
    return "";
  }
}
