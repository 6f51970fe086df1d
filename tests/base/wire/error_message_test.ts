import { assertEquals } from "@std/assert";
import {
  ClusterError,
  ERROR_CHARACTERS,
  ERROR_CODE_CHARACTERS,
  type Json,
  MESSAGE_DEPTH,
  OUTCOME_UNKNOWN,
} from "../../../lib/base/core/mod.ts";
import { errorMessage, failureOf, numberOf, parseMessages } from "../../../lib/base/wire/mod.ts";

function nested(levels: number): Json {
  return JSON.parse("[".repeat(levels) + "]".repeat(levels));
}

Deno.test("an error message has its code, text, retryable flag and request id", () => {
  const error = new ClusterError("TIMEOUT", "No answer", { details: { node: "a" } });
  const message = { type: "error", code: "TIMEOUT", message: "No answer", retryable: true };
  assertEquals(errorMessage(error), { ...message, details: { node: "a" } });
  for (const [id, number] of [[0, { id: 0 }], [7, { id: 7 }], ["7", {}], [-1, {}], [1.5, {}]]) {
    const answered = numberOf({ type: "call", id });
    assertEquals(errorMessage(new ClusterError("TIMEOUT", "No answer"), answered), {
      ...message,
      ...number as object,
    });
  }
});

Deno.test("an error is cut to what every node reads, and details that do not fit are left out", () => {
  const code = "C".repeat(ERROR_CODE_CHARACTERS);
  const words = "x".repeat(ERROR_CHARACTERS);
  const long = errorMessage(new ClusterError(`${code}C` as "TIMEOUT", `${words}x`));
  assertEquals([long["code"], long["message"]], [code, words]);
  const fitting = { a: "x".repeat(ERROR_CHARACTERS - '{"a":""}'.length) };
  const circular: Record<string, Json> = {};
  circular["self"] = circular;
  const table: [what: string, details: unknown, isKept: boolean][] = [
    ["as long as the bound", fitting, true],
    ["a character longer", { a: `${fitting.a}x` }, false],
    // The error is a level, and its details are one.
    ["as deep as a message", { a: nested(MESSAGE_DEPTH - 2) }, true],
    ["a level deeper", { a: nested(MESSAGE_DEPTH - 1) }, false],
    ["no JSON", { a: 1n }, false],
    ["in a circle", circular, false],
  ];
  for (const [what, details, isKept] of table) {
    const error = new ClusterError("TIMEOUT", "No answer", {
      details: details as Record<string, Json>,
    });
    const message = errorMessage(error);
    assertEquals("details" in message, isKept, what);
    assertEquals(parseMessages(JSON.stringify(message), false), message);
    // Whoever asked takes it for not done where it is not said.
    const doubted = { ...details as Record<string, Json>, ...OUTCOME_UNKNOWN.details };
    const { details: told } = errorMessage(new ClusterError("TIMEOUT", "No", { details: doubted }));
    assertEquals((told as Record<string, Json>)["outcome"], "unknown", what);
  }
});

Deno.test("anything thrown but a ClusterError becomes HANDLER_FAILED", () => {
  const own = new ClusterError("LOCKED", "Another has it");
  assertEquals(failureOf("The service", own), own);
  for (const [thrown, message] of [[new Error("no"), "no"], ["text", "text"]] as const) {
    const error = failureOf("The service", thrown);
    assertEquals([error.code, error.message], ["HANDLER_FAILED", `The service failed: ${message}`]);
  }
});
