import { assertEquals } from "@std/assert";
import {
  needsOfOperation,
  object,
  operation,
  reply,
  string,
} from "../../../lib/base/core/shapes/mod.ts";
import type { QueueRequest } from "../../../lib/messaging/queues/protocol/mod.ts";
import { generatedFiles } from "../../../scripts/dev/operations.ts";

const row = { description: "", request: object({ queue: string }), reply: reply<null>("") };

// `deno task check` fails if one of these compiles.
Deno.test("an operation without rights, or a request against its row, does not compile", () => {
  // @ts-expect-error: no rights.
  operation(row);
  // @ts-expect-error: an empty list would allow everyone.
  operation({ ...row, rights: [] });
  // @ts-expect-error: no such right.
  operation({ ...row, rights: ["purge"] });
  // @ts-expect-error: `to` is missing.
  ({ op: "move", queue: "a", state: "dead" }) satisfies QueueRequest;
  // @ts-expect-error: no such state.
  ({ op: "peek", queue: "a", state: "late" }) satisfies QueueRequest;
});

Deno.test("an operation needs each of its rules, and one of a rule's alternatives", () => {
  const rights = operation({
    ...row,
    rights: ["operate", ["see", "enqueue", "consume"], {
      description: "",
      needs: ({ queue }: { queue: string }) => [{ action: "call", name: queue }],
    }],
  });
  assertEquals(needsOfOperation(rights, { queue: "q" }), [
    { action: "operate" },
    { action: "see", or: { action: "enqueue", name: "q", or: { action: "consume", name: "q" } } },
    { action: "call", name: "q" },
  ]);
});

Deno.test("the files generated from the tables of operations are current", () => {
  for (const [url, text] of generatedFiles()) {
    assertEquals(Deno.readTextFileSync(url), text, "Run: deno run -A scripts/dev/operations.ts");
  }
});
