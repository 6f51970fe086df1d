/** Compares our reading of a repository with git's own. */
import { assertEquals } from "@std/assert";
import { dirname } from "node:path";
import fc from "fast-check";
import { GitIgnores } from "../../../lib/hosting/exclusions/git_ignores.ts";
import { trackedPaths } from "../../../lib/hosting/exclusions/git_index.ts";
import { loadPatterns, PROJECT_DISK } from "../../../lib/hosting/exclusions/mod.ts";
import { inFolder } from "../../support/in_folder.ts";
import { isInstalled } from "../../support/is_installed.ts";

const ignore = !isInstalled("git");
const NAMES = ["a", "b.js", "[c]", "#d", "é f"];
const DIRECTORIES = ["", "x/", "x/y/", "x/y/x/", "x/[z]/", "y/"];
const FILES = DIRECTORIES.flatMap((directory) => NAMES.map((name) => directory + name));
const SEGMENT = fc.constantFrom(
  ...["a", "x", "y", "*", "**", "*.js", "?", "[ab]*", "[!a]", "\\[c]", "\\#d", "#d", "é f"],
);
const LINE = fc.tuple(
  fc.constantFrom("", "", "!", "/", "!/"),
  fc.array(SEGMENT, { minLength: 1, maxLength: 3 }).map((names) => names.join("/")),
  fc.constantFrom("", "", "/", " ", "\r"),
).map((parts) => parts.join(""));
const TEXT = fc.array(LINE, { maxLength: 3 }).map((lines) => `${lines.join("\n")}\n`);

function git(cwd: string, ...args: string[]): string {
  const env = { PATH: Deno.env.get("PATH") ?? "", GIT_CONFIG_NOSYSTEM: "1" };
  const all = ["-c", "core.quotePath=false", "-c", "user.name=a", "-c", "user.email=a@b", ...args];
  const { stdout } = new Deno.Command("git", { args: all, cwd, env, clearEnv: true }).outputSync();
  return new TextDecoder().decode(stdout);
}

function write(path: string, text = ""): void {
  Deno.mkdirSync(dirname(path), { recursive: true });
  Deno.writeTextFileSync(path, text);
}

async function assertAgrees(directory: string, paths: readonly string[]): Promise<void> {
  const ours = new GitIgnores(PROJECT_DISK, await loadPatterns(), directory);
  const untracked = git(directory, "ls-files", "--others", "--ignored", "--exclude-standard");
  const theirs = new Set(untracked.split("\n"));
  assertEquals(
    paths.filter((path) => ours.has(path, false)),
    paths.filter((path) => theirs.has(path)),
  );
}

Deno.test(
  { name: "nested files, negations and parents mean what they do to git", ignore },
  () =>
    inFolder(async (top) => {
      git(top, "init");
      for (const path of FILES) write(`${top}/${path}`);
      git(top, "add", "x/y/b.js");
      const places = [".git/info/exclude", ...DIRECTORIES.map((each) => `${each}.gitignore`)];
      const texts = fc.array(TEXT, { minLength: places.length, maxLength: places.length });
      const property = fc.asyncProperty(texts, async (given) => {
        for (const [at, place] of places.entries()) write(`${top}/${place}`, given[at]);
        await assertAgrees(top, FILES);
        await assertAgrees(`${top}/x`, FILES.flatMap((path) => path.match(/(?<=^x\/).+/) ?? []));
      });
      await fc.assert(property, { seed: 1, numRuns: Number(Deno.env.get("RUNS") ?? 40) });
    }),
);

Deno.test({ name: "a tracked file is not ignored, in any index or worktree", ignore }, async () => {
  for (const [version, format] of [["2", "sha1"], ["4", "sha1"], ["4", "sha256"]] as const) {
    await inFolder(async (folder) => {
      const top = `${folder}/main`;
      const long = `x/${"long".repeat(50)}`;
      for (const path of [...FILES, long]) write(`${top}/${path}`);
      write(`${top}/.gitignore`, "x\n*.js\n");
      git(top, "init", `--object-format=${format}`);
      git(top, "add", "--force", ".gitignore", long, "x/y/a", "x/é f");
      git(top, "commit", "--message", "First");
      // This entry has extended flags.
      git(top, "add", "--force", "--intent-to-add", "b.js");
      git(top, "update-index", "--index-version", version);
      await assertAgrees(top, [...FILES, long]);
      write(`${top}/.git/info/exclude`, "a\n");
      git(top, "worktree", "add", "../other");
      for (const path of FILES) write(`${folder}/other/${path}`);
      await assertAgrees(`${folder}/other`, FILES);
    });
  }
});

Deno.test("a damaged index throws nothing", () => {
  const property = fc.property(fc.integer({ min: 2, max: 4 }), fc.uint8Array({ size: "large" }), (
    version,
    rest,
  ) => void trackedPaths(Uint8Array.of(68, 73, 82, 67, 0, 0, 0, version, ...rest), 20));
  fc.assert(property, { seed: 1 });
});
