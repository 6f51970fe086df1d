// Data format 2, written by release a27030e0 through its own client, which then also reads it.
import { assertEquals } from "@std/assert";
import type { ClusterClient } from "../../lib/mod.ts";
import { Child, MAIN } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { muster } from "../support/versioned_node.ts";

const FOUND = ["--makeMasterOnError", "--clusterip", "127.0.0.1:1"];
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
  const name = `${kind} queues, routes and outcomes of a27030e0 open whole, and roll back`;
  Deno.test(name, { ignore: !HAS_RELEASES }, () =>
    inFolder(async (dir) => {
      const released = await mainOf("a27030e0");
      const { connect } = await import(released.replace(/main\.ts$/, "lib/mod.ts"));
      const secure = isSecured ? ["--secure", ...FOUND] : [];

      /** Starts a node; disposing of it is a crash. */
      async function start(main: string, data: string, ...flags: string[]) {
        const place = ["--myport", "0", "--data", `${dir}/${data}`];
        const node = new Child([Deno.execPath(), "run", "-q", "-A", main, ...place, ...flags]);
        const [, address = ""] = await node.printed(/^ready \S+ (\S+)/m);
        if (flags.includes("--secure")) await node.printed(/admin\.token/);
        const token = isSecured ? Deno.readTextFileSync(`${dir}/${data}/admin.token`).trim() : "";
        const client: ClusterClient = await connect({ clusterip: address, ...token && { token } });
        const at = ["--clusterip", address, ...isSecured ? ["--token", token] : []];
        return {
          client,
          run: (...args: string[]) => muster(main, ...args, ...at),
          async [Symbol.asyncDispose]() {
            await client.close();
            await node.kill();
          },
        };
      }

      let ids: string[];
      let settings: string[];
      const settingsOf = (node: { run(...args: string[]): Promise<string> }) =>
        Promise.all([
          node.run("route", "get", "price", "--json"),
          isSecured ? node.run("role", "mailer", "--json") : "",
        ]);
      {
        await using node = await start(released, "data", ...isSecured ? secure : FOUND);
        ids = await write(node.client);
        await node.run("route", "set", "price", JSON.stringify(ROUTE));
        if (isSecured) await node.run("role", "mailer", "enqueue:mail", "transact");
        settings = await settingsOf(node);
        await node.run("backup", `${dir}/old.backup`);
      }
      {
        await using node = await start(MAIN, "data");
        await expectWhole(node.client, ids);
        assertEquals(await settingsOf(node), settings);
        await node.client.transact(() => {}, { idempotencyId: "order-18" });
        await node.run("backup", `${dir}/new.backup`);
      }
      {
        await using node = await start(released, "data");
        await expectWhole(node.client, ids);
        for (const idempotencyId of ["order-17", "order-18"]) {
          assertEquals((await node.client.transact(() => {}, { idempotencyId })).duplicate, true);
        }
      }
      for (const [main, backup] of [[MAIN, "old"], [released, "new"]] as const) {
        await muster(main, "restore", `${dir}/${backup}.backup`, "--data", `${dir}/${backup}`);
        await using node = await start(main, backup, ...secure);
        await expectWhole(node.client, ids);
        assertEquals(await settingsOf(node), settings);
      }
    }));
}
