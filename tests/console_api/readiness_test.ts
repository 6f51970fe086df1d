import { assertEquals } from "@std/assert";
import { ClusterError } from "../../lib/base/core/mod.ts";
import { READY_KEPT_MS } from "../../lib/console_api/limits.ts";
import { Readiness } from "../../lib/console_api/readiness.ts";
import { ManualClock } from "../support/manual_clock.ts";

/** A node in a phase, with a master or none, whose reads end as the test says. */
function nodeIn(phase: string, leader: string | undefined, read = () => Promise.resolve()) {
  const clock = new ManualClock();
  const timeouts: number[] = [];
  const get = (_: string, { timeoutMs }: { timeoutMs: number }) => {
    timeouts.push(timeoutMs);
    return read();
  };
  const node = { self: { name: "ada" }, phase, ports: { clock }, options: { profile: "lan" } };
  const parts = { consensus: { leader }, state: { kv: { get } } };
  return { clock, timeouts, readiness: new Readiness(node as never, parts as never) };
}

Deno.test("a node is ready when it is a member that a majority answers", async () => {
  const silent = () => Promise.reject(new ClusterError("TIMEOUT", "no answer"));
  const table: [phase: string, leader: string | undefined, read: () => Promise<void>, string[]][] =
    [
      ["member", "a", () => Promise.resolve(), []],
      ["member", "a", silent, ["TIMEOUT"]],
      ["member", undefined, () => Promise.resolve(), ["NO_QUORUM"]],
      ["joining", "a", () => Promise.resolve(), ["NOT_A_MEMBER"]],
      ["leaving", "a", () => Promise.resolve(), ["SHUTTING_DOWN"]],
    ];
  for (const [phase, leader, read, codes] of table) {
    const reasons = await nodeIn(phase, leader, read).readiness.reasons();
    assertEquals(reasons.map(({ code }) => code), codes, `${phase} ${leader}`);
  }
});

Deno.test("frequent readiness checks share one quorum read", async () => {
  const { clock, timeouts, readiness } = nodeIn("member", "a");
  const ask = async (at: number) => {
    clock.time = at;
    await Promise.all([readiness.reasons(), readiness.reasons()]);
    return timeouts.length;
  };
  const asked = [await ask(0), await ask(READY_KEPT_MS - 1), await ask(READY_KEPT_MS)];
  assertEquals(asked, [1, 1, 2]);
});
