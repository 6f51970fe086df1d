import { assertEquals } from "@std/assert";
import postgres from "postgres";
import { randomBelow, SeededRandom } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import type { EnqueuedJob, Json, Node, Queue } from "../../../lib/mod.ts";
import { QueueClient } from "../../../lib/messaging/queues/client/mod.ts";
import type { QueueRequest } from "../../../lib/messaging/queues/protocol/mod.ts";
import { DatabaseServer, needing } from "../../support/database_server.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

const LIMITS = [{}, { maxJobs: 20 }, { maxJobs: 39 }, { maxBytes: 2_000 }, {}, { maxIds: 2 }, {}];
/** The cases from this one on have deduplication ids. */
const WITH_IDS = 5;

const outcomeOf = (put: Promise<EnqueuedJob>) =>
  put.then(({ duplicate }) => duplicate, ({ code, details }) => [code, details?.outcome]);
const bodiesIn = async (queue: Queue) =>
  (await queue.peek({ limit: 100 })).jobs.map(({ body }) => body);

/** Makes the same puts one by one and in one turn. Each request of the latter arrives 3 times. */
async function compare(node: Node): Promise<void> {
  const send = (request: QueueRequest) =>
    node.call("muster.queue", request as Json, { node: node.id, timeoutMs: 30_000 });
  const repeat = (request: QueueRequest) => send(request).catch(() => {});
  for (const [seed, options] of LIMITS.entries()) {
    const random = new SeededRandom(seed + 1);
    const oneIn = (count: number) => randomBelow(random, count) === 0;
    const puts = Array.from({ length: 40 }, (_, n) => ({
      body: `${n} ${"x".repeat(oneIn(8) ? 500 : 0)}`,
      ...seed % 2 === 0 && seed > 0 && { key: "k" },
      ...seed >= WITH_IDS && oneIn(5) && { id: `${randomBelow(random, 6)}` },
      ...seed > 2 && oneIn(20) && { at: 2 ** 45 },
    }));
    const requests: QueueRequest[] = [];
    const client = new QueueClient(systemPorts(), {
      execute(request) {
        requests.push(request);
        const [reply, again] = [send(request), repeat(request)];
        return reply.finally(() => again) as Promise<never>;
      },
    }, 120_000);
    const [singly, batched] = [node.queue(`singly-${seed}`), node.queue(`batched-${seed}`)];
    await Promise.all([singly.create(options), batched.create(options)]);
    const expected = [];
    for (const { body, ...job } of puts) expected.push(await outcomeOf(singly.put(body, job)));
    const queue = client.queue(batched.name);
    const actual = puts.map(({ body, ...job }) => outcomeOf(queue.put(body, job)));
    assertEquals(await Promise.all(actual), expected, `seed ${seed}`);
    assertEquals(await bodiesIn(batched), await bodiesIn(singly), `seed ${seed}`);
    if (seed < WITH_IDS) assertEquals(requests.length, 2, "two batches");

    await batched.alter({ maxJobs: 1e6, maxBytes: 1e9, maxIds: 1e6 });
    await Promise.all(requests.map(repeat));
    const all = await bodiesIn(batched);
    assertEquals(all, [...new Set(all)], `seed ${seed}`);
  }
}

Deno.test("the puts of one turn end as they would one by one", async () => {
  await using cluster = new LocalCluster();
  await compare(await cluster.found());
});

Deno.test(needing(["postgres"], "the puts of one turn in PostgreSQL"), async (t) => {
  await using server = await DatabaseServer.start("postgres");
  await using cluster = new LocalCluster();
  const node = await cluster.found({ queues: server.url });
  await t.step("end as they would one by one", () => compare(node));

  await t.step("do not wait for one whose id an open transaction holds", async () => {
    const queue = node.queue("held");
    await queue.create();
    await using sql = postgres(server.url, { max: 1 });
    const { held } = await sql.begin(async (open) => {
      await open`select muster.enqueue('held', '0', id => 'a')`;
      const [first, held, ...rest] = [
        queue.put(1),
        queue.put(2, { id: "a" }),
        queue.put(3),
        queue.put(4),
      ];
      await Promise.all([first, ...rest]);
      return { held };
    });
    assertEquals([(await held).duplicate, await bodiesIn(queue)], [true, [0, 1, 3, 4]]);
  });
});
