import { assertEquals } from "@std/assert";
import {
  readMemberMetrics,
  readMemberStats,
  type ServedStats,
} from "../../../lib/base/wire/mod.ts";

const SERVED: ServedStats = {
  service: "echo",
  replies: 7,
  failures: { TIMEOUT: 2 },
  running: 1,
  waiting: 3,
  workers: 4,
  callsPerSecond: 0.5,
  failuresPerSecond: 0.25,
  latency: [[5, 2], [7, 5]],
};
const CALLED = {
  service: "sum",
  retries: 5,
  retriesLeft: 90,
  breakers: [{ node: "n2", state: "open", retryAfterMs: 400 }],
};

Deno.test("a member's numbers are read as it told them", () => {
  const stats = { served: [SERVED], called: [CALLED] };
  assertEquals(readMemberStats(structuredClone(stats)), stats);
});

Deno.test("missing or mistyped counters get defaults", () => {
  const nothing = { replies: 0, failures: {}, running: 0, waiting: 0, workers: null, latency: [] };
  const served = { service: "echo", ...nothing, callsPerSecond: 0, failuresPerSecond: 0 };
  const called = { service: "sum", retries: 0, retriesLeft: 0, breakers: [] };
  const odd = { replies: "7", failures: 3, running: null, workers: "4", latency: { p50: 1 } };
  assertEquals(
    readMemberStats({
      served: [{ service: "echo" }, { service: "echo", ...odd }, 7],
      called: [{ service: "sum" }, { service: "sum", retries: [], breakers: "no" }, null],
    }),
    { served: [served, served], called: [called, called] },
  );
  for (const answer of [undefined, null, 7, [], { served: {}, called: 1 }]) {
    assertEquals(readMemberStats(answer), { served: [], called: [] });
  }
});

Deno.test("a member's metrics are read as it told them, and what makes no sense is left out", () => {
  const times = { sumMs: 12, counts: [[5, 2]] };
  const metrics = [
    ["muster_term", 3],
    ["muster_calls", 7, { service: "echo", worker: 2 }],
    ["muster_call_seconds", times, {}],
    ["muster_call_seconds", { ...times, sumMs: "12" }, "labels"],
    ["muster_odd", { p50: 1 }],
    ...[
      "muster_term",
      [],
      [7, 7],
      ["muster_term"],
      ["muster_term", "3"],
      ["muster_term", [3]],
      null,
    ],
  ];
  assertEquals(readMemberMetrics({ version: "1.2.3", uptimeMs: 5, metrics }), {
    version: "1.2.3",
    uptimeMs: 5,
    samples: [
      { name: "muster_term", value: 3, labels: {} },
      { name: "muster_calls", value: 7, labels: { service: "echo", worker: "2" } },
      { name: "muster_call_seconds", value: { sumMs: 12, counts: [[5, 2]] }, labels: {} },
      { name: "muster_call_seconds", value: { sumMs: 0, counts: [[5, 2]] }, labels: {} },
      { name: "muster_odd", value: { p50: 1 } as never, labels: {} },
    ],
  });
  for (const answer of [undefined, null, 7, {}, { version: 1, uptimeMs: "5", metrics: {} }]) {
    assertEquals(readMemberMetrics(answer), { version: null, uptimeMs: 0, samples: [] });
  }
});
