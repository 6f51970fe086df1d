import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { connect, type Json } from "../../../lib/mod.ts";
import { startProgram } from "../../support/cli_harness.ts";
import { tokenFor } from "../../clients/secured_node.ts";
import { until } from "../../messaging/queues/postgres/checks.ts";
import { inFolder } from "../../support/in_folder.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { SecuredNode } from "../../support/secured_node.ts";

const SECRET = "card-4111";

Deno.test("a read-only token sees no handler's error, job or worker output", async () => {
  await inFolder(async (folder) => {
    const chatty = {
      command: ["sh", "-c", "read a; echo $a $a"],
      protocol: "plain",
      subscribe: ["orders"],
    };
    await Deno.writeTextFile(`${folder}/services.json`, JSON.stringify({ programs: { chatty } }));
    await using node = await SecuredNode.start(
      `${folder}/data`,
      "--services",
      `${folder}/services.json`,
    );
    const [reader, operator, owner] = await Promise.all(
      ["read-only", "operator", "client"].map((role) => node.token(role)),
    ) as [string, string, string];
    await using client = await connect({ clusterip: [node.address], token: owner });
    const fail = (): never => {
      throw new Error(SECRET);
    };
    const hooks = { prepare: () => {}, commit: fail, abort: () => {}, recover: () => [] };
    await client.offer({ decline: fail, accept: () => 1 }, { transactional: hooks });
    let aborted = "";
    await failureOf(client.transact((tx) => {
      aborted = tx.id;
      return tx.call("decline");
    }));
    // A client's next transaction would acknowledge that outcome, which is then forgotten.
    await using other = await connect({ clusterip: [node.address], token: owner });
    const { id: stuck } = await other.transact((tx) => tx.call("accept"));
    await node.out("queue create q --to decline --attempts 1");
    await node.out(`schedule set s --queue q --every 1h "${SECRET}"`);
    const job = await node.out("schedule run s");
    await failureOf(client.queue("q").result(job));
    const watch = startProgram(["watch", "--clusterip", node.address, "--token", reader]);
    let isWatched = false;
    void watch.line(/chatty.*ended/).then(() => isWatched = true);
    await until(async () => {
      await node.out(`publish orders "${SECRET}"`);
      return isWatched &&
        /HANDLER_FAILED/.test((await node.http("GET /api/v1/events", reader)).text);
    });

    await node.out("queue create flows");
    await using _worker = client.queue("flows").work(async (job) => {
      await job.step("value", () => SECRET);
      await job.step("error", fail, { attempts: 1 }).catch(() => job.log(SECRET));
      await job.waitFor("go");
    });
    const { id: flowId } = await client.queue("flows").put(SECRET, { id: SECRET });
    const flow = `queues/flows/jobs/${flowId}`;
    await node.out("role producer enqueue:flows");
    const producer = await node.token("producer");
    const signal =
      `POST /api/v1/queues/flows/jobs/${SECRET}/signal {"name":"go","value":"${SECRET}"}`;
    assertEquals((await node.http(signal, reader)).status, 403);
    assertEquals((await node.http(signal, producer)).status, 200);
    await client.queue("flows").result(flowId);
    assertStringIncludes(await node.out(`queue job flows ${flowId}`, owner), SECRET);
    const [, own] = await client.queue("q").putMany(
      [`"${SECRET}`, "other"].map((id) => ({ id, body: 1, delayMs: 3_600_000 })),
    );
    const ids = JSON.stringify({ ids: [`"${SECRET}`, own!.id] });
    assertEquals((await node.http(`POST /api/v1/queues/q/purge ${ids}`, operator)).status, 200);
    assertStringIncludes((await node.http("GET /api/v1/events", reader)).text, own!.id);
    const flowPaths = ["", "/steps", "/timeline", "/report", "/result"].map((end) => flow + end);
    for (const token of [producer, operator]) {
      for (const path of flowPaths) {
        assert(!(await node.http(`GET /api/v1/${path}`, token)).text.includes(SECRET), path);
      }
    }
    for (const request of [`POST /api/v1/${flow}/rerun {}`, `DELETE /api/v1/${flow}?kill`]) {
      assertEquals((await node.http(request, producer)).status, 403, request);
    }

    const revealing = [`tx show ${aborted}`, "schedule show s", "logs chatty"];
    for (const typed of revealing) assertStringIncludes(await node.out(typed, operator), SECRET);
    assertStringIncludes(await node.out(`tx show ${aborted}`, owner), SECRET);
    assertStringIncludes(await node.out(`tx show ${aborted} --json`, reader), '"aborted"');
    // A branch's status quotes the last error of its commit hook.
    assertStringIncludes(await node.out(`tx show ${stuck}`, reader), "unfinished; the details");
    const commands = [
      ...revealing,
      ...["tx list", "queue list", "queue show q", `queue job q ${job}`, "queue peek q --dead"],
      ...["schedule list", "ps", "status", "services", "services decline", "stats", "health"],
    ];
    const paths = ["events", "programs", "errors/decline", `queues/q/jobs/${job}/result`];
    const leaks: string[] = [];
    for (const typed of commands) {
      const { code, out, err } = await node.run(`${typed} --json`, reader);
      assert(code !== 2, err);
      if ((out + err).includes(SECRET)) leaks.push(typed);
    }
    for (const path of [...[...paths, ...flowPaths].map((each) => `/api/v1/${each}`), "/metrics"]) {
      if ((await node.http(`GET ${path}`, reader)).text.includes(SECRET)) leaks.push(path);
    }
    watch.signal();
    if ((await watch.done).out.includes(SECRET)) leaks.push("watch");
    assertEquals(leaks, []);
  });
});

