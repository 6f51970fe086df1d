import { assertEquals } from "@std/assert";
import type { ReadScheduler } from "../../../lib/base/io/read_scheduler.ts";
import { FRAMES_A_LOOK, TIMED_CHARACTERS } from "../../../lib/base/io/tcp_limits.ts";
import { TimedParser } from "../../../lib/base/io/timed_parser.ts";
import type { FrameDecoder } from "../../../lib/base/wire/mod.ts";

/** A parser whose looks at the clock each take a millisecond, and what it said to have taken. */
function timed() {
  const spent: number[] = [];
  const pieces: number[] = [];
  const left: unknown[] = [];
  const turns = {
    spent: (ms: number) => void spent.push(ms),
    costly: {
      spent: (ms: number) => void pieces.push(ms),
      leave: (who: unknown) => void left.push(who),
    },
  };
  const parser = new TimedParser(turns as unknown as ReadScheduler);
  const frames: string[] = [];
  const nextPayload = () =>
    frames.length > 0 ? new TextEncoder().encode(frames.shift()) : undefined;
  const decoder = { nextPayload } as FrameDecoder;
  const withLooks = <T>(work: () => T): T => {
    const now = performance.now;
    let looks = 0;
    performance.now = () => ++looks;
    try {
      return work();
    } finally {
      performance.now = now;
    }
  };
  const parse = (...texts: string[]) => {
    frames.push(...texts);
    return withLooks(() => texts.map(() => parser.next(decoder, false)));
  };
  const goOn = () => withLooks(() => parser.goOn());
  return { parser, spent, pieces, left, parse, goOn };
}

Deno.test("a sample of short frames is timed, and scaled up", () => {
  const { parser, spent, parse } = timed();
  const short = Array<string>(FRAMES_A_LOOK - 1).fill('{"type":"a"}');
  assertEquals(parse(...short).length, FRAMES_A_LOOK - 1);
  assertEquals([spent, parser.characters], [[], 12]);
  parse('{"type":"b"}');
  assertEquals(spent.splice(0), [FRAMES_A_LOOK]);
  parse(...short);
  assertEquals(spent, []);
});

Deno.test("every long frame is timed", () => {
  const { parser, spent, parse } = timed();
  const longOf = (characters: number) => {
    const bare = '{"type":"a","text":""}';
    return bare.replace('""}', `"${"x".repeat(characters - bare.length)}"}`);
  };
  parse(longOf(TIMED_CHARACTERS - 1));
  assertEquals(spent, []);
  parse(longOf(TIMED_CHARACTERS), longOf(2 * TIMED_CHARACTERS));
  assertEquals([spent, parser.isUnfinished], [[1, 1], false]);
  assertEquals([parse(), parser.characters], [[], 2 * TIMED_CHARACTERS]);
});

Deno.test("a costly frame is parsed in pieces, each of which counts, and given when it is whole", () => {
  const { parser, spent, pieces, left, parse, goOn } = timed();
  const message = { type: "a", b: Array.from({ length: 30_000 }, (_, at) => [at]) };
  assertEquals([parse(JSON.stringify(message)), parser.isUnfinished], [[undefined], true]);
  let steps = 0;
  while (parser.isUnfinished) {
    assertEquals([goOn(), parser.pauseMs()], [false, 0]);
    steps++;
  }
  assertEquals(steps > 1, true);
  // The look at its beginning counts for the link as well.
  assertEquals([pieces, spent], [Array(steps).fill(1), Array(steps + 1).fill(1)]);
  assertEquals(left, [parser]);
  assertEquals(parse('{"type":"next"}') as unknown[], [message]);
  assertEquals(parse() as unknown[], []);
});
