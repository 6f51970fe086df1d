/** Identifies the code that the proofs run. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";

/**
 * The commit, followed by a hash of the changes if there are any. Untracked files count only among
 * the code, so the output may go to a file at the top.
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
