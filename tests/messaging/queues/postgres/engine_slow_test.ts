import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import postgres from "postgres";
import { FailoverClient, remoteQueues } from "../../../../lib/messaging/client/mod.ts";
import { parseAddress } from "../../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import { connect, type Json, type Node } from "../../../../lib/mod.ts";
import { QueueClient } from "../../../../lib/messaging/queues/client/mod.ts";
import { schemaScript } from "../../../../lib/messaging/queues/postgres/schema.ts";
import { DATABASE_PASSWORD, DatabaseServer, needing } from "../../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../../support/local_cluster.ts";
import { checkQueueEngine } from "../engine_compliance.ts";
import { batchHistory } from "./batch_history.ts";
import { checkCounters, until } from "./checks.ts";

const clientOf = (node: Node) =>
  FailoverClient.connect(systemPorts(), [parseAddress(node.address)]);
const AWKWARD = "'); drop schema muster; --\n\u0000\"\\ \ud800";

Deno.test(needing(["postgres"], "queues on PostgreSQL"), async (t) => {
  await using server = await DatabaseServer.start("postgres");
  await using cluster = new LocalCluster();
  await using sql = postgres(server.url, { max: 2 });
  const queues = server.url;
  const master = await cluster.found({ queues });
  const member = await cluster.join(master, { queues, voter: false });
  const createDatabase = async (name: string, owner = "app") => {
    await server.query(`create database ${name} owner ${owner}`, server.adminUrl);
    return server.url.replace(/app$/, name);
  };

  await t.step("the engine complies", async (t) => {
    await using client = await clientOf(member);
    // A take skips the keys and waits that maintenance is updating just then. The cases expect
    // exact results from takes and peeks that do not wait, so those exclude maintenance.
    await sql.unsafe(`alter function muster.maintain rename to maintain_now;
      create function muster.maintain(request jsonb) returns boolean language sql
      as 'select pg_advisory_xact_lock(0); select muster.maintain_now(request)'`);
    const engine = remoteQueues(client);
    const execute: typeof engine.execute = async (request, options) => {
      const { op, waitMs } = request as { op: string; waitMs?: number };
      if (waitMs || (op !== "take" && op !== "peek")) return await engine.execute(request, options);
      const { reply } = await sql.begin(async (open) => {
        await open`select pg_advisory_xact_lock_shared(0)`;
        return { reply: await engine.execute(request, options) };
      });
      return reply;
    };
    await checkQueueEngine(t, { execute });
    await sql.unsafe(
      "drop function muster.maintain; alter function muster.maintain_now rename to maintain",
    );
  });

  await t.step("jobs in packed rows behave as in the embedded engine", async () => {
    await using separate = new LocalCluster();
    await using embedded = await clientOf(await separate.found());
    await using client = await clientOf(member);
    for (const seed of [1, 2]) {
      const expected = await batchHistory(remoteQueues(embedded), seed);
      const actual = await batchHistory(remoteQueues(client), seed);
      actual.forEach((entry, at) => assertEquals(entry, expected[at], `seed ${seed}, entry ${at}`));
    }
    assert((await sql`select from muster.jobs where span > 1 and state = 'done'`).length > 0);
    await checkCounters(server);
  });

  await t.step("a take does not overtake a packed row that another has locked", async () => {
    const queue = member.queue("packed");
    await queue.create({ leaseMs: 600_000 });
    await queue.putMany(Array.from({ length: 400 }, (_, body) => ({ body })));
    const ran: Json[] = [];
    await using stack = new AsyncDisposableStack();
    await sql.begin(async (open) => {
      await open`select muster.dispatch('take', muster.dispatch('open', '{"queue":"packed"}', '')::jsonb ||
        '{"queue":"packed","cursor":0,"max":1}', '')`;
      stack.use(queue.work(({ body }) => void ran.push(body)));
      await until(async () =>
        ran.length + (await sql`select from pg_locks where not granted`).length > 0
      );
    });
    await until(() => ran.length > 0);
    assertEquals(ran[0], 1);
  });

  await t.step("a job from SQL exists exactly if its transaction commits", async () => {
    const mail = member.queue("mail");
    await mail.create();
    await using _worker = mail.work(({ body }) => body);
    await assertRejects(() =>
      server.query(`select muster.enqueue('mail', '1', id => 'é"'); select 1/0`)
    );
    const id = await sql.begin("isolation level serializable", async (sql) => {
      const [row] =
        await sql`select muster.enqueue('mail', '{"to":"ada"}'::jsonb, 'é"', 'k') as id`;
      assertEquals((await failureOf(mail.job(row!["id"]))).code, "JOB_NOT_FOUND");
      // The open transaction holds up nothing, not even its key.
      assertEquals(await mail.result((await mail.put(2, { key: "k" })).id), 2);
      await mail.alter({ attempts: 3 });
      assertEquals((await failureOf(mail.delete())).code, "QUEUE_IN_USE");
      return row!["id"];
    });
    assertEquals(await master.queue("mail").result(id), { to: "ada" });
    assertEquals(await mail.put(3, { id: 'é"' }), { id, duplicate: true });
    assertEquals((await mail.show()).totals.put, 2);
  });

  await t.step("a job from SQL can have a group, and reuse the id of a cancelled one", async () => {
    const queue = member.queue("tenants");
    await queue.create({ groupConcurrency: 1 });
    const enqueue = async (more: string) => {
      const call = `muster.enqueue_job('tenants', '1', 'a', group_name => 'é"'${more})`;
      return (await server.query(`select ${call} as id`))[0]!["id"] as string;
    };
    const first = await enqueue("");
    await queue.cancel("a");
    assertEquals(await enqueue(""), first);
    const running = Promise.withResolvers<void>();
    const second = await enqueue(", reuse_id => true");
    await using _worker = queue.work(({ group }) => running.promise.then(() => group), {
      concurrency: 2,
    });
    await until(async () => (await queue.job(second)).state === "running");
    const { id } = await queue.put(2, { group: 'é"' });
    const { obstacle } = await queue.timeline(id);
    running.resolve();
    assertEquals([obstacle?.reason, await queue.result(second)], ["group-concurrency", 'é"']);
  });

  await t.step("SQL refuses what a consumer could not receive", async () => {
    const nested = (depth: number) => `'${"[".repeat(depth)}1${"]".repeat(depth)}'`;
    for (
      const [given, message] of [
        [nested(33), "32 levels"],
        [`'[{"__proto__":1}]'`, "__proto__"],
        [`'{"n":9007199254740993}'`, "does not fit"],
        ["'1e400'", "does not fit"],
        ["to_jsonb(repeat('x', 524288))", "the limit is"],
        ["null", "NULL"],
        ["'1', priority => 10", "0 to 9"],
        ["'1', run_at => now() + '2 years'", "366 days"],
      ]
    ) {
      await assertRejects(
        () => server.query(`select muster.enqueue('mail', ${given})`),
        Error,
        message,
      );
    }
    await assertRejects(
      () => server.query("select muster.enqueue('male', '1')"),
      Error,
      "no queue",
    );
    for (const body of [nested(32), "'[19.90, 1e308, 0, 9007199254740992]'"]) {
      const [row] = await server.query(
        `select muster.enqueue('mail', ${body}, delay => '1 h') as id`,
      );
      const job = await member.queue("mail").job(row!["id"] as string);
      assertEquals([job.body, job.at - job.createdAt], [JSON.parse(body.slice(1, -1)), 3_600_000]);
    }
  });

  await t.step("any string can be an id, key, checkpoint, error or schedule body", async () => {
    const queue = member.queue("strings");
    await queue.create({ attempts: 1 });
    const { id } = await queue.put(AWKWARD, { id: AWKWARD, key: AWKWARD });
    await using _worker = queue.work(async (job) => {
      await job.save(AWKWARD);
      await job.dead(AWKWARD);
    });
    assertEquals((await failureOf(queue.result(id))).code, "JOB_FAILED");
    const { dedupId, key, checkpoint, error } = await queue.job(id);
    const { body } = await member.schedule("s").set({
      queue: "strings",
      everyMs: 1e9,
      body: AWKWARD,
    });
    assertEquals([dedupId, key, checkpoint, error, body], Array(5).fill(AWKWARD));
  });

  await t.step("puts that share a transaction keep their order and fail alone", async () => {
    const queue = member.queue("small");
    await queue.create({ maxJobs: 5 });
    const puts = await Promise.allSettled([0, 1, 2, 3, 4, 5, 6].map((body) => queue.put(body)));
    assertEquals(puts.findIndex(({ status }) => status === "rejected"), 5);
    assertEquals((await queue.peek()).jobs.map(({ body }) => body), [0, 1, 2, 3, 4]);
  });

  await t.step("a take reads a bounded number of rows when a backlog expires", async () => {
    await member.queue("stale").create();
    await sql.begin(async (sql) => {
      await sql`set local search_path = muster`;
      await sql`select add_jobs(find_queue('stale'), array_agg('{}'::text), jsonb_agg('{"ttlMs":0}'::jsonb))
        from generate_series(1, 8000)`;
      const read = async () =>
        Number(
          (await sql`select pg_stat_get_xact_tuples_fetched('jobs_ready'::regclass) n`)[0]!["n"],
        );
      const before = await read();
      const [row] = await sql`select dispatch('take', open_consumer('{"queue":"stale"}') ||
        '{"queue":"stale","cursor":0,"max":10}', '')::json->0 as jobs`;
      assertEquals(row!["jobs"], []);
      assert(await read() - before < 100);
    });
    await member.queue("stale").delete({ force: true });
  });

  await t.step("keys and the concurrency limit hold across members", async () => {
    for (const concurrency of [null, 3]) {
      const queue = member.queue<number>(`keyed-${concurrency}`);
      await queue.create({ concurrency, backoffMs: 0 });
      const order: number[] = [];
      const running: number[] = [];
      const faults: number[][] = [];
      const workers = [master, member, master].map((node) =>
        node.queue<number>(queue.name).work(async (job) => {
          const keys = running.push(job.body % 7);
          if (keys > (concurrency ?? 7) || new Set(running).size < keys) faults.push([...running]);
          await job.progress(1);
          running.splice(running.indexOf(job.body % 7), 1);
          if (job.body % 5 === 0 && job.attempt === 1) throw new Error("once");
          order.push(job.body);
        }, { concurrency: 3 })
      );
      const bodies = Array.from({ length: 70 }, (_, index) => index);
      for (const body of bodies) await queue.put(body, { key: `${body % 7}` });
      await until(() => order.length === 70);
      await Promise.all(workers.map((worker) => worker.close()));
      const byKey = (a: number, b: number) => a % 7 - b % 7;
      assertEquals([faults, order.sort(byKey)], [[], bodies.sort(byKey)]);
    }
  });

  await t.step("an event reaches all the queues bound to its topic, or none", async () => {
    const [all, paid] = [member.queue("orders"), member.queue("paid")];
    await all.create({ topics: ["orders.>", "orders.*"] });
    await paid.create({ topics: ["*.paid"], maxJobs: 1 });
    await master.publishAndWait("unbound", 0);
    await master.publishAndWait("orders.paid", AWKWARD);
    assertEquals((await failureOf(master.publishAndWait("orders.paid", 2))).code, "QUEUE_FULL");
    assertEquals((await failureOf(member.publish("orders.paid", 2))).code, "QUEUE_FULL");
    await member.publish("orders.new", 3);
    assertEquals((await all.peek()).jobs.map(({ body }) => body), [
      { topic: "orders.paid", body: AWKWARD },
      { topic: "orders.new", body: 3 },
    ]);
  });

  await t.step("what needs the cluster's log is refused by name", async () => {
    const queue = member.queue("atomic");
    const refused = await failureOf(queue.create({ to: "upper", transactional: true }));
    assertStringIncludes(refused.message, '"transactional"');
    await queue.create();
    await using _worker = queue.work(async (job) => {
      const then = { keys: [{ type: "put", key: "k", value: 1 } as const] };
      return (await failureOf(job.done(null, { then }))).code;
    });
    assertEquals(await queue.result((await queue.put(1)).id), "NOT_SUPPORTED");
  });

  await t.step(
    "old results, ids and deleted queues are removed, and the counters agree",
    async () => {
      const queue = member.queue("brief");
      await queue.create({ keepResultsMs: 1_000, keepResultsBytes: 131_072, dedupWindowMs: 1 });
      await queue.putMany(Array.from({ length: 600 }, (_, body) => ({ body, id: `${body}` })));
      await using _worker = queue.work(() => {}, { concurrency: 600 });
      await member.queue("small").delete({ force: true });
      await until(async () =>
        (await sql`select from muster.queues q where deleted or name = 'brief' and id in
        (select queue from muster.jobs union select queue from muster.dedup_ids)`).length === 0
      );
      await checkCounters(server);
    },
  );

  await t.step("a consumer outlasts a refused login", async () => {
    const queue = member.queue("login");
    await queue.create();
    await using _worker = queue.work(({ body }) => body);
    await server.query("alter user app nologin", server.adminUrl);
    await server.query(
      "select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'muster'",
      server.adminUrl,
    );
    const error = await failureOf(queue.put(1, { timeoutMs: 1_500 }));
    await server.query("alter user app login", server.adminUrl);
    assert(error.retryable);
    assertEquals(await queue.result((await queue.put(2)).id), 2);
  });

  const other = await createDatabase("other");

  await t.step("nodes that start at once create one schema, and none downgrades it", async () => {
    await using separate = new LocalCluster();
    await Promise.all([1, 2, 3, 4].map(() => separate.found({ queues: other })));
    await server.query(
      "create or replace function muster.revision() returns int language sql as 'select 99'",
      other,
    );
    await server.query(schemaScript(), other);
    await separate.found({ queues: other });
    assertEquals(await server.query("select muster.revision()", other), [{ revision: 99 }]);
    await server.query("update muster.meta set version = 3", other);
    assertEquals((await failureOf(separate.found({ queues: other }))).code, "NEWER_CLUSTER");
    await server.query("update muster.meta set version = 1", other);
  });

  await t.step(
    "a member with another engine, database or a wrong password is refused",
    async () => {
      await using separate = new LocalCluster();
      const embedded = await separate.found();
      for (
        const [through, url, message] of [
          [master, "embedded", "stores queues in PostgreSQL"],
          [master, other, "another PostgreSQL database"],
          [embedded, queues, "embedded queue engine"],
          [
            master,
            queues.replace("@", "x@"),
            `127.0.0.1:${server.port}/app: the login was refused`,
          ],
        ] as const
      ) {
        const error = await failureOf(separate.join(through, { queues: url }));
        assertStringIncludes(error.message, message);
        assert(!Deno.inspect(error).includes(DATABASE_PASSWORD));
      }
    },
  );

  await t.step("a secured cluster runs on a schema that an administrator applied", async () => {
    await using separate = new LocalCluster();
    const queues = await createDatabase("managed", "postgres");
    assertStringIncludes(
      (await failureOf(separate.found({ queues }))).message,
      "muster queue schema",
    );
    const manual = await Deno.readTextFile(
      new URL("../../../../docs/reference/postgres-queues.md", import.meta.url),
    );
    const grants = manual.match(/^grant .* to app;$/gm)!.join("");
    await server.query(schemaScript() + grants, server.adminUrl.replace(/postgres$/, "managed"));
    const { promise, resolve } = Promise.withResolvers<{ admin: string }>();
    const node = await separate.found({ queues, secure: true, onTokens: resolve });
    node.handle("upper", (body) => String(body).toUpperCase());
    await using client = await connect({ clusterip: [node.address], token: (await promise).admin });
    const queue = client.queue("calls");
    await queue.create({ to: "upper" });
    await client.schedule("s").set({ queue: "calls", everyMs: 1e9, body: "ada" });
    assertEquals(await queue.result((await client.schedule("s").run()).id), "ADA");
    // As if the definer's token had been revoked.
    await server.query(
      "update muster.queues set definer = 'client:gone'; update muster.schedules set definer = 'client:gone'",
      queues,
    );
    await until(() =>
      client.schedule("s").run().then(() => false, ({ code }) => code === "FORBIDDEN")
    );
    await until(async () => (await queue.show()).problem !== undefined);
  });

  await t.step("of migrated jobs with one id, the newest keeps it", async () => {
    const queue = member.queue("reused");
    await queue.create();
    const jobs = [1, Date.now(), 2].map((at, place) => ({
      ...{
        imported_id: `old-${place}`,
        dedup_id: '"a"',
        created_at: at,
        at,
        place,
        state: "ready",
      },
      ...{ priority: 0, bytes: 2, failures: 0, crashes: 0, losses: 0, suspect: false },
    }));
    await sql`select muster.dispatch('import-queue', ${sql.json({ queue: "reused", jobs })},
      ${"{}\n{}\n{}"}), muster.dispatch('import-finish', '{}', '')`;
    assertEquals(await queue.put(1, { id: "a" }), { id: "old-1", duplicate: true });
    await checkCounters(server);
  });

  await t.step("an interrupted migration resumes, and moves each job once", async () => {
    await using stack = new AsyncDisposableStack();
    const data = stack.adopt(
      await Deno.makeTempDir(),
      (path) => Deno.remove(path, { recursive: true }),
    );
    const separate = stack.use(new LocalCluster());
    let node = await separate.found({ data });
    const queue = () => node.queue("old");
    await queue().create({ attempts: 7, topics: ["old.*"] });
    const dead = await queue().put(AWKWARD);
    const timetable = { queue: "old", everyMs: 1e9 };
    await node.schedule("paused").set(timetable);
    const paused = await node.schedule("paused").pause();
    const worker = queue().work((job) => job.save("half").then(() => job.dead("no")));
    await failureOf(queue().result(dead.id));
    await worker.close();
    await queue().pause();
    const delayed = await queue().put("first", { key: "k", id: "a", delayMs: 1e9, priority: 3 });
    await queue().put("second", { key: "k" });
    await queue().putMany(Array.from({ length: 1_000 }, (_, body) => ({ body })));
    await node.schedule("s").set({ queue: "old", cron: "0 3 29 2 *", body: AWKWARD });
    const describe = async () => {
      const { options, counts, bytes, paused } = await queue().show();
      const jobs = [await queue().job(dead.id), await queue().job(delayed.id)];
      return { options, counts, bytes, paused, jobs, schedule: await node.schedule("s").show() };
    };
    const before = await describe();
    await node.leave();

    // The first step runs on a copy, as if the node had died before it deleted the originals.
    const copy = stack.adopt(`${data}-copy`, (path) => Deno.remove(path, { recursive: true }));
    await new Deno.Command("cp", { args: ["-a", data, copy] }).output();
    node = await separate.found({ data: copy, queues: other });
    assertStringIncludes((await failureOf(node.publishAndWait("old.a"))).message, "migrate");
    assertEquals((await queue().create()).paused, true);
    // A restarted program sets its schedules and repeats its last put.
    assertEquals(await node.schedule("paused").set(timetable), paused);
    assertStringIncludes((await failureOf(queue().put("again", { id: "a" }))).message, "migrate");
    const first = remoteQueues(stack.use(await clientOf(node)));
    assertEquals((await first.execute({ op: "migrate" }, { timeoutMs: 30_000 })).done, false);
    await node.leave();

    node = await separate.found({ data, queues: other });
    const client = new QueueClient(
      systemPorts(),
      remoteQueues(stack.use(await clientOf(node))),
      30_000,
    );
    await client.migrate();
    assertEquals(await client.migrate(), 0);
    assertEquals(await describe(), before);
    assertEquals(await queue().put("again", { id: "a" }), { ...delayed, duplicate: true });
    await queue().put("third", { key: "k" });
    const ran: Json[] = [];
    stack.use(queue().work(({ body }) => void ran.push(body), { concurrency: 500 }));
    await queue().resume();
    await until(() => ran.length >= 1_000);
    await queue().retry({ state: "delayed" });
    await until(() => ran.length >= 1_003);
    assertEquals(ran, [...Array(1_000).keys(), "first", "second", "third"]);
    await node.publishAndWait("old.a");
    await checkCounters(server, other);
    const refused = await failureOf(node.transact((tx) => void tx.queue("old").put(1)));
    assertStringIncludes(refused.message, "--queues");
  });
});
