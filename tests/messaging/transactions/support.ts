import type { ParticipantHooks } from "../../../lib/mod.ts";

/** Hooks that do nothing, except for those given. */
export function hooks(given: Partial<ParticipantHooks> = {}): ParticipantHooks {
  return { prepare() {}, commit() {}, abort() {}, recover: () => [], ...given };
}

/** Polls a condition that has to be asked for. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const giveUpAt = performance.now() + 30_000;
  while (!await condition()) {
    if (performance.now() > giveUpAt) throw new Error(`Timed out: ${condition}`);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}
