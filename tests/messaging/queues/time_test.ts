import { assert, assertEquals } from "@std/assert";
import {
  CLOCK_SETTLE_MS,
  ClusterTime,
} from "../../../lib/messaging/queues/embedded/cluster_time.ts";
import { planRuns, timetableOf } from "../../../lib/messaging/queues/timetable.ts";
import { AgreementCluster } from "../../sim/agreement_cluster.ts";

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

Deno.test("cluster time does not step back after a sample, or under a new master", () => {
  const time = new ClusterTime(HOUR + 5);
  const read = (at: number, errorMs: number) => {
    time.offsets.set("b", HOUR + errorMs);
    return time.read(at, HOUR + at, 3).now - HOUR;
  };
  assertEquals([read(0, 0), read(10, 0), read(11, -40), read(60, -40)], [5, 10, 10, 20]);
  assertEquals(new ClusterTime(2 * HOUR).read(0, HOUR, 1), { now: HOUR });
});

/** A simulated member with a worker. A job's body names what it waits for, and how long. */
async function withWaits() {
  const { members: { world }, members } = await AgreementCluster.of(1, 1, { clients: 0 });
  const { node, process: { clock } } = members.member(1);
  const wait = <T>(promise: Promise<T>) => world.complete(promise, 1_000, "a request");
  const queue = node.queue<[kind: string, ms: number]>("q");
  await wait(queue.create());
  queue.work(async (job) => {
    const [kind, ms] = job.body;
    if (kind === "sleep") await job.sleep("nap", ms);
    if (kind === "timeout") await job.waitFor("go", { timeoutMs: ms });
  });
  const start = async (ms: number) => {
    const jobs = await wait(queue.putMany([
      { body: ["sleep", ms] },
      { body: ["timeout", ms] },
      { body: ["delay", ms], delayMs: ms },
    ]));
    await world.run(500);
    return () => wait(Promise.all(jobs.map(async ({ id }) => (await queue.job(id)).state)));
  };
  return { world, node, clock, wait, queue, start };
}

const PENDING = ["waiting", "waiting", "delayed"];
const DONE = ["done", "done", "done"];

Deno.test("a clock that is briefly wrong ends no wait, delay or retention early", async () => {
  for (const errorMs of [48 * HOUR, -48 * HOUR]) {
    const { world, node, clock, wait, start } = await withWaits();
    const before = await start(24 * HOUR);
    clock.setWall(errorMs);
    const [long, short, finished] = [await start(24 * HOUR), await start(20_000), await start(0)];
    const { next } = await wait(node.schedule("s").set({ queue: "q", everyMs: HOUR }));
    await world.run(2_500);
    clock.setWall(-errorMs);
    await world.run(5_000);
    assertEquals(await short(), PENDING);
    await world.run(2 * CLOCK_SETTLE_MS);
    assertEquals([await before(), await long()], [PENDING, PENDING]);
    assertEquals([await short(), await finished()], [DONE, DONE]);
    assert(next! > clock.wallTime() && next! <= clock.wallTime() + HOUR);
  }
});

Deno.test("a jump that lasts ends the earlier waits, but not those that began after it", async () => {
  const { world, clock, start } = await withWaits();
  const before = await start(24 * HOUR);
  clock.setWall(48 * HOUR);
  const after = await start(24 * HOUR);
  await world.run(CLOCK_SETTLE_MS + 5_000);
  assertEquals([await before(), await after()], [DONE, PENDING]);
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
