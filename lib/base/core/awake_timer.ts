import type { Millis } from "./machine.ts";
import type { Clock, Timer } from "./ports.ts";

/** Steps of one timeout. A stall uses up one, however long it is. */
const STEPS = 10;

/**
 * Sets a timeout for another process's work. A stall of this process counts for at most a tenth of
 * it, since the other may have been stalled too, or its answer may be waiting to be read.
 */
export function setAwakeTimer(clock: Clock, delayMs: Millis, callback: () => void): Timer {
  const stepMs = delayMs / STEPS;
  let timer: Timer;
  const wait = (steps: number) => {
    const dueAt = clock.now() + stepMs;
    timer = clock.setTimer(stepMs, () => {
      const endsInStall = steps === 1 && clock.now() - dueAt > stepMs;
      if (steps > 1 || endsInStall) wait(steps - 1);
      else callback();
    });
  };
  wait(STEPS);
  return { cancel: () => timer.cancel() };
}
