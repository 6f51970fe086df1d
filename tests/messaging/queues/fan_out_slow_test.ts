import { assert, assertEquals, assertThrows } from "@std/assert";
import { connect, type Json } from "../../../lib/mod.ts";
import { routeTopics } from "../../../lib/messaging/queues/postgres/publications.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";

const LIB = new URL("../../../lib/", import.meta.url).href;

Deno.test("a stored entry that fans out to 630 MB is applied in a heap of 128 MiB", async () => {
  const script = `
    import { logJobs, QUEUE_TABLE } from "${LIB}messaging/queues/table/mod.ts";
    import { EPOCH_TABLE, State, TableRegistry } from "${LIB}cluster/state/store/mod.ts";
    const state = new State(new TableRegistry([EPOCH_TABLE, QUEUE_TABLE]));
    state.apply(1, { type: "epoch-begin", epoch: "00000000" }, "epoch");
    const apply = (command) =>
      state.apply(state.appliedIndex + 1, { ...command, now: 1, seed: 1 }, "queues").outcome;
    for (let n = 0; n < 700; n++) {
      apply({ type: "queues-create", queue: "q" + n, options: { topics: ["t"] } });
    }
    const { jobs } = logJobs(Array(15).fill({ body: "x".repeat(60000) }), {});
    console.log(apply({ type: "queues-publish", topics: Array(15).fill("t"), jobs }).result.jobs);`;
  const args = ["eval", "--no-check", "--v8-flags=--max-old-space-size=128", script];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, env: { NO_COLOR: "1" } })
    .output();
  assertEquals(new TextDecoder().decode(stdout).trim(), "10500");
});

Deno.test("events that make too many jobs for one entry are stored in parts, in order", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const names = Array.from({ length: 65 }, (_, n) => `q${n}`);
  await Promise.all(names.map((name) => node.queue(name).create({ topics: ["t"] })));
  await using client = await connect({ clusterip: [node.address] });
  const bodies = Array.from({ length: 1_000 }, (_, n) => n);
  await Promise.all(bodies.map((n) => client.publishAndWait("t", n, { timeoutMs: 60_000 })));
  const { jobs } = await client.queue<{ body: Json }>("q7").peek({ limit: 1_000 });
  assertEquals(jobs.map(({ body }) => (body as { body: Json }).body), bodies);
});

Deno.test("events that share a request fill a queue as they would one by one", async () => {
  const cluster = await SimCluster.of(1, 1);
  const wait = <T>(step: Promise<T>) => cluster.world.complete(step, 60_000, "a request");
  const { node } = cluster.member(1);
  const bodies = async (queue: string) =>
    (await wait(node.queue(queue).peek())).jobs.map(({ body }) => (body as { body: Json }).body);
  for (const name of ["plain", "awaited"]) {
    await wait(node.queue(name).create({ topics: [name], maxJobs: 3 }));
  }
  for (const n of [0, 1, 2, 3, 4]) node.publish("plain", n);
  const outcomes = [0, 1, 2, 3, 4].map((n) =>
    node.publishAndWait("awaited", n).then(
      () => "ok",
      ({ code, details }) => `${code} ${details?.outcome}`,
    )
  );
  const full = "QUEUE_FULL undefined";
  assertEquals(await wait(Promise.all(outcomes)), ["ok", "ok", "ok", full, full]);
  await cluster.world.run(1_000);
  assertEquals([await bodies("plain"), await bodies("awaited")], [[0, 1, 2], [0, 1, 2]]);
});

Deno.test("publications in flight together cannot exceed the room for jobs", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const names = Array.from({ length: 700 }, (_, n) => `q${n}`);
  await Promise.all(names.map((name) => node.queue(name).create({ topics: ["t"] })));
  const publish = () => node.publishAndWait("t", "x".repeat(60_000), { timeoutMs: 60_000 });
  await Promise.allSettled(Array.from({ length: 15 }, publish));
  assertEquals((await failureOf(publish())).code, "NO_SPACE");
  const bytes = (await node.queues()).reduce((sum, { bytes }) => sum + bytes, 0);
  assert(bytes > 0 && bytes <= 2 ** 27, `${bytes} bytes without a data directory`);
});

Deno.test("PostgreSQL is sent no publication that makes over 64 MiB of jobs", () => {
  const bound = Object.fromEntries(Array.from({ length: 1_024 }, (_, n) => [`q${n}`, ["t"]]));
  const route = (events: number) =>
    routeTopics(Array(events).fill("t"), Array(events).fill("x".repeat(62_000)), {
      bound,
      unmigrated: [],
    });
  assertEquals(route(1).size, 1_024);
  assertThrows(() => route(2), Error, "bytes of jobs");
});
