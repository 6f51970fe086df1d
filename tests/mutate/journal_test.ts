import { assertEquals, assertRejects } from "@std/assert";
import { Journal, OtherDrawError } from "../../scripts/dev/mutate/journal.ts";
import { inFolder } from "../support/in_folder.ts";

const DRAWN = ["a.ts:1: < -> <=", "b.ts:2: true -> false"];

Deno.test("a journal goes on from what a run before has found", async () => {
  await inFolder(async (folder) => {
    const path = `${folder}/slips.jsonl`;
    const first = await Journal.open(path, DRAWN);
    await first.add({ test: "tests/a_test.ts", outcome: "passed", tookMs: 3, reached: [0] });
    await first.add({ slip: 0, asked: "folder", outcome: "passed" });
    await first.add({ slip: 0, asked: "suite", outcome: "failed" });
    const second = await Journal.open(path, DRAWN);
    assertEquals([...second.slips.values()], [{ slip: 0, asked: "suite", outcome: "failed" }]);
    assertEquals([...second.tests.keys()], ["tests/a_test.ts"]);
    await assertRejects(() => Journal.open(path, DRAWN.slice(1)), OtherDrawError, path);
  });
});
