/** Tests queues in a replicated PostgreSQL, where a failover can undo what the standby lacks. */
import { assertEquals, assertRejects } from "@std/assert";
import { once } from "node:events";
import { createServer } from "node:net";
import { openSqlPool } from "../../../../lib/base/io/databases/mod.ts";
import { SystemClock } from "../../../../lib/base/io/mod.ts";
import { parseDatabaseAddress } from "../../../../lib/messaging/queues/postgres/address.ts";
import { Database } from "../../../../lib/messaging/queues/postgres/database.ts";
import { DatabaseServer, needing } from "../../../support/database_server.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";
import { until } from "./checks.ts";

/** Interrupts every commit that is waiting for the synchronous standby. */
const CANCEL = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'";

Deno.test(needing(["postgres"], "nothing is acknowledged that the standby may lack"), async (t) => {
  await using server = await DatabaseServer.start("postgres");
  {
    await using cluster = new LocalCluster();
    const node = await cluster.found({ queues: server.url });
    const queue = node.queue("mail");
    await queue.create({ historyMs: 600_000 });
    await queue.put(1, { id: "ready" });
    await queue.put(2, { id: "ended" });
    await queue.signal("ended", "go", null, { id: "once" });
    await queue.cancel("ended");
    await node.schedule("daily").set({ queue: "mail", everyMs: 86_400_000 });
  }
  await server.revokeLogicalMessages();
  // No standby has this name, so every commit now waits until it is cancelled.
  await server.restart({ synchronous_standby_names: "absent" });
  const database = new Database(parseDatabaseAddress(server.url), openSqlPool, new SystemClock());
  await using _close = { [Symbol.asyncDispose]: () => database.close() };
  const [schedule] = await database.call<object[]>("schedule-list");

  // Only `pause` changes anything. The others find their work already done, as a retry after a lost
  // reply would, and must still wait for the standby.
  const requests = {
    "pause": { queue: "mail" },
    "cancel": { queue: "mail", id: "ended" },
    "result": { queue: "mail", id: "ended" },
    "signal": { queue: "mail", id: "ended", name: '"go"', signalId: '"once"' },
    "delete": { queue: "gone" },
    "schedule-remove": { name: "gone" },
    "import-schedule": schedule,
    "import-finish": {},
  };
  for (const [op, fields] of Object.entries(requests)) {
    await t.step(`${op} waits, and fails if that wait is cancelled`, async () => {
      let isOver = false;
      const call = () => database.call(op, fields).finally(() => isOver = true);
      await Promise.all([
        assertRejects(call, Error, "synchronous standby"),
        until(() => server.query(CANCEL).then(() => isOver)),
      ]);
    });
  }
  const job = await database.call<{ state: string }>("result", { queue: "mail", id: "ready" });
  assertEquals(job.state, "ready");
});

Deno.test(needing(["postgres"], "members may use different loopback database hosts"), async () => {
  await using server = await DatabaseServer.start("postgres");
  await using cluster = new LocalCluster();
  const master = await cluster.found({ queues: server.url });
  // Each member reaches a hosted database through a proxy on its own `--tcp-host` address. This
  // server acts like such a proxy while the database has no primary: it drops every connection.
  await using relay = createServer((socket) => socket.destroy());
  await once(relay.listen(server.port, "127.0.0.2"), "listening");
  const queues = server.url.replace("127.0.0.1", "127.0.0.2");
  await cluster.join(master, { queues });
  await assertRejects(() => cluster.join(master, { queues: `${queues}2` }), Error, "another");
});
