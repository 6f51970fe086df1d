import { assertEquals, assertStringIncludes } from "@std/assert";
import postgres from "postgres";
import { connect, type Json } from "../../../../lib/mod.ts";
import { alterTables, schemaScript } from "../../../../lib/messaging/queues/postgres/schema.ts";
import { DatabaseServer, needing } from "../../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../../support/local_cluster.ts";
import { ProcessCluster, runProgram } from "../../../support/process_cluster.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf, RELEASES } from "../../../support/release.ts";
import { checkCounters, until } from "./checks.ts";

const { name, ignore } = needing(["postgres"], "the schemas of all releases are upgraded in place");

const FIRST_WITH_QUEUES = "a27030e0";

/** Every definition in the schema. */
const DEFINITIONS = `
  select pg_get_functiondef(oid) as item from pg_proc where pronamespace = 'muster'::regnamespace
  union all select concat_ws(' ', relname, relreplident, reloptions, attname, atttypid::regtype, pg_get_indexdef(c.oid))
  from pg_class c left join pg_attribute on attrelid = c.oid where relnamespace = 'muster'::regnamespace
  union all select pg_get_triggerdef(oid) from pg_trigger order by 1`;

Deno.test({ name, ignore: ignore || !HAS_RELEASES }, async (t) => {
  await using server = await DatabaseServer.start("postgres");
  const main = await mainOf(FIRST_WITH_QUEUES);
  const asAdmin = (database: string, text: string) =>
    server.query(text, server.adminUrl.replace(/postgres$/, database));
  const createDatabase = async (name: string, owner: string) => {
    await asAdmin("postgres", `create database ${name} owner ${owner}`);
    return server.url.replace(/app$/, name);
  };
  const fresh = await createDatabase("fresh", "app");

  await t.step("a new schema works under a publication of all tables", async () => {
    await asAdmin("fresh", "create publication everything for all tables");
    await using cluster = new LocalCluster();
    const queue = (await cluster.found({ queues: fresh })).queue("mail");
    await queue.create();
    await using _worker = queue.work(({ body }) => body);
    assertEquals(await queue.result((await queue.put(1, { key: "k" })).id), 1);

    await asAdmin("fresh", "alter table muster.counters replica identity nothing");
    const { message } = await failureOf(queue.put(2, { timeoutMs: 2_000 }));
    await asAdmin("fresh", "alter table muster.counters replica identity full");
    assertStringIncludes(message, "does not have a replica identity");
  });

  await t.step("beside an open transaction", async () => {
    {
      await using released = new ProcessCluster(main);
      const old = await released.start("old", undefined, "--queues", server.url);
      await runProgram(main, "queue", "create", "mail", "--clusterip", old.address);
    }
    await server.query("select muster.enqueue('mail', '0', key => 'k', id => 'a')");
    await using cluster = new LocalCluster();
    await using sql = postgres(server.url, { max: 1 });
    const { queue } = await sql.begin(async (open) => {
      await open`select muster.enqueue('mail', '1', key => 'k')`;
      const queue = (await cluster.found({ queues: server.url })).queue("mail");
      await queue.put(2, { key: "k" });
      return { queue };
    });
    const expected = await server.query(DEFINITIONS, fresh);
    await until(async () =>
      JSON.stringify(await server.query(DEFINITIONS)) === JSON.stringify(expected)
    );
    const isPublic = `select proname from pg_proc where pronamespace = 'muster'::regnamespace
      and prosecdef and has_function_privilege('public', oid, 'execute')`;
    assertEquals(await server.query(isPublic), []);
    await asAdmin("app", "create publication everything for all tables");

    assertEquals((await queue.put(0, { id: "a" })).duplicate, true);
    const ran: Json[] = [];
    await using _worker = queue.work(({ body }) => void ran.push(body));
    await until(async () => (await queue.show()).counts.done === 3);
    assertEquals(ran, [0, 1, 2]);
    await checkCounters(server);
  });

  for (const release of RELEASES.slice(RELEASES.indexOf(FIRST_WITH_QUEUES))) {
    await t.step(`the schema of ${release} runs workflows`, async () => {
      const queues = await createDatabase(`release_${release}`, "app");
      await server.query((await runProgram(await mainOf(release), "queue", "schema")).out, queues);
      assertEquals(await server.query("select version from muster.meta", queues), [{ version: 1 }]);
      await using cluster = new LocalCluster();
      const queue = (await cluster.found({ queues })).queue("flows");
      await queue.create();
      await using _worker = queue.work((job) => job.waitFor("go"));
      await queue.put(null, { id: "a", group: "g" });
      await queue.signal("a", "go", 7);
      assertEquals(await queue.result("a"), { value: 7 });
    });
  }

  await t.step("a node of the last release works on this version's schema", async () => {
    await using released = new ProcessCluster(await mainOf(LAST_RELEASE));
    await using cluster = new LocalCluster();
    const old = await released.start("old", undefined, "--queues", server.url);
    const node = await cluster.join(old.address, { queues: server.url, voter: false });
    await using client = await connect(old.address);
    await client.queue("flows").create();
    await using _worker = client.queue("flows").work((job) => job.waitFor("go"));
    const { id } = await client.queue("flows").put(null, { group: "g" });
    await until(async () => (await node.queue("flows").job(id)).state === "waiting");
    await node.queue("flows").signal(id, "go", 7);
    assertEquals(await client.queue("flows").result(id), { value: 7 });
  });

  await t.step("the ids of earlier jobs are indexed", async () => {
    await using cluster = new LocalCluster();
    const queues = await createDatabase("reminders", "app");
    {
      await using released = new ProcessCluster(main);
      const old = await released.start("old", undefined, "--queues", queues);
      await runProgram(main, "queue", "create", "mail", "--clusterip", old.address);
    }
    await server.query(
      `select muster.enqueue('mail', '1', id => 'reminder-' || n, delay => '1 day')
      from generate_series(1, 2001) n`,
      queues,
    );
    await server.query("delete from muster.dedup_ids", queues);
    const queue = (await cluster.found({ queues })).queue("mail");
    await until(async () =>
      (await server.query("select below from muster.unindexed_jobs", queues)).length === 0
    );
    for (const n of [1, 2_001]) assertEquals(await queue.cancel(`reminder-${n}`), "cancelled");
    await queue.purge({ state: "delayed" });
    const left = "select version, (select count(*)::int from muster.flows) as ids from muster.meta";
    assertEquals(await server.query(left, queues), [{ version: 1, ids: 2 }]);
  });

  await t.step("a backup's locks do not make queue operations wait", async () => {
    await using sql = postgres(fresh, { max: 2 });
    const tables = ["meta", "changed_keys", "counters", "arrivals"].map((name) => `muster.${name}`);
    for (const table of tables) await sql.unsafe(`alter table ${table} replica identity default`);
    const tried: string[] = [];
    const query = (text: string) => {
      tried.push(...tables.filter((table) => text.includes(table)));
      return sql.unsafe(text);
    };
    await sql.begin(async (backup) => {
      await backup.unsafe(`lock ${tables} in access share mode`);
      assertEquals(await alterTables({ query } as never), false);
    });
    assertEquals(tried, ["muster.meta"]);
  });

  await t.step("by an administrator, without new grants", async () => {
    await using cluster = new LocalCluster();
    const queues = await createDatabase("managed", "postgres");
    await asAdmin(
      "managed",
      `${(await runProgram(main, "queue", "schema")).out}
      grant usage on schema muster to app;
      grant select, insert, update, delete on all tables in schema muster to app;
      grant usage on all sequences in schema muster to app;
      grant execute on all functions in schema muster to app;
      alter default privileges revoke execute on routines from public;
      create publication everything for all tables`,
    );
    const { message } = await failureOf(cluster.found({ queues }));
    assertStringIncludes(message, "cannot create or upgrade the queue schema");
    assertStringIncludes(message, "muster queue schema");
    await asAdmin("managed", schemaScript() + schemaScript());
    const queue = (await cluster.found({ queues })).queue("mail");
    await queue.create();
    await queue.put(1);
  });

  await t.step("by a superuser, whose rights the schema's owner does not gain", async () => {
    await using cluster = new LocalCluster();
    const queues = await createDatabase("owned", "app");
    await server.query((await runProgram(main, "queue", "schema")).out, queues);
    await asAdmin("owned", schemaScript());
    const definers = `select distinct proowner::regrole::text as role from pg_proc
      where pronamespace = 'muster'::regnamespace and prosecdef`;
    assertEquals(await server.query(definers, queues), [{ role: "app" }]);
    const queue = (await cluster.found({ queues })).queue("mail");
    await queue.create();
    await server.query("select muster.enqueue_job('mail', '1', group_name => 'a')", queues);
    await until(async () => (await queue.show()).counts.ready === 1);
  });
});