Deno.test("a transaction tells a token without see no queue names", async () => {
  await inFolder(async (folder) => {
    await using node = await SecuredNode.start(folder);
    await node.out("queue create payroll");
    await node.out("role blind transact enqueue:* call:* offer:*");
    await using client = await connect({
      clusterip: [node.address],
      token: await node.token("blind"),
    });
    const hooks = { prepare: () => {}, commit: () => {}, abort: () => {}, recover: () => [] };
    await client.offer({ work: () => 1 }, { transactional: hooks });
    const ask = (body: Json) => client.call<{ id: string; tx: string }>("muster.tx", body);
    const { id, tx } = await ask({ op: "begin" });
    const told = [
      JSON.stringify(
        await ask({ op: "commit", id, effects: { jobs: [{ queue: "pay", body: 1 }] } }),
      ),
      JSON.stringify(await ask({ op: "abort", id })),
      (await failureOf(client.call("work", null, { tx }))).message,
    ];
    for (const text of told) assert(/no queue/.test(text) && !text.includes("payroll"), text);
  });
});

Deno.test("a full queue is not named to a publisher without see", async () => {
  await inFolder(async (folder) => {
    await using node = await SecuredNode.start(folder);
    await node.out("queue create payroll --topics pay --max-jobs 1");
    await node.out("role blind publish:pay");
    await node.out("publish pay 1 --wait");
    assertStringIncludes((await node.run("publish pay 2 --wait")).err, "payroll");
    const { err } = await node.run("publish pay 2 --wait", await node.token("blind"));
    assert(/is full/.test(err) && !err.includes("payroll"), err);
  });
});

Deno.test("a client learns no more by addressing another member", async () => {
  await using cluster = new LocalCluster();
  const master = await cluster.found({
    secure: true,
    profile: "local",
    onTokens: () => {},
    volatileTransactions: true,
  });
  const security = (body: Json) => master.call<{ token: string }>("muster.security", body);
  const { token } = await security({ op: "token-create", kind: "join" });
  const member = await cluster.join(master, { token });
  await using owner = await connect({ clusterip: master.address, token: await tokenFor(master) });
  const { id } = await owner.call<{ id: string }>("muster.tx", { op: "begin" });
  await owner.call("muster.tx", { op: "abort", id, reason: SECRET });
  await using other = await connect({ clusterip: master.address, token: await tokenFor(master) });
  for (const node of [master.id, member.id]) {
    const sees = async (client: typeof owner) =>
      JSON.stringify(await client.call("muster.tx", { op: "show", id }, { node })).includes(SECRET);
    assertEquals([await sees(owner), await sees(other)], [true, false]);
  }
});
