import { assertEquals, assertMatch } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import type { Output } from "../../../lib/cli/context.ts";
import { reportError } from "../../../lib/cli/output/error_report.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";

/** The lines that a person, or a program, reads of it. */
function reported(thrown: unknown, asJson = false): string[] {
  const lines: string[] = [];
  const output = { err: (line: string) => void lines.push(line) };
  reportError(output as Output, thrown, asJson);
  return lines;
}

Deno.test("an error is one line, and remote text cannot add another", () => {
  const odd = "no\nway\x1b[2J";
  assertEquals(reported(new ClusterError("NO_QUORUM", odd)), ["muster: no\\x0away\\x1b[2J"]);
  assertEquals(reported(new UsageError(odd)), ["muster: no\nway\\x1b[2J"]);
  assertEquals(reported("a text"), ["muster: a text"]);
});

Deno.test("an error mentions an unknown outcome, and includes the worker's last output", () => {
  const of = (details: Record<string, string | string[]>) =>
    reported(new ClusterError("TIMEOUT", "late", { details })).slice(1);
  assertEquals(of({ outcome: "unknown" }), ["The operation may still have taken effect"]);
  assertEquals(of({ outcome: "not done" }), []);
  assertEquals(of({ log: ["one", "t\two"] }), ["  one", "  t\two"]);
  assertEquals(of({ log: "one" }), []);
});

Deno.test("an error that nobody foresaw has its stack, for the report", () => {
  const [first, stack = "", ...more] = reported(new RangeError("odd"));
  assertEquals([first, more], ["muster: odd", []]);
  assertMatch(stack, /^RangeError: odd\n +at .*error_report_test/);
  const bare = new Error("odd");
  delete bare.stack;
  assertEquals(reported(bare), ["muster: odd"]);
});

Deno.test("with --json, an error is one object on one line", () => {
  const table: [thrown: unknown, line: string][] = [
    [
      new ClusterError("TIMEOUT", "late", { details: { after: 5 } }),
      '{"code":"TIMEOUT","message":"late","retryable":true,"details":{"after":5}}',
    ],
    [
      new ClusterError("NAME_TAKEN", "taken"),
      '{"code":"NAME_TAKEN","message":"taken","retryable":false}',
    ],
    [new UsageError("odd"), '{"code":"BAD_REQUEST","message":"odd","retryable":false}'],
    [new Error("odd"), '{"code":"FAILED","message":"odd","retryable":false}'],
  ];
  for (const [thrown, line] of table) assertEquals(reported(thrown, true), [line]);
});
