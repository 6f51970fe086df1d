import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  findTests,
  isAmong,
  isSlowTest,
  LOAD_SENSITIVE_TESTS,
  LONG_TESTS,
  planSlowTests,
  shardOf,
  SIMULATED_TESTS,
  splitByIsolate,
  WAITING_TESTS,
} from "../../scripts/dev/test_plan.ts";

const FILES = findTests("tests");

Deno.test("every test file runs once, alone or in one group", () => {
  assert(FILES.includes("tests/tidy/test_plan_test.ts"));
  const patches = "tests/base/core/limits_test.ts";
  const { alone, shared } = splitByIsolate(
    FILES,
    (file) => file === patches ? "globalThis.a = 1" : "",
  );
  assertEquals([...alone, ...shared].sort(), FILES);
  assertEquals(alone.filter((file) => file.startsWith("tests/base/core/")), [patches]);
});

Deno.test("each listed path names a slow test, and each slow test is in one batch", () => {
  const slow = FILES.filter(isSlowTest);
  const listed = [
    ...LOAD_SENSITIVE_TESTS,
    ...WAITING_TESTS,
    ...LONG_TESTS,
    ...SIMULATED_TESTS,
  ];
  assertEquals(listed.filter((path) => !slow.some((file) => isAmong(file, [path]))), []);
  assertEquals(Object.values(planSlowTests(slow)).flat(2).sort(), slow);
});

Deno.test("the shards of the CI workflow run every file once", () => {
  const workflow = Deno.readTextFileSync(".github/workflows/ci.yml");
  const shards = workflow.match(/(?<=slow )\d+\/\d+/g) ?? [];
  assertEquals(shards.flatMap((shard) => shardOf(FILES, shard)).sort(), FILES);
  for (const shard of ["", "0/4", "5/4", "2", "1/2/3"]) {
    assertThrows(() => shardOf(FILES, shard), RangeError, "INDEX/COUNT");
  }
});
