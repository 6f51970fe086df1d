import { assertEquals } from "@std/assert";
import { randomBetween, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { readMaps } from "../../../../lib/base/io/processes/pause/mapped_inodes.ts";
import { parseTrees } from "../../../../lib/base/io/processes/pause/process_trees.ts";

const PIECES = ["State:\tT", "\r", "\u2028", "\\n", "wchan:", "/proc/7/task/7/", "\t", ""];

Deno.test("no name that a process gives itself changes how its status is read", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed);
    const below = (limit: number) => Math.floor(randomBetween(random, 0, limit));
    const name = Array.from({ length: 3 }, () => PIECES[below(PIECES.length)]).join("");
    const state = "RSDTtZ".charAt(below(6));
    const lines = Object.entries({
      Name: name,
      State: `${state} (described)`,
      PPid: 3,
      NSpid: "7\t2",
      voluntary_ctxt_switches: seed,
      nonvoluntary_ctxt_switches: 1,
    }).map(([field, value]) => `/proc/7/task/7/status:${field}:\t${value}\n`);
    const trees = parseTrees(`7 8\n${lines.join("")}`);
    const threads = state === "Z" ? [] : [{ id: 7, state, switches: seed + 1 }];
    assertEquals(trees.get(7), { pid: 7, parent: 3, name, namespaces: 2, threads }, `seed ${seed}`);
    assertEquals([trees.has(8), trees.get(8)?.name], [true, undefined]);
  }
});

Deno.test("mappings are found although a short-lived thread was listed first", async () => {
  const threads = [10_000, 9_999].map((id) => ({ id, state: "S", switches: 1 }));
  const process = { pid: 9_999, parent: 1, name: "db", namespaces: 2, threads };
  const run = (command: string) =>
    Promise.resolve(
      command.includes("/task/9999/maps")
        ? "1000-2000 rw-s 00000000 fe:00 42\n"
        : "grep: /proc/9999/task/10000/maps: No such file or directory\n",
    );
  assertEquals(await readMaps({ run }, [process]), new Set(["42"]));
});
