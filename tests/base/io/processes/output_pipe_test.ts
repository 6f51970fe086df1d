import { assertEquals } from "@std/assert";
import { LogLines } from "../../../../lib/base/io/processes/log_lines.ts";
import { OutputPipe } from "../../../../lib/base/io/processes/output_pipe.ts";

Deno.test("a log whose lines are costly pauses, even below any rate limit", async () => {
  for (const hasRateLimit of [true, false]) {
    const order: string[] = [];
    const lines = new LogLines((text) => {
      if (order.push(text) > 1) return;
      setTimeout(() => order.push("other work"));
      for (const end = performance.now() + 3; performance.now() < end;);
    });
    const texts = ["a\n", "b\n"];
    const output = new ReadableStream({
      type: "bytes",
      pull(controller) {
        controller.enqueue(new TextEncoder().encode(texts.shift()));
        if (texts.length === 0) controller.close();
      },
    });
    await new OutputPipe(output, lines, hasRateLimit).read();
    assertEquals(order, ["a", "other work", "b"]);
  }
});
