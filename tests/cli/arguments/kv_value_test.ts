import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import type { CommandContext } from "../../../lib/cli/context.ts";
import { parseFlags } from "../../../lib/cli/arguments/flags.ts";
import {
  readFields,
  readValue,
  REVISION_FLAG,
  selectorOf,
  showValue,
  STALE_FLAG,
  VALUE_FLAGS,
  valueText,
  valueTextOf,
} from "../../../lib/cli/arguments/kv_value.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";
import type { Json } from "../../../lib/base/core/mod.ts";

const PLAIN = await parseFlags([], VALUE_FLAGS);
const TEXT = await parseFlags(["--text"], VALUE_FLAGS);
const JSON_VALUE = await parseFlags(["--json-value"], VALUE_FLAGS);

const CASES: readonly (readonly [typed: string, value: Json])[] = [
  ["blue", "blue"],
  ["", ""],
  ["two words", "two words"],
  ["42", 42],
  ["-1.5", -1.5],
  ["true", true],
  ["null", null],
  ["1.10", "1.10"],
  ["007", "007"],
  ["1e3", "1e3"],
  ["12345678901234567890", "12345678901234567890"],
  [" 42", " 42"],
  [`{"a": [1, 2]}`, { a: [1, 2] }],
  [`"quoted"`, "quoted"],
  ["[]", []],
];

Deno.test("a value is JSON only if it round-trips or is a document", () => {
  for (const [typed, value] of CASES) assertEquals(readValue(typed, PLAIN), value, typed);
});

Deno.test("get prints every scalar as put was given it", () => {
  for (const [typed] of CASES) {
    if (/^[{["]/.test(typed)) continue;
    assertEquals(showValue(readValue(typed, PLAIN)), typed);
  }
});

Deno.test("a value that only starts like JSON is an error that suggests --text", () => {
  for (const typed of ["{a:1}", "[draft] hello", '"open']) {
    const { message } = assertThrows(() => readValue(typed, PLAIN), UsageError);
    assertStringIncludes(message, "The value is not JSON");
    assertStringIncludes(message, "--text");
    assertEquals(readValue(typed, TEXT), typed);
  }
});

Deno.test("flags make every value text, or JSON", () => {
  assertEquals(readValue("42", TEXT), "42");
  assertEquals(readValue("1.10", JSON_VALUE), 1.1);
  assertThrows(() => readValue("blue", JSON_VALUE), UsageError);
});

Deno.test("a number that would lose precision is an error that names it", () => {
  const lossy = ["9007199254740993", "1e400", "-1e400", "1e-400", "0.1000000000000000000001"];
  for (const number of lossy) {
    for (const json of [`[${number}]`, `{"a":{"b":${number}}}`, ` [1, ${number} ]`]) {
      const { message } = assertThrows(() => readValue(json, PLAIN), UsageError);
      assertStringIncludes(message, `The number ${number} `);
      assertStringIncludes(message, `"${number}"`);
    }
    assertThrows(() => readValue(number, JSON_VALUE), UsageError);
    // Alone it is no JSON number, for it would not be written the same again.
    assertEquals(readValue(number, PLAIN), number);
    assertEquals(readValue(`["${number}"]`, PLAIN), [number]);
    assertEquals(readValue(`{"${number}":"\\" ${number}"}`, PLAIN), { [number]: `" ${number}` });
  }
});

Deno.test("a number that only changes its notation is accepted", () => {
  const table: [typed: string, number: number][] = [
    ["0.1", 0.1],
    ["1.0", 1],
    ["-0", -0],
    ["-0.0e99", -0],
    ["1e3", 1_000],
    ["1E+3", 1_000],
    ["100e-2", 1],
    ["0.00000012", 1.2e-7],
    ["9007199254740992", 9_007_199_254_740_992],
    ["123456789012345680000", 123456789012345680000],
    ["1.7976931348623157e308", Number.MAX_VALUE],
    ["5e-324", Number.MIN_VALUE],
  ];
  for (const [typed, number] of table) {
    assertEquals(readValue(`[${typed}]`, PLAIN), [number], typed);
  }
});

Deno.test("a value is shown escaped on a terminal, and exactly elsewhere", () => {
  for (const value of ["two\nlines\t\x1b[31m\u202e", ["\u200b"], { a: "\x7f" }] as Json[]) {
    const exact = typeof value === "string" ? value : JSON.stringify(value);
    assertEquals(valueText(value, false), exact);
    assertEquals(valueText(value, true), showValue(value));
  }
});

Deno.test("a value of - is the input without the line break at its end", async () => {
  const inputs = [["blue\n", "blue"], ["blue\r\n", "blue"], ["a\n\n", "a\n"], ["\nb", "\nb"]];
  for (const [input = "", text = ""] of inputs) {
    const context = { readInput: () => Promise.resolve(input) } as unknown as CommandContext;
    assertEquals([await valueTextOf("-", context), await valueTextOf("x\n", context)], [
      text,
      "x\n",
    ]);
  }
});

Deno.test("reads are current and linearizable, unless flags say otherwise", () => {
  const fields = (...typed: string[]) => readFields(parseFlags(typed, [REVISION_FLAG, STALE_FLAG]));
  assertEquals(fields(), {});
  assertEquals(fields("--revision", "0"), { revision: 0 });
  assertEquals(fields("--stale", "--revision=7"), { revision: 7, stale: true });
});

Deno.test("a command takes a key or a prefix, but not both", () => {
  const selected = (...typed: string[]) =>
    selectorOf(parseFlags(typed, [{ name: "prefix", value: "P", summary: "" }]));
  assertEquals([selected(), selected("a"), selected("--prefix", "a/")], [
    undefined,
    { key: "a" },
    { prefix: "a/" },
  ]);
  assertThrows(() => selected("a", "--prefix", "a/"), UsageError, "not both");
});

Deno.test("a value cannot be meant as text and as JSON", () => {
  const both = parseFlags(["--text", "--json-value"], VALUE_FLAGS);
  assertThrows(() => readValue("1", both), UsageError, "cannot be combined");
});
