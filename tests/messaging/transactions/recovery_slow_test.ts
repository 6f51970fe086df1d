import { assert, assertEquals, assertMatch } from "@std/assert";
import { parseTypedAddress } from "../../../lib/base/core/mod.ts";
import { engineOnEtcd } from "../../../lib/messaging/etcd/mod.ts";
import { openDataFolder } from "../../../lib/base/io/disk/mod.ts";
import { HttpEtcdClient } from "../../../lib/base/io/etcd/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import type { DistributedTransaction, Node } from "../../../lib/mod.ts";
import { startNode } from "../../../lib/node/mod.ts";
import { OUTCOME_MS, type TxDetails } from "../../../lib/messaging/transactions/protocol/mod.ts";
import { run } from "../../support/cli_harness.ts";
import { AgreementWatch } from "../../sim/agreement_watch.ts";
import { ETCD_VERSION, EtcdServer } from "../../support/etcd_server.ts";
import { inFolder } from "../../support/in_folder.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { held } from "../../support/held_restore.ts";
import { until } from "../../support/polling.ts";
import { MemoryDatabase, withDatabases } from "./memory_database.ts";
import { serveDatabase, SimulatedBank, transfer } from "./simulated_bank.ts";
import { hooks } from "./support.ts";

const HAS_ETCD = ETCD_VERSION !== undefined &&
  new Deno.Command("sh", { args: ["-c", "command -v etcdctl"] }).outputSync().success;

/** A node with its state in a data directory or in etcd. */
async function start(
  state: string | EtcdServer,
  a: MemoryDatabase | undefined,
  b: MemoryDatabase,
  member?: Node,
): Promise<Node> {
  const ports = systemPorts();
  if (typeof state === "string") ports.store = await openDataFolder(state);
  const startEngine = typeof state === "string"
    ? undefined
    : () => engineOnEtcd(new HttpEtcdClient({ endpoints: state.addresses }), ports, "/muster/");
  const join = member ? [parseTypedAddress(member.address)] : [];
  const options = { port: 0, join, makeMasterOnError: !member };
  const node = await startNode(ports, options, undefined, undefined, {
    more: [withDatabases({ ...a && { a }, b })],
    startEngine,
  });
  for (const name of ["a", "b"]) serveDatabase(node, name);
  return node;
}

Deno.test("after muster restore, an operator resolves a lost decision with muster tx", () =>
  inFolder(async (folder) => {
    const [a, b] = [new MemoryDatabase(), new MemoryDatabase()];
    const muster = async (node: Node, ...args: string[]) => {
      const { code, out, err } = await run([...args, "--clusterip", node.address]);
      return `${code} ${out}${err}`;
    };
    await using lost = await start(`${folder}/old`, a, b);
    const aborted = await failureOf(lost.transact(async ({ id }) => {
      assertMatch(await muster(lost, "tx", "list"), new RegExp(`${id} +active`));
      assertMatch(await muster(lost, "tx", "show", id), /waits for +its initiator/);
      assertEquals(await muster(lost, "tx", "abort", id), "0 aborted");
    }));
    assertMatch(aborted.message, /an operator aborted it/);
    assertMatch(await muster(lost, "backup", `${folder}/backup`), /^0/);
    b.isLying = true;
    const { id } = await lost.transact((tx) => transfer(tx, "row"));
    assertMatch(await muster(lost, "tx", "show", id), /still prepared\nwaits for +"b"/);
    assertMatch(await muster(lost, "tx", "abort", id), /^[^0].*already committed/s);
    await lost.leave();
    b.isLying = false;

    await run(["restore", `${folder}/backup`, "--data", `${folder}/new`]);
    await using node = await start(`${folder}/new`, a, b);
    await until(async () => (await muster(node, "tx", "in-doubt", "b")).includes(id));
    assertEquals(await muster(node, "tx", "in-doubt", "a"), "0 No transaction is in doubt");
    const [gid = ""] = b.prepared.keys();
    assertMatch(await muster(node, "tx", "show", gid), new RegExp(`resolve ${id} commit`));
    assertMatch(await muster(node, "tx", "resolve", id, "rollback"), /^[^0].*must\s+commit/s);
    assertMatch(await muster(node, "tx", "resolve", id, "commit"), /^0 committed/);
    await until(() => b.rows.length === 1);

    b.isLying = true;
    const stuck = await node.transact((tx) => transfer(tx, "stuck"));
    assertEquals(await muster(node, "tx", "forget", stuck.id), "0 forgotten");
    assertEquals(await muster(node, "tx", "list", "--json"), '0 {"transactions":[],"total":0}');
  }));

