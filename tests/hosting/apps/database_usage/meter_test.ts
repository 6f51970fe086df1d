import { assert, assertEquals, assertRejects } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import fc from "fast-check";
import { ClusterError, type RunningCommand } from "../../../../lib/base/core/mod.ts";
import {
  MEASURE_MS,
  MEASURE_OUTPUT_BYTES,
  MEASURE_PAUSE_MS,
} from "../../../../lib/hosting/apps/database_usage/limits.ts";
import { UsageMeter } from "../../../../lib/hosting/apps/database_usage/mod.ts";
import { applicationOf } from "../../../../lib/hosting/postgres/mod.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const SERVER = applicationOf({ name: "db", copies: 3, port: 15_432, on: {} });
const FIGURES = { database: "shop", id: "1", calls: 2, totalMs: 0.5, maxMs: 0.3 };
const QUERY = { ...FIGURES, text: "SELECT confidential" };
const USAGE = { connections: 1, maxConnections: 9, databases: [], queries: [QUERY], notes: [] };

/** A meter whose script prints `text`, and exits with `code`. Without a code, it hangs. */
function meterOf(text: string, code?: number) {
  const clock = new ManualClock();
  const starts: number[] = [];
  const live = { release: 1, plan: undefined, cwd: "/", env: {}, secrets: { KEY: "the-link-key" } };
  const meter = new UsageMeter({
    clock,
    application: (app) => app === "db" ? SERVER : { ...SERVER, secrets: "*" },
    command: () => Promise.resolve({ ...live, isolation: undefined, [Symbol.dispose]() {} }),
    processes: {
      async startCommand(_start, output) {
        starts.push(clock.now());
        assert("bytes" in output);
        await output.bytes(code === 0 ? "out" : "err", new TextEncoder().encode(text));
        const { promise: ended, resolve } = Promise.withResolvers<{ code: number }>();
        if (code !== undefined) resolve({ code });
        return { ended, end() {}, stop: () => resolve({ code: 143 }) } as RunningCommand;
      },
    },
  });
  return { meter, clock, starts };
}

Deno.test("callers share a measurement but not its texts, and the next one waits", async () => {
  const newer = { ...USAGE, queries: [{ ...QUERY, plan: "confidential" }] };
  const { meter, clock, starts } = meterOf(JSON.stringify(newer), 0);
  const both = [meter.serve({ app: "db", text: true }), meter.serve({ app: "db" })];
  assertEquals(await Promise.all(both), [USAGE, { ...USAGE, queries: [FIGURES] }]);
  const next = meter.serve({ app: "db" });
  await nextTurn();
  clock.advance(MEASURE_PAUSE_MS);
  await next;
  assertEquals(starts, [0, MEASURE_PAUSE_MS]);
});

Deno.test("the admin.py of another application is never run", async () => {
  const { meter, starts } = meterOf("", 0);
  await assertRejects(() => meter.serve({ app: "shop" }), ClusterError, "no database server");
  assertEquals(starts, []);
});

Deno.test("a script that hangs is stopped after its time, or with the node", async () => {
  for (const isStopping of [false, true]) {
    const { meter, clock } = meterOf("Traceback\nwaiting with the-link-key\n");
    const failure = assertRejects(() => meter.serve({ app: "db" }), ClusterError);
    await nextTurn();
    if (isStopping) await meter.stop();
    else clock.advance(MEASURE_MS);
    assertEquals((await failure).message, "waiting with ***");
    assertEquals(clock.due, []);
  }
});

Deno.test("a damaged or oversized report is rejected without being quoted", async () => {
  const whole = JSON.stringify(USAGE);
  const damaged = fc.oneof(
    fc.nat(whole.length - 1).map((length) => whole.slice(0, length)),
    fc.jsonValue().map((value) => JSON.stringify({ ...USAGE, queries: [QUERY, value] })),
  );
  const isRejected = fc.asyncProperty(damaged, async (text) => {
    const { meter } = meterOf(text, 0);
    const { message } = await assertRejects(() => meter.serve({ app: "db" }), ClusterError);
    assertEquals(message, "its script printed an invalid report");
  });
  await fc.assert(isRejected, { seed: 1, examples: [[whole.padEnd(MEASURE_OUTPUT_BYTES + 1)]] });
});
