import { assertEquals } from "@std/assert";
import { connect, type DistributedTransaction } from "../../../lib/mod.ts";
import type { TxDetails, TxSummary } from "../../../lib/messaging/transactions/protocol/mod.ts";
import { DatabaseServer, needing } from "../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { until } from "../../support/polling.ts";
import { ProcessCluster } from "../../support/process_cluster.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../../support/release.ts";
import { hooks } from "./support.ts";

const WORKER = new URL("sql_worker.mjs", import.meta.url).pathname;
const LIBRARY = new URL("../../../lib/mod.ts", import.meta.url).href;
const PATIENT = { timeoutMs: 60_000 };
const VERSIONS = ["old", "new"] as const;

const test = needing(["postgres", "mariadb"], "transactions span the last release and this one");

Deno.test({ ...test, ignore: test.ignore || !HAS_RELEASES }, async (t) => {
  await using orders = await DatabaseServer.start("postgres");
  await using stock = await DatabaseServer.start("mariadb");
  const both = [orders, stock];
  for (const db of both) await db.query("create table item (id int primary key)");
  const resources = { orders: orders.url, stock: stock.url };
  const main = await mainOf(LAST_RELEASE);
  const worker = (library: string) => ({
    command: [Deno.execPath(), "run", "-qA", WORKER, library, orders.url, stock.url],
    startTimeoutMs: PATIENT.timeoutMs,
  });

  // The old node creates the marker tables. Each node runs a worker of the other version.
  await using released = new ProcessCluster(main);
  await using cluster = new LocalCluster();
  const flags = ["--volatile-transactions"];
  const files = { resources, services: { programs: { worker: worker(LIBRARY) } } };
  for (const [name, content] of Object.entries(files)) {
    flags.push(`--${name}`, `${stock.directory}/${name}.json`);
    await Deno.writeTextFile(flags.at(-1) as string, JSON.stringify(content));
  }
  const old = await released.start("old", undefined, ...flags);
  const node = await cluster.join(old.address, {
    name: "new",
    resources,
    volatileTransactions: true,
  });
  await cluster.join(old.address, { volatileTransactions: true });
  await node.serve("worker", worker(`file://${main.replace(/main.ts$/, "lib/mod.ts")}`));
  await old.voters(3);
  await using viaOld = await connect(old.address);
  let beforeVote = (): unknown => null;
  node.handle("gate", () => {}, { transactional: hooks({ prepare: () => beforeVote() }) });

  let lastId = 0;
  const committed: number[] = [];
  const insert = (tx: DistributedTransaction, node: string, id: number) =>
    tx.call<{ pid: number }>("worker", `insert into item values (${id})`, { node, ...PATIENT });
  const ask = <Reply>(request: object) => node.call<Reply>("muster.tx", request, PATIENT);
  /** A worker may still be starting. Outside a transaction, its handler fails. */
  async function untilServed(host: string) {
    for (const caller of [node, viaOld]) {
      await until(async () =>
        /needs a transaction/.test(
          (await failureOf(caller.call("worker", "", { node: host }))).message,
        )
      );
    }
  }
  async function assertSettled() {
    await until(async () =>
      (await ask<{ transactions: TxSummary[] }>({ op: "list" })).transactions.length === 0
    );
    for (const db of both) {
      await until(async () => (await db.prepared()).length === 0);
      assertEquals(
        (await db.query("select id from item order by id")).map(({ id }) => id),
        committed,
      );
    }
  }

  for (const master of VERSIONS) {
    await t.step(`the ${master} node is the master`, async () => {
      const id = await node.transfer(master);
      await until(() => node.master === id);
      for (const host of VERSIONS) {
        await untilServed(host);
        for (const initiator of [node, viaOld]) {
          const id = ++lastId;
          const aborted = await failureOf(initiator.transact(async (tx) => {
            await insert(tx, host, id);
            tx.compare({ key: "absent", target: "value", operator: "=", operand: 1 });
          }, PATIENT));
          assertEquals(aborted.details?.["reason"], "COMPARE_FAILED", aborted.message);
          // The same row: this waits unless the abort has freed it.
          const options = { idempotencyId: `${id}`, ...PATIENT };
          await initiator.transact((tx) => insert(tx, host, id), options);
          committed.push(id);
          await initiator.transact((tx) => insert(tx, host, ++lastId), {
            deferLog: true,
            ...PATIENT,
          });
          committed.push(lastId);
        }
      }
      const repeated = await node.transact(() => {}, { idempotencyId: "1", ...PATIENT });
      assertEquals(repeated.duplicate, true);
      await assertSettled();
    });

    await t.step("it finishes the branches of the other version's killed worker", async () => {
      await node.transact(async (tx) => {
        const { pid } = await insert(tx, master, ++lastId);
        await tx.call("gate");
        beforeVote = async () => {
          await until(async () =>
            (await ask<TxDetails>({ op: "show", id: tx.id })).waitingFor === "the vote of gate"
          );
          Deno.kill(pid, "SIGKILL");
        };
      }, PATIENT);
      committed.push(lastId);
      await assertSettled();
    });
  }
  await t.step("the old node applies a deferred transaction with its participants", async () => {
    const committing = Promise.withResolvers<void>();
    node.handle("held", () => {}, { transactional: hooks({ commit: () => committing.promise }) });
    const { id } = await node.transact((tx) => tx.call("held"), { deferLog: true, ...PATIENT });
    await node.transfer("old");
    const { state, participants } = await ask<TxDetails>({ op: "show", id });
    committing.resolve();
    assertEquals([state, participants], ["committing", [{ service: "held", member: "new" }]]);
    await assertSettled();
  });
  await released.leave(old);
});
