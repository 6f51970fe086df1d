import { assertEquals } from "@std/assert";
import { Signal } from "../../../../lib/base/core/mod.ts";
import type { Database } from "../../../../lib/messaging/queues/postgres/database.ts";
import { Wakeups } from "../../../../lib/messaging/queues/postgres/wakeups.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

Deno.test("many waits for results share few queries, and none is left waiting", async () => {
  const clock = new ManualClock();
  let queries = 0;
  let answer = () => Promise.resolve<string[]>([]);
  const onNotification = new Signal<[string]>();
  const database = { onNotification, call: () => (queries++, answer()) } as unknown as Database;
  const wakeups = new Wakeups(database, clock, "n1", new AbortController().signal);
  const pass = async (ms: number, each = () => {}) => {
    for (const end = clock.time + ms; clock.time < end; clock.advance(clock.time + 10)) {
      each();
      for (let turn = 0; turn < 20; turn++) await undefined;
    }
  };
  const woken: string[] = [];
  for (let job = 0; job < 640; job++) {
    void wakeups.forEnd("mail", `${job}`, 20_000).then(() => woken.push(`${job}`));
  }

  await pass(2_500);
  assertEquals([queries, woken], [3, []], "an idle queue is polled once a second");
  await pass(1_000, () => onNotification.emit("mail n2"));
  assertEquals([queries, woken], [13, []], "a busy one is checked less often the more wait");

  await pass(200);
  answer = () => Promise.resolve(["7"]);
  await pass(1_000);
  assertEquals(woken, ["7"], "a lost notification delays a result by a second at most");

  answer = () => Promise.reject(new Error("The queue is gone"));
  await pass(3_000);
  assertEquals([woken.length, clock.due], [640, []]);

  answer = () => new Promise(() => {});
  void wakeups.forEnd("mail", "late", 20_000).then(() => woken.push("late"));
  await pass(7_000);
  assertEquals(woken.at(-1), "late", "a query that hangs leaves the waits to poll");
});
