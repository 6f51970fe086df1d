import { assert, assertEquals } from "@std/assert";
import fc from "fast-check";
import stringWidth from "npm:fast-string-width@3.0.2";
import {
  clipText,
  displayWidth,
  formatTable,
  keyValueTable,
  paletteFor,
  wrapText,
} from "../../../lib/cli/terminal/mod.ts";

Deno.test("truncating text keeps its colour codes", () => {
  const table: [text: string, columns: number, shown: string][] = [
    ["abc", 3, "abc"],
    ["abcd", 3, "ab…"],
    ["世界人", 5, "世界…"],
    ["世界人", 4, "世…"],
    ["\x1b[31mabcd\x1b[39m ef", 3, "\x1b[31mab…\x1b[39m"],
    ["\x1b[31mab\x1b[39mcd", 3, "\x1b[31mab\x1b[39m…"],
    ["👩‍👩‍👧👩‍👩‍👧", 3, "👩‍👩‍👧…"],
    ["abc", 1, "…"],
    ["abc", 0, ""],
  ];
  for (const [text, columns, shown] of table) assertEquals(clipText(text, columns), shown);
});

Deno.test("text in any script is measured as the library does, and cut between graphemes", () => {
  const samples = [..."a1 é…я世ｱ한ำकि्ष😀👍🏽🇩🇪❤\u0301\u200d\ufe0f\u20e3\u1100\u1161\u0600"];
  const texts = fc.string({ unit: fc.constantFrom(...samples), maxLength: 12 });
  const agrees = (text: string, columns: number) => {
    assertEquals(displayWidth(text), stringWidth(text));
    const clipped = clipText(text, columns);
    assert(stringWidth(clipped) <= columns, clipped);
    if (stringWidth(text) <= columns) return assertEquals(clipped, text);
    const next = new Intl.Segmenter().segment(text).containing(clipped.length - 1);
    assertEquals(clipped, `${text.slice(0, next?.index)}…`);
    assert(stringWidth(clipped) + stringWidth(next?.segment ?? "") > columns, clipped);
  };
  fc.assert(fc.property(texts, fc.integer({ min: 1, max: 12 }), agrees), {
    seed: 1,
    numRuns: 2_000,
  });
});

Deno.test("a text is broken between words, and within one that is too long", () => {
  assertEquals(wrapText("one two three", 7), ["one two", "three"]);
  assertEquals(wrapText("one twothree four", 5), ["one", "twoth", "ree", "four"]);
  assertEquals(wrapText("世界 人", 4), ["世界", "人"]);
  assertEquals(wrapText("", 4), [""]);
});

const ROWS = [
  ["NAME", "COUNT", "TEXT", "NOTE"],
  ["ada", "12", "a text of some length", "good"],
  ["grace", "7", "short", "a note of some length"],
];

Deno.test("a table that is too wide has shorter texts first, and then fewer columns", () => {
  const at = (columns: number | undefined, leaveOut?: number[]) =>
    formatTable(ROWS, [1], { columns, leaveOut }).split("\n");
  assertEquals(at(undefined), at(58));
  assertEquals(
    at(50),
    [
      "NAME   COUNT  TEXT               NOTE",
      "ada       12  a text of some l…  good",
      "grace      7  short              a note of some l…",
    ],
  );
  assertEquals(at(30), [
    "NAME   COUNT  TEXT",
    "ada       12  a text of some …",
    "grace      7  short",
  ]);
  assertEquals(at(30, [2]), [
    "NAME   COUNT  NOTE",
    "ada       12  good",
    "grace      7  a note of some …",
  ]);
  assertEquals(at(4), ["NAME", "ada", "gra…"]);
  for (let columns = 1; columns < 70; columns++) {
    for (const line of at(columns)) assert(displayWidth(line) <= columns, `${columns}: ${line}`);
  }
});

Deno.test("the wrap column continues on further lines", () => {
  assertEquals(formatTable(ROWS, [1], { columns: 50, leaveOut: [2], wrap: 3 }).split("\n"), [
    "NAME   COUNT  TEXT               NOTE",
    "ada       12  a text of some l…  good",
    "grace      7  short              a note of some",
    "                                 length",
  ]);
  const paint = Object.assign(paletteFor(false), { columns: 16 });
  assertEquals(keyValueTable({ a: "one two three four", b: 1 }, paint).split("\n"), [
    "a  one two three",
    "   four",
    "b  1",
  ]);
});

/** The same for words of plain letters, piece by piece. */
function wrappedPlainly(text: string, columns: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(" ")) {
    const pieces = word.match(new RegExp(`.{1,${columns}}`, "g")) as string[];
    const last = lines.at(-1);
    const isBehind = pieces.length === 1 && last !== undefined &&
      last.length + 1 + word.length <= columns;
    if (isBehind) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(...pieces);
  }
  return lines;
}

Deno.test("lines are as full as words let them be, whatever the lengths", () => {
  const lengths = [1, 2, 3, 5, 8];
  for (const first of lengths) {
    for (const second of lengths) {
      for (const third of lengths) {
        const text = [first, second, third].map((length) => "x".repeat(length)).join(" ");
        for (let columns = 1; columns < 20; columns++) {
          const hint = `${text} in ${columns}`;
          assertEquals(wrapText(text, columns), wrappedPlainly(text, columns), hint);
        }
      }
    }
  }
  assertEquals(wrapText("a世b界", 2), ["a", "世", "b", "界"]);
});

Deno.test("the widest column shrinks first, down to an address, and then the last is dropped", () => {
  const widths = (columns: number, whole: number[] = []) =>
    formatTable(ROWS, [1], { columns, whole }).split("\n")
      .map((line) => line.slice(14).split(/ {2,}/).map((cell) => cell.length));
  assertEquals(widths(57), [[4, 4], [20, 4], [5, 21]]);
  assertEquals(widths(56), [[4, 4], [20, 4], [5, 20]]);
  assertEquals(widths(48), [[4, 4], [16, 4], [5, 16]]);
  assertEquals(widths(47), [[4], [21], [5]]);
  assertEquals(widths(53, [2]), [[4, 4], [21, 4], [5, 16]]);
  assertEquals(widths(52, [2]), [[4], [21], [5]]);
});

Deno.test("empty values and nested objects get their rows", () => {
  const object = {
    ...{ none: null, empty: "", list: [], yes: true, many: [1, null, { a: 1 }] },
    ...{ nothing: {}, outer: { inner: { x: 1 } }, mixed: { a: 1, deep: {} } },
  };
  assertEquals(keyValueTable(object, paletteFor(false)).split("\n").map((l) => l.split(/ {2,}/)), [
    ["none", "-"],
    ["empty", "-"],
    ["list", "-"],
    ["yes", "true"],
    ["many", '1, -, {"a":1}'],
    ["nothing", "-"],
    ["outer.inner", "x=1"],
    ["mixed", "a=1"],
    ["mixed.deep", "-"],
  ]);
});
