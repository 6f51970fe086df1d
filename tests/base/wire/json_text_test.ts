import { assert, assertEquals, assertThrows } from "@std/assert";
import { countSign, isNestedDeeper } from "../../../lib/base/wire/json_text.ts";
import fc from "fast-check";
import { endOfString, FRAME_BYTES, MESSAGE_DEPTH } from "../../../lib/base/core/mod.ts";
import { parseMessages, WireError } from "../../../lib/base/wire/mod.ts";

Deno.test("a string ends at the first quote that no backslash makes a part of it", () => {
  const table: [text: string, from: number, end: number][] = [
    ['"a"', 0, 2],
    ['""', 0, 1],
    ['["a","b"]', 5, 7],
    ['"a\\"b"', 0, 5],
    ['"a\\\\"b"', 0, 4],
    ['"a\\\\\\"b"', 0, 7],
    ['"\\""\\', 0, 3],
    ['"never', 0, 6],
  ];
  for (const [text, from, end] of table) assertEquals(endOfString(text, from), end, text);
});

Deno.test("countSign stops at one more than the limit", () => {
  assertEquals([0, 1, 2, 3, 9].map((most) => countSign("a,b,c,", ",", most)), [1, 2, 3, 3, 3]);
  assertEquals(countSign("abc", ",", 5), 0);
});

/** The depth of a value, itself counted, as a second way to tell it. */
function depthOf(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  return 1 + Math.max(0, ...Object.values(value).map(depthOf));
}

Deno.test("the depth told from the text is that of the value", () => {
  fc.assert(
    fc.property(fc.json({ maxDepth: 12 }), fc.integer({ min: 0, max: 14 }), (text, levels) => {
      assertEquals(isNestedDeeper(text, levels), depthOf(JSON.parse(text)) > levels);
    }),
  );
});

Deno.test("brackets in strings are not depth, whatever is escaped before them", () => {
  const brackets = "[{".repeat(100);
  const table: [text: string, isDeeper: boolean][] = [
    [JSON.stringify([brackets, { [brackets]: brackets }]), false],
    [JSON.stringify([`\\"${brackets}`, `${brackets}\\\\`, `"${brackets}"`]), false],
    [`["\\\\",${"[".repeat(70)}${"]".repeat(70)}]`, true],
    [`["${brackets}`, false],
    ["[]".repeat(1_000), false],
  ];
  for (const [text, isDeeper] of table) assertEquals(isNestedDeeper(text, 64), isDeeper, text);
});

Deno.test("excessive nesting is refused before parsing, exactly at the limit, alone or in a batch", () => {
  const nested = (levels: number) =>
    `{"type":"a","b":${"[".repeat(levels - 1)}${"]".repeat(levels - 1)}}`;
  for (const [wrap, mayBatch] of [["", false], ["", true], ["batch", true]] as const) {
    const frame = (levels: number) => wrap === "" ? nested(levels) : ` [${nested(levels)}]`;
    assert(parseMessages(frame(MESSAGE_DEPTH), mayBatch));
    assertThrows(() => parseMessages(frame(MESSAGE_DEPTH + 1), mayBatch), WireError, "64 levels");
  }
  // Neither is JSON: that it is not would be found by parsing it.
  for (const opening of ["[", '{"a":']) {
    const text = opening.repeat(FRAME_BYTES / opening.length);
    assertThrows(() => parseMessages(text, false), WireError, "64 levels");
  }
});
