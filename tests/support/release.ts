import { basename, dirname } from "node:path";
import { succeeds } from "./is_installed.ts";

const TOP = new URL("../../", import.meta.url).pathname;
const UNPACKED = `${TOP}.toolchain/releases`;

/** The commits that were released: their data must keep opening. */
export const RELEASES = [
  "9ed6436e",
  "be12f763",
  "a27030e0",
  "0c841ad3",
  "5bc46062",
  "e6320a33",
  "cdff3962",
  "82234e66",
  "4e32e387",
] as const;

/** A released commit. */
export type Release = typeof RELEASES[number];

/** The release that this version shares a cluster with during a rolling upgrade. */
export const LAST_RELEASE = RELEASES.at(-1) as Release;

/** Whether git's history has the releases. A shallow clone or a source archive does not. */
export const HAS_RELEASES: boolean = succeeds(
  "git",
  "-C",
  TOP,
  "rev-list",
  "--no-walk",
  ...RELEASES,
  "--",
);

/**
 * The path of a release's `main.ts`, for `deno run --quiet`. The sources are unpacked
 * once, so that Deno's cache of them serves every test.
 */
export async function mainOf(commit: Release): Promise<string> {
  const directory = `${UNPACKED}/${commit}`;
  await unpack(commit, ["main.ts", "lib", "deno.json", "deno.lock"], directory);
  return `${directory}/main.ts`;
}

/** Whether a release predates the moves into `lib/cli/commands` and `tests/support`. */
export function hasOldLayout(commit: Release): boolean {
  return RELEASES.indexOf(commit) <= RELEASES.indexOf("82234e66");
}

/**
 * The path of a release's own CLI harness, which runs its commands in this process.
 *
 * @param main the result of {@linkcode mainOf}.
 */
export async function harnessOf(main: string): Promise<string> {
  const directory = dirname(main);
  const commit = basename(directory) as Release;
  const harness = hasOldLayout(commit) ? "cli/harness.ts" : "support/cli_harness.ts";
  await unpack(`${commit}:tests`, [harness, "support"], `${directory}/tests`);
  return `${directory}/tests/${harness}`;
}

/** Extracts paths of a git tree as the directory `target`, unless that exists. */
async function unpack(tree: string, paths: readonly string[], target: string): Promise<void> {
  const exists = () => Deno.stat(target).then(() => true, () => false);
  if (await exists()) return;
  await Deno.mkdir(UNPACKED, { recursive: true });
  const staging = await Deno.makeTempDir({ dir: UNPACKED });
  const args = ["-c", 'git archive "$@" | tar -x -C "$0"', staging, tree, ...paths];
  const { success } = await new Deno.Command("sh", { args, cwd: TOP }).output();
  if (success) await backportFirstByteLimit(tree, staging);
  // Another test file may be unpacking the same release: the first rename wins.
  if (success) await Deno.rename(staging, target).catch(() => {});
  await Deno.remove(staging, { recursive: true }).catch(() => {});
  if (!await exists()) throw new Error(`Cannot unpack release ${tree} from git`);
}

/**
 * Two releases close a TLS connection whose first byte takes over 1 s, which a client on a busy
 * machine exceeds. 0c841ad3 fixed that, and their tests get the same fix.
 */
async function backportFirstByteLimit(tree: string, directory: string): Promise<void> {
  if (tree !== "be12f763" && tree !== "a27030e0") return;
  const path = `${directory}/lib/io/tls/limits.ts`;
  const source = await Deno.readTextFile(path);
  const fixed = source.replace("TLS_FIRST_BYTE_MS = 1_000", "TLS_FIRST_BYTE_MS = 3_000");
  await Deno.writeTextFile(path, fixed);
}
