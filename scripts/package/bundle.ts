/** What the sources say of their commit, as the bundler writes it. */
const NO_COMMIT = 'var COMMIT = "";';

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
  let filled = 0;
  for await (const { name, isFile } of Deno.readDir(folder)) {
    if (!isFile) continue;
    const text = await Deno.readTextFile(`${folder}/${name}`);
    if (!text.includes(NO_COMMIT)) continue;
    filled++;
    const withCommit = text.replace(NO_COMMIT, `var COMMIT = ${JSON.stringify(commit)};`);
    await Deno.writeTextFile(`${folder}/${name}`, withCommit);
  }
  if (filled !== 1) throw new Error(`The commit has ${filled} places in the bundle, not one`);
}

/**
 * Bundles source files, given by their paths from the top, into modules and shared chunks.
 *
 * @throws {Error} with the bundler's message.
 */
export async function bundle(folder: string, sources: readonly string[]): Promise<void> {
  const { success, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["bundle", "--quiet", "--frozen", "--platform", "deno", "--code-splitting"]
      .concat("--outdir", folder, ...sources),
    cwd: TOP,
    env: { NO_COLOR: "1" },
    stdin: "null",
    stdout: "null",
    stderr: "piped",
  }).output();
  if (!success) throw new Error(`Cannot bundle: ${new TextDecoder().decode(stderr).trim()}`);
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
