import type { Clock, Millis, Timer } from "../../base/core/mod.ts";

/**
 * A clock whose timers also fire under a test runner's fake timers. Those replace `setTimeout`,
 * even in `node:timers` and before this module loads, but neither message ports nor `Atomics`.
 */
export class RealClock implements Clock {
  now(): Millis {
    return performance.now();
  }

  turn(): Millis {
    return this.now();
  }

  wallTime(): number {
    return Date.now();
  }

  setTimer(delay: Millis, callback: () => void): Timer {
    // An open port keeps the process alive, as a timer does.
    const { port1, port2 } = new MessageChannel();
    const cell = new Int32Array(new SharedArrayBuffer(4));
    let isPending = true;
    const cancel = () => {
      isPending = false;
      port1.close();
      port2.close();
      Atomics.notify(cell, 0);
    };
    port1.onmessage = () => {
      if (!isPending) return;
      cancel();
      callback();
    };
    const { value } = Atomics.waitAsync(cell, 0, 0, Math.max(0, Math.ceil(delay)));
    void Promise.resolve(value).then(() => isPending && port2.postMessage(null));
    return { cancel };
  }
}
