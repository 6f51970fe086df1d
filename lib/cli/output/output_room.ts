import { type Millis, sleep } from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";
import { OUTPUT_WAITING_CHARACTERS } from "../limits.ts";

const LOOK_MS: Millis = 100;

/**
 * Back-pressure for streaming commands: waits until the output buffer has room or `signal` aborts.
 * Otherwise a paused terminal would make the buffer grow without bound.
 */
export async function outputRoom(
  { output, ports }: Pick<CommandContext, "output" | "ports">,
  signal: AbortSignal,
): Promise<void> {
  while (output.waitingCharacters > OUTPUT_WAITING_CHARACTERS && !signal.aborted) {
    await sleep(ports().clock, LOOK_MS, signal);
  }
}
