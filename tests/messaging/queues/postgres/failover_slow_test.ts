import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import postgres from "postgres";
import { connect } from "../../../../lib/mod.ts";
import { QUEUE_SERVICE, type QueueReply } from "../../../../lib/messaging/queues/protocol/mod.ts";
import { DATABASE_PASSWORD, DatabaseServer, needing } from "../../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../../support/local_cluster.ts";
import { checkCounters, until } from "./checks.ts";

const PATIENT = { timeoutMs: 30_000 };

Deno.test(needing(["postgres"], "no job is lost or doubled when PostgreSQL fails"), async (t) => {
  await using primary = await DatabaseServer.start("postgres");
  // Waiting commits end only with the standby's next report. The standby copies this setting.
  await primary.query("alter system set wal_receiver_status_interval = 1", primary.adminUrl);
  await using standby = await primary.startStandby();
  const administer = (text: string) => primary.query(text, primary.adminUrl);
  const waitFor = async (name: string) => {
    await administer(`alter system set synchronous_standby_names = '${name}'`);
    await administer("select pg_reload_conf()");
  };
  await waitFor("*");
  await using cluster = new LocalCluster();
  const queues = primary.url.replace("@", `@127.0.0.1:${standby.port},`);
  const master = await cluster.found({ queues });
  await using client = await connect(master.address);
  const queue = client.queue<number>("load");
  await queue.create({ backoffMs: 0 });

  const acknowledged = new Map<string, number>();
  const ran = new Map<string, number>();
  await using _worker = queue.work(({ id, body }) => void ran.set(id, body), { concurrency: 8 });
  let [sent, limit] = [0, 0];
  /** Injects a fault while puts and jobs are in flight. */
  const underLoad = async (fault: () => Promise<void>) => {
    limit = Infinity;
    const producers = [client, master, client, master].map(async (through) => {
      while (sent < limit) {
        const body = sent++;
        acknowledged.set((await through.queue("load").put(body, PATIENT)).id, body);
      }
    });
    const busy = ran.size + 20;
    await Promise.all([
      ...producers,
      until(() => ran.size > busy).then(fault).finally(() => limit = sent + 20),
    ]);
    await until(async () => (await queue.show()).counts.done >= sent);
    assertEquals(ran, acknowledged);
    const { totals } = await queue.show();
    assertEquals([totals.put, totals.failures], [sent, 0]);
  };

  await t.step("a put whose answer was lost is acknowledged once a standby has it", async () => {
    const lost = master.queue("lost");
    await lost.create();
    await underLoad(async () => {
      const waiting = "from pg_stat_activity where wait_event = 'SyncRep'";
      await waitFor("absent");
      await until(async () => (await administer(`select ${waiting}`)).length > 0);
      let isAcknowledged = false;
      const put = lost.put(1, PATIENT).then(() => isAcknowledged = true);
      // Each new transaction id on the queue's row is one more attempt that has committed.
      const attempts = new Set();
      await until(async () => {
        await administer(`select pg_terminate_backend(pid) ${waiting}`);
        const [row] = await primary.query("select xmax from muster.queues where name = 'lost'");
        return attempts.add(row!["xmax"]).size > 3 || isAcknowledged;
      });
      assert(!isAcknowledged);
      await waitFor("*");
      await put;
    });
    assertEquals((await lost.show()).totals.put, 1);
  });

  await t.step("statement_timeout does not acknowledge what no standby has", async () => {
    await using sql = postgres(primary.url, { max: 1, onnotice: () => {} });
    await master.queue("idle").create();
    await waitFor("absent");
    const ignored = "select from pg_stat_replication where sync_state = 'async'";
    await until(async () => (await administer(ignored)).length > 0);
    await sql`set statement_timeout = 300`;
    const outcome = await sql`call muster.run('pause', '{"queue":"idle"}', '', null, null)`
      .then(() => "acknowledged", ({ code }) => code);
    await waitFor("*");
    await master.queue("idle").delete();
    assertEquals(outcome, "57014");
  });

  await t.step("a repeated complete waits for the standby too", async () => {
    const ask = <Reply>(request: object) =>
      master.call<Reply>(QUEUE_SERVICE, { queue: "lost", ...request }, PATIENT);
    const { consumer } = await ask<QueueReply<"open">>({ op: "open" });
    const { jobs } = await ask<QueueReply<"take">>({ op: "take", consumer, cursor: 0, max: 1 });
    const complete = { op: "complete", token: jobs[0]!.token, then: {} };
    await ask(complete);
    assertEquals((await failureOf(ask(complete))).details?.["settled"], true);
    // Only a transaction that writes and commits waits. Its write is the lock on the consumer.
    const [row] = await primary.query(
      `select pg_xact_status(xmax::text::xid8) as status from muster.consumers where name = '${consumer}'`,
    );
    assertEquals(row!["status"], "committed");
  });

  await t.step(
    "while it is down, calls, keys and joins work, and errors name it",
    () =>
      underLoad(async () => {
        await primary.kill();
        const late = await cluster.join(master, { queues, voter: false });
        await client.kv.put("k", 1);
        assertEquals(await client.call("echo", 2), 2);
        await Promise.all([client, late].map(async (through) => {
          const error = await failureOf(through.queues({ timeoutMs: 2_000 }));
          assertStringIncludes(error.message, `127.0.0.1:${primary.port}`);
          assert(error.retryable && !Deno.inspect(error).includes(DATABASE_PASSWORD));
        }));
        await primary.restart();
        assertEquals((await late.queues(PATIENT)).length, 2);
      }),
  );

  await t.step("a promoted standby takes over, also from workflows at each stage", async () => {
    const flows = client.queue<number>("flows");
    await flows.create({ leaseMs: 60_000 });
    const charged: number[] = [];
    const killed = Promise.withResolvers<void>();
    await using _flows = flows.work(async (job) => {
      if (job.body < 0) return await killed.promise.then(() => job.body);
      await job.waitFor("begin");
      await job.step("charge", () => {
        charged.push(job.body);
        return job.body === 0 ? killed.promise : undefined;
      });
      const children = job.body === 1 ? [{ queue: "flows", body: -1 }] : [];
      return [(await job.children("parts", children)).length, (await job.waitFor("end"))!.value];
    }, { concurrency: 4, onError: () => {} });
    // One is in a step, one waits for its child, and one for a signal.
    const ids = (await flows.putMany([0, 1, 2].map((body) => ({ body })))).map(({ id }) => id);
    for (const id of ids) await flows.signal(id, "begin");
    await until(async () => charged.length === 3 && (await flows.show()).counts.waiting === 2);
    await underLoad(async () => {
      await primary.kill();
      killed.resolve();
      await Promise.all([
        ...ids.map((id) => flows.signal(id, "end", 7, PATIENT)),
        standby.query("select pg_promote()", standby.adminUrl),
      ]);
    });
    assertEquals(await Promise.all(ids.map((id) => flows.result(id))), [[0, 7], [1, 7], [0, 7]]);
    assertEquals([charged.sort(), (await flows.show()).totals.put], [[0, 1, 2], 4]);
  });
  await checkCounters(standby);
});
