import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import postgres from "postgres";
import { FailoverClient, remoteQueues } from "../../../lib/client/mod.ts";
import { parseAddress } from "../../../lib/core/mod.ts";
import { systemPorts } from "../../../lib/io/mod.ts";
import type { Json } from "../../../lib/mod.ts";
import { type Job, QueueClient } from "../../../lib/queues/client/mod.ts";
import { DatabaseServer, needing } from "../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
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

  await t.step("a waiting workflow is migrated, once its children have ended", async () => {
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
      await job.step("once", () => ++runs);
      job.log("begun");
      if (job.body === "parent") {
        await job.children("a", [{ queue: "moved", body: 1, delayMs: HOUR }]);
      }
      return [await job.waitFor("late", { timeoutMs: HOUR }), await job.waitFor("early")];
    };
    await queue().create({ historyMs: HOUR, groupConcurrency: 1 });
    await queue().putMany(["parent", "order"].map((id) => ({ body: id, id, group: "a" })));
    await queue().signal("order", "early", "\u0000");
    {
      await using _worker = queue().work(handler);
      await until(async () => (await queue().show()).counts.waiting === 2);
    }
    await restart({ queues: server.url });
    assertStringIncludes((await failureOf(migrate())).message, "unfinished children");
    await restart({});
    await queue().cancel("parent", { kill: true });
    await until(async () => (await queue().show()).counts.delayed === 0);
    const describe = () =>
      Promise.all([queue().job("order"), queue().steps("order"), queue().timeline("order")]);
    const before = await describe();
    await restart({ queues: server.url });
    await migrate();
    assertEquals(await describe(), before);
    await queue().resume();
    await queue().signal("order", "late", 1);
    await using _worker = queue().work(handler);
    assertEquals([await queue().result("order"), runs], [[{ value: 1 }, { value: "\u0000" }], 2]);
    await checkCounters(server);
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
