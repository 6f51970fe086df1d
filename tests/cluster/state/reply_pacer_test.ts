import { assertEquals } from "@std/assert";
import { carriedJson } from "../../../lib/base/core/mod.ts";
import { ReplyPacer } from "../../../lib/cluster/state/reply_pacer.ts";
import { turn } from "./scripted_state.ts";

Deno.test("large replies leave a few per turn and in order, and small ones overtake them", async () => {
  const timers: (() => void)[] = [];
  const pacer = new ReplyPacer({
    setTimer: (_, fire) => {
      timers.push(fire);
      return { cancel() {} };
    },
  });
  const sent: number[] = [];
  const large = { entries: [{ value: "x".repeat(500_000) }] };
  const carried = { value: carriedJson(JSON.stringify("抹".repeat(166_666))) };
  const replies = [carried, carried, carried, large, large, { value: "x" }];
  for (const [at, reply] of replies.entries()) {
    Promise.resolve(pacer.pace(reply)).then(() => sent.push(at));
  }
  for (const expected of [[5, 0, 1], [2, 3], [4]]) {
    await turn();
    assertEquals(sent.splice(0), expected);
    timers.shift()?.();
  }
  assertEquals(timers, []);
});

Deno.test("a reply is measured without visiting all of a long array, or a large value twice", async () => {
  let visits = 0;
  const counted = {
    get text(): string {
      visits++;
      return "x".repeat(100);
    },
  };
  const pacer = new ReplyPacer({ setTimer: () => ({ cancel() {} }) });
  const value = Array.from({ length: 1_000 }, () => counted);
  const paced = pacer.pace({ value });
  const firstVisits = visits;
  await pacer.pace({ value });
  assertEquals([paced instanceof Promise, firstVisits < 100, visits], [true, true, firstVisits]);
});
