// Waiting workflows, an application and its secret, written by a release and its own client.
import { assertEquals, assertStringIncludes } from "@std/assert";
import type { ClusterClient, Job } from "../../lib/mod.ts";
import { MAIN } from "../support/child.ts";
import { until } from "../messaging/queues/postgres/checks.ts";
import { DatabaseServer, needing } from "../support/database_server.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { FOUND, muster, start } from "../support/versioned_node.ts";

const DAY_MS = 86_400_000;
const SOON = { timeoutMs: 60_000 };
const FLOWS = ["approval", "nested", "fan-in", "saga", "backoff"];

/** One workflow for each kind of wait. The actions that run are added to `effects`. */
function workflows(effects: string[]): (job: Job) => Promise<string> {
  return async (job) => {
    const act = (what: string) => (effects.push(`${job.body}: ${what}`), what);
    const mail = (what: string) => job.step("mail", () => act(what));
    switch (job.body) {
      case "approval":
        return `${await mail("ask")} ${await mail("ask again")} ${
          (await job.waitFor("go"))?.value
        }`;
      case "nested": {
        const welcome = await job.step("signup", () => mail("welcome"));
        await job.waitFor("go");
        return await job.step("close", () => act(`after ${welcome}`));
      }
      case "fan-in": {
        const [part] = await job.children("parts", [{ queue: "parts", body: "a" }]);
        return `${part?.result}`;
      }
      case "saga":
        await job.step("flight", () => act("book"));
        return await job.sleep("cooling-off", DAY_MS).then(
          () => "confirmed",
          () => job.step("refund", () => act("refund")),
        );
      default:
        return await job.step("charge", () => Promise.reject(new Error(act("declined"))), {
          attempts: 2,
          backoffMs: DAY_MS,
        });
    }
  };
}

async function expectWaiting(client: ClusterClient): Promise<void> {
  const { counts } = await client.queue("flows").show();
  assertEquals([counts.dead, counts.done], [0, 0]);
  for (const id of FLOWS) assertEquals((await client.queue("flows").job(id)).state, "waiting", id);
}

async function park(client: ClusterClient): Promise<void> {
  const [flows, effects] = [client.queue("flows"), [] as string[]];
  await Promise.all([flows.create(), client.queue("parts").create()]);
  for (const id of FLOWS) await flows.put(id, { id });
  await using _worker = flows.work(workflows(effects));
  for (const id of FLOWS) await until(async () => (await flows.job(id)).state === "waiting");
  assertEquals(effects.length, 5);
}

/** Ends every wait. No step that the release has finished may run again. */
async function resume(client: ClusterClient): Promise<void> {
  await expectWaiting(client);
  const [flows, effects] = [client.queue("flows"), [] as string[]];
  await using _worker = flows.work(workflows(effects), { onFailure: () => {} });
  await using _parts = client.queue("parts").work(({ body }) => `small-${body}`);
  for (const id of ["approval", "nested"]) await flows.signal(id, "go", "yes");
  for (const id of ["saga", "backoff"]) await flows.cancel(id);
  assertEquals(await flows.result("approval", SOON), "ask ask again yes");
  assertEquals(await flows.result("nested", SOON), "after welcome");
  assertEquals(await flows.result("fan-in", SOON), "small-a");
  for (const id of ["saga", "backoff"]) {
    await until(async () => (await flows.job(id)).state === "cancelled");
  }
  assertEquals(effects.toSorted(), ["nested: after welcome", "saga: refund"]);
}

/** Falls back to a voucher if the card fails, and then waits. */
function payment(card: () => string, voucher: () => string): (job: Job) => Promise<string> {
  return async (job) => {
    const paid = await job.step("card", card).catch(async ({ message, code, cause }) =>
      `${await job.step("voucher", voucher)} after ${message}, ${code}, ${cause.message}`
    );
    await job.waitFor("go");
    return paid;
  };
}

async function parkCaught(client: ClusterClient): Promise<void> {
  const payments = client.queue("payments");
  await payments.create();
  await payments.put(null, { id: "order" });
  const decline = () => {
    throw Object.assign(new Error("declined", { cause: new Error("expired") }), { code: 402 });
  };
  await using _worker = payments.work(payment(decline, () => "voucher"));
  await until(async () => (await payments.job("order")).state === "waiting");
}