Deno.test("a held cluster finishes no branch until it is resumed", () =>
  inFolder(async (folder) => {
    const [a, b] = [new MemoryDatabase(), new MemoryDatabase()];
    await using lost = await start(`${folder}/old`, a, b);
    b.isLying = true;
    await lost.transact((tx) => transfer(tx, "row"));
    await run(["backup", `${folder}/backup`, "--clusterip", lost.address]);
    await lost.leave();
    b.isLying = false;

    await held(() => run(["restore", `${folder}/backup`, "--data", `${folder}/new`]));
    await using node = await start(`${folder}/new`, a, b);
    assertMatch((await failureOf(node.transact((tx) => transfer(tx, "new")))).message, /is held/);
    assertMatch((await run(["status", "--clusterip", node.address])).out, /is held/);
    assertEquals([b.prepared.size, b.rows.length], [1, 0]);
    assertEquals((await run(["resume", "--clusterip", node.address])).code, 0);
    await until(() => b.rows.length === 1);
  }));

Deno.test("a rollback is refused while no node has a resource that was in use", () =>
  inFolder(async (folder) => {
    const [a, b] = [new MemoryDatabase(), new MemoryDatabase()];
    await using lost = await start(`${folder}/old`, a, b);
    await lost.transact((tx) => transfer(tx, "earlier"));
    await run(["backup", `${folder}/backup`, "--clusterip", lost.address]);
    b.isLying = true;
    const { id } = await lost.transact((tx) => transfer(tx, "row"));
    await lost.leave();

    await run(["restore", `${folder}/backup`, "--data", `${folder}/new`]);
    await using node = await start(`${folder}/new`, undefined, b);
    const tx = (...args: string[]) => run(["tx", ...args, "--clusterip", node.address]);
    await until(async () => (await tx("in-doubt")).out.includes(id));
    assertMatch((await tx("resolve", id, "rollback")).err, /committed\s+in\s+"a"/);
    assertEquals(b.prepared.size, 1);
  }));

Deno.test("a node that leaves during a statement closes its database connections", async () => {
  const ports = systemPorts();
  const db = new MemoryDatabase();
  const options = { port: 0, join: [], makeMasterOnError: true };
  await using node = await startNode(ports, options, undefined, undefined, {
    more: [withDatabases({ db })],
  });
  let steps = 0;
  db.silentTo.add(ports.clock);
  db.onStep = () => steps++;
  await until(() => steps > 0);
  await node.leave();
  // The sanitizer fails the test if the statement still waits for its timeout.
  assertEquals(steps, 1);
});

Deno.test("a commit that is resolved while a database is down keeps its evidence", async () => {
  const bank = await SimulatedBank.of();
  const { b, world } = bank;
  serveDatabase(bank.node(2), "b");
  await world.run(2_000);
  b.isLying = true;
  const { id } = await bank.run(
    bank.node(1).transact(async (tx) => {
      for (const service of ["a", "b"]) await tx.call(service, "row", { node: "n2" });
      bank.kill(3);
    }),
  );
  bank.kill(1, 2);
  b.crash();
  AgreementWatch.endAll();
  await bank.start(3, { isForced: true });
  await world.run(10_000);
  await bank.ask({ op: "resolve", id, decision: "commit" });
  await world.run(OUTCOME_MS + 10_000);
  b.isDown = b.isLying = false;
  await world.run(5_000);
  assertMatch((await bank.ask({ op: "show", id })).advice, /A branch has committed/);
});

Deno.test("a bad resources file is refused without being quoted", () =>
  inFolder(async (folder) => {
    const url = '"postgres://app:hunter2@127.0.0.1/app"';
    const files: [string, RegExp][] = [
      [`{"db": ${url.slice(1)}}`, /Invalid JSON at line 1, character 8/],
      [`[${url}]`, /expected an object/],
      [`{${url}: "db"}`, /Invalid name of resource 1/],
      [`{"db": ${url}, "db": ${url}}`, /named twice/],
      [`\uFEFF{"db": {"url": ${url}}}`, /expected a URL/],
    ];
    for (const [text, expected] of files) {
      await Deno.writeTextFile(`${folder}/resources.json`, text);
      const { code, err } = await run([
        "--myport",
        "0",
        "--data",
        folder,
        "--resources",
        `${folder}/resources.json`,
      ]);
      assertMatch(err, expected);
      assert(code === 2 && !err.includes("hunter2"), err);
    }
  }));

