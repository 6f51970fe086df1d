import { assertEquals, assertMatch } from "@std/assert";
import { connect, type Json } from "../../../lib/mod.ts";
import { run as runCommand } from "../../support/cli_harness.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { ProcessCluster } from "../../support/process_cluster.ts";
import { HAS_RELEASES, mainOf, type Release } from "../../support/release.ts";
import { until } from "./postgres/checks.ts";

Deno.test({
  name: "queues and their role actions are NOT_READY while a released voter is in the cluster",
  ignore: !HAS_RELEASES,
  async fn() {
    await using released = new ProcessCluster(await mainOf("be12f763"));
    await using cluster = new LocalCluster();
    const founded = Promise.withResolvers<{ admin: string; voter: string }>();
    const node = await cluster.found({ name: "new", secure: true, onTokens: founded.resolve });
    const { admin, voter } = await founded.promise;
    const security = (body: Json) =>
      node.call<{ token: string }>("muster.security", body, { node: node.id });
    await cluster.join(node, {
      token: (await security({ op: "token-create", kind: "voter" })).token,
    });
    const old = await released.start("old", node, "--token", voter);
    await old.voters(3);
    await using viaOld = await connect({ clusterip: [old.address], token: admin });
    const queues = (body: Json) => node.call("muster.queue", body, { node: node.id });
    const putRole = () => security({ op: "role-put", name: "producer", rules: ["enqueue:mail"] });
    const assertNotReady = async (...requests: Promise<unknown>[]) => {
      for (const { code, message } of await Promise.all(requests.map(failureOf))) {
        // On a busy machine the last attempt can time out. It then has the refusal's message.
        if (code === "TIMEOUT") assertMatch(message, /older version/);
        else assertEquals(code, "NOT_READY", message);
        assertMatch(message, /\bold\b/);
      }
    };

    await assertNotReady(
      queues({ op: "create", queue: "mail" }),
      queues({ op: "put", queue: "mail", jobs: [{ body: 1 }] }),
      viaOld.queue("mail").create(),
      putRole(),
    );
    // The old voter has applied every entry: it can lead, and has the same roles.
    await security({ op: "role-put", name: "reader", rules: ["read:*"] });
    const roles = async () =>
      Object.keys((await security({ op: "role-list" }) as unknown as { roles: object }).roles);
    const before = await roles();
    const master = await node.transfer("old");
    await eventually("the old voter leads", () => node.master === master, [node]);
    assertEquals(await roles(), before);
    await assertNotReady(queues({ op: "create", queue: "mail" }));

    await released.leave(old);
    await node.queue("mail").create();
    await putRole();
  },
});

Deno.test({
  name: "workflows are NOT_READY beside a voter of 0.2.0, whose library never gets one",
  ignore: !HAS_RELEASES,
  async fn() {
    const main = await mainOf("a27030e0");
    const library: { connect: typeof connect } = await import(
      main.replace("main.ts", "lib/mod.ts")
    );
    await using released = new ProcessCluster(main);
    await using cluster = new LocalCluster();
    const [node] = await cluster.start("a", "b");
    const old = await released.start("old", node!);
    await old.voters(3);
    const queue = node!.queue<string>("q");
    await queue.create({ attempts: 1 });
    const ran: string[] = [];
    const work = () =>
      queue.work(async (job) => {
        const charge = await job.step("charge", () => ran.push(job.body));
        if (job.body === "plain") return charge;
        return [charge, await job.waitFor("go")];
      }, { onError: () => {}, onFailure: () => {} });
    const run = async (body: string) =>
      await queue.result((await queue.put(body, { id: body + ran.length })).id);
    {
      await using _ = work();
      const refusal = await failureOf(queue.put("a", { group: "a", timeoutMs: 300 }));
      assertEquals([refusal.code, refusal.details?.["missing"]], ["NOT_READY", ["old"]]);
      assertMatch((await failureOf(run("waits"))).message, /"workflows", and old has not/);
      assertEquals(await run("plain"), 2);
      const options = { to: "s", transactional: true, onePhase: "db" };
      const alter = node!.call("muster.queue", { op: "alter", queue: "q", options }, {
        node: node!.id,
      });
      assertMatch((await failureOf(alter)).message, /"onephase", and old has not/);
      // The old voter has applied every entry, and the worker carries on when it leads.
      const master = await node!.transfer("old");
      await eventually("the old voter leads", () => node!.master === master, [node!]);
      assertEquals(await run("plain"), 3);
      assertMatch((await failureOf(run("waits"))).message, /need Muster 0.3.0/);
      const { id } = await queue.put("plain", { delayMs: 3_600_000 });
      for (const { address } of [old, node!]) {
        const { out, err } = await runCommand(["queue", "job", "q", id, "--clusterip", address]);
        assertMatch(out, /state +delayed/, err);
      }
    }
    await released.leave(old);

    await using client = await library.connect({ clusterip: [node!.address] });
    const handed: Json[] = [];
    const workAsReleased = () =>
      client.queue("q").work(async (job) => {
        handed.push(job.body);
        await job.step("charge", () => "by 0.2.0");
        if (job.body !== "plain") await job.dead();
      });
    {
      await using _ = workAsReleased();
      await queue.put("resumed", { id: "resumed" });
      await failureOf(queue.result("resumed"));
    }
    {
      await using _ = work();
      await queue.retry({ ids: ["resumed"] });
      await until(async () => (await queue.job("resumed")).state === "waiting");
    }
    await queue.signal("resumed", "go", 1);
    {
      await using _ = workAsReleased();
      await run("plain");
      assertEquals([handed, (await queue.timeline("resumed")).obstacle], [["resumed", "plain"], {
        reason: "old-consumers",
      }]);
    }
    await using _ = work();
    assertEquals(await client.queue("q").result((await queue.job("resumed")).id), ["by 0.2.0", {
      value: 1,
    }]);
  },
});

Deno.test({
  name:
    "beside a voter of 0.3.0, a job that waits for a retry is cancelled as that version does it",
  ignore: !HAS_RELEASES,
  async fn() {
    await using released = new ProcessCluster(await mainOf("0c841ad3" as Release));
    await using cluster = new LocalCluster();
    const [node] = await cluster.start("a", "b");
    const old = await released.start("old", node!);
    await old.voters(3);
    const queue = node!.queue("q");
    await queue.create();
    const cancelRetrying = async (id: string) => {
      {
        const options = { attempts: 2, backoffMs: 3_600_000 };
        await using _ = queue.work((job) => job.step("a", () => Promise.reject(id), options));
        await queue.put(null, { id });
        await until(async () => (await queue.job(id)).state === "waiting");
      }
      return await queue.cancel(id);
    };
    assertEquals(await cancelRetrying("before"), "cancelled");
    const master = await node!.transfer("old");
    await eventually("the old voter leads", () => node!.master === master, [node!]);
    assertEquals((await queue.job("before")).state, "cancelled");
    await queue.put(null, { delayMs: 3_600_000 });
    const { out, err } = await runCommand(["queue", "purge", "q", "--clusterip", node!.address]);
    assertMatch(out, /purged 1 job/, err);
    await released.leave(old);
    assertEquals(await cancelRetrying("after"), "ready");
  },
});
