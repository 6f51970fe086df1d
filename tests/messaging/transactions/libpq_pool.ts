/**
 * Test steps for the libpq connection pool in the C client's `muster_postgres.h`. They are run by
 * `languages_slow_test.ts`, against the C program of `programs.ts`, which executes the SQL it is sent.
 */
import { assert, assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import type { Node } from "../../../lib/mod.ts";
import { DATABASE_PASSWORD, type DatabaseServer } from "../../support/database_server.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { until } from "../../support/polling.ts";
import { DatabaseLink } from "./database_link.ts";

/**
 * Runs the steps, one of which restarts `server`.
 *
 * @param serve starts the C program as service `name`, with one thread, and with `url` as its
 *   database `orders`.
 */
export async function checkLibpqPool(
  t: Deno.TestContext,
  node: Node,
  server: DatabaseServer,
  serve: (name: string, url: string) => Promise<unknown>,
): Promise<void> {
  // A TCP proxy. After `link.silence()`, its open connections pass on nothing, but new ones work.
  await using link = await DatabaseLink.to(server);
  await serve("pool", link.url);
  await server.query("create table visit (id serial, backend int default pg_backend_pid())");
  const visit = "insert into visit default values";
  const run = (statements: string[], service = "pool") =>
    node.transact((tx) =>
      tx.call<{ pid: number }>(service, statements.map((sql) => ["orders", sql]), {
        timeoutMs: 30_000,
      })
    );
  /** Runs a transaction, and returns the process id of the PostgreSQL backend that served it. */
  async function backend() {
    await run([visit]);
    // Taking the lock waits until that transaction has committed in the database.
    await server.query("set lock_timeout = '25s'; lock table visit");
    return (await server.query("select backend from visit order by id desc"))[0]?.["backend"];
  }

  await t.step("libpq reuses its connection, also after a rollback", async () => {
    // This is retried, because a stall of the test machine can make the pool reconnect.
    await until(async () => {
      const first = await backend();
      await failureOf(run(["select 1 / 0"]));
      return await backend() === first;
    });
  });

  // The pool makes sessions read-only by default, so that a handler that rolls back cannot go on to
  // write outside the distributed transaction.
  await t.step("libpq still blocks stray writes after a handler resets the session", async () => {
    await run(["reset default_transaction_read_only"]);
    assertMatch((await failureOf(run(["rollback", visit]))).message, /read-only transaction/);
    await failureOf(run(["deallocate all"]));
    await run([visit]);
  });

  await t.step("libpq obeys a server that becomes read-only", async () => {
    const setReadOnly = async (value: string) => {
      const name = "default_transaction_read_only";
      await server.query(`alter system set ${name} = ${value}`, server.adminUrl);
      await server.query("select pg_reload_conf()", server.adminUrl);
      await until(async () => (await server.query(`show ${name}`))[0]?.[name] === value);
    };
    await setReadOnly("on");
    const { message } = await failureOf(run([visit])).finally(() => setReadOnly("off"));
    assertMatch(message, /read-only/);
  });

  await t.step("libpq replaces an idle connection that is silent or dead", async () => {
    const first = await backend();
    link.silence();
    assertNotEquals(await backend(), first);
    await server.restart();
    await run([visit]);
  });

  await t.step("libpq interrupts a query to a silent server, and the worker survives", async () => {
    const before = await run([]);
    node.handle("silence", () => link.silence());
    const steps = [["orders", visit], ["outside", "silence"], ["orders", visit]];
    await failureOf(node.transact((tx) => tx.call("pool", steps), { timeoutMs: 500 }));
    assertEquals((await run([visit])).value?.pid, before.value?.pid);
  });

  await t.step("libpq says why it cannot connect, without the password", async () => {
    const cases = [
      { password: `${DATABASE_PASSWORD}x`, reason: /authentication failed/ },
      { password: `${DATABASE_PASSWORD}%zz`, reason: /URL is invalid/ },
      { password: `x@127.0.0.1:${DATABASE_PASSWORD}`, reason: /URL is invalid/ },
    ];
    for (const [index, { password, reason }] of cases.entries()) {
      await serve(`pool-${index}`, server.url.replace(DATABASE_PASSWORD, password));
      const { message } = await failureOf(run([visit], `pool-${index}`));
      assertMatch(message, reason);
      assert(!message.includes(DATABASE_PASSWORD), message);
    }
  });
}
