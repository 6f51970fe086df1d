import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  findTests,
  groupTests,
  isAmong,
  LATER_WAITING_TESTS,
  PAUSE_TESTS,
  SERIAL_TESTS,
  shardOf,
  SIMULATED_TESTS,
  WAITING_TESTS,
} from "../../scripts/dev/test_plan.ts";
import { SLOW_TESTS } from "../slow_tests.ts";

const FILES = findTests("tests");

Deno.test("every test file runs once, alone or in one group", () => {
  assert(FILES.includes("tests/tidy/test_plan_test.ts"));
  const patches = "tests/base/core/limits_test.ts";
  const { alone, groups } = groupTests(FILES, (file) => file === patches ? "globalThis.a = 1" : "");
  assertEquals([...alone, ...[...groups.values()].flat()].sort(), FILES);
  assertEquals(alone.filter((file) => file.startsWith("tests/base/core/")), [patches]);
});

Deno.test("each listed path names a slow test, and none is both waiting and simulated", () => {
  const slow = FILES.filter((file) => isAmong(file, SLOW_TESTS));
  assertEquals(SERIAL_TESTS.filter((file) => !FILES.includes(file)), []);
  const listed = [
    ...PAUSE_TESTS,
    ...WAITING_TESTS,
    ...LATER_WAITING_TESTS,
    ...SIMULATED_TESTS,
    ...SLOW_TESTS,
  ];
  assertEquals(listed.filter((path) => !slow.some((file) => isAmong(file, [path]))), []);
  const waiting = slow.filter((file) => isAmong(file, WAITING_TESTS));
  assertEquals(waiting.filter((file) => isAmong(file, SIMULATED_TESTS)), []);
});

Deno.test("the shards of the CI workflow run every file once", () => {
  const workflow = Deno.readTextFileSync(".github/workflows/ci.yml");
  const shards = workflow.match(/(?<=slow )\d+\/\d+/g) ?? [];
  assertEquals(shards.flatMap((shard) => shardOf(FILES, shard)).sort(), FILES);
  for (const shard of ["", "0/4", "5/4", "2", "1/2/3"]) {
    assertThrows(() => shardOf(FILES, shard), RangeError, "INDEX/COUNT");
  }
});
