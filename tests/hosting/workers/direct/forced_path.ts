import { assertEquals } from "@std/assert";
import { readUsage } from "../../../../lib/hosting/workers/direct/reports.ts";
import { WorkerTickets } from "../../../../lib/hosting/workers/direct/worker_tickets.ts";

const MODE: string = Deno.env.get("MUSTER_DIRECT") ?? "";

/** Whether this run forces the direct path on or off. Programs inherit the variable. */
export const IS_PATH_FORCED: boolean = MODE === "always" || MODE === "off";

/** Counts the direct calls of this process's nodes, so that a forced run cannot pass in vain. */
export function watchForcedPath(): Disposable & { check(test: Deno.TestContext): Promise<void> } {
  let count = 0;
  const { prototype, prototype: { receive } } = WorkerTickets;
  prototype.receive = function (message) {
    if (message["type"] === "adopt") count++;
    for (const { calls } of readUsage(message["tickets"])) count += calls;
    receive.call(this, message);
  };
  return {
    [Symbol.dispose]: () => void (prototype.receive = receive),
    async check(test) {
      if (!IS_PATH_FORCED) return;
      const name = `with MUSTER_DIRECT=${MODE}, ${count} calls went directly`;
      await test.step(name, () => assertEquals(count > 0, MODE === "always"));
    },
  };
}
