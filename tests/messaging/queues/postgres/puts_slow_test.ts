import { assertEquals, assertStringIncludes } from "@std/assert";
import postgres from "postgres";
import { DatabaseServer, needing } from "../../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../../support/local_cluster.ts";
import { checkCounters, until } from "./checks.ts";

const PATIENT = { timeoutMs: 30_000 };

Deno.test(needing(["postgres"], "a put that has to wait holds up only its key"), async (t) => {
  await using server = await DatabaseServer.start("postgres");
  await using sql = postgres(server.url, { max: 2 });
  await using cluster = new LocalCluster();
  const node = await cluster.found({ queues: server.url });
  const bodiesOf = async (queue: string, key: string) =>
    (await sql`select payload::json->'body' as body from muster.jobs j join muster.queues q on q.id = queue
      where name = ${queue} and key = ${JSON.stringify(key)} order by place`).map(({ body }) =>
      body
    );

  await t.step("for an id of an open transaction", async () => {
    const queue = node.queue("ids");
    await queue.create();
    const ids = Array.from({ length: 120 }, (_, index) => `id-${index}`);
    const waiting: Promise<unknown>[] = [];
    await sql.begin(async (open) => {
      await open`select muster.enqueue('ids', '0', id => id) from unnest(${ids}::text[]) id`;
      waiting.push(
        ...ids.map((id) => queue.put(0, { id, ...PATIENT })),
        queue.putMany([{ body: 0, id: "id-0" }, { body: 1, key: "k" }], PATIENT),
        queue.put(2, { key: "k", ...PATIENT }),
      );
      // At 100 ms for each waiting put, these would time out.
      for (const body of [1, 2, 3]) await queue.put(body, { id: `${body}`, key: "other" });
    });
    await Promise.all(waiting);
    assertEquals([await bodiesOf("ids", "k"), await bodiesOf("ids", "other")], [[1, 2], [1, 2, 3]]);
    assertEquals((await queue.show()).totals.put, 125);
  });

  await t.step("for an id, as the effect of a job", async () => {
    const queue = node.queue("effects");
    await queue.create();
    await queue.putMany(Array.from({ length: 30 }, (_, body) => ({ body })));
    await using stack = new AsyncDisposableStack();
    await sql.begin(async (open) => {
      await open`select muster.enqueue('ids', '0', id => 'effect')`;
      const then = { jobs: [{ queue: "ids", body: 0, id: "effect" }] };
      let started = 0;
      stack.use(queue.work(async (job) => {
        started++;
        await job.done(null, { then });
      }, { concurrency: 30 }));
      await until(() => started >= 30);
      // At 2 s for each waiting job, this would time out.
      await node.queue("ids").put(4);
    });
    await until(async () => (await queue.show()).counts.done === 30);
  });

  await t.step("because its first attempt failed", async () => {
    const queue = node.queue("broken");
    await queue.create();
    await sql.unsafe(`create sequence attempts;
      create function stall() returns trigger language plpgsql as $$ begin
        if nextval('public.attempts') = 1 then perform pg_sleep(60); end if;
        return null; end $$;
      create trigger stall after insert on muster.jobs execute function stall()`);
    const sleeping = "from pg_stat_activity where wait_event = 'PgSleep'";
    const puts = [queue.put(1, { key: "k", ...PATIENT })];
    await until(async () => (await sql.unsafe(`select ${sleeping}`)).length > 0);
    puts.push(queue.put(2, { key: "k", ...PATIENT }));
    await sql.unsafe(`select pg_cancel_backend(pid) ${sleeping}`);
    await Promise.all(puts);
    assertEquals(await bodiesOf("broken", "k"), [1, 2]);
    await checkCounters(server);
  });

  await t.step("and its timeout says why an earlier attempt failed", async () => {
    await sql.unsafe(`alter sequence attempts restart;
      create or replace function stall() returns trigger language plpgsql as $$ begin
        if nextval('public.attempts') = 1 then raise disk_full using message = 'no room'; end if;
        perform pg_sleep(4);
        return null; end $$`);
    const { message } = await failureOf(node.queue("broken").put(3, { timeoutMs: 3_000 }));
    assertStringIncludes(message, "no room");
  });
});
