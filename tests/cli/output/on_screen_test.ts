import { assertEquals, assertRejects } from "@std/assert";
import type { CommandContext } from "../../../lib/cli/context.ts";
import { onScreen } from "../../../lib/cli/output/on_screen.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { PaperTerminal } from "../terminal/paper_terminal.ts";

Deno.test("a full-screen command redraws each second, and restores the screen before an error", async () => {
  const clock = new ManualClock();
  const terminal = new PaperTerminal({ columns: 20, rows: 3 }, "$ muster top");
  let flushes = 0;
  const context = {
    terminal: () => Promise.resolve(terminal),
    ports: () => ({ clock }),
    output: { flush: () => Promise.resolve(void flushes++) },
  };
  const failing = onScreen(context as unknown as CommandContext, (screen) => {
    screen.show(() => [`at ${clock.time}`]);
    for (const [time, line] of [[999, "at 0"], [1_000, "at 1000"], [2_000, "at 2000"]] as const) {
      clock.advance(time);
      assertEquals(terminal.lines, [line]);
    }
    return Promise.reject(new Error("over"));
  });
  await assertRejects(() => failing, Error, "over");
  assertEquals([terminal.lines, terminal.isListenedTo, clock.due, flushes], [
    ["$ muster top"],
    false,
    [],
    1,
  ]);
});
