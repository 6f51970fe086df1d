import { assertEquals } from "@std/assert";
import { calledProbes, withProbes } from "../../scripts/dev/mutate/probes.ts";

/** A text with a probe for each `¤`, which stands before the place of a slip. */
function probed(marked: string): string {
  const [first = "", ...rest] = marked.split("¤");
  const slips = new Map<number, { start: number }>();
  let text = first;
  for (const part of rest) {
    slips.set(slips.size, { start: text.length });
    text += part;
  }
  const [code] = withProbes("lib/core/a.ts", text, slips).split("\nfunction $probe0");
  return code ?? "";
}

Deno.test("a probe is called when its slip is about to matter, and not before", () => {
  const table: [marked: string, code: string][] = [
    ["send(¤1);", "$probe0(); send(1);"],
    ["{ a(); send(¤1); }", "{ a(); $probe0(); send(1); }"],
    ["if (a ¤< b) send();", "$probe0(); if (a < b) send();"],
    ["if (a) send(¤1);", "if (a) { $probe0(); send(1); }"],
    ["if (a) b(); else if (¤c) d();", "if (a) b(); else { $probe0(); if (c) d(); }"],
    ["switch (a) { case 1: ¤b(); }", "switch (a) { case 1: $probe0(); b(); }"],
    ["f(() => a ¤+ b);", "f(() => ($probe0(), a + b));"],
    ["f(a ? b ¤+ 1 : c);", "f(a ? ($probe0(), b + 1) : c);"],
    ["class A { a = ¤1; }", "class A { a = ($probe0(), 1); }"],
    ["function f(a = ¤1) {}", "function f(a = ($probe0(), 1)) {}"],
    ["if (a) ¤send(¤1);", "if (a) { $probe0(); { $probe1(); send(1); } }"],
    ["f(() => ¤a ? ¤b : c);", "f(() => ($probe0(), a ? ($probe1(), b) : c));"],
    ["if (a) ¤b ? ¤c() : d();", "if (a) { $probe0(); b ? ($probe1(), c()) : d(); }"],
  ];
  for (const [marked, code] of table) assertEquals(probed(marked), code);
});

Deno.test("a profile's functions count that are probes and were called", () => {
  const named = (functionName: string, count: number) => ({ functionName, ranges: [{ count }] });
  const functions = [named("", 1), named("$probe0", 0), named("$probe12", 3), named("probe1", 1)];
  assertEquals(calledProbes(JSON.stringify({ url: "file:///a.ts", functions })), [12]);
  assertEquals(calledProbes("{}"), []);
});
