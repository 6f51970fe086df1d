import { assertEquals } from "@std/assert";
import { LineSplitter } from "../../../../lib/base/io/processes/line_splitter.ts";

const encoder = new TextEncoder();

/** What comes of bytes that come in parts of that many. */
function split(bytes: Uint8Array, partBytes: number, limit: number): string[] {
  const heard: string[] = [];
  const splitter = new LineSplitter(limit, {
    line: (text) => void heard.push(text),
    tooLong: (beginning) => void heard.push(`${beginning}…`),
  });
  for (let from = 0; from < bytes.length; from += partBytes) {
    splitter.push(bytes.subarray(from, from + partBytes));
  }
  splitter.end();
  return heard;
}

const CASES: readonly [what: string, text: string, lines: string[]][] = [
  ["nothing", "", []],
  ["a line", "one\n", ["one"]],
  ["a last line without an end", "one\ntwo", ["one", "two"]],
  ["a last line of one character", "one\n2", ["one", "2"]],
  ["empty lines", "\n\na\n", ["", "", "a"]],
  ["beyond the basic plane", "😀ä\n€\n", ["😀ä", "€"]],
  ["as long as a line may be", "12345678\n", ["12345678"]],
  ["longer by one", "123456789\nnext\n", ["12345678…", "next"]],
  ["much longer, and no end", "123456789abcdefghijk", ["12345678…"]],
  ["two too long in a row", "123456789abc\n123456789\nok\n", ["12345678…", "12345678…", "ok"]],
];

for (const [what, text, lines] of CASES) {
  Deno.test(`lines are cut the same however their bytes come: ${what}`, () => {
    const bytes = encoder.encode(text);
    for (let part = 1; part <= Math.max(1, bytes.length); part++) {
      assertEquals(split(bytes, part, 8), lines, `parts of ${part}`);
    }
  });
}

Deno.test("bytes that are not UTF-8 become replacement characters, and cost no line", () => {
  assertEquals(split(new Uint8Array([0x61, 0xff, 0x0a, 0x62, 0x0a]), 1, 8), ["a\ufffd", "b"]);
  // The first byte of two, behind which nothing comes.
  assertEquals(split(new Uint8Array([0x61, 0x0a, 0xc3]), 1, 8), ["a", "\ufffd"]);
});

Deno.test("invalid UTF-8 is told from a replacement character that was written", () => {
  const good = encoder.encode("a\ufffd\n");
  const bytes = new Uint8Array([...good, 0xe9, ...good, ...good, 0xef, 0x0a, 0x0a]);
  for (let part = 1; part <= bytes.length; part++) {
    const heard: boolean[] = [];
    const splitter = new LineSplitter(8, { line: (_, isBad) => heard.push(isBad), tooLong() {} });
    for (let at = 0; at < bytes.length; at += part) splitter.push(bytes.subarray(at, at + part));
    assertEquals(heard, [false, true, false, true, false]);
  }
});
