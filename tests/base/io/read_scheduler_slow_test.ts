import { setImmediate } from "node:timers";
import { assert, assertEquals } from "@std/assert";
import { FRAME_BYTES } from "../../../lib/base/core/mod.ts";
import { READ_SLICE_MS } from "../../../lib/base/io/limits.ts";
import { ReadingSlice, ReadScheduler, TimeBudget } from "../../../lib/base/io/read_scheduler.ts";
import { TCP_LIMITS, TcpLink } from "../../../lib/base/io/mod.ts";
import { Flood, frames } from "./flood.ts";
import { until } from "./until.ts";
import {
  PARSE_BURST_MS,
  PARSE_SHARE,
  QUIET_BYTES,
  WAITED_MS,
} from "../../../lib/base/io/tcp_limits.ts";
import { HeldTime } from "../../support/held_time.ts";

/** As costly to parse as any mebibyte that may pass: objects of as many shapes. */
function costly(): string {
  const objects = Array.from(
    { length: FRAME_BYTES / 20 },
    (_, n) => `{"${n.toString(36).padStart(7, "0")}":1}`,
  );
  return `{"type":"a","b":[${objects.join(",")}]}`;
}

Deno.test("flooding links are read one at a time, with a quiet one between any two", async () => {
  const turns = new ReadScheduler();
  const order: string[] = [];
  const open = (name: string, bytes: Uint8Array) => {
    const link = new TcpLink(new Flood(bytes), () => {}, TCP_LIMITS, turns);
    link.attach({ message: () => order.push(name), closed: () => {} });
    return link;
  };
  const text = costly();
  const floods = Array.from({ length: 5 }, () => open("flood", frames(text)));
  const quiet = open("quiet", frames('{"type":"a"}'));
  await until(() => order.length === 6, "all frames");
  assert(order.indexOf("quiet") <= 1, `it was read after ${order.indexOf("quiet")} of the others`);
  for (const link of [...floods, quiet]) link.abort({ kind: "local", message: "done" });
  await until(() => turns.isFree, "the last turn");
});

Deno.test("a link that waits between messages is not flooding, also when judged by time alone", async () => {
  using time = new HeldTime();
  for (const waitsWhenDrained of [true, false]) {
    const turns = new ReadScheduler();
    let asked = 0;
    turns.wait = turns.loop.next = (goOn) => {
      asked++;
      queueMicrotask(goOn);
      return () => {};
    };
    let heard = 0;
    const conn = new Flood(frames(...Array.from({ length: 10 }, () => '{"type":"a"}')));
    const read = conn.read.bind(conn);
    conn.read = async (into) => {
      if (!conn.isRead) {
        await time.turn();
        time.pass(READ_SLICE_MS + 1);
      }
      return await read(into.subarray(0, 16));
    };
    const link = new TcpLink(conn, () => {}, { ...TCP_LIMITS, waitsWhenDrained }, turns);
    link.attach({ message: () => heard++, closed: () => {} });
    await time.until(() => heard === 10, "all messages");
    assertEquals(asked, 0, `turns for messages of which each came alone (${waitsWhenDrained})`);
    link.abort({ kind: "local", message: "done" });
  }
});

Deno.test("work that waits for a turn goes on in its order, one a turn of the event loop", async () => {
  const turns = new ReadScheduler();
  const order: string[] = [];
  for (const name of ["a", "b", "c"]) {
    turns.wait(() => {
      order.push(name);
      setImmediate(() => order.push("others"));
    });
  }
  const cancel = turns.wait(() => order.push("never"));
  assertEquals(turns.isFree, false);
  cancel();
  await until(() => order.length === 6, "all turns");
  assertEquals(order, ["a", "others", "b", "others", "c", "others"]);
  assertEquals(turns.isFree, true);
});

