import type { Millis } from "./machine.ts";
import type { Clock, Timer } from "./ports.ts";

/** Milliseconds after startup at which a node preloads its lazy modules. */
export const LOAD_REST_MS: Millis = 1_000;

/**
 * Preloads a lazy module shortly after startup. Cancel the timer if the part stops first.
 *
 * A program run from source must not import files much later, when they may belong to another
 * version. Deno also needs read permission for changed files, and on a terminal its prompt blocks
 * the whole node.
 */
export function loadSoon(clock: Clock, load: () => Promise<unknown>): Timer {
  // A failure is reported when the module is first used.
  return clock.setTimer(LOAD_REST_MS, () => void load().catch(() => {}));
}
