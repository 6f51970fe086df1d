/** Identifies the state of a Git checkout, so that a proof's result counts only for that code. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";

/**
 * Returns the commit, followed by a hash of the uncommitted changes if there are any. Untracked
 * files count only in `lib`, `scripts` and `tests`, so that redirecting the runner's output to a
 * file in the repository's root does not change the id.
 */
export function checkoutId(directory: string): string {
  const options = { cwd: directory, encoding: "utf8", maxBuffer: Infinity } as const;
  const git = (command: string): string => execFileSync("git", command.split(" "), options);
  const commit = git("rev-parse --short=12 HEAD").trim();
  const edits = git("diff HEAD --no-ext-diff");
  const untracked = git("ls-files -z --others --exclude-standard lib scripts tests");
  if (edits === "" && untracked === "") return commit;
  const hash = createHash("sha256").update(edits + untracked);
  for (const name of untracked.split("\0").filter(Boolean)) {
    const path = `${directory}/${name}`;
    if (Deno.lstatSync(path).isFile) hash.update(Deno.readFileSync(path));
  }
  return `${commit}-dirty-${hash.digest("hex").slice(0, 8)}`;
}
