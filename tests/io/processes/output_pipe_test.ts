import { assertEquals } from "@std/assert";
import { LogLines } from "../../../lib/io/processes/log_lines.ts";
import { OutputPipe } from "../../../lib/io/processes/output_pipe.ts";

Deno.test("a log whose lines are costly pauses, even below any rate limit", async () => {
  for (const hasRateLimit of [true, false]) {
    const order: string[] = [];
    const lines = new LogLines((text) => {
      if (order.push(text) > 1) return;
      setTimeout(() => order.push("other work"));
      for (const end = performance.now() + 3; performance.now() < end;);
    });
    const output = ReadableStream.from(
      ["a\n", "b\n"].map((text) => new TextEncoder().encode(text)),
    );
    await new OutputPipe(output, lines, hasRateLimit).read();
    assertEquals(order, ["a", "other work", "b"]);
  }
});