Deno.test({
  name: `transactions with the etcd backend${HAS_ETCD ? "" : " (ignored: needs etcd and etcdctl)"}`,
  ignore: !HAS_ETCD && Deno.env.get("CI") !== "true",
}, async (t) => {
  await using etcd = await EtcdServer.start({ flags: { "quota-backend-bytes": "1000000" } });
  const [a, b] = [new MemoryDatabase(), new MemoryDatabase()];
  const stateOf = (node: Node, id: string) =>
    node.call<TxDetails>("muster.tx", { op: "show", id }).then(
      ({ state }) => state,
      () => "unknown",
    );
  let first = "";

  await t.step("keys and compares are part of the decision; jobs are refused", async () => {
    await using node = await start(etcd, a, b);
    await node.kv.put("stock", 5);
    const attempt = (operator: "=" | ">", operand: number) =>
      node.transact(async (tx) => {
        await transfer(tx, `${operator}${operand}`);
        tx.compare({ key: "stock", target: "value", operator, operand });
      }).then(() => "committed", ({ details }) => details.reason);
    assertEquals(
      await Promise.all([attempt("=", 5), attempt("=", 6), attempt(">", 4), attempt(">", 5)]),
      ["committed", "COMPARE_FAILED", "committed", "COMPARE_FAILED"],
    );
    await until(() => a.prepared.size + b.prepared.size === 0);
    assertEquals([a.rows.sort(), b.rows.sort()], [["=5", ">4"], ["=5", ">4"]]);
    assertEquals([(await node.kv.get("=5"))?.value, (await node.kv.get("=6"))?.value], [
      true,
      undefined,
    ]);
    const refused = await failureOf(node.transact((tx) => tx.queue("mail").put(1)));
    assertEquals(refused.details?.["reason"], "NOT_SUPPORTED");
    b.isLying = true;
    first = (await node.transact((tx) => transfer(tx, "inherited"), { idempotencyId: "k" })).id;
  });

  await t.step("after a restart of everything, the epoch continues", async () => {
    await etcd.kill(0);
    etcd.restart(0);
    await etcd.ready();
    b.isLying = false;
    a.prepared.set(`muster_${first.slice(0, 18)}000000000000_0_0`, ["orphan"]);
    await using node = await start(etcd, a, b);
    await until(() => a.prepared.size + b.prepared.size === 0);
    assertEquals([a.rows.at(-1), b.rows.at(-1)], ["inherited", "inherited"]);
    assertEquals((await node.transact(() => {}, { idempotencyId: "k" })).id, first);
  });

  await t.step("the next master finishes a decision, and continues a vote", async () => {
    await using master = await start(etcd, a, b);
    await using next = await start(etcd, a, b, master);
    const write = (tx: DistributedTransaction, row: string) =>
      Promise.all(["a", "b"].map((service) => tx.call(service, row, { node: next.id })));
    next.handle("gate", () => {}, { transactional: hooks({ prepare: () => master.leave() }) });
    assertEquals(next.master, master.id);
    b.isLying = true;
    await next.transact((tx) => write(tx, "decided"));
    await next.transact((tx) => write(tx, "voting").then(() => tx.call("gate")));
    b.isLying = false;
    await until(() => a.prepared.size + b.prepared.size === 0);
    for (const { rows } of [a, b]) assertEquals(rows.slice(-2).sort(), ["decided", "voting"]);
  });

  await t.step("after a snapshot restore, nothing is rolled back on a guess", async () => {
    await using lost = await start(etcd, a, b);
    b.isLying = true;
    const active = await lost.transact((tx) => transfer(tx, "active").then(() => etcd.snapshot()));
    const unseen = await lost.transact((tx) => transfer(tx, "unseen"));
    await lost.leave();
    await active.value?.();
    b.isLying = false;
    await using node = await start(etcd, a, b);
    for (const { id } of [unseen, active]) {
      await until(async () => await stateOf(node, id) === "in-doubt");
      await node.call("muster.tx", { op: "resolve", id, decision: "commit" });
    }
    await until(() => b.prepared.size === 0);
    assertEquals(a.rows.sort(), b.rows.sort());
  });

  await t.step("a full etcd still aborts", async () => {
    await using node = await start(etcd, a, b);
    const error = await failureOf(node.transact(async (tx) => {
      await transfer(tx, "full");
      await until(() => node.kv.put("ballast", "x".repeat(200_000)).then(() => false, () => true));
      await node.call("muster.tx", { op: "abort", id: tx.id });
    }));
    assertEquals(error.details?.["reason"], "CANCELLED");
    await until(() => a.prepared.size + b.prepared.size === 0);
  });
});
