import { setTimeout as delay } from "node:timers/promises";
import { ClusterError } from "../../lib/base/core/mod.ts";

const WAIT_MS = 30_000;
const POLL_MS = 10;

/**
 * Repeats a call while it fails with `UNAVAILABLE`. A call waits only about 3 s for a crashed
 * worker, and a restart on a busy machine can take longer.
 */
export async function onceAvailable<T>(call: () => Promise<T>): Promise<T> {
  for (const deadline = performance.now() + WAIT_MS;; await delay(POLL_MS)) {
    try {
      return await call();
    } catch (error) {
      const isRestarting = ClusterError.from(error).code === "UNAVAILABLE";
      if (!isRestarting || performance.now() > deadline) throw error;
    }
  }
}
