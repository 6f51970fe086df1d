import type { CommandContext } from "../context.ts";
import { OUTPUT_FLUSH_MS, SCREEN_MS } from "../limits.ts";
import { Screen, type Terminal } from "../terminal/mod.ts";

/**
 * Runs a full-screen command, redrawing every second. The terminal is always restored, so an error
 * prints below its previous contents.
 */
export async function onScreen<T>(
  context: CommandContext,
  use: (screen: Screen, terminal: Terminal) => Promise<T>,
): Promise<T> {
  const terminal = await context.terminal();
  const screen = new Screen(terminal);
  const { clock } = context.ports();
  const tick = () => {
    screen.refresh();
    timer = clock.setTimer(SCREEN_MS, tick);
  };
  let timer = clock.setTimer(SCREEN_MS, tick);
  try {
    return await use(screen, terminal);
  } finally {
    timer.cancel();
    screen.close();
    await context.output.flush(OUTPUT_FLUSH_MS);
  }
}
