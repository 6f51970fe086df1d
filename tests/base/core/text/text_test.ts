import { assert, assertEquals } from "@std/assert";
import {
  firstWords,
  lastWords,
  nearestOf,
  sanitize,
  utf8Bytes,
} from "../../../../lib/base/core/mod.ts";
import fc from "fast-check";

const WORDS = ["members", "status", "restore", "kv", "makeMasterOnError", "list"];

Deno.test("a suggestion matches by prefix, substring, or one edit per three letters", () => {
  const table: [typed: string, meant: string | undefined][] = [
    ["mem", "members"],
    ["MEM", "members"],
    ["master", "makeMasterOnError"],
    // Left out, added, wrong, and changed with its neighbour.
    ["membrs", "members"],
    ["mmembers", "members"],
    ["nembers", "members"],
    ["emmbers", "members"],
    ["satatus", "status"],
    ["lst", "list"],
    ["lisst", "list"],
    ["lyst", "list"],
    ["ilst", "list"],
    ["lyxt", undefined],
    ["tsatsu", "status"],
    ["tsatxx", undefined],
    ["rstr", undefined],
    ["xv", undefined],
    ["certificates", undefined],
    ["", undefined],
  ];
  for (const [typed, meant] of table) assertEquals(nearestOf(typed, WORDS), meant, typed);
});

Deno.test("the known word with the fewest edits is suggested", () => {
  assertEquals(nearestOf("restart", ["restore", "restarts"]), "restarts");
  assertEquals(nearestOf("ststus", ["statis", "status"]), "status");
});

Deno.test("utf8Bytes matches the encoder, also with lone surrogates", () => {
  const encoder = new TextEncoder();
  const unit = fc.oneof(fc.nat({ max: 0xffff }), fc.integer({ min: 0xd700, max: 0xe0ff }));
  fc.assert(
    fc.property(fc.array(unit.map((code) => String.fromCharCode(code))), (units) => {
      const text = units.join("");
      assertEquals(utf8Bytes(text), encoder.encode(text).length);
    }),
  );
});

Deno.test("utf8Bytes is right at each length boundary, and for surrogate order", () => {
  const edges = [0x7f, 0x80, 0x7ff, 0x800, 0xd7ff, 0xd800, 0xdbff, 0xdc00, 0xdfff, 0xe000, 0xffff];
  const encoder = new TextEncoder();
  for (const first of edges) {
    for (const second of edges) {
      const text = String.fromCharCode(first, second);
      assertEquals(utf8Bytes(text), encoder.encode(text).length, `${first} ${second}`);
    }
  }
});

Deno.test("utf8Bytes is right for long strings, wherever a character crosses a piece", () => {
  for (const tail of ["é", "中", "😀", "\ud800", "\udc00"]) {
    for (let length = 32_762; length < 32_770; length++) {
      const text = "x".repeat(length) + tail.repeat(20_000);
      assertEquals(utf8Bytes(text), new TextEncoder().encode(text).length, `${length} ${tail}`);
    }
  }
});

Deno.test("control and invisible characters are escaped", () => {
  const table: [text: string, shown: string][] = [
    ["plain ~ text", "plain ~ text"],
    ["caf\u00e9 \u4e2d", "caf\u00e9 \u4e2d"],
    ["\x1b[2J", "\\x1b[2J"],
    ["a\tb\n", "a\\x09b\\x0a"],
    ["\x7f\x9b", "\\x7f\\x9b"],
    ["\u202eabc", "\\u{202e}abc"],
    ["\u2028", "\\u{2028}"],
    ["\ud800", "\\u{d800}"],
    // A family is several people joined.
    ["\u{1f468}\u200d\u{1f467}", "\u{1f468}\u200d\u{1f467}"],
  ];
  for (const [text, shown] of table) assertEquals(sanitize(text), shown);
});

Deno.test("swapping adjacent letters counts as one edit", () => {
  assertEquals(nearestOf("abdcef", ["abcdef"]), "abcdef");
  assertEquals(nearestOf("badcef", ["abcdef"]), "abcdef");
  assertEquals(nearestOf("fedcba", ["abcdef"]), undefined);
  // A part of a word is enough from four letters on.
  assertEquals([nearestOf("port", ["myport"]), nearestOf("por", ["myport"])], [
    "myport",
    undefined,
  ]);
});

Deno.test("a long message is cut between words, and says so", () => {
  assertEquals(firstWords("check the interpreter", 21), "check the interpreter");
  assertEquals(firstWords("check the interpreter", 16), "check the…");
  assertEquals(lastWords("interpreter is missing", 16), "…is missing");
  assertEquals(firstWords("see /a/very/long/path", 12), "see /a/very…");
  const texts = fc.string({ unit: fc.constantFrom(..."ab \n😀"), size: "medium" });
  const property = fc.property(texts, fc.integer({ min: 1, max: 40 }), (text, length) => {
    for (const cut of [firstWords(text, length), lastWords(text, length)]) {
      assert(cut.length <= length && cut.isWellFormed() && text.includes(cut.replace("…", "")));
      assertEquals(cut.includes("…"), text.length > length);
    }
  });
  fc.assert(property, { seed: 1 });
});
