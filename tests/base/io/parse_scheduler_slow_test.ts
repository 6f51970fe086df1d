import { setImmediate } from "node:timers";
import { assert, assertEquals } from "@std/assert";
import { FRAME_BYTES } from "../../../lib/base/core/mod.ts";
import { ParseScheduler, ReadScheduler } from "../../../lib/base/io/read_scheduler.ts";
import { LoopYielder } from "../../../lib/base/io/loop_yielder.ts";
import { COSTLY_BURST_MS, COSTLY_SHARE } from "../../../lib/base/io/tcp_limits.ts";
import { TCP_LIMITS, TcpLink } from "../../../lib/base/io/mod.ts";
import { Flood, frames } from "./flood.ts";
import { until } from "./until.ts";

/** A frame that takes the parser longer than any other of its size. */
function costly(type: string): string {
  const lists = `${"[".repeat(60)}${"]".repeat(60)},`.repeat(FRAME_BYTES / 121 - 1);
  return `{"type":"${type}","b":[${lists}0]}`;
}

function open(order: string[], turns: ReadScheduler, ...texts: string[]): TcpLink {
  const link = new TcpLink(new Flood(frames(...texts)), () => {}, TCP_LIMITS, turns);
  link.attach({ message: ({ type }) => order.push(type), closed: () => {} });
  return link;
}

function end(...links: TcpLink[]): void {
  for (const link of links) link.abort({ kind: "local", message: "done" });
}

Deno.test("a costly frame yields dozens of times, and later frames stay in order", async () => {
  const order: string[] = [];
  const texts = ['{"type":"before"}', costly("costly"), '{"type":"after"}'];
  const flood = new Flood(frames(...texts));
  const link = new TcpLink(flood, () => {}, TCP_LIMITS, new ReadScheduler());
  link.attach({ message: ({ type }) => order.push(type), closed: () => {} });
  let turns = 0;
  while (order.length < 2) {
    await new Promise((resolve) => setImmediate(resolve));
    if (flood.isRead) turns++;
  }
  assert(turns >= 20, `${turns} turns from its last byte on`);
  await until(() => order.length === 3, "the last frame");
  assertEquals(order, ["before", "costly", "after"]);
  end(link);
});

Deno.test("costly frames are parsed one at a time, and a closed link delays no other", async () => {
  const turns = new ReadScheduler();
  const order: string[] = [];
  const links = ["first", "second", "third"].map((name) => open(order, turns, costly(name)));
  const quiet = open(order, turns, '{"type":"quiet"}');
  await until(() => order.length === 1, "the quiet one");
  end(links[0] as TcpLink);
  await until(() => order.length === 3, "the others");
  // Which of them was read to its end first is up to the clock.
  assertEquals([order[0], ...order.slice(1).toSorted()], ["quiet", "second", "third"]);
  end(...links, quiet);
});

Deno.test("a link that ends in the moment of its turn leaves the next one to others", async () => {
  const turns = new ReadScheduler();
  const order: string[] = [];
  const wait = turns.costly.wait.bind(turns.costly);
  turns.costly.wait = (who, goOn) =>
    wait(who, () => {
      goOn();
      if (order.length === 0) queueMicrotask(() => end(first));
      order.push("turn");
    });
  const first = open(order, turns, costly("first"));
  const second = open(order, turns, costly("second"));
  await until(() => order.includes("second"), "the frame of the other link");
  assertEquals(order.includes("first"), false);
  end(second);
});

Deno.test("a link that is paused finishes a costly frame, and gives it when it goes on", async () => {
  const turns = new ReadScheduler();
  const order: string[] = [];
  const paused = open(order, turns, costly("paused"), '{"type":"last"}');
  for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setImmediate(resolve));
  paused.pause();
  const other = open(order, turns, costly("other"));
  await until(() => order.length === 1, "the other");
  assertEquals(order, ["other"]);
  paused.resume();
  await until(() => order.length === 3, "the paused one");
  assertEquals(order, ["other", "paused", "last"]);
  end(paused, other);
});

Deno.test("costly frames that are not messages end their link with the reason", async () => {
  const order: string[] = [];
  const turns = new ReadScheduler();
  const link = new TcpLink(new Flood(frames(costly("").slice(0, -1))), () => {}, TCP_LIMITS, turns);
  link.attach({
    message: () => {},
    closed: ({ kind, message }) => order.push(`${kind}: ${message.slice(0, 24)}`),
  });
  const next = open(order, turns, costly("next"));
  await until(() => order.length === 2, "both");
  // Its last words may take as long as the other's frame.
  assertEquals(order.toSorted(), ["next", "rejected: A frame that is not JSON"]);
  end(next);
});

Deno.test("the pieces of costly frames share one time budget, after a burst", async () => {
  const turns = new ParseScheduler(new LoopYielder());
  const [first, second] = [{}, {}];
  const order: string[] = [];
  const begunAt = performance.now();
  turns.spent(COSTLY_BURST_MS + 5, begunAt);
  turns.wait(first, () => order.push("first"));
  turns.wait(second, () => order.push("second"));
  await until(() => order.length === 1, "the first");
  assert(performance.now() - begunAt >= 5 / COSTLY_SHARE - 1);
  turns.leave(first);
  await until(() => order.length === 2, "the second");
  assertEquals(order, ["first", "second"]);
  turns.leave(second);
});

Deno.test("a piece has one turn for each time that it waits, whatever else waits meanwhile", async () => {
  const turns = new ParseScheduler(new LoopYielder());
  const [first, second] = [{}, {}];
  const order: string[] = [];
  const loop = async () => {
    for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
  };
  turns.wait(first, () => order.push("first"));
  await loop();
  turns.wait(second, () => order.push("second"));
  await loop();
  assertEquals(order, ["first"]);
  turns.wait(first, () => order.push("first again"));
  await loop();
  assertEquals(order, ["first", "first again"]);
  turns.leave(first);
  await loop();
  assertEquals(order, ["first", "first again", "second"]);
  turns.leave(second);
});
