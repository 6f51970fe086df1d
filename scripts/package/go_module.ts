/**
 * Makes the Go module that `go get` can fetch. In the checkout the module's path is `muster`, which
 * works only with `replace`. The published module is one commit that has it under the repository's
 * address, in the directory `go`. Go finds that commit by its tag, so it is on no branch.
 *
 * @module
 */
import { cp, readdir } from "node:fs/promises";
import { VERSION } from "../../lib/base/core/mod.ts";
import { TOP } from "./bundle.ts";

/** Go looks for the versions of a module in a subdirectory under this prefix. */
export const GO_TAG = `go/v${VERSION}`;

/** A git URL in either form: `SCHEME://[USER@]HOST/PATH` or `USER@HOST:PATH`. */
const REPOSITORY =
  /^(?:https:\/\/|(?:ssh:\/\/)?[\w-]+@|ssh:\/\/)([a-z\d-]+(?:\.[a-z\d-]+)+)(?:\/|:(?!\d+\/))(\w[\w.~-]*(?:\/\w[\w.~-]*)*)\/?$/;

/** Go refuses `.git` for these hosts. For any other, it spares Go from asking the web server. */
const KNOWN_HOSTS: readonly string[] = ["github.com", "bitbucket.org"];

/**
 * The path of the module in a repository.
 *
 * @throws {TypeError} if Go cannot fetch from such an address.
 */
export function goModulePath(repository: string, version: string = VERSION): string {
  const [, host, path] = REPOSITORY.exec(repository) ?? [];
  const isKnown = KNOWN_HOSTS.includes(host ?? "");
  if (path === undefined || (isKnown && path.split("/").length !== 2)) {
    // The address is not quoted: it may contain a password.
    throw new TypeError(
      "Invalid --repository: expected a git URL without a port or password, such as " +
        "https://github.com/OWNER/NAME or git@HOST:PATH.git",
    );
  }
  const major = Number.parseInt(version);
  return `${host}/${isKnown ? path.replace(/\.git$/, "") : path}/go${
    major < 2 ? "" : `/v${major}`
  }`;
}

/**
 * Replaces a directory with a git repository that has the module, tagged {@linkcode GO_TAG}. The
 * same sources give the same commit, so pushing the tag again changes nothing.
 *
 * @throws {Error} if git fails.
 */
export async function packForGo(directory: string, modulePath: string): Promise<void> {
  await Deno.remove(directory, { recursive: true }).catch(() => {});
  await cp(new URL("scripts/clients/go", TOP), `${directory}/go`, { recursive: true });
  for (const name of await readdir(`${directory}/go`, { recursive: true })) {
    if (!/(?:\.go|^go\.mod)$/.test(name)) continue;
    const text = (await Deno.readTextFile(`${directory}/go/${name}`))
      .replace(/^module muster$/m, `module ${modulePath}`)
      .replace(
        /^import (?:\([^)]*\)|.*)/gm,
        (imports) => imports.replace(/"muster(?=["/])/g, `"${modulePath}`),
      );
    await Deno.writeTextFile(`${directory}/go/${name}`, text);
  }
  await git(directory, "init", "--quiet");
  await git(directory, "add", "--force", "go");
  await git(directory, "commit", "--message", `Release the Go module of Muster ${VERSION}`);
  await git(directory, "tag", GO_TAG);
}

/** Runs git without the user's settings, such as hooks, signing and line ending conversion. */
async function git(cwd: string, ...args: string[]): Promise<void> {
  const identity = ["AUTHOR", "COMMITTER"].flatMap((role) => [
    [`GIT_${role}_NAME`, "Muster release"],
    [`GIT_${role}_EMAIL`, "release@muster.invalid"],
    [`GIT_${role}_DATE`, "2000-01-01T00:00:00Z"],
  ]);
  const { success, stderr } = await new Deno.Command("git", {
    args,
    cwd,
    clearEnv: true,
    env: {
      PATH: Deno.env.get("PATH") ?? "",
      GIT_CONFIG_NOSYSTEM: "1",
      ...Object.fromEntries(identity),
    },
    stdin: "null",
  }).output();
  if (!success) throw new Error(`git ${args[0]}: ${new TextDecoder().decode(stderr).trim()}`);
}
