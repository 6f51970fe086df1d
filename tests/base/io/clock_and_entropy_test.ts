import { assert, assertEquals } from "@std/assert";
import { turnOf } from "../../../lib/base/core/mod.ts";
import { SystemClock, SystemIds, SystemRandom } from "../../../lib/base/io/clock_and_entropy.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("the cached time is constant within a turn, and changes in the next", async () => {
  const clock = new SystemClock();
  const first = clock.turn();
  while (clock.now() === first);
  assertEquals(turnOf(clock), first);
  await null;
  const second = clock.turn();
  assert(second > first && second <= clock.now());
});

Deno.test("early timers work without setTimeout, which is slow to load", async () => {
  const { setTimeout } = globalThis;
  let loaded = 0;
  globalThis.setTimeout = ((...args: Parameters<typeof setTimeout>) => {
    loaded++;
    return setTimeout(...args);
  }) as typeof setTimeout;
  try {
    const clock = new SystemClock(3);
    const rung: string[] = [];
    const startedAt = clock.now();
    const cancelled = clock.setTimer(1, () => rung.push("cancelled"));
    await new Promise<void>((resolve) => {
      clock.setTimer(20.5, resolve);
      clock.setTimer(0, () => rung.push("soon"));
      cancelled.cancel();
    });
    assert(clock.now() - startedAt >= 20.5);
    assertEquals([rung, loaded], [["soon"], 0]);
    clock.setTimer(60_000, () => {}).cancel();
    assertEquals(loaded, 0, "timers that are over make room");
    for (let more = 0; more < 3 && loaded === 0; more++) clock.setTimer(60_000, () => {}).cancel();
    assertEquals(loaded, 1);
    cancelled.cancel();
    new SystemClock().setTimer(0, () => {}).cancel();
    assertEquals(loaded, 2, "others begin with it");
  } finally {
    globalThis.setTimeout = setTimeout;
  }
});

Deno.test("a clock without turns gives the time as it is", () => {
  const clock = new ManualClock();
  assertEquals(turnOf(clock), 0);
  clock.advance(5);
  assertEquals(turnOf(clock), 5);
});

/** Lets the machine's entropy be what a test says; gives how often it was asked. */
function withEntropy(next: () => number, run: () => void): number {
  const original = crypto.getRandomValues;
  let asked = 0;
  crypto.getRandomValues = (<T extends ArrayBufferView | null>(into: T): T => {
    asked++;
    const draws = into as unknown as Uint32Array;
    for (let at = 0; at < draws.length; at++) draws[at] = next();
    return into;
  }) as typeof crypto.getRandomValues;
  try {
    run();
  } finally {
    crypto.getRandomValues = original;
  }
  return asked;
}

Deno.test("each 32 bits of entropy are used once, as a number in [0, 1)", () => {
  let drawn = 0;
  const table = [0, 1, 0x8000_0000, 0xffff_ffff];
  const asked = withEntropy(() => table[drawn++ % table.length] as number, () => {
    const random = new SystemRandom();
    for (let at = 0; at < 5_000; at++) {
      assertEquals(random.next(), (table[at % table.length] as number) / 2 ** 32);
    }
  });
  assert(drawn >= 5_000 && asked < 10, `${drawn} were drawn in ${asked} turns`);
  assert(0xffff_ffff / 2 ** 32 < 1);
});

Deno.test("ids are of version 7, and none is drawn twice", () => {
  const ids = new SystemIds();
  const drawn = Array.from({ length: 1_000 }, () => ids.next());
  assertEquals(new Set(drawn).size, 1_000);
  assert(drawn.every((id) => /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-/.test(id)));
});
