import { assert, assertEquals, assertMatch } from "@std/assert";
import postgres from "postgres";
import { connect, type Json } from "../../../../lib/mod.ts";
import { QUEUE_SERVICE, type QueueReply } from "../../../../lib/messaging/queues/protocol/mod.ts";
import { DatabaseServer, needing } from "../../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../../support/local_cluster.ts";
import { checkCounters, until } from "./checks.ts";
import { LossyLink } from "./lossy_link.ts";

const PATIENT = { timeoutMs: 30_000 };
const includes = (bytes: Uint8Array, text: string) =>
  new TextDecoder().decode(bytes).includes(text);

Deno.test(
  needing(["postgres"], "queues go on when only the master loses PostgreSQL"),
  async (t) => {
    await using server = await DatabaseServer.start("postgres");
    const { link, url } = await LossyLink.to(server.url);
    await using _link = link;
    await using cluster = new LocalCluster();
    const tokens = Promise.withResolvers<{ admin: string }>();
    const master = await cluster.found({ queues: url, secure: true, onTokens: tokens.resolve });
    const security = (body: Json) => master.call<{ token: string }>("muster.security", body);
    const { token } = await security({ op: "token-create", kind: "join" });
    const member = await cluster.join(master, { queues: server.url, token });
    const ask = <Reply>(request: object) =>
      member.call<Reply>(QUEUE_SERVICE, request as Json, { ...PATIENT, node: member.id });

    const [ticks, held, late] = [master.queue("ticks"), master.queue("held"), master.queue("late")];
    await Promise.all([ticks.create(), late.create(), held.create({ leaseMs: 2_000 })]);
    await master.schedule("tick").set({
      queue: "ticks",
      everyMs: 200,
      missed: "all",
      overlap: "allow",
    });
    const fired: number[] = [];
    await using _worker = ticks.work(({ schedule }) => void fired.push(schedule!.at));
    await until(() => fired.length > 0);

    link.cutBefore = (bytes) => includes(bytes, '"op":"pause"');
    const pause = { op: "pause", queue: "late" };
    await failureOf(master.call(QUEUE_SERVICE, pause, { node: master.id, timeoutMs: 3_000 }));
    await until(() => link.isCut);

    await t.step("leases expire", async () => {
      await member.queue("held").put(1);
      const { consumer } = await ask<QueueReply<"open">>({ op: "open", queue: "held" });
      await ask({ op: "take", queue: "held", consumer, cursor: 0, max: 1 });
      await until(async () => (await member.queue("held").show()).totals.losses === 1);
    });

    await t.step("its schedules, consumers and clients work", async () => {
      const count = fired.length;
      await until(() => fired.length > count + 5);
      await using client = await connect({
        clusterip: [master.address],
        token: (await tokens.promise).admin,
      });
      const { id } = await late.put("é\n\u0000", PATIENT);
      assertEquals((await client.queue("late").job(id)).body, "é\n\u0000");
      assertEquals((await failureOf(master.queue("absent").put(1))).code, "QUEUE_NOT_FOUND");
    });

    await t.step("a workflow runs through the relay, with its callers' rights", async () => {
      await Promise.all([master.queue("orders").create(), master.queue("parts").create()]);
      const connectAs = async (name: string, ...rules: string[]) => {
        await security({ op: "role-put", name, rules });
        const { token } = await security({ op: "token-create", kind: "client", roles: [name] });
        return await connect({ clusterip: [master.address], token });
      };
      await using shop = await connectAs("shop", "enqueue:orders");
      await using packer = await connectAs("packer", "consume:orders", "enqueue:parts");
      await using _parts = member.queue("parts").work(({ body }) => body);
      await using _orders = packer.queue("orders").work(async (job) => {
        const [part] = await job.children("pack", [{ queue: "parts", body: "é\n\u0000" }]);
        const packed = await job.step("label", () => part!.result ?? null);
        return [packed, (await job.waitFor("go"))!.value];
      });
      await shop.queue("orders").put(null, { id: "o" });
      await shop.queue("orders").signal("o", "go", 1);
      assertEquals(await shop.queue("orders").result("o"), ["é\n\u0000", 1]);
      assertMatch(JSON.stringify(await packer.queue("orders").steps("o")), /"principal":"client:/);
      for (
        const refused of [packer.queue("orders").signal("o", "go"), shop.queue("orders").steps("o")]
          .map(failureOf)
      ) {
        assertEquals((await refused).code, "FORBIDDEN");
      }
    });

    await t.step("a member that does not vote cannot have operator commands relayed", async () => {
      for (const op of ["delete", "retry"]) {
        // A retry with a target would move dead jobs.
        const fields = { queue: "late", ...op === "retry" && { state: "dead", to: "held" } };
        const body = { op, fields, lines: [] };
        const error = await failureOf(member.call("muster.queue-relay", body, { node: master.id }));
        assertEquals(error.code, "FORBIDDEN");
      }
    });

    await t.step("requests that arrive when the link heals change nothing", async () => {
      const [{ now }] = await server.query("select now()::text") as [{ now: string }];
      link.heal();
      await until(async () =>
        (await server.query(`select from pg_stat_activity where application_name = 'muster'
        and backend_start > '${now}' and query like '%muster.run%'`)).length > 0
      );
      const count = fired.length;
      await until(() => fired.length > count + 2);
      assertEquals((await late.show()).paused, false);
      const times = fired.toSorted();
      assertEquals(times, times.map((_, index) => times[0]! + 200 * index));
      await checkCounters(server);
    });
  },
);

Deno.test(needing(["postgres"], "connections that fall silent block nothing"), async (t) => {
  await using server = await DatabaseServer.start("postgres");
  await using sql = postgres(server.url, { max: 1 });
  const { link, url } = await LossyLink.to(server.url);
  await using _link = link;
  await using cluster = new LocalCluster();
  const node = await cluster.found({ queues: url });

  await t.step("a reply that fills the socket holds no locks", async () => {
    const queue = node.queue("large");
    await queue.create({ concurrency: 5 });
    await queue.put("small");
    // On loopback, the kernel would buffer a reply of the usual size.
    await sql`update muster.jobs set payload = '{"body":"' || repeat('x', 30000000) || '"}'`;
    const ask = <Reply>(request: object) =>
      node.call<Reply>(QUEUE_SERVICE, { queue: "large", ...request } as Json, { timeoutMs: 3_000 });
    const { consumer } = await ask<QueueReply<"open">>({ op: "open" });
    link.cutBefore = (bytes) => includes(bytes, "xxxxxxxx");
    const taking = ask({ op: "take", consumer, cursor: 0, max: 1 }).catch(() => {});
    const writing = "select pid from pg_stat_activity where wait_event = 'ClientWrite'";
    await until(async () => (await sql.unsafe(writing)).length > 0);
    const locks = await sql.unsafe(
      `select locktype from pg_locks where pid in (${writing}) and locktype <> 'virtualxid'`,
    );
    await sql.unsafe(`select pg_terminate_backend(pid) from (${writing}) blocked`);
    await sql`update muster.jobs set payload = '{"body":1}'`;
    link.heal();
    await taking;
    assertEquals([...locks], []);
  });

  await t.step("one silent connection is replaced", async () => {
    let count = 0;
    link.drops = (bytes) => includes(bytes, '{"body":"lost"}') && ++count === 1;
    await node.queue("large").put("lost", PATIENT);
    assert(count > 1);
  });

  await t.step("each request of a workflow may lose its reply", async () => {
    const queue = node.queue("repeated");
    await queue.create();
    const lost = new Set<string>();
    link.breaksAfter = (bytes) => {
      const kind = /"op":"(record|spawn|signal|rerun)"|"action":"park"/.exec(
        new TextDecoder().decode(bytes),
      )?.[0];
      return kind !== undefined && lost.size < lost.add(kind).size;
    };
    let runs = 0;
    await using _worker = queue.work(async (job) => {
      if (job.body === "child") return null;
      await job.children("a", [{ queue: "repeated", body: "child" }]);
      await job.waitFor("go");
      await job.step("once", () => ++runs);
      return await job.waitFor("go", { timeoutMs: 1 });
    }, { concurrency: 2 });
    const { id } = await queue.put("parent");
    await queue.signal(id, "go", 1, PATIENT);
    assertEquals(await queue.result(id), null);
    await queue.rerun(id, { from: "once" });
    assertEquals(await queue.result(id), null);
    assertEquals((await queue.steps(id)).map(({ type }) => type), [
      "children",
      "child",
      "wait",
      "signal",
      "step",
      "wait",
      "elapsed",
    ]);
    assertEquals([lost.size, runs, (await queue.show()).totals.put], [5, 2, 2]);
  });

  await t.step("the server probes each connection", async () => {
    await sql`create table settings (timeout int, idle int)`;
    await sql`create function record() returns trigger language plpgsql as $$ begin
      insert into public.settings values (current_setting('tcp_user_timeout')::int, current_setting('tcp_keepalives_idle')::int);
      return null; end $$`;
    await sql`create trigger record after insert on muster.queues execute function record()`;
    await node.queue("any").create();
    const [{ timeout, idle }] = await sql`select * from settings` as [Record<string, number>];
    assert(timeout! > 0 && timeout! <= 15_000 && idle! <= 10, `${timeout} ms, ${idle} s`);
  });
});
