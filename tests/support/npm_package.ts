import { createHash } from "node:crypto";
import { tmpdir } from "node:os";
import { readTree } from "../tidy/source.ts";

const TOP = new URL("../../", import.meta.url);
const SOURCES = ["lib", "scripts/package", "main.ts", "package.json", "deno.json", "deno.lock"];

/**
 * A project outside the checkout in which npm has installed `@muster/muster` from its tarball. All
 * test files share it, and it is rebuilt only when a source changes. Put your programs into a
 * subdirectory of your own: `Deno.makeTempDir({ dir: await installedPackage() })`.
 */
export async function installedPackage(): Promise<string> {
  const project = `${tmpdir()}/muster-npm-${hashOf([TOP.href, Deno.uid()])}`;
  using lock = await Deno.open(`${project}.lock`, { create: true, write: true });
  await lock.lock(true);
  const stamp = hashOf(readTree(TOP, SOURCES));
  if (await Deno.readTextFile(`${project}/stamp`).catch(() => "") === stamp) return project;
  await Deno.remove(project, { recursive: true }).catch(() => {});
  await Deno.mkdir(project);
  await Deno.writeTextFile(`${project}/package.json`, "{}");
  const build = ["run", "-A", "scripts/package/npm.ts", "--from", project, "--output", project];
  const tarball = await outputOf([Deno.execPath(), ...build], TOP);
  const flags = ["--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"];
  await outputOf(["npm", "install", ...flags, tarball], project);
  await Deno.writeTextFile(`${project}/stamp`, stamp);
  return project;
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
