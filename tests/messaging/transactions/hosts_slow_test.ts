import { assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { connect, type Json } from "../../../lib/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { until } from "../../support/polling.ts";
import { OtelCollector } from "../../monitoring/tracing/otel_collector.ts";
import { hooks } from "./support.ts";

/** A worker without a library, which votes yes whatever has happened. */
const RAW_WORKER = `
const send = (message) => console.log(JSON.stringify(message));
require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const { type, id, service, body, code = null } = JSON.parse(line);
  if (type === "hello") send({ type: "ready", capabilities: process.argv.slice(1) });
  else if (type === "reply" || type === "error") send({ type: "reply", id, body: code });
  else if (service === "muster.branch") send({ type: "reply", id, body: [] });
  else if (body) send({ type: "call", id, parent: id, ...body });
  else if (type === "call") send({ type: "reply", id, body: process.pid });
});`;

Deno.test("workers and offering clients", async (t) => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  const program = await node.serve("raw", { command: ["node", "-e", RAW_WORKER, "transactions"] });
  await using client = await connect(node.address);

  await t.step("one that has not opted in never sees the call", async () => {
    await node.serve("old", { command: ["node", "-e", RAW_WORKER] });
    await using _offer = await client.offer({ plain: () => {} });
    await node.transact(async (tx) => {
      for (const service of ["old", "plain"]) {
        assertEquals((await failureOf(tx.call(service))).code, "NOT_SUPPORTED");
      }
    });
  });

  await t.step("the node votes no for a worker that ignores a failed nested call", async () => {
    node.handle("unsendable", () => NaN, { transactional: true });
    const error = await failureOf(node.transact((tx) => tx.call("raw", { service: "unsendable" })));
    assertEquals(error.details?.["reason"], "VOTED_NO");
    await node.transact((tx) => tx.call("raw", { service: "unsendable", tx: null }));
  });

  await t.step("a draining worker serves its open transaction", async () => {
    const pids = [];
    for (const order of ["reload", "stop"] as const) {
      let done: Promise<void> | undefined;
      const { value } = await client.transact(async (tx) => {
        const pid = await tx.call("raw");
        done = program[order]();
        await eventually(
          "it drains",
          () => program.status().workers.some(({ state }) => state === "draining"),
        );
        assertEquals(await tx.call("raw"), pid);
        return pid;
      });
      await done;
      pids.push(value);
    }
    assertNotEquals(pids[0], pids[1]);
  });

  await t.step("an offer's services share one slot, and its successor recovers", async () => {
    const durable = new Set<string>();
    const handlers = { x: () => {}, y: () => {} };
    const first = await client.offer(handlers, {
      concurrency: 1,
      transactional: hooks({
        prepare: (branch) => durable.add(branch),
        commit: () => JSON.parse(""),
      }),
    });
    const { id } = await client.transact((tx) => Promise.all([tx.call("x"), tx.call("y")]));
    await first.withdraw();
    assertEquals(durable.size, 1);
    await using _second = await client.offer(handlers, {
      transactional: hooks({ recover: () => durable, commit: (branch) => durable.delete(branch) }),
    });
    await until(async () =>
      (await node.call<{ finished: boolean }>("muster.tx", { op: "commit", id })).finished
    );
    assertEquals(durable.size, 0);
  });
});

Deno.test("a call whose reply was lost is not repeated, even if it is idempotent", async () => {
  await using cluster = new LocalCluster();
  const server = await cluster.found({ volatileTransactions: true });
  let runs = 0;
  server.handle("work", () => ++runs === 1 && cluster.breakLinks(caller), { transactional: true });
  const caller = await cluster.joinKillable(server);
  const error = await failureOf(
    caller.transact((tx) => tx.call("work", null, { idempotent: true })),
  );
  assertEquals([error.code, runs], ["UNREACHABLE", 1]);
});

Deno.test("transactions need data directories, and a queue says so too", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  assertMatch(
    (await failureOf(node.transact(() => {}))).message,
    /--data .* --volatile-transactions/,
  );
  node.handle("work", (_, context) => context.enlist("db"), { transactional: true });
  assertMatch((await failureOf(node.call("work"))).message, /needs a transaction/);
  assertEquals(
    (await failureOf(node.queue("q").create({ transactional: true }))).code,
    "BAD_REQUEST",
  );
  await node.queue("q").create({ to: "work", transactional: true, attempts: 1 });
  const { id } = await node.queue("q").put(1);
  assertMatch((await failureOf(node.queue("q").result(id))).message, /--data/);
});

Deno.test("in a secured cluster, transactions have owners and need rights", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ secure: true, volatileTransactions: true });
  const security = (body: Json) =>
    node.call<{ token: string }>("muster.security", body, { node: node.id });
  const member = await cluster.join(
    node,
    await security({ op: "token-create", kind: "join" }).then(({ token }) => ({ token })),
  );
  member.handle("pay", (_, { principal }) => principal, { transactional: true });
  await security({ op: "role-put", name: "payer", rules: ["transact", "call:pay", "write:own/*"] });
  const login = async (role: string, { address } = node) => {
    const { token } = await security({
      op: "token-create",
      kind: role === "operator" ? "admin" : "client",
      roles: [role],
    });
    return await connect({ clusterip: [address], token });
  };
  await using owner = await login("payer", member);
  await using other = await login("client");
  await using operator = await login("operator");
  const forbidden = async (request: Promise<unknown>) =>
    assertEquals((await failureOf(request)).code, "FORBIDDEN");

  await forbidden(operator.transact(() => {}));
  await owner.transact(async (tx) => {
    assertMatch(await tx.call("pay"), /^client:/);
    for (const op of ["commit", "abort", "forget"]) {
      await forbidden(other.call("muster.tx", { op, id: tx.id }));
    }
    await forbidden(other.call("pay", null, { tx: `${tx.id}.${"0".repeat(16)}` }));
    tx.put("own/1", 1);
  });
  assertEquals(
    (await failureOf(owner.transact((tx) => tx.put("foreign", 1)))).details?.["reason"],
    "FORBIDDEN",
  );
  const overruled = owner.transact(({ id }) => operator.call("muster.tx", { op: "abort", id }));
  assertMatch((await failureOf(overruled)).message, /was aborted/);
  for (const each of [owner, other]) {
    assertEquals((await each.transact(() => {}, { idempotencyId: "same" })).duplicate, false);
  }
});

Deno.test("a transaction is one trace", async () => {
  await using collector = new OtelCollector();
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true, trace: `${collector.url},1` });
  node.handle("work", () => {}, { transactional: true });
  await node.transact((tx) => tx.call("work"));
  await node.leave();
  assertEquals(collector.spans.map(({ name }) => name).sort(), [
    "call work",
    "serve work",
    "tx begin",
    "tx commit",
    "tx transact",
  ]);
  assertEquals(new Set(collector.spans.map(({ traceId }) => traceId)).size, 1);
});
