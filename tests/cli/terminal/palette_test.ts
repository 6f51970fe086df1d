import { assertEquals } from "@std/assert";
import { paletteFor } from "../../../lib/cli/terminal/mod.ts";
import {
  getColorEnabled,
  setColorEnabled,
  stripAnsiCode,
} from "../../../lib/base/std/fmt/colors.ts";

Deno.test("only a terminal has colours and a width, and colours can be turned off", () => {
  const before = getColorEnabled();
  try {
    setColorEnabled(true);
    const [terminal, file] = [paletteFor(true, 80), paletteFor(false, 80)];
    assertEquals([terminal.columns, file.columns], [80, undefined]);
    const tones = ["good", "doubtful", "bad", "gone", "heading", "name"] as const;
    const painted = tones.map((tone) => terminal(tone, "text"));
    // Where the environment wants none, nothing here can have them.
    assertEquals(new Set(painted).size, Deno.noColor ? 1 : tones.length);
    assertEquals(painted.map(stripAnsiCode), tones.map(() => "text"));
    assertEquals([file("bad", "text"), terminal(undefined, "text")], ["text", "text"]);
    setColorEnabled(false);
    assertEquals(terminal("bad", "text"), "text");
  } finally {
    setColorEnabled(before);
  }
});
