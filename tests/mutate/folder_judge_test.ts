import { assertEquals } from "@std/assert";
import { FolderJudge } from "../../scripts/dev/mutate/folder_judge.ts";
import { Journal, type SlipNote } from "../../scripts/dev/mutate/journal.ts";
import { mutantsOf } from "../../scripts/dev/mutate/mutants.ts";
import { TreeCopy } from "../../scripts/dev/mutate/tree_copy.ts";

/** A tree whose tests see some slips, hang with others, and are spoilt by one. */
const TREE = {
  "deno.json": "{}",
  "lib/core/a.ts": `
export function seen(value: number): boolean { return value < 9; }
export function unseen(value: number): boolean { return value < 9; }
export function never(value: number): boolean { return value < 9; }
export const kept: number[] = [];
export function spoils(): void { kept.pop(); }
export function hangs(done: () => void): void { done(); }
export function blocks(isOver: () => boolean): void { while (!isOver()); }
export function last(): boolean { return true; }
export function warm(): boolean { return true; }
`,
  "tests/core/a_test.ts": `
import { blocks, hangs, kept, last, seen, spoils, unseen, warm } from "../../lib/core/a.ts";
function assert(condition: boolean): void { if (!condition) throw new Error("wrong"); }
Deno.test("a limit on both sides", () => assert(seen(8) && !seen(9)));
Deno.test("a limit on one side", () => assert(unseen(8)));
Deno.test("a promise", () => new Promise<void>((resolve) => hangs(resolve)));
Deno.test("a loop", () => blocks(() => true));
Deno.test("what holds the program up without any slip is not asked", () => { while (true); });
Deno.test("the last", () => assert(last()));
Deno.test("a list", () => { kept.push(1); spoils(); assert(kept.length === 0); });
Deno.test("what fails in any case is not asked", () => { hangs(() => {}); assert(false); });
Deno.test("a timeout that does not recur", async () => {
  if (warm() || await Deno.stat("stalled").catch(() => false)) return;
  await Deno.writeTextFile("stalled", "");
  await new Promise(() => {});
});
console.log("a line that is no answer");
`,
};

Deno.test("slips of a folder are judged in one program, which begins anew where one broke it", async () => {
  const top = await Deno.makeTempDir();
  const paths = Object.keys(TREE);
  for (const [path, text] of Object.entries(TREE)) {
    await Deno.mkdir(`${top}/${path}`.replace(/[^/]+$/, ""), { recursive: true });
    await Deno.writeTextFile(`${top}/${path}`, text);
  }
  const copy = await TreeCopy.of(top, paths);
  try {
    const path = "lib/core/a.ts";
    const file = { path, text: TREE[path] };
    const drawn = mutantsOf(path, file.text);
    const journal = await Journal.open(undefined, []);
    const tests = ["tests/core/a_test.ts", "tests/wire/none_test.ts"];
    const judge = new FolderJudge({ drawn, files: [file], tests, journal, silentMs: 4_000 });
    assertEquals(judge.openFolders(), ["core"]);
    const found: SlipNote[] = [];
    await judge.judge(copy, "core", (note) => found.push(note), () => false);
    const told = found.map(({ slip, outcome }) => {
      const { start, end, replacement } = drawn[slip]!;
      return `${file.text.slice(start, end)} -> ${replacement}: ${outcome}`;
    });
    assertEquals(told, [
      ...["< -> <=: failed", "9 -> 10: failed"],
      ...["< -> <=: passed", "9 -> 10: passed", "< -> <=: passed", "9 -> 10: passed"],
      "kept.pop(); -> ;: failed",
      "done(); -> ;: timed out",
      "!isOver() -> isOver(): timed out",
      "true -> false: failed",
      "true -> false: passed",
    ]);
    assertEquals([judge.openFolders(), await copy.read(path)], [[], file.text]);
  } finally {
    copy.remove();
    await Deno.remove(top, { recursive: true });
  }
});
