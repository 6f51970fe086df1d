import { assertEquals } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { runInPool } from "../../scripts/dev/test_pool.ts";

Deno.test("further batches start only while the machine is partly idle", async () => {
  const ends: (() => void)[] = [];
  let sample = Promise.withResolvers<boolean>();
  const isIdle = () => (sample = Promise.withResolvers()).promise;
  const done = runInPool(
    "abcde",
    { jobs: 2, mostJobs: 3, isIdle },
    () => new Promise((resolve) => ends.push(resolve)),
  );
  const startedAfter = async (event: () => void) => {
    event();
    await setImmediate();
    return ends.length;
  };
  assertEquals(await startedAfter(() => sample.resolve(false)), 2);
  assertEquals(await startedAfter(() => sample.resolve(true)), 3);
  assertEquals(await startedAfter(() => sample.resolve(true)), 3, "no more than mostJobs");
  assertEquals(await startedAfter(() => ends[0]!()), 3, "two still run on a busy machine");
  assertEquals(await startedAfter(() => ends[1]!()), 4);
  assertEquals(await startedAfter(() => sample.resolve(true)), 5);
  for (const end of ends) end();
  await done;
});
