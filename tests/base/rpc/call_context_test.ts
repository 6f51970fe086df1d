import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, MESSAGE_DEPTH } from "../../../lib/base/core/mod.ts";
import { checkBody } from "../../../lib/base/rpc/call_context.ts";

/** Lists within each other. */
const nested = (levels: number) => JSON.parse("[".repeat(levels) + "]".repeat(levels));

Deno.test("a body is one level less deep than the message that carries it, and says what is wrong", () => {
  const most = MESSAGE_DEPTH - 1;
  for (const body of [null, "text", undefined, nested(most)]) checkBody("The body for", "s", body);
  const table: [body: unknown, message: string][] = [
    [nested(most + 1), `The body for "s" is nested deeper than ${most} levels`],
    [JSON.parse('{"__proto__":1}'), 'The body for "s" has a key named "__proto__"'],
  ];
  for (const [body, expected] of table) {
    const { code, message } = assertThrows(
      () => checkBody("The body for", "s", body),
      ClusterError,
    );
    assertEquals([code, message], ["BAD_REQUEST", expected]);
  }
});
