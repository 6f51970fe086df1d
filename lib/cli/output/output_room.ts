import { type Millis, sleep } from "../../core/mod.ts";
import type { CommandContext } from "../context.ts";
import { OUTPUT_WAITING_CHARACTERS } from "../limits.ts";

/** Milliseconds between two looks whether somebody has read on. */
const LOOK_MS: Millis = 100;

/**
 * Waits until there is room for more output, where a command goes on telling what happens. A
 * terminal may be stopped for a night, and all that happened meanwhile would wait in memory.
 *
 * @param signal ends the wait: the command is to end.
 */
export async function outputRoom(
  { output, ports }: Pick<CommandContext, "output" | "ports">,
  signal: AbortSignal,
): Promise<void> {
  while (output.waitingCharacters > OUTPUT_WAITING_CHARACTERS && !signal.aborted) {
    await sleep(ports().clock, LOOK_MS, signal);
  }
}
