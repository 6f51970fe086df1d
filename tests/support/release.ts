const TOP = new URL("../../", import.meta.url).pathname;

/** The commits that were released: their programs and their data must keep working. */
export const RELEASES = [
  "9ed6436e",
  "be12f763",
  "a27030e0",
  "0c841ad3",
  "5bc46062",
  "e6320a33",
  "cdff3962",
] as const;

/** A released commit. */
export type Release = typeof RELEASES[number];

/** The release that this version upgrades from, rolls back to, and shares a cluster with. */
export const LAST_RELEASE = RELEASES.at(-1) as Release;

/** Whether git's history has the releases. A shallow clone or a source archive does not. */
export const HAS_RELEASES: boolean = hasCommits(RELEASES);

function hasCommits(commits: readonly string[]): boolean {
  const args = ["rev-list", "--no-walk", ...commits, "--"];
  try {
    return new Deno.Command("git", { args, cwd: TOP }).outputSync().success;
  } catch {
    return false;
  }
}

/**
 * The path of a release's `main.ts`, for `deno run --quiet`. The sources are unpacked
 * once, so that Deno's cache of them serves every test.
 */
export async function mainOf(commit: Release): Promise<string> {
  const parent = `${TOP}.toolchain/releases`;
  const main = `${parent}/${commit}/main.ts`;
  const exists = () => Deno.stat(main).then(() => true, () => false);
  if (await exists()) return main;
  await Deno.mkdir(parent, { recursive: true });
  const dir = await Deno.makeTempDir({ dir: parent });
  const script = 'git archive "$0" main.ts lib deno.json deno.lock | tar -x -C "$1"';
  const { success } = await new Deno.Command("sh", { args: ["-c", script, commit, dir], cwd: TOP })
    .output();
  // Another test file may be unpacking the same release: the first rename wins.
  if (success) await Deno.rename(dir, `${parent}/${commit}`).catch(() => {});
  await Deno.remove(dir, { recursive: true }).catch(() => {});
  if (!await exists()) throw new Error(`Cannot unpack release ${commit} from git`);
  return main;
}
