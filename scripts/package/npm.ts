/**
 * Makes the npm packages. `@muster/muster` has the library and the command as bundled code, as
 * `package.json` describes it. Each compiled binary gets a package too, as an optional dependency
 * that npm installs where it fits. None has install scripts.
 *
 * @module
 */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import MANIFEST from "../../package.json" with { type: "json" };
import { servicesSchemaText } from "../../lib/hosting/apps/config/mod.ts";
import { VERSION } from "../../lib/base/core/mod.ts";
import { readArguments } from "../dev/read_arguments.ts";
import { TOP } from "./bundle.ts";
import { ENTRIES, specifierFrom } from "./entries.ts";
import { buildServerBundle } from "./server_bundle.ts";
import { binaryName, type Target, TARGETS } from "./targets.ts";

const HELP = `Makes the npm package, and one more for each binary that deno task compile has built.

Usage: deno task npm [--from DIR] [--output DIR] [--prepare]

  --prepare     only build dist/bundle, as npm does when it installs from a git URL
  --from DIR    where the binaries are (default: dist)
  --output DIR  the directory for the tarballs, for npm install or npm publish (default: dist/npm)
  -h, --help    this text`;

/** The scope of the packages; the one that people install is called as it is on JSR. */
const SCOPE = "@muster";

/** Where the bundled code is, from the top of the package. */
const BUNDLE = "dist/bundle";

const COMMON = { version: VERSION, license: MANIFEST.license, keywords: MANIFEST.keywords };

/** What `package.json` of a platform's package says. */
function platformManifest({ os, cpu }: Target): Record<string, unknown> {
  return {
    name: `${SCOPE}/${os}-${cpu}`,
    ...COMMON,
    description: `The binary of ${SCOPE}/muster for ${os}-${cpu}`,
    os: [os],
    cpu: [cpu],
    ...(os === "linux" ? { libc: ["glibc"] } : {}),
    // A package manager that keeps packages packed has to unpack this one: it is run.
    preferUnplugged: true,
  };
}

/** What `package.json` of the package says that people install. */
function mainManifest(targets: readonly Target[]): Record<string, unknown> {
  const binaries = targets.map(({ os, cpu }) => [`${SCOPE}/${os}-${cpu}`, VERSION]);
  return {
    ...MANIFEST,
    ...COMMON,
    // pnpm refuses to install a package with install scripts until the user approves them.
    scripts: undefined,
    // Under Plug'n'Play, Yarn supports `import` only if some package has this type.
    type: "module",
    optionalDependencies: { ...MANIFEST.optionalDependencies, ...Object.fromEntries(binaries) },
  };
}

/** Builds the bundled code and its types below the top of a package. */
async function buildBundle(top: string, modules?: string): Promise<void> {
  const directory = `${top}/${BUNDLE}`;
  await buildServerBundle(directory, modules);
  // Few projects have `Symbol.asyncDispose` in their `lib` setting.
  const reference = '/// <reference lib="esnext.disposable" />\n';
  const types = `${directory}/types.d.ts`;
  await Deno.writeTextFile(types, reference + await Deno.readTextFile(types));
  // The pattern `./*` of package.json leads to these files, so it need not list the entry points.
  for (const { name, module } of ENTRIES.filter(({ name }) => name !== ".")) {
    const path = `exports/${name.slice("./".length)}`;
    const text = `export * from "${specifierFrom(path, module)}.js";\n`;
    for (const file of [`${path}.d.ts`, `${path}.js`, `nodejs/${path}.js`]) {
      await Deno.mkdir(dirname(`${directory}/${file}`), { recursive: true });
      await Deno.writeTextFile(`${directory}/${file}`, text);
    }
    await writeRequired(directory, path);
  }
  await writeRequired(directory, "lib/mod");
  await Deno.writeTextFile(`${directory}/services.schema.json`, servicesSchemaText());
  await Deno.writeTextFile(`${directory}/package.json`, '{ "type": "module" }\n');
}

