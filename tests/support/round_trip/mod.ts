/**
 * A property test of volume backups: it backs up a random directory tree from `tree.py`, and
 * restores it. The backup must be one moment, and the result must equal the original.
 */
import { fileURLToPath } from "node:url";
import { assert, assertEquals } from "@std/assert";
import { CTIME_SETTLE_MS } from "../../../lib/hosting/backups/member/consistency/limits.ts";
import { NEEDS_BUBBLEWRAP } from "../bubblewrap.ts";
import { eventually } from "../eventually.ts";
import { outputOf } from "../output_of.ts";
import { createMember, installed, type Setup } from "./member.ts";

const TREE = ["python3", fileURLToPath(import.meta.resolve("./tree.py"))];

/** Each restic on the `PATH`, with and without a sandbox. */
export const SETUPS: Setup[] = installed("restic").flatMap((restic) =>
  (NEEDS_BUBBLEWRAP.ignore ? [false] : [false, true]).map((isIsolated) => ({ restic, isIsolated }))
);

/** The attributes of each path, as `describe` in `tree.py` prints them. */
type Tree = Record<string, Record<string, unknown>>;

/**
 * The metadata and content hash of each file under a directory, except in its subdirectory `busy`.
 */
export async function describe(directory: string): Promise<Tree> {
  return JSON.parse(await outputOf([...TREE, "describe"], directory));
}

/** Waits until a backup leaves the files that exist by now to restic. */
export async function untilSettled(): Promise<void> {
  const settledAt = Math.floor(Date.now() / 1_000) * 1_000 + CTIME_SETTLE_MS;
  await eventually("the files to settle", () => Date.now() >= settledAt);
}

/** Like `Member.startProgram`, for a process that no backup can pause. */
export async function startWriter(
  [program = "", ...args]: string[],
  cwd: string,
): Promise<AsyncDisposable> {
  const child = new Deno.Command(program, { args, cwd, stdin: "piped", stdout: "piped" }).spawn();
  for await (const _ of child.stdout.values({ preventCancel: true })) break;
  return {
    async [Symbol.asyncDispose]() {
      await child.stdin.close();
      assert((await child.output()).success, "The writer has failed");
    },
  };
}

/**
 * Backs up, restores and compares one tree. With an odd seed, a program keeps writing in the
 * directory `busy` during the backup. Returns a line that summarizes the backup's outcome.
 */
export async function roundTrip(seed: number, setup: Setup): Promise<string> {
  await using member = await createMember(setup);
  const isBusy = seed % 2 === 1;
  await outputOf([...TREE, "build", String(seed)], member.live);
  await using writers = new AsyncDisposableStack();
  // A sandbox cannot see the script's file.
  const churn = ["python3", "-c", Deno.readTextFileSync(TREE[1]!), "churn", String(seed)];
  if (isBusy) writers.use(await member.startProgram(churn));
  // Otherwise all files are so new that they are staged.
  if (seed % 4 < 2) await untilSettled();
  const before = await describe(member.live);
  const saved = await member.save();
  await writers.disposeAsync();
  assertSame(await describe(member.live), before, "The backup has changed");
  assertEquals(saved.torn, undefined);

  const { note = "" } = saved;
  await member.fetch(saved);
  const restored = await describe(member.restored);
  assertSame(
    guaranteedPart(restored, before, note),
    guaranteedPart(before, before, note),
    "Not restored:",
  );
  if (isBusy) await outputOf([...TREE, "verify"], member.restored);
  else assertEquals(member.pausesMs, []);
  return `Pauses in ms: [${member.pausesMs}]. ${note}`;
}

/**
 * Reduces a tree to what a restore guarantees. That excludes ctimes, and also sockets and SQLite's
 * `-shm` files, which are useless without their process. If the backup's `note` warns of names that
 * are not UTF-8, those files and their hard links keep only mode and content, and such symbolic
 * links only their mode.
 */
function guaranteedPart(tree: Tree, original: Tree, note: string): Tree {
  const entries = Object.entries(tree).filter(([, entry]) => !entry["isTransient"]);
  const warnsOfEncoding = /UTF-8/.test(note);
  const unchecked = Object.values(original).filter((entry) => warnsOfEncoding && !entry["isUtf8"]);
  return Object.fromEntries(entries.map(([path, entry]) => {
    const { mode, content } = entry;
    const isChecked = !unchecked.some((each) =>
      each["firstLink"] === original[path]?.["firstLink"]
    );
    if (isChecked) return [path, { ...entry, changedAt: undefined }];
    return [path, String(mode).startsWith("l") ? { mode } : { mode, content }];
  }));
}

function assertSame(actual: Tree, expected: Tree, what: string): void {
  for (const path of Object.keys({ ...actual, ...expected }).reverse()) {
    assertEquals(actual[path], expected[path], `${what} ${path}`);
  }
}
