// What release 5bc46062 was the first to store. Workflows' caught errors are with the workflows.
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { MAIN } from "../support/child.ts";
import { until } from "../messaging/queues/postgres/checks.ts";
import { NEEDS_BUBBLEWRAP } from "../support/bubblewrap.ts";
import { DatabaseServer, needing } from "../support/database_server.ts";
import { inFolder } from "../support/in_folder.ts";
import { untilPasses } from "../support/polling.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { FOUND, muster, start, type VersionedNode } from "../support/versioned_node.ts";

const SOON = { timeoutMs: 60_000 };

/** Its service appends to a file in the volume, and answers with the file and the secret. */
function shop(more = {}) {
  const count = 'while read -r _; do printf x >> files/n; echo "\\"$(cat files/n) $KEY\\""; done';
  return JSON.stringify({
    name: "shop",
    secrets: "*",
    volumes: { files: { path: "files" } },
    programs: {
      count: { command: count, protocol: "plain", minHealthyMs: 0, replace: "stop-first", ...more },
      report: { command: 'echo "report of $(cat files/n)."', cron: "0 3 1 1 *" },
    },
    queues: { counts: { to: "count" } },
  });
}

Deno.test("volumes, logs, cron runs and grants of 5bc46062 open whole", {
  ignore: !HAS_RELEASES || NEEDS_BUBBLEWRAP.ignore,
}, () =>
  inFolder(async (dir) => {
    const released = await mainOf("5bc46062");
    const [data, app] = [`${dir}/data`, `${dir}/shop`];
    let token = "";
    const deployFromCi = async (main: string, { address }: VersionedNode, more = {}) => {
      await Deno.writeTextFile(`${app}/services.json`, shop(more));
      await muster(main, "deploy", app, "--clusterip", address, "--token", token);
    };
    await Deno.mkdir(app);
    for (const [round, main] of [released, MAIN].entries()) {
      await using node = await start(main, data, "--isolate", ...round === 0 ? FOUND : []);
      if (round === 0) {
        await Deno.writeTextFile(`${dir}/secrets`, "KEY=hunter2\n");
        await node.run("secret", "import", "shop", `${dir}/secrets`);
        await Deno.writeTextFile(`${app}/services.json`, shop());
        await node.run("deploy", app);
        await node.run("role", "ci", "deploy:shop");
        token = /muster-1-\S+/.exec(await node.run("token", "create", "--role", "ci"))![0];
      }
      const counts = node.client.queue("counts");
      const answer = await counts.result((await counts.put(null)).id, SOON);
      assertEquals(answer, `${"x".repeat(round + 1)} hunter2`);
      await deployFromCi(main, node, { env: { ROUND: `${round}` } });
      await assertRejects(() => deployFromCi(main, node, { allow: ["read:*"] }), Error, "admin");

      await node.run("schedule", "run", "shop/report");
      const runs = node.client.queue("muster.cron:shop:report");
      await until(async () => (await runs.show()).counts.done === round + 1);
      await untilPasses(async () => {
        const logs = await node.run("logs", "shop", "--grep", "report of");
        for (let each = 0; each <= round; each++) {
          assertStringIncludes(logs, `report of ${"x".repeat(each + 1)}.`);
        }
      });
    }
  }));

const onePhase = needing(["postgres"], "one-phase jobs of 5bc46062 commit once");

Deno.test({ ...onePhase, ignore: onePhase.ignore || !HAS_RELEASES }, () =>
  inFolder(async (dir) => {
    await using db = await DatabaseServer.start("postgres");
    await db.query("create table item (id int)");
    const released = await mainOf("5bc46062");
    const worker = new URL("../messaging/transactions/job_worker.mjs", import.meta.url).pathname;
    /** Makes the worker use the library whose entry point is this URL. */
    const useLibrary = (library: string): Promise<void> => {
      const command = [Deno.execPath(), "run", "-qA", worker, library, db.url, "sql"];
      const programs = { sql: { command, startTimeoutMs: SOON.timeoutMs } };
      return Deno.writeTextFile(`${dir}/services.json`, JSON.stringify({ programs }));
    };
    await Deno.writeTextFile(`${dir}/resources.json`, JSON.stringify({ db: db.url }));
    const flags = ["--services", `${dir}/services.json`, "--resources", `${dir}/resources.json`];
    const ids: string[] = [];
    const putPaused = async (node: VersionedNode) => {
      await node.run("queue", "pause", "items");
      const insert = ["db", `insert into item values (${ids.length})`];
      ids.push((await node.client.queue("items").put([insert])).id);
    };
    const expectOnce = async (node: VersionedNode, known = ids) => {
      await node.run("queue", "resume", "items");
      for (const id of known) assertEquals(await node.client.queue("items").result(id, SOON), 1);
      for (const table of ["item", `muster_jobs where id in ('${ids.join("', '")}')`]) {
        assertEquals((await db.query(`select id from ${table}`)).length, ids.length, table);
      }
    };
    await useLibrary(new URL("lib/mod.ts", `file://${released}`).href);
    {
      await using node = await start(released, `${dir}/data`, ...FOUND, ...flags);
      await node.client.queue("items").create({ to: "sql", transactional: true, onePhase: "db" });
      await putPaused(node);
      await node.run("backup", `${dir}/backup`);
      await expectOnce(node);
      await putPaused(node);
    }
    await useLibrary(import.meta.resolve("../../lib/mod.ts"));
    {
      await using node = await start(MAIN, `${dir}/data`, ...flags);
      await expectOnce(node);
    }
    // The backup has the first job as waiting. Only the release's row shows that it committed.
    await muster(MAIN, "restore", `${dir}/backup`, "--data", `${dir}/restored`);
    await using node = await start(MAIN, `${dir}/restored`, ...FOUND, ...flags);
    await expectOnce(node, ids.slice(0, 1));
  }));