/**
 * Writes what `require()` loads for a module. Deno ignores the `deno` condition there, so the file
 * chooses the build. Bundlers do not follow `require.call`, and give a module no `require` method.
 */
function writeRequired(directory: string, path: string): Promise<void> {
  return Deno.writeTextFile(
    `${directory}/${path}.cjs`,
    `module.exports = "Deno" in globalThis && module.require
  ? module.require.call(module, "${specifierFrom(path, path)}.js")
  : require("${specifierFrom(path, `nodejs/${path}`)}.js");\n`,
  );
}

/** Lays a package into a folder, each file under its name there, and packs it. */
async function pack(
  manifest: Record<string, unknown>,
  files: Readonly<Record<string, string | URL>>,
  output: string,
  build?: (top: string) => Promise<void>,
): Promise<string> {
  const folder = await Deno.makeTempDir({ dir: output, prefix: ".package-" });
  try {
    await Deno.writeTextFile(`${folder}/package.json`, `${JSON.stringify(manifest, null, 2)}\n`);
    for (const [name, from] of Object.entries({ ...files, LICENSE: new URL("LICENSE", TOP) })) {
      const to = `${folder}/${name}`;
      await Deno.mkdir(to.slice(0, to.lastIndexOf("/")), { recursive: true });
      await Deno.copyFile(from, to);
      if (Deno.build.os !== "windows" && name.includes("muster")) {
        await Deno.chmod(to, 0o755);
      }
    }
    await build?.(folder);
    const isWindows = Deno.build.os === "windows";
    const { success, stdout, stderr } = await new Deno.Command(isWindows ? "npm.cmd" : "npm", {
      args: ["pack", "--json", "--ignore-scripts", "--pack-destination", output],
      cwd: folder,
      stdin: "null",
    }).output();
    if (!success) throw new Error(`npm pack: ${new TextDecoder().decode(stderr).trim()}`);
    const [{ filename }] = JSON.parse(new TextDecoder().decode(stdout));
    return `${output}/${filename}`;
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/**
 * Makes the main package, and those of the binaries in a folder, if it has any.
 *
 * @param modules what `buildModules` has built. Default: a new build.
 * @returns the files, the package that people install last: it needs the others to be published.
 * @throws {Error} when the build or npm fails.
 */
export async function packForNpm(
  from: string,
  output: string,
  modules?: string,
): Promise<string[]> {
  const targets = TARGETS.filter((target) => existsSync(`${from}/${binaryName(target)}`));
  await Deno.mkdir(output, { recursive: true });
  const folder = await Deno.realPath(output);
  const packed: string[] = [];
  for (const target of targets) {
    const file = target.os === "win32" ? "muster.exe" : "muster";
    const binary = `${from}/${binaryName(target)}`;
    packed.push(await pack(platformManifest(target), { [file]: binary }, folder));
  }
  const launcher = ["muster.js", "command.js", "shortcut.js", "deno_flags.json"].map((name) =>
    `scripts/package/npm/${name}`
  );
  const files = Object.fromEntries(
    [...launcher, "README.md"].map((path) => [path, new URL(path, TOP)]),
  );
  const build = async (top: string) => {
    await buildBundle(top, modules);
    await Deno.writeTextFile(`${top}/scripts/package/npm/package.json`, '{ "type": "commonjs" }\n');
  };
  return [...packed, await pack(mainManifest(targets), files, folder, build)];
}

async function main(args: readonly string[]): Promise<void> {
  if (args.includes("--help") || args.includes("-h")) return console.log(HELP);
  const flags = readArguments(args, {
    boolean: ["prepare"],
    string: ["from", "output"],
    default: { from: "dist", output: "dist/npm" },
  });
  if (typeof flags === "string") {
    console.error(flags);
    Deno.exit(2);
  }
  try {
    if (flags["prepare"] === true) return await buildBundle(fileURLToPath(TOP));
    const packed = await packForNpm(String(flags["from"]), String(flags["output"]));
    for (const file of packed) console.log(file);
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    Deno.exit(1);
  }
}

if (import.meta.main) await main(Deno.args);
