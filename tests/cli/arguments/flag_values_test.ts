import { assertEquals, assertThrows } from "@std/assert";
import { TAG_KEY_CHARACTERS } from "../../../lib/base/core/mod.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";
import {
  addressesOf,
  addressOf,
  choiceOf,
  durationOf,
  integerOf,
  portOf,
  tagsOf,
} from "../../../lib/cli/arguments/flag_values.ts";
import { parseFlags } from "../../../lib/cli/arguments/flags.ts";

const FLAGS = [{ name: "x", value: "X", summary: "", isRepeatable: true }];

/** What is read of `--x TEXT`, or what a person is told who typed that. */
function readAs<T>(read: (args: ReturnType<typeof parseFlags>) => T, ...texts: string[]) {
  const args = parseFlags(texts.map((text) => `--x=${text}`), FLAGS);
  try {
    return read(args);
  } catch (error) {
    if (error instanceof UsageError) return error.message;
    throw error;
  }
}

Deno.test("an integer must be within its bounds, which the error states", () => {
  const between = (text: string) => readAs((args) => integerOf(args, "x", 2, 10), text);
  assertEquals(["2", "3", "10", "010"].map(between), [2, 3, 10, 10]);
  for (const text of ["1", "11", "2.5", "-2", "+2", "two", " 3", "1e1", "99999999999999999"]) {
    assertEquals(between(text), `Invalid --x "${text}": expected an integer from 2 to 10`);
  }
  const any = (text: string) => readAs((args) => integerOf(args, "x"), text);
  assertEquals(["0", "9007199254740991"].map(any), [0, Number.MAX_SAFE_INTEGER]);
  assertEquals(
    any("9007199254740992"),
    'Invalid --x "9007199254740992": expected an integer from 0',
  );
});

Deno.test("a flag that is not given has no value of any kind", () => {
  const args = parseFlags([], FLAGS);
  assertEquals([
    integerOf(args, "x"),
    portOf(args, "x"),
    addressOf(args, "x", 1),
    durationOf(args, "x"),
    choiceOf(args, "x", ["a"]),
    tagsOf(args, "x"),
    addressesOf(args, "x"),
  ], [undefined, undefined, undefined, undefined, undefined, {}, []]);
});

Deno.test("a duration is at most an hour, and a choice must be one of its values", () => {
  const duration = (text: string) => readAs((args) => durationOf(args, "x"), text);
  assertEquals(["1ms", "1h", "60m"].map(duration), [1, 3_600_000, 3_600_000]);
  assertEquals(duration("3600001ms"), 'Invalid --x "3600001ms": expected at most 1h');
  const choice = (text: string) => readAs((args) => choiceOf(args, "x", ["lan", "wan"]), text);
  assertEquals([choice("lan"), choice("wan"), choice("la")], [
    "lan",
    "wan",
    'Invalid --x "la": expected one of lan, wan',
  ]);
});

Deno.test("a tag's key has a length limit, and its value is free", () => {
  const longest = "k".repeat(TAG_KEY_CHARACTERS);
  const tags = (...texts: string[]) => readAs((args) => tagsOf(args, "x"), ...texts);
  assertEquals(tags("a=1,2", "b==", "c=", `${longest}=1`), {
    ...{ a: "1,2", b: "=", c: "" },
    [longest]: "1",
  });
  for (const text of [`${longest}k=1`, "=1", "a"]) {
    assertEquals(
      tags(text),
      `Invalid --x "${text}": expected KEY=VALUE, with a key of at most 64 characters`,
    );
  }
});

Deno.test("an address may leave out its port, and white space around it does not count", () => {
  assertEquals(readAs((args) => addressOf(args, "x", 9), "a"), { host: "a", port: 9 });
  assertEquals(readAs((args) => addressOf(args, "x", 9), "a:7"), { host: "a", port: 7 });
  assertEquals(readAs((args) => addressesOf(args, "x"), " a:1 ,", ",b:2"), [
    { host: "a", port: 1 },
    { host: "b", port: 2 },
  ]);
  const nothing = parseFlags(["--x=,"], FLAGS);
  assertThrows(() => addressesOf(nothing, "x"), UsageError, '--x "," contains no address');
});
