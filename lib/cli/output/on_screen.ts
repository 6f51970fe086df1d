import type { CommandContext } from "../context.ts";
import { OUTPUT_FLUSH_MS, SCREEN_MS } from "../limits.ts";
import { Screen, type Terminal } from "../terminal/mod.ts";

/**
 * Lets a command redraw the whole terminal each second, and restores the terminal however the
 * command ends: an error is printed below what stood there before.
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
