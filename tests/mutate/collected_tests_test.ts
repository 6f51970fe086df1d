import { assertEquals } from "@std/assert";
import {
  type CollectedTest,
  collector,
  outcomeOf,
} from "../../scripts/dev/mutate/collected_tests.ts";

Deno.test("tests are collected however they are registered, and run with what is theirs", async () => {
  const tests: CollectedTest[] = [];
  const test = collector(tests);
  const ran: unknown[] = [];
  const run = () => void ran.push("run");
  test("by name", run);
  test("with options", { permissions: {} }, run);
  test({ name: "as one object", fn: run });
  test(function named() {
    run();
  });
  test("left out", { ignore: true }, run);
  test.each([[1, 2], [3, 4]])("of pairs", (a, b) => void ran.push([a, b]));
  test.each([{ a: 5 }])("of objects", ({ a }) => void ran.push(a));
  const names = ["by name", "with options", "as one object", "named"];
  assertEquals(tests.map(({ name }) => name), [...names, "of pairs", "of pairs", "of objects"]);
  for (const each of tests) assertEquals(await outcomeOf(each, 60_000), "passed");
  assertEquals(ran, ["run", "run", "run", "run", [1, 2], [3, 4], 5]);
});

Deno.test("a test fails by itself, by a step, or by taking too long", async () => {
  const tests: CollectedTest[] = [];
  const test = collector(tests);
  const fail = () => {
    throw new Error("wrong");
  };
  test("at once", fail);
  test("later", () => Promise.reject(new Error("wrong")));
  test("in a step", async (t) => void await t.step("inner", fail));
  test("in a step that is an object", async (t) => void await t.step({ name: "inner", fn: fail }));
  test("with a step that is right", async (t) => void await t.step("inner", () => {}));
  test("never", () => new Promise<void>(() => {}));
  const outcomes = [];
  for (const each of tests) {
    outcomes.push(await outcomeOf(each, each.name === "never" ? 1 : 60_000));
  }
  assertEquals(outcomes, ["failed", "failed", "failed", "failed", "passed", "timed out"]);
});

Deno.test("afterEach hooks run after each collected test, also after a failure", async () => {
  const tests: CollectedTest[] = [];
  const test = collector(tests);
  const events: string[] = [];
  test("passes", () => {});
  test.afterEach(() => void events.push("hook"));
  test("fails", () => Promise.reject(new Error("no")));
  test.ignore("is left out", () => {});
  for (const each of tests) events.push(await outcomeOf(each, 60_000));
  assertEquals(events, ["hook", "passed", "hook", "failed"]);
});
