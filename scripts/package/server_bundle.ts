/**
 * Builds the bundle that server packages are assembled from. As a script, it prints the directory
 * of this tree's bundle, for `muster machine` in a clone.
 *
 * @module
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { DENO_VERSION } from "../../lib/cli/package/mod.ts";
import { commitOfTree, deferStartupImports, embedProxy, TOP } from "./bundle.ts";
import FLAGS from "./npm/deno_flags.json" with { type: "json" };
import { provideModules } from "./provide_modules.ts";

const ROOT = fileURLToPath(TOP);

/** Everything that the bundle is built from. */
const SOURCES = ["main.ts", "deno.json", "deno.lock", "LICENSE", "lib"].concat(
  ["package", "templates", "clients/go", "clients/python", "deploy/systemd"]
    .map((name) => `scripts/${name}`),
);

const LAUNCHER = `#!/bin/sh
# Real paths keep a running node on its own build when an upgrade changes the symbolic link.
muster_path=$(command -p readlink -f -- "$0" 2>/dev/null || readlink -f -- "$0") || exit
muster_path=\${muster_path%/bin/*}
# Deno needs a name for its cache directory, but runs without the directory.
[ -n "$HOME$XDG_CACHE_HOME$DENO_DIR" ] || export DENO_DIR=/dev/null/deno
export DENO_NO_UPDATE_CHECK=1
# This script exists where the node needs its AppArmor profile, and belongs to the node's group.
muster_profile=/usr/local/libexec/muster-apparmor
[ -G $muster_profile ] && [ -x $muster_profile ] || muster_profile=
exec $muster_profile "$muster_path/libexec/deno" run ${FLAGS.run.join(" ")} \\
  ${FLAGS.permissions.join(" ")} \\
  "${FLAGS.heap}\${DENO_V8_FLAGS:+,$DENO_V8_FLAGS}" \\
  "$muster_path/lib/main.js" "$@"
`;

/**
 * Replaces a directory with the installed form of the program, and in `server` the other files of
 * a server package.
 *
 * @param modules what `buildModules` has built. Default: a new build.
 */
export async function buildServerBundle(directory: string, modules?: string): Promise<void> {
  await provideModules(directory, modules);
  await deferStartupImports(directory);
  await embedProxy(directory);
  const read = (path: string) => readFileSync(join(ROOT, path), "utf8").replaceAll("\r\n", "\n");
  const files: Record<string, string> = {
    "bin/muster": LAUNCHER,
    "licenses/muster.txt": read("LICENSE"),
    // Deno's npm packages declare the MIT license, but have no file of it.
    "licenses/deno.txt": read("LICENSE").replace(/^Copyright.*/m, "Copyright the Deno authors") +
      `\nSource and dependencies: https://github.com/denoland/deno/tree/v${DENO_VERSION}\n`,
  };
  for (const name of readdirSync(join(ROOT, "scripts/deploy/systemd"))) {
    files[`systemd/${name}`] = read(`scripts/deploy/systemd/${name}`);
  }
  for (const [path, text] of Object.entries(files)) {
    await Deno.mkdir(join(directory, "server", path, ".."), { recursive: true });
    await Deno.writeTextFile(join(directory, "server", path), text);
  }
}

/** The directory of this tree's bundle. It is kept in `dist` until the sources change. */
export async function cachedServerBundle(): Promise<string> {
  const hash = createHash("sha256").update(`${Deno.version.deno} ${await commitOfTree()}`);
  const add = (path: string) => {
    if (statSync(path).isFile()) hash.update(`\0${path}\0`).update(readFileSync(path));
    else for (const name of readdirSync(path).sort()) add(join(path, name));
  };
  for (const path of SOURCES) add(join(ROOT, path));
  const cache = join(ROOT, "dist/.server");
  const directory = join(cache, hash.digest("hex"));
  if (existsSync(directory)) return directory;
  await Deno.mkdir(cache, { recursive: true });
  const outdated = readdirSync(cache).filter((name) => !name.startsWith("."));
  const building = await Deno.makeTempDir({ dir: cache, prefix: "." });
  try {
    await buildServerBundle(building);
    await Deno.rename(building, directory);
  } catch (error) {
    // Another process may have finished the same build first.
    if (!existsSync(directory)) throw error;
  } finally {
    for (const name of [building, ...outdated]) {
      await Deno.remove(resolve(cache, name), { recursive: true }).catch(() => {});
    }
  }
  return directory;
}

if (import.meta.main) console.log(await cachedServerBundle());
