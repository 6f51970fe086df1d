// Data format 2, written by release a27030e0 through its own client.
import { assertEquals } from "@std/assert";
import type { ClusterClient } from "../../lib/mod.ts";
import { MAIN } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import {
  FOUND,
  FOUND_PLAIN,
  muster,
  startWithoutDeploys,
  type VersionedNode,
} from "../support/versioned_node.ts";

const ROUTE = { by: "/count", rules: [{ range: [100, null], to: "sale" }], else: "" };
const LARGE = "grüße ".repeat(20_000);

/** Stores a job in each state, a schedule and an outcome. Returns the ids of the jobs. */
async function write(client: ClusterClient): Promise<string[]> {
  const mail = client.queue("mail");
  await mail.create({ attempts: 3, backoffMs: 3_600_000 });
  const ended = await mail.putMany(["done", "dead", "saved"].map((body) => ({ body })));
  const released = Promise.withResolvers<void>();
  const worker = mail.work(async (job) => {
    if (job.body === "done") return "sent";
    if (job.body === "dead") return await job.dead(new Error("no such user"));
    await job.step("render", () => "pdf");
    await job.release({ delayMs: 3_600_000 });
    released.resolve();
  });
  await released.promise;
  await worker.close();
  const waiting = await mail.putMany([
    { body: LARGE, id: "once", key: "ada", priority: 5 },
    { body: 2, key: "ada" },
  ]);
  await client.schedule("yearly").set({ queue: "mail", cron: "0 3 1 1 *", body: "new year" });
  await client.transact((tx) => tx.put("orders/17", "paid"), { idempotencyId: "order-17" });
  return [...ended, ...waiting].map(({ id }) => id);
}

async function expectWhole(client: ClusterClient, ids: string[]): Promise<void> {
  const mail = client.queue("mail");
  const jobs = await Promise.all(ids.map((id) => mail.job(id)));
  assertEquals(jobs.map(({ state }) => state).slice(0, 4), ["done", "dead", "delayed", "ready"]);
  assertEquals(jobs.slice(1).map(({ body }) => body), ["dead", "saved", LARGE, 2]);
  assertEquals([jobs[0]?.result, jobs[2]?.checkpoint], ["sent", { render: "pdf" }]);
  assertEquals(jobs[1]?.error?.split("\n")[0], "Error: no such user");
  assertEquals((await mail.put(null, { id: "once" })).id, ids[3]);
  assertEquals((await client.schedule("yearly").show()).cron, "0 3 1 1 *");
  assertEquals((await client.kv.get("orders/17"))?.value, "paid");
}

for (const isSecured of [false, true]) {
  const kind = isSecured ? "secured" : "plain";
  const name = `${kind} queues, routes and outcomes of a27030e0 open whole`;
  Deno.test(name, { ignore: !HAS_RELEASES }, () =>
    inFolder(async (dir) => {
      const released = await mainOf("a27030e0");

      let ids: string[];
      let settings: string[];
      const settingsOf = (node: VersionedNode) =>
        Promise.all([
          node.run("route", "get", "price", "--json"),
          isSecured ? node.run("role", "mailer", "--json") : "",
        ]);
      {
        const found = isSecured ? FOUND : FOUND_PLAIN;
        await using node = await startWithoutDeploys(released, `${dir}/data`, ...found);
        ids = await write(node.client);
        await node.run("route", "set", "price", JSON.stringify(ROUTE));
        if (isSecured) await node.run("role", "mailer", "enqueue:mail", "transact");
        settings = await settingsOf(node);
        await node.run("backup", `${dir}/old.backup`);
      }
      {
        await using node = await startWithoutDeploys(MAIN, `${dir}/data`);
        await expectWhole(node.client, ids);
        assertEquals(await settingsOf(node), settings);
        const repeated = await node.client.transact(() => {}, { idempotencyId: "order-17" });
        assertEquals(repeated.duplicate, true);
      }
      const restored = `${dir}/restored`;
      await muster(MAIN, "restore", `${dir}/old.backup`, "--data", restored);
      await using node = await startWithoutDeploys(MAIN, restored, ...isSecured ? FOUND : []);
      await expectWhole(node.client, ids);
      assertEquals(await settingsOf(node), settings);
    }));
}
