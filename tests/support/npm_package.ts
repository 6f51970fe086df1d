import { createHash } from "node:crypto";
import { tmpdir } from "node:os";
import { VERSION } from "../../lib/base/core/mod.ts";
import { packForNpm } from "../../scripts/package/npm.ts";
import { readTree } from "../tidy/source.ts";

const TOP = new URL("../../", import.meta.url);
const SOURCES = [
  ...["lib", "scripts/package", "main.ts", "package.json", "deno.json", "deno.lock"],
  ...["README.md", "LICENSE", "scripts/deploy/systemd", "tests/support/npm_package.ts"],
];
/** What the package embeds for `muster init`. */
const EMBEDDED = ["scripts/templates", "scripts/clients/go", "scripts/clients/python/muster"];
/** The tools that users install and bundle the package with. */
const TOOLS = ["@yarnpkg/cli-dist@4.19.0", "esbuild@0.28.2", "pnpm@12.30.1"];

/** Installs without scripts, and without asking the registry for what npm has cached. */
export const NPM_INSTALL: readonly string[] = [
  ...["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"],
];

let sourcesHash: string | undefined;

/**
 * A directory that all test files share. `make` fills it again only when the stamp has changed.
 */
async function shared(
  name: string,
  stamp: string,
  make: (directory: string) => Promise<unknown>,
): Promise<string> {
  const directory = `${tmpdir()}/muster-${name}-${hashOf([TOP.href, Deno.uid()])}`;
  using lock = await Deno.open(`${directory}.lock`, { create: true, write: true });
  await lock.lock(true);
  if (await Deno.readTextFile(`${directory}/stamp`).catch(() => "") === stamp) return directory;
  await Deno.remove(directory, { recursive: true }).catch(() => {});
  await Deno.mkdir(directory);
  await Deno.writeTextFile(`${directory}/package.json`, "{}");
  await make(directory);
  await Deno.writeTextFile(`${directory}/stamp`, stamp);
  return directory;
}

/**
 * A project outside the checkout in which npm has installed `@muster/muster` from its tarball. All
 * test files share it, and it is rebuilt only when a source changes. Put your programs into a
 * subdirectory of your own: `Deno.makeTempDir({ dir: await installedPackage() })`.
 */
export function installedPackage(): Promise<string> {
  sourcesHash ??= hashOf(
    readTree(TOP, [...SOURCES, ...EMBEDDED]).filter(({ path }) => !path.includes("__pycache__")),
  );
  return shared("npm", sourcesHash, async (project) => {
    const modules = `${project}/modules`;
    await outputOf([Deno.execPath(), "run", "-A", "scripts/package/modules.ts", modules], TOP);
    await outputOf([...NPM_INSTALL, ...await packForNpm(project, project, modules)], project);
  });
}

/** The tarball that {@linkcode installedPackage} was installed from. */
export async function packageTarball(): Promise<string> {
  return `${await installedPackage()}/muster-muster-${VERSION}.tgz`;
}

/** The modules of that tarball, from which other packages can be made without another build. */
export async function builtModules(): Promise<string> {
  return `${await installedPackage()}/modules`;
}

/** A directory with the commands `esbuild`, `pnpm` and `yarn`. */
export async function packageTools(): Promise<string> {
  const install = (project: string) => outputOf([...NPM_INSTALL, ...TOOLS], project);
  return `${await shared("tools", TOOLS.join(), install)}/node_modules/.bin`;
}

/** Runs a program and returns its trimmed output; throws with all that it printed if it fails. */
export async function outputOf(
  [program = "", ...args]: readonly string[],
  cwd: string | URL,
  env: Record<string, string> = {},
): Promise<string> {
  const ran = await new Deno.Command(program, { args, cwd, env, stdin: "null" }).output();
  const [out = "", err] = [ran.stdout, ran.stderr].map((bytes) => new TextDecoder().decode(bytes));
  if (!ran.success) throw new Error(`${program} ${args.join(" ")} failed:\n${out}${err}`);
  return out.trim();
}

function hashOf(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 16);
}
