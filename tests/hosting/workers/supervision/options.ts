import type { SupervisionOptions } from "../../../../lib/hosting/workers/supervision/mod.ts";

/** A program as it is supervised unless something else is said. */
export const OPTIONS: SupervisionOptions = {
  protocol: "messages",
  workers: [1, 1],
  concurrency: 1,
  queue: 256,
  startTimeoutMs: 10_000,
  drainTimeoutMs: 30_000,
  stopTimeoutMs: 5_000,
  hungAfterMs: 30_000,
};
