/** Backs up a random tree and fetches it. What comes back is equal, or the job says what is not. */
import { fileURLToPath } from "node:url";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { outputOf } from "../../../support/npm_package.ts";
import { createMember, installed, type Setup } from "./member.ts";

const TREE = ["python3", fileURLToPath(import.meta.resolve("./tree.py"))];

/** Each restic on the `PATH`, isolated and not. */
export const SETUPS: Setup[] = installed("restic").flatMap((restic) =>
  (NEEDS_BUBBLEWRAP.ignore ? [false] : [false, true]).map((isIsolated) => ({ restic, isIsolated }))
);

type Tree = Record<string, Record<string, unknown>>;

/** Everything about the files in a directory. */
export async function describe(directory: string): Promise<Tree> {
  return JSON.parse(await outputOf([...TREE, "describe"], directory));
}

/** Starts a program that prints once it is ready, and runs until its input ends. */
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

/** With an odd seed, a program writes meanwhile. Returns what the job has said. */
export async function roundTrip(seed: number, setup: Setup): Promise<string> {
  await using member = await createMember(setup);
  const isBusy = seed % 2 === 1;
  await outputOf([...TREE, "build", String(seed)], member.live);
  await using writers = new AsyncDisposableStack();
  if (isBusy) writers.use(await startWriter([...TREE, "churn", String(seed)], member.live));
  const before = await describe(member.live);
  const saved = await member.save().catch((error: Error) => error);
  await writers.disposeAsync();
  assertSame(await describe(member.live), before, "The backup has changed");
  if (saved instanceof Error) {
    assertMatch(saved.message, /busy\/records/);
    return `missed: ${saved.message}`;
  }

  const { note = "" } = saved;
  await member.fetch(saved);
  const restored = await describe(member.restored);
  assertSame(promised(restored, before, note), promised(before, before, note), "Not restored:");
  const fault = isBusy ? await outputOf([...TREE, "verify"], member.restored) : "";
  if (fault !== "") assertMatch(note, /busy\/.*changed/, fault);
  if (!isBusy) assertEquals([member.reads, /changed/.test(note)], [1, false], note);
  return `${member.reads} reads. ${note}`;
}

/** Sockets and SQLite's `-shm` are of no use without their process. */
function promised(tree: Tree, original: Tree, note: string): Tree {
  const entries = Object.entries(tree).filter(([, entry]) => !entry["isTransient"]);
  const isNamed = /UTF-8/.test(note);
  const unchecked = Object.values(original).filter((entry) => isNamed && !entry["isUtf8"]);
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