/** The replay gets the stored error, although the card would now succeed. */
async function resumeCaught(client: ClusterClient): Promise<void> {
  const payments = client.queue("payments");
  await using _worker = payments.work(payment(() => "card", () => "second voucher"));
  await payments.signal("order", "go", null);
  assertEquals(await payments.result("order", SOON), "voucher after declined, 402, expired");
}

/** An application that answers with its version, its hook's file and its secret's length. */
async function writeShop(directory: string, version: string): Promise<void> {
  const answer = 'while read -r _; do echo "\\"$(cat version built) ${#KEY}\\""; done';
  await Deno.mkdir(directory, { recursive: true });
  await Deno.writeTextFile(`${directory}/version`, version);
  await Deno.writeTextFile(
    `${directory}/services.json`,
    JSON.stringify({
      name: "shop",
      build: "printf + > built",
      programs: {
        answer: {
          command: ["sh", "-c", answer],
          protocol: "plain",
          minHealthyMs: 0,
          secrets: ["KEY"],
        },
      },
      queues: { mail: { to: "answer" } },
      schedules: { digest: { cron: "0 3 1 1 *", queue: "mail" } },
    }),
  );
}

async function expectShop(client: ClusterClient, version: string): Promise<void> {
  const mail = client.queue("mail");
  assertEquals(
    await mail.result((await mail.put(null)).id, SOON),
    `${version}+ 7`,
  );
  assertEquals((await client.schedule("digest").show()).cron, "0 3 1 1 *");
}

for (const [commit, hasCaught] of [["0c841ad3", false], ["5bc46062", true]] as const) {
  Deno.test(`workflows and applications of ${commit} open whole`, {
    ignore: !HAS_RELEASES,
  }, () =>
    inFolder(async (dir) => {
      const released = await mainOf(commit);
      const [data, shop] = [`${dir}/data`, `${dir}/shop`];
      {
        await using node = await start(released, data, ...FOUND);
        await park(node.client);
        if (hasCaught) await parkCaught(node.client);
        await Deno.writeTextFile(`${dir}/secrets`, "KEY=hunter2\n");
        await node.run("secret", "import", "shop", `${dir}/secrets`);
        for (const version of ["one", "two"]) {
          await writeShop(shop, version);
          await node.run("deploy", shop);
        }
        await node.run("backup", `${dir}/old.backup`);
      }
      {
        await using node = await start(MAIN, data);
        await expectShop(node.client, "two");
        await expectWaiting(node.client);
        await node.run("rollback", "shop");
        await expectShop(node.client, "one");
        await writeShop(shop, "three");
        await node.run("deploy", shop);
        await expectShop(node.client, "three");
        await resume(node.client);
        if (hasCaught) await resumeCaught(node.client);
      }
      const restored = await muster(
        MAIN,
        "restore",
        `${dir}/old.backup`,
        "--data",
        `${dir}/restored`,
      );
      await using node = await start(MAIN, `${dir}/restored`, ...FOUND);
      for (const queue of ["flows", "parts", "mail", ...hasCaught ? ["payments"] : []]) {
        await node.run("queue", "resume", queue);
      }
      await resume(node.client);
      if (hasCaught) await resumeCaught(node.client);
      // A backup has neither the values of secrets nor an application's files.
      assertStringIncludes(restored, "KEY");
      await node.run("secret", "import", "shop", `${dir}/secrets`);
      await node.run("deploy", shop);
      await expectShop(node.client, "three");
    }));

  const onPostgres = needing(["postgres"], `workflows of ${commit} resume on PostgreSQL`);

  Deno.test(
    { ...onPostgres, ignore: onPostgres.ignore || !HAS_RELEASES },
    () =>
      inFolder(async (dir) => {
        await using server = await DatabaseServer.start("postgres");
        const [released, queues] = [await mainOf(commit), ["--queues", server.url]];
        {
          await using node = await start(released, `${dir}/data`, ...FOUND, ...queues);
          await park(node.client);
          if (hasCaught) await parkCaught(node.client);
        }
        await using node = await start(MAIN, `${dir}/data`, ...queues);
        await resume(node.client);
        if (hasCaught) await resumeCaught(node.client);
      }),
  );
}
