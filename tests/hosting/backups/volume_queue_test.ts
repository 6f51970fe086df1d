/** Tests, on virtual time, the order and concurrency in which a member's volumes are backed up. */
import { assertEquals } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { saveInTurn } from "../../../lib/hosting/backups/master/volume_queue.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/**
 * Backs up fake volumes, each of which takes the given seconds. All but `files` have a backup
 * command, and `large` fails with a full disk. Returns the second at which each starts, and at
 * which the run is first reported as slow.
 */
async function traceOf(concurrency: number, seconds: Record<string, number>): Promise<string[]> {
  const clock = new ManualClock();
  const trace: string[] = [];
  const volumes = Object.entries(seconds).map(([name, duration]) => ({
    hasCommand: name !== "files",
    async save(isConcurrent: boolean) {
      trace.push(`${clock.time / 1_000} ${name}${isConcurrent ? " concurrently" : ""}`);
      await new Promise<void>((resolve) => clock.setTimer(duration * 1_000, resolve));
      return name === "large" ? "the disk is full" : undefined;
    },
  }));
  const done = saveInTurn(clock, volumes, concurrency, () => {
    if (!trace.some((line) => line.endsWith("slow"))) trace.push(`${clock.time / 1_000} slow`);
  });
  await setImmediate();
  while (clock.due.length > 0) {
    clock.advance(Math.min(...clock.due));
    await setImmediate();
  }
  await done;
  return trace;
}

Deno.test("a stuck backup command delays only other backup commands, and briefly", async () => {
  const volumes = { stuck: 600, dump: 5, files: 100 };
  assertEquals(await traceOf(4, volumes), [
    "0 files",
    "100 stuck",
    "130 dump concurrently",
    "135 slow",
  ]);
  assertEquals(await traceOf(1, volumes), ["0 files", "100 stuck", "130 slow", "700 dump"]);
});

Deno.test("a backup command is retried only if the disk filled up while another ran", async () => {
  assertEquals(await traceOf(4, { dump: 5, large: 5 }), ["0 dump", "5 large"]);
  assertEquals(await traceOf(4, { dump: 60, large: 5 }), [
    "0 dump",
    "30 large concurrently",
    "35 slow",
    "60 large",
  ]);
});
