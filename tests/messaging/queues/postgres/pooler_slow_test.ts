import { assertEquals } from "@std/assert";
import postgres from "postgres";
import { systemContext } from "../../../../lib/cli/system_context.ts";
import type { OpenSqlPool } from "../../../../lib/base/core/mod.ts";
import { parseDatabaseAddress } from "../../../../lib/messaging/queues/postgres/address.ts";
import { Database } from "../../../../lib/messaging/queues/postgres/database.ts";
import { needingPgBouncer, startPgBouncer } from "../../../base/io/databases/pgbouncer.ts";
import { DatabaseServer } from "../../../support/database_server.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";
import { until } from "./checks.ts";

/** Whatever outlasts a transaction on a backend. */
const SESSION_STATE = `select pg_listening_channels() as item
  union all select name from pg_prepared_statements
  union all select name from pg_settings where source = 'session' and name <> 'application_name'
  union all select locktype from pg_locks where pid = pg_backend_pid() and locktype = 'advisory'`;

Deno.test(needingPgBouncer("nodes leave no session state behind a pooler"), async () => {
  await using server = await DatabaseServer.start("postgres");
  await using pooler = await startPgBouncer(server);
  {
    await using cluster = new LocalCluster();
    const queue = (await cluster.found({ queues: pooler.url })).queue("mail");
    await queue.create({ concurrency: 1 });
    await using _worker = queue.work(({ body }) => body);
    assertEquals(await queue.result((await queue.put(1, { id: "a" })).id), 1);
  }

  // Transactions that are open at once get all of the pooler's backends.
  await using sql = postgres(pooler.url, { max: 15, prepare: false, fetch_types: false });
  const found: unknown[][] = [];
  await Promise.all(Array.from({ length: 15 }, () =>
    sql.begin(async (open) => {
      found.push(await open.unsafe(SESSION_STATE));
      await until(() => found.length === 15);
    })));
  assertEquals(found.flat(), []);

  // Without a pooler, they do listen, also with the pools that the command opens.
  const context = systemContext();
  const open = context.openSqlPool as OpenSqlPool;
  const database = new Database(parseDatabaseAddress(server.url), open, context.ports().clock);
  await using stack = new AsyncDisposableStack();
  stack.defer(() => database.close());
  const heard: string[] = [];
  database.onNotification.subscribe((payload) => void heard.push(payload));
  await database.call("notify", {}, { lines: ["mail"] });
  await until(() => heard.includes("mail"));
});
