import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import postgres from "postgres";
import { FailoverClient, remoteQueues } from "../../../../lib/messaging/client/mod.ts";
import { parseAddress } from "../../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import type { Json } from "../../../../lib/mod.ts";
import { type Job, QueueClient } from "../../../../lib/messaging/queues/client/mod.ts";
import { encodeSettlements } from "../../../../lib/messaging/queues/postgres/deliveries.ts";
import { QUEUE_SERVICE } from "../../../../lib/messaging/queues/protocol/mod.ts";
import { DatabaseServer, needing } from "../../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../../support/local_cluster.ts";
import { HOUR, numbered } from "../engine_subject.ts";
import { checkCounters, until } from "./checks.ts";

const WORKFLOWS = 40;

Deno.test(needing(["postgres"], "workflows on PostgreSQL"), async (t) => {
  await using server = await DatabaseServer.start("postgres");
  await using cluster = new LocalCluster();
  await using sql = postgres(server.url, { max: 2 });
  const master = await cluster.found({ queues: server.url });
  const member = await cluster.join(master, { queues: server.url, voter: false });
  const dispatch = async (via: postgres.TransactionSql, op: string, fields: object, lines = "") => {
    const [row] = await via`select muster.dispatch(${op}, ${
      JSON.stringify(fields)
    }::text::jsonb, ${lines})`;
    return JSON.parse(row!["dispatch"]);
  };

  await t.step(
    "signals, children and cancellations race without a loss or a deadlock",
    async () => {
      const [left, right] = [master.queue("left"), member.queue("right")];
      await left.create({ leaseMs: HOUR, groupConcurrency: 3 });
      await right.create({ leaseMs: HOUR, historyMs: HOUR });
      const ran: string[] = [];
      // Each queue has parents whose children are in both.
      const handler = async (job: Job): Promise<Json> => {
        if (typeof job.body === "number") return job.body;
        await job.step("first", () => ran.push(job.id));
        const children = ["left", "right", "left"].map((queue, body) => ({
          queue,
          body,
          group: `${body}`,
        }));
        const [parts, signal] = await Promise.all([
          job.children("all", children),
          job.waitFor("go"),
        ]);
        await job.sleep("nap", 1);
        return [parts.map(({ result }) => result ?? null), signal?.value ?? null];
      };
      await using stack = new AsyncDisposableStack();
      for (const node of [master, member]) {
        for (const name of ["left", "right"]) {
          stack.use(node.queue(name).work(handler, { concurrency: 8 }));
        }
      }
      await Promise.all(
        numbered(WORKFLOWS).map(async ({ body: n }) => {
          const queue = n % 2 === 0 ? left : right;
          const id = `\u0000"${n}`;
          await queue.put("parent", { id, ...n % 3 === 0 && { group: `${n % 4}` } });
          await until(async () => (await queue.steps(id)).length > n % 3);
          if (n % 5 === 0) {
            await queue.cancel(id, { kill: n % 10 === 0 });
            return await until(async () => (await queue.job(id)).state === "cancelled");
          }
          await queue.signal(id, "go", n);
          assertEquals(await queue.result(id), [[0, 1, 2], n]);
        }),
      );
      assertEquals(ran.length, new Set(ran).size);
      await until(async () =>
        (await sql`select from muster.jobs where state <> 'done'`).length === 0
      );
      await checkCounters(server);
      assertEquals([
        ...await sql`select deadlocks::int from pg_stat_database where datname = 'app'`,
      ], [{ deadlocks: 0 }]);
    },
  );

  await t.step("a park and a signal see each other, whichever waits for the other", async () => {
    for (const first of ["settle", "signal"] as const) {
      const queue = `${first}-first`;
      await master.queue(queue).create({ leaseMs: HOUR });
      const { id } = await master.queue(queue).put(null);
      const ask = (op: string, fields: object) =>
        sql.begin((open) => dispatch(open, op, { queue, ...fields }));
      const { consumer } = await ask("open", {});
      await ask("take", { consumer, cursor: 0, max: 1 });
      const waits = [{ type: "wait" as const, name: "go", signal: "go" }];
      const park = { token: `${consumer}.1`, action: "park" as const, waits };
      const settle = encodeSettlements([park]);
      const fields = { queue, id, name: '"go"', settle };
      const { second } = await sql.begin(async (open) => {
        await dispatch(open, first, fields, '{"type":"signal"}');
        const second = master.call(
          QUEUE_SERVICE,
          first === "settle"
            ? { op: "signal", queue, id, name: "go" }
            : { op: "settle", queue, settle: [park] },
        );
        await until(async () => (await sql`select from pg_locks where not granted`).length > 0);
        return { second };
      });
      await second;
      assertEquals((await master.queue(queue).job(id)).state, "ready");
    }
  });

  await t.step("a child ends while its parent is locked, and wakes it afterwards", async () => {
    const [parents, children] = [master.queue("parents"), member.queue("children")];
    for (const queue of [parents, children]) await queue.create();
    await using _parents = parents.work((job) =>
      job.children("a", [{ queue: "children", body: 7 }])
    );
    const { id } = await parents.put(null);
    await until(async () => (await parents.job(id)).state === "waiting");
    await sql.begin(async (open) => {
      await dispatch(
        open,
        "signal",
        { queue: "parents", id, name: '"other"' },
        '{"type":"signal"}',
      );
      await using _children = children.work(({ body }) => body);
      await until(async () => (await children.show()).counts.done === 1);
    });
    assertEquals((await parents.result(id) as { result: Json }[])[0]?.result, 7);
  });

  await t.step("workflows and history are migrated, once all children have ended", async () => {
    await using stack = new AsyncDisposableStack();
    const data = stack.adopt(
      await Deno.makeTempDir(),
      (path) => Deno.remove(path, { recursive: true }),
    );
    const separate = stack.use(new LocalCluster());
    let node = await separate.found({ data });
    const restart = async (options: { queues?: string }) => {
      await node.leave();
      node = await separate.found({ data, ...options });
    };
    const migrate = async () => {
      await using client = await FailoverClient.connect(systemPorts(), [
        parseAddress(node.address),
      ]);
      await new QueueClient(systemPorts(), remoteQueues(client), 30_000).migrate();
    };
    const queue = () => node.queue("moved");
    let runs = 0;
    const handler = async (job: Job) => {
      if (job.body !== "parent" && job.body !== "order") return 1;
      await job.step("once", () => ++runs);
      job.log("begun");
      if (job.body === "parent") {
        await job.children("a", [{ queue: "moved", body: 1, delayMs: HOUR }]);
      }
      return [await job.waitFor("late", { timeoutMs: HOUR }), await job.waitFor("early")];
    };
    await queue().create({ historyMs: HOUR, groupConcurrency: 1 });
    await queue().putMany(["parent", "order"].map((id) => ({ body: id, id, group: "a" })));
    const signalOnce = (id: string) => queue().signal("order", "early", "\u0000", { id });
    await signalOnce("first");
    // More history than one batch holds.
    await Promise.all(numbered(4).map(() => queue().put("x".repeat(400_000))));
    await queue().put("plain", { id: "plain", key: "k" });
    {
      await using _worker = queue().work(handler);
      await until(async () => {
        const { waiting, done } = (await queue().show()).counts;
        return waiting === 2 && done === 5;
      });
    }
    await restart({ queues: server.url });
    assertStringIncludes((await failureOf(migrate())).message, "unfinished children");
    await restart({});
    await queue().cancel("parent", { kill: true });
    await until(async () => (await queue().show()).counts.delayed === 0);
    const cancelled = (await queue().peek({ state: "cancelled" })).jobs.map(({ id }) => id);
    assertEquals(cancelled.length, 2);
    const describe = () =>
      Promise.all([
        queue().show().then(({ counts }) => counts),
        ...["order", "plain", ...cancelled].flatMap((
          id,
        ) => [queue().job(id), queue().steps(id), queue().timeline(id)]),
      ]);
    const before = await describe();
    await restart({ queues: server.url });
    await migrate();
    assertEquals(await describe(), before);
    await queue().resume();
    const duplicates = [];
    for (const id of ["first", "second", "second"]) {
      duplicates.push((await signalOnce(id)).duplicate);
    }
    assertEquals(duplicates, [true, false, true]);
    await queue().rerun("plain");
    await queue().signal("order", "late", 1);
    await using _worker = queue().work(handler);
    assertEquals([await queue().result("order"), runs], [[{ value: 1 }, { value: "\u0000" }], 2]);
    await until(async () => (await queue().show()).counts.done === 7);
    await checkCounters(server);
  });

  await t.step("a queue with more than a gigabyte of payloads can be deleted", async () => {
    const queue = master.queue("large");
    await queue.create();
    await queue.putMany(numbered(40).map(({ body }) => ({ body, key: "k" })));
    // Copies of a stored value stay compressed.
    await sql`create table large as select repeat('x', 30000000) as payload`;
    await sql`update muster.jobs set payload = (table large) where key = '"k"' and state = 'ready'`;
    await queue.delete({ force: true });
    await until(async () => (await sql`select from muster.queues where deleted`).length === 0);
  });

  await t.step("cancellations and new limits of groups spread in batches", async () => {
    const queue = "wide";
    await master.queue(queue).create({ groupConcurrency: 1, leaseMs: HOUR });
    await master.queue(queue).put("root");
    await sql.begin(async (open) => {
      const count = async (table: string): Promise<number> =>
        (await open`select from muster.${
          open(table)
        } where queue = (select id from muster.queues where name = ${queue})`).length;
      const { consumer } = await dispatch(open, "open", { queue });
      let cursor = 0;
      const take = async (max: number) => {
        const [rows, reply] = await dispatch(open, "take", { queue, consumer, cursor, max });
        cursor = reply.cursor;
        return rows;
      };
      const spawn = (delivery: number, last: number) => {
        const positions = numbered(last).map(({ body }) => body + 1);
        const jobs = positions.map((n) => ({ group: `"${delivery} ${n}"` }));
        const puts = [{ queue, first: 1, last, jobs, positions }];
        const fields = { queue, consumer, delivery, version: 1, name: '"a"', puts };
        return dispatch(open, "spawn", fields, Array(last).fill("{}").join("\n"));
      };
      const [[id]] = await take(1);
      await spawn(1, 3);
      await take(3);
      for (const delivery of [2, 3, 4]) await spawn(delivery, 500);
      while (await count("changed_groups") > 0) await take(0);

      await dispatch(open, "alter", { queue, options: { groupConcurrency: 2 } });
      assertEquals(await count("changed_groups"), 1_001);
      await take(0);
      await take(0);
      assertEquals(await count("changed_groups"), await count("groups") - 1_000);

      await dispatch(open, "cancel", { queue, id });
      await take(0);
      // Two of the three children have passed it on.
      assertEquals(await count("notices"), 1_001);
    });
    await until(async () => (await master.queue(queue).show()).totals.cancelled === 1_500);
  });

  await t.step("a step and a take read no more rows among many steps and groups", async () => {
    const costs: number[][] = [];
    for (const size of [10, 1_000]) {
      const queue = `size-${size}`;
      await master.queue(queue).create({ groupConcurrency: 1, leaseMs: HOUR });
      await master.queue(queue).putMany(
        numbered(size).map(({ body }) => ({ body, group: `${body}` })),
      );
      await sql.begin(async (open) => {
        const rowsRead = async (): Promise<number> =>
          (await open`select sum(seq_tup_read + idx_tup_fetch)::int as n from pg_stat_xact_user_tables
            where relname in ('jobs', 'entries', 'flows', 'groups', 'turns', 'group_jobs')`)[0]![
            "n"
          ];
        const costOf = async (work: () => Promise<unknown>) =>
          -await rowsRead() + (await work(), await rowsRead());
        const { consumer } = await dispatch(open, "open", { queue });
        const take = (cursor: number, max: number) =>
          dispatch(open, "take", { queue, consumer, cursor, max, workflows: true });
        const record = (version: number, last: number) => {
          const names = Array(last).fill("a");
          const writes = [{
            token: 0,
            consumer,
            delivery: 1,
            version,
            first: 1,
            last,
            names,
            roles: names,
          }];
          return dispatch(open, "record", { queue, writes }, Array(last).fill("{}").join("\n"));
        };
        // Most groups are then at their limit.
        await take(0, size - 5);
        await take(size - 5, 1);
        await record(1, size);
        costs.push([await costOf(() => take(size - 4, 1)), await costOf(() => record(2, 1))]);
      });
    }
    assert(
      costs[1]!.every((rows, at) => rows > 0 && rows <= 2 * costs[0]![at]!),
      JSON.stringify(costs),
    );
  });
});