Deno.test("cancelling the last wait leaves no pending turn", () => {
  const turns = new ReadScheduler();
  let begun = 0;
  let ended = 0;
  turns.loop.next = () => {
    begun++;
    return () => ended++;
  };
  const [first, second] = [turns.wait(() => {}), turns.wait(() => {})];
  first();
  first();
  assertEquals([begun, ended], [1, 0]);
  second();
  second();
  assertEquals([begun, ended, turns.isFree], [1, 1, true]);
  turns.wait(() => {});
  assertEquals(begun, 2);
});

Deno.test("after a long turn three times as long passes before much is read again", async () => {
  const turns = new ReadScheduler();
  let wentOnAt = 0;
  turns.spent(30);
  const spentAt = performance.now();
  turns.wait(() => wentOnAt = performance.now());
  await until(() => wentOnAt > 0, "the next turn");
  assert(wentOnAt - spentAt >= 89, `after ${wentOnAt - spentAt} ms`);
});

Deno.test("a link that only causes parsing gets its time share, and a burst", () => {
  const budget = new TimeBudget(PARSE_SHARE, PARSE_BURST_MS);
  let now = 1_000;
  let parsedMs = 0;
  for (let frame = 0; frame < 500; frame++) {
    now += 40;
    parsedMs += 40;
    budget.spent(40, now);
    now += budget.pauseMs();
  }
  const share = parsedMs / (now - 1_000);
  assert(share <= PARSE_SHARE + PARSE_BURST_MS / (now - 1_000), `${share} of the time`);
  assert(share > PARSE_SHARE - 0.01, `${share} of the time`);
});

Deno.test("a link whose messages are dealt with for longer than they are parsed is never paused", () => {
  const budget = new TimeBudget(PARSE_SHARE, PARSE_BURST_MS);
  for (let now = 1_000; now < 20_000; now += 10) {
    budget.spent(4, now);
    assertEquals(budget.pauseMs(), 0);
  }
  // What it did not use it does not save up, beyond the burst.
  budget.spent(PARSE_BURST_MS, 100_000);
  assertEquals(budget.pauseMs(), 0);
  budget.spent(1, 100_000);
  assertEquals(budget.pauseMs(), 1 / PARSE_SHARE);
});

Deno.test("a link is quiet after a small read that had to wait", () => {
  const slice = new ReadingSlice();
  const isQuiet = (bytes: number, isWaiting: boolean) => {
    slice.received(bytes, isWaiting);
    return slice.isQuiet;
  };
  assertEquals(isQuiet(QUIET_BYTES - 1, true), true);
  assertEquals([isQuiet(QUIET_BYTES, true), isQuiet(1, false)], [false, false]);
});

Deno.test("a link that reads continuously yields after each slice", () => {
  using time = new HeldTime();
  const slice = new ReadingSlice();
  slice.received(QUIET_BYTES, false);
  for (let round = 0; round < 2; round++) {
    const seen = [0, READ_SLICE_MS, 0.1].map((passed) => {
      time.pass(passed);
      return slice.isOver;
    });
    assertEquals(seen, [false, false, true]);
    slice.begin();
  }
});

Deno.test("a quiet link's slice starts when it is first checked", () => {
  using time = new HeldTime();
  const slice = new ReadingSlice();
  slice.received(QUIET_BYTES, false);
  slice.received(1, true);
  time.pass(100);
  assertEquals(slice.isOver, false);
  time.pass(READ_SLICE_MS + 0.1);
  assertEquals(slice.isOver, true);
});

Deno.test("a read that waited starts a new slice and ends a flood; an immediate one continues it", () => {
  using time = new HeldTime();
  const slice = new ReadingSlice();
  slice.received(QUIET_BYTES, false);
  slice.spent = 3;
  time.pass(READ_SLICE_MS);
  assertEquals(slice.isOver, false);
  time.pass(WAITED_MS);
  assertEquals(slice.isLongAgo, false);
  slice.received(QUIET_BYTES, false);
  assertEquals([slice.spent, slice.isOver], [3, true]);
  time.pass(WAITED_MS + 0.1);
  assertEquals(slice.isLongAgo, true);
  slice.received(QUIET_BYTES, false);
  assertEquals([slice.spent, slice.isOver], [0, false]);
});
