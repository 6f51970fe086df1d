import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import {
  isMeantAsJson,
  jsonFaultAt,
  parseBody,
  parseFile,
} from "../../../lib/cli/arguments/json_body.ts";
import { readCallRequest } from "../../../lib/cli/commands/call_command.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";

Deno.test("a syntax error is located at the first invalid character", () => {
  const table: [text: string, at: number][] = [
    ["", 0],
    ["{a:1}", 1],
    ['{"a":1', 6],
    ['{"a" 1}', 5],
    ['{"a":1,}', 7],
    ["[1,]", 3],
    ["[1 2]", 3],
    ["hello", 0],
    ["1 1", 2],
    ["01", 1],
    ['"open', 5],
    ['"a\\"', 4],
    ['"bad \\x"', 5],
    ["{'a':1}", 1],
    ["[}", 1],
    ["nul", 0],
    ["truex", 4],
    ["[[1]", 4],
    ["[1]]", 3],
    ['{"a":[1}', 7],
    ['{"a":1 "b":2}', 7],
    ['{"a"', 4],
    ['{"a', 3],
    ["{1:2}", 1],
    ['{"":""}', 7],
    ['"\\\\"', 4],
    [' [ 1 , "" ] ', 12],
  ];
  for (const [text, at] of table) assertEquals(jsonFaultAt(text), at, text);
});

Deno.test("valid JSON has no error position before its end", () => {
  fc.assert(
    fc.property(fc.json(), (text) => jsonFaultAt(text) === text.length),
    { numRuns: 300 },
  );
});

Deno.test("input that JSON.parse rejects has an error position within it or at its end", () => {
  fc.assert(
    fc.property(
      fc.json(),
      fc.nat(),
      fc.constantFrom("", "}", "x", ",", '"'),
      (json, where, odd) => {
        const at = where % (json.length + 1);
        const text = json.slice(0, at) + odd + json.slice(at + 1);
        let isJson = true;
        try {
          JSON.parse(text);
        } catch {
          isJson = false;
        }
        const fault = jsonFaultAt(text);
        assert(fault >= 0 && fault <= text.length);
        if (isJson) assertEquals(fault, text.length);
      },
    ),
    { numRuns: 500 },
  );
});

Deno.test("a bad body is shown with a mark under its fault", () => {
  const error = assertThrows(() => parseBody('{"name": Ada}'), UsageError);
  assertEquals(
    error.message.split("\n").slice(0, 3),
    ['The body is not JSON: unexpected "A" at character 10', '  {"name": Ada}', "           ^"],
  );
  const late = assertThrows(() => parseBody('{\n  "a": 1,\n  b: 2\n}'), UsageError);
  assertEquals(late.message.split("\n").slice(0, 3), [
    'The body is not JSON: unexpected "b" at line 3, character 3',
    "    b: 2",
    "    ^",
  ]);
  assertThrows(() => parseBody("[1,"), UsageError, "unexpected end of input");
});

Deno.test("a long line is shown around its fault", () => {
  const shown = (text: string) =>
    assertThrows(() => parseBody(text), UsageError).message.split("\n").slice(1, 3);
  const [before, after] = ["1,".repeat(15), "2,".repeat(13)];
  const table: [text: string, line: string, mark: number][] = [
    // All that there is before it, and behind it.
    [`[${before.slice(2)} odd,${after}`, `[${before.slice(2)} odd,${after}`, 30],
    [`[${before}odd,${after}3`, `…${before}odd,${after}…`, 31],
    [`[\n${before}odd\n]`, `${before}odd`, 30],
    ['["世界" odd]', '["世界" odd]', 8],
    [`["${"😀".repeat(40)}" odd`, `…${"😀".repeat(28)}" odd`, 59],
    [`[odd${"😀".repeat(40)}`, `[odd${"😀".repeat(27)}…`, 1],
    ["[1,\n", "", 0],
  ];
  for (const [text, line, mark] of table) {
    assertEquals(shown(text), [`  ${line}`, `  ${" ".repeat(mark)}^`], text);
  }
});

Deno.test("a file may have a byte order mark, and its errors give the position", () => {
  assertEquals(parseFile("a.json", '\ufeff{"a":1}'), { a: 1 });
  const twice = () => parseFile("a.json", '{"programs":{"greet":{},"greet":{}}}');
  assertThrows(twice, UsageError, 'a.json: The key "greet" appears twice in one object');
  const table: [text: string, says: string][] = [
    ["{a:1}", 'unexpected "a" at character 2\n  {a:1}\n   ^'],
    ["\ufeff{a:1}", 'unexpected "a" at character 2\n  {a:1}\n   ^'],
    ['{"😀":😀}', 'unexpected "😀" at character 6\n  {"😀":😀}\n        ^'],
    ["[\n  1,\n]", 'unexpected "]" at line 3, character 1\n  ]\n  ^\nRemove the comma before it'],
    ["// a\n1", 'unexpected "/" at character 1\n  // a\n  ^\nJSON has no comments: remove it'],
    ["", "unexpected end of input at character 1\n  \n  ^\nIt is empty"],
    ['["a\nb"]', 'unexpected "\\x0a" at character 4\n  ["a\n     ^'],
    ["[1,\n", "unexpected end of input at line 2, character 1\n  \n  ^"],
  ];
  for (const [text, says] of table) {
    const { message } = assertThrows(() => parseFile("a\n.json", text), UsageError);
    assertEquals(message, `a\\x0a.json is not JSON: ${says}`);
  }
});

Deno.test("a long bad body is shown around its fault only", () => {
  const error = assertThrows(() => parseBody(`["${"x".repeat(500)}" "y"]`), UsageError);
  const [, excerpt = ""] = error.message.split("\n");
  assert(excerpt.length < 80 && excerpt.trim().startsWith("…"));
});

Deno.test("two arguments of call are SERVICE and JSON when the second is meant as JSON", () => {
  const table: [
    typed: string[],
    isAny: boolean,
    node: string | undefined,
    service: string,
    body?: string,
  ][] = [
    [["greet"], false, undefined, "greet"],
    [["greet", '{"a":1}'], false, undefined, "greet", '{"a":1}'],
    [["greet", "{broken"], false, undefined, "greet", "{broken"],
    [["greet", "5"], false, undefined, "greet", "5"],
    [["greet", "-"], false, undefined, "greet", "-"],
    [["node2", "greet"], false, "node2", "greet"],
    [["node2", "greet", "5"], false, "node2", "greet", "5"],
    [["node2", "greet", "nonsense"], false, "node2", "greet", "nonsense"],
    [["greet", "nonsense"], true, undefined, "greet", "nonsense"],
  ];
  for (const [typed, isAny, node, service, body] of table) {
    assertEquals(readCallRequest(typed, isAny), { node, service, body });
  }
  assertThrows(() => readCallRequest(["a", "b", "1"], true), UsageError, "takes no NODE");
  assertEquals(["true", "null", "[", "greet", "2fa"].map(isMeantAsJson), [
    true,
    true,
    true,
    false,
    false,
  ]);
});

Deno.test("a string of many megabytes overflows no stack", () => {
  const long = "a".repeat(9_000_000);
  assertEquals(parseFile("f", `["${long}"]`), [long]);
  assertThrows(() => parseFile("f", `["${long}",1e400]`), Error, "out of range");
  for (const text of [`["${long}`, `["${"\\\\".repeat(200_000)}a",`]) {
    assertEquals(jsonFaultAt(text), text.length);
  }
});
