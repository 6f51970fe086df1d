import { assert, assertEquals } from "@std/assert";
import { CLOCK_SETTLE_MS, ClusterTime } from "../../lib/queues/embedded/cluster_time.ts";
import { planRuns, timetableOf } from "../../lib/queues/timetable.ts";
import { AgreementCluster } from "../sim/agreement_cluster.ts";

const HOUR = 3_600_000;

Deno.test("cron runs once on the days when daylight saving starts and ends", async () => {
  const riga = (cron: string) => timetableOf({ queue: "q", cron, timeZone: "Europe/Riga" }, 0);
  const nightly = await riga("30 3 * * *");
  const runs = (from: string) => {
    let at = Date.parse(from);
    return [1, 2, 3].map(() => new Date(at = nightly(at)!).toISOString().slice(8, 16));
  };
  assertEquals(runs("2027-03-27"), ["27T01:30", "28T01:00", "29T00:30"]);
  assertEquals(runs("2027-10-30").map((run) => run.slice(0, 2)), ["30", "31", "01"]);
  const often = await riga("*/20 * * * *");
  for (const day of ["2027-03-28", "2027-10-31"].map(Date.parse)) {
    for (let at = day - HOUR; at < day + 3 * HOUR; at += HOUR / 4) assert(often(at)! > at);
  }
});

Deno.test("missed runs follow their policy", async () => {
  const hourly = await timetableOf({ queue: "q", everyMs: HOUR }, 0);
  const cases = [
    ["skip", 0.001, [0], 0],
    ["skip", 2.5, [], 3],
    ["skip", 2.001, [2], 2],
    ["once", 2.5, [2], 2],
    ["all", 2.5, [0, 1, 2], 0],
  ] as const;
  for (const [policy, now, runs, missed] of cases) {
    assertEquals(planRuns(hourly, policy, 0, now * HOUR), {
      runs: runs.map((at) => at * HOUR),
      missed,
      next: Math.ceil(now) * HOUR,
    });
  }
  assertEquals(planRuns(hourly, "all", 0, 1e6 * HOUR).runs.length, 100);
});

Deno.test("cluster time outvotes one clock, and is in doubt without a majority", () => {
  const time = new ClusterTime(HOUR);
  time.offsets.set("b", HOUR);
  assertEquals(time.read(10, 9 * HOUR, 3), { now: HOUR + 10, frozenAt: HOUR });
  time.offsets.set("c", HOUR);
  assertEquals([time.read(20, 9 * HOUR, 3), time.problem], [{ now: HOUR + 20 }, "skew"]);
});

Deno.test("a clock that leaps ahead and back expires nothing and freezes nothing", async () => {
  const { members } = await AgreementCluster.of(1, 1, { clients: 0 });
  const { node, process: { clock } } = members.member(1);
  const wait = <T>(promise: Promise<T>) => members.world.complete(promise, 1_000, "a request");
  const warnings: string[] = [];
  node.on((event) => event.event === "warning" && warnings.push(event.code));
  const queue = node.queue("q");
  await wait(queue.create());
  await wait(node.schedule("s").set({ queue: "q", everyMs: HOUR }));
  await wait(queue.put(1, { id: "a", ttlMs: HOUR }));
  clock.setWall(24 * HOUR);
  await members.world.run(CLOCK_SETTLE_MS / 2);
  assertEquals((await wait(queue.put(1, { id: "a" }))).duplicate, true);
  clock.setWall(-24 * HOUR);
  await wait(queue.put(2, { delayMs: 1_000 }));
  await wait(queue.put(3, { ttlMs: 1_000 }));
  await members.world.run(2 * CLOCK_SETTLE_MS);
  assertEquals((await wait(queue.peek())).jobs.map(({ body }) => body), [1, 2]);
  assertEquals(warnings, ["CLOCK_SKEW"]);
});
