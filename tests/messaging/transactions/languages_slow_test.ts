import { existsSync, readdirSync } from "node:fs";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { assertEquals, assertMatch } from "@std/assert";
import { CLUSTER_VERSION } from "../../../lib/base/core/mod.ts";
import type { DistributedTransaction } from "../../../lib/mod.ts";
import type { TxDetails } from "../../../lib/messaging/transactions/protocol/mod.ts";
import { testWith } from "../../clients/conformance.ts";
import { lossyProxy } from "../../clients/lossy_proxy.ts";
import { HAS_PGBOUNCER, startPgBouncer } from "../../base/io/databases/pgbouncer.ts";
import { DatabaseServer } from "../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { until } from "../../support/polling.ts";
import { checkLibpqPool } from "./libpq_pool.ts";
import {
  buildCProgram,
  buildGoProgram,
  PYTHON_PROGRAM,
  SQL_NEEDS,
} from "../../support/clients/transaction_programs.ts";
import { addStaging } from "./staging_copy.ts";
import { hooks } from "./support.ts";
import {
  addTenant,
  checkNodesRole,
  checkTenant,
  checkWithoutPlpgsql,
  superuserUrl,
} from "./tenant_role.ts";

const PATIENT = { timeoutMs: 30_000 };
const SLEEP = "do 'begin perform pg_sleep(3600); end'";
/** Steps that fail unless their sessions are set up for a transaction of 40 s. */
const SETTINGS_CHECK = [
  [
    "orders",
    `do $$ begin
    assert current_setting('application_name') ~ '^muster_';
    assert current_setting('statement_timeout')::interval between '10s' and '41s';
    assert current_setting('idle_in_transaction_session_timeout')::interval between '10s' and '41s';
  end $$`,
  ],
  [
    "stock",
    "set @ok = (select 1 union select 2 from dual where " +
    "greatest(@@wait_timeout, @@innodb_lock_wait_timeout) not between 10 and 41)",
  ],
];

/** Plays the node, and commits a branch that another request still occupies. */
async function checkOverlappingCommit([program, ...args]: string[], cwd: string, member: string) {
  const env = { ...Deno.env.toObject(), SERVICE: "s", MEMBERS: member, HOOKS: "1" };
  const worker = spawn(program!, args, { cwd, env, stdio: ["pipe", "pipe", "inherit"] });
  const closed = once(worker, "close");
  const lines = createInterface({ input: worker.stdout })[Symbol.asyncIterator]();
  const exchange = async (message: object) => {
    worker.stdin.write(`${JSON.stringify({ ...PATIENT, ...message })}\n`);
    return JSON.parse((await lines.next()).value!);
  };
  const branch = "overlap";
  const commit = { type: "call", service: "muster.branch", body: { op: "commit", branch } };
  try {
    await exchange({
      type: "hello",
      protocol: 1,
      version: CLUSTER_VERSION,
      concurrency: 2,
      services: ["s"],
      capabilities: ["calls", "transactions"],
    });
    const body = [["outside", "plain"]];
    let nested = await exchange({ type: "call", id: 1, service: "s", tx: "tx", branch, body });
    assertEquals(nested.type, "call");
    assertEquals((await exchange({ ...commit, id: 2 })).code, "UNAVAILABLE");
    while (nested.type === "call") {
      nested = await exchange({ type: "reply", id: nested.id, body: null });
    }
    assertEquals((await exchange({ ...commit, id: 3 })).type, "reply");
  } finally {
    worker.kill("SIGKILL");
    await closed;
  }
}

testWith([...SQL_NEEDS, "cc", "cJSON"], "transactions in Python, Go and C", async (folder, t) => {
  await using orders = await DatabaseServer.start("postgres");
  await using stock = await DatabaseServer.start("mariadb");
  await using pooler = HAS_PGBOUNCER ? await startPgBouncer(orders) : undefined;
  const both = [orders, stock];
  for (const db of both) await db.query("create table item (id int)");
  await orders.query("create table skew (id int)");
  await orders.query("create table deferred (id int unique initially deferred)");
  await addTenant(orders);
  await stock.query("create table gap (id int)");
  await using cluster = new LocalCluster();
  const resources = { orders: orders.url, stock: stock.url };
  const node = await cluster.found({ resources, volatileTransactions: true });
  await using proxy = await lossyProxy(node.address);
  const c = await buildCProgram(folder);
  const commands = {
    python: PYTHON_PROGRAM,
    go: await buildGoProgram(folder),
    c,
    libpq: ["env", "READY_MADE=1", ...c],
  };
  const isC = (name: string) => name === "c" || name === "libpq";

  let onGate = (): unknown => null;
  node.handle("gate", () => {}, { transactional: hooks({ prepare: () => onGate() }) });
  node.handle("plain", () => onGate());
  node.handle("unsendable", () => NaN, { transactional: true });
  node.handle(
    "relay",
    ([service, body]: [string, unknown], context) => context.call(service, body),
    { transactional: true },
  );

  let row = 0;
  const insert = () => ["orders", "stock"].map((db) => [db, `insert into item values (${row})`]);
  const call = (tx: DistributedTransaction, service: string, steps: unknown[]) =>
    tx.call<{ pid: number; branch: string }>(service, steps, PATIENT);
  const runInOrders = (service: string, statements: string[]) =>
    node.transact((tx) => call(tx, service, statements.map((sql) => ["orders", sql])));
  const refuse = (tx: DistributedTransaction) =>
    tx.compare({ key: "absent", target: "version", operator: ">", operand: 0 });
  const reasonOf = async (result: Promise<unknown>) =>
    (await failureOf(result)).details?.["reason"];
  /** The locks wait for every open or prepared branch, so a leaked one fails the test. */
  async function expectRows(count: number) {
    await orders.query("set lock_timeout = '25s'; lock table item");
    for (const db of both) {
      assertEquals(
        (await db.query(`select * from item where id = ${row} for update`)).length,
        count,
      );
    }
    row++;
  }
  function serve(name: string, command: string[], env = {}, options = {}) {
    const cwd = `${folder}/${name}`;
    Deno.mkdirSync(cwd);
    const common = { SERVICE: name, MEMBERS: proxy.address, ORDERS: orders.url, STOCK: stock.url };
    return node.serve(name, {
      command,
      cwd,
      env: { ...common, ...env },
      concurrency: 2,
      ...options,
    });
  }

  async function checkParticipant(name: string) {
    const run = (...steps: unknown[]) => node.transact((tx) => call(tx, name, steps));
    await t.step(`${name} commits, also in a call that comes back to it`, async () => {
      await run(...insert(), ["call", "relay", [name, insert()]], ["call", "plain"]);
      await expectRows(2);
    });
    await t.step(`${name} commits a one-phase job, unless it needs more`, async () => {
      const runJob = async (onePhase: string, steps: unknown[]) => {
        const queue = node.queue(`${name}-${onePhase}`);
        await queue.create({ to: name, transactional: true, onePhase, attempts: 1 });
        const { id } = await queue.put(steps);
        return { id, result: await queue.result(id, PATIENT) };
      };
      await Promise.all(
        Object.entries({ orders, stock }).map(async ([resource, db]) => {
          const write = [resource, `insert into item values (${row})`];
          const { id, result } = await runJob(resource, [write]);
          const [marker] = await db.query(`select result from muster_jobs where id = '${id}'`);
          assertEquals(JSON.parse(String(marker?.["result"])), result);
          await runJob(resource, []);
          assertMatch((await failureOf(runJob(resource, insert()))).message, /can enlist only/);
          await failureOf(runJob(resource, [write, [resource, "commit"]]));
          await failureOf(runJob(resource, [write, ["call", "gate"]]));
        }),
      );
      await expectRows(1);
      await checkTenant(
        orders,
        (statements) => runJob("orders", statements.map((sql) => ["orders", sql])),
      );
    });
    await t.step(`${name} rolls back before and after its vote`, async () => {
      assertEquals(await reasonOf(run(...insert(), ["call", "unsendable"])), "VOTED_NO");
      const refused = node.transact((tx) => call(tx, name, insert()).then(() => refuse(tx)));
      assertEquals(await reasonOf(refused), "COMPARE_FAILED");
      await expectRows(0);
    });
    await t.step(`${name} cannot end its branch alone, or enlist without one`, async () => {
      assertMatch(
        (await failureOf(run(...insert(), ["orders", "commit"]))).message,
        /must not commit/,
      );
      const restart = ["orders", "rollback; begin", "careless"];
      assertEquals(await reasonOf(run(...insert(), restart)), "VOTED_NO");
      assertEquals((await failureOf(node.call(name, insert()))).code, "BAD_REQUEST");
      await expectRows(0);
    });
    await t.step(`${name} commits nothing after it has ended its branch`, async () => {
      for (const db of ["orders", "stock"]) {
        const write = `insert into item values (${row})`;
        for (const ending of ["rollback", "commit"]) {
          for (const retry of [[write], ["begin", write, "commit"]]) {
            const steps = [ending, ...retry].map((sql) => [db, sql, "careless"]);
            await failureOf(run(...insert(), ...steps, [db, "select from nowhere"]));
          }
        }
      }
      await expectRows(0);
      const german = isC(name) ? "25006: nur lesbar" : "nur lesbar"; // C sees only the text.
      const translated = `do $$ begin raise '${german}' using errcode = '25006'; end $$`;
      for (const rest of [[], insert(), [["orders", translated]]]) {
        const { message } = await failureOf(run(...insert(), ["orders", "rollback"], ...rest));
        assertMatch(message, /must not commit or roll back/);
      }
      await expectRows(0);
    });
    await t.step(`${name} commits after it has changed its role`, async () => {
      await checkTenant(orders, (statements) => runInOrders(name, statements));
    });
    await t.step({
      name: `${name} commits without plpgsql`,
      ignore: name === "c", // It enlists with DO blocks, since its statements must return no rows.
      fn: () => checkWithoutPlpgsql(orders, (statements) => runInOrders(name, statements)),
    });
    await t.step(`${name} chooses an isolation level for one transaction`, async () => {
      const expectLevel = (level: string) =>
        `do $$ begin assert current_setting('transaction_isolation') = '${level}'; end $$`;
      await run(["orders", expectLevel("serializable"), "serializable"], [
        "orders",
        "do 'begin end'",
      ]);
      await run(["orders", expectLevel("read committed")]);
      // Under MariaDB's default level, the second read would not see the new row.
      const read = (rows: number) =>
        `set @ok = (select 1 union select 2 from dual where (select count(*) from gap) <> ${rows})`;
      await node.transact(async (tx) => {
        await stock.query("delete from gap");
        await call(tx, name, [["stock", read(0), "read committed"]]);
        await stock.query("insert into gap values (1)");
        await call(tx, name, [["stock", read(1)]]);
      });
      const refusal = async (...levels: string[]) =>
        (await failureOf(run(...levels.map((level) => ["orders", "do 'begin end'", level]))))
          .message;
      assertMatch(await refusal("serializable; commit"), /isolation level must be/);
      assertMatch(await refusal("read committed", "serializable"), /another isolation level/);
    });
    await t.step(`${name} writes nothing after an abort in the middle of its handler`, async () => {
      const error = await failureOf(node.transact((tx) => {
        onGate = () => node.call("muster.tx", { op: "abort", id: tx.id });
        return call(tx, name, [...insert(), ["outside", "plain"], ...insert()]);
      }));
      assertEquals(error.code, "TX_ABORTED");
      await expectRows(0);
    });
  }

  async function checkStaging(name: string, command: string[]) {
    const to = `${name}-staging`;
    for (const db of both) await addStaging(db);
    const program = await serve(to, command, { PGOPTIONS: "-csearch_path=staging" });
    for (const [onePhase, db] of Object.entries({ orders, stock })) {
      const queue = node.queue(`${to}-${onePhase}`);
      await queue.create({ to, transactional: true, onePhase, attempts: 1 });
      const french = "set lc_messages = 'fr_FR', character_set_results = latin1";
      const use = db === stock ? [[onePhase, "use staging"], [onePhase, french]] : [];
      const { id } = await queue.put([...use, [onePhase, "insert into item values (1)"]]);
      const { message } = await failureOf(queue.result(id, PATIENT));
      assertEquals(await db.query("select id from staging.item"), []);
      assertMatch(message, /uses another database than/);
    }
    await program.stop();
  }

  async function checkSessions(name: string) {
    const sessions = async () => [
      ...await orders.query("select pid from pg_stat_activity where application_name ~ '^muster_'"),
      ...await stock.query(
        "select id from information_schema.processlist where info like 'do sl%'",
      ),
    ];
    await t.step(`${name} is freed from statements that outlast their transactions`, async () => {
      const slow = [["orders", SLEEP], ["stock", "do sleep(3600)"]];
      const errors = await Promise.all(
        slow.map((step) =>
          failureOf(node.transact((tx) => call(tx, name, [...insert(), step]), { timeoutMs: 500 }))
        ),
      );
      for (const { code, details } of errors) {
        assertEquals([code, details?.["reason"]], ["TX_ABORTED", "TIMEOUT"]);
      }
      await until(async () => (await sessions()).length === 0);
      await expectRows(0);
    });
    await t.step(`${name} names its session, and sets the database's timeouts`, async () => {
      await node.transact((tx) => call(tx, name, SETTINGS_CHECK), { timeoutMs: 40_000 });
    });
  }

  /** Fails at the vote and at COMMIT behind a pooler, whose sessions others use next. */
  async function checkPooler(name: string, url: string) {
    const skew = "insert into skew select count(*) from skew";
    const attempt = (conflicts: boolean) =>
      node.transact(async (tx) => {
        await call(tx, name, [["orders", skew, "serializable"], ...insert()]);
        if (conflicts) await orders.query(`begin isolation level serializable; ${skew}; commit`);
      });
    assertMatch((await failureOf(attempt(true))).message, /could not serialize/);
    await orders.query(skew, url);
    const duplicate = [["orders", "insert into deferred values (1), (1)"]];
    assertEquals(await reasonOf(node.transact((tx) => call(tx, name, duplicate))), "VOTED_NO");
    await orders.query(skew, url);
    const steps = [["orders", "commit", "careless"], ...insert()];
    await failureOf(node.transact((tx) => call(tx, name, steps)));
    await orders.query(skew, url);
    const reason = await reasonOf(node.transact(async (tx) => {
      await call(tx, name, [["orders", "rollback", "careless"]]);
      await orders.query(skew, url);
    }));
    assertEquals(reason, "VOTED_NO");
    await checkTenant(orders, (statements) => runInOrders(name, statements));
    await attempt(false);
    await expectRows(1);
    await orders.query(skew, url);
  }

  async function checkRecovery(name: string) {
    for (const commits of [true, false]) {
      let branch = "";
      const committed = await node.transact(async (tx) => {
        const reply = await call(tx, name, insert());
        branch = reply.branch;
        await tx.call("gate");
        if (!commits) refuse(tx);
        onGate = async () => {
          const show = () => node.call<TxDetails>("muster.tx", { op: "show", id: tx.id });
          await until(async () => (await show()).waitingFor === "the vote of gate");
          Deno.kill(reply.pid, "SIGKILL");
        };
      }).then(() => true, () => false);
      await expectRows(Number(commits));
      await until(() => !existsSync(`${folder}/${name}/${branch}`));
      assertEquals([committed, existsSync(`${folder}/${name}/committed-${branch}`)], [
        commits,
        commits,
      ]);
    }
  }

  async function checkInitiator(name: string) {
    const run = (steps: unknown[], options = {}) =>
      node.call(name, { steps: [["call", "go", insert()], ...steps], ...options }, PATIENT);
    await node.queue(name).create();
    await node.kv.put("old", 1);
    const effects = [["compare", "old", 1], ["delete", "old", null], ["put", name, 2], [
      "enqueue",
      name,
      3,
    ]];
    const dropped = proxy.dropNext('"outcome"');
    assertEquals([await run(effects, { id: name }), await run(effects, { id: name })], [
      false,
      true,
    ]);
    await dropped;
    assertEquals(await reasonOf(run(effects)), "COMPARE_FAILED");
    assertEquals(
      await reasonOf(run([["call", "unsendable", null]], { careless: true })),
      "CALL_FAILED",
    );
    assertEquals((await failureOf(run([["fail", "MINE", null]]))).code as string, "MINE");
    assertEquals((await failureOf(run([["crash", "", null]]))).code, "HANDLER_FAILED");
    assertEquals(await reasonOf(run([["put", "", null]])), "BAD_REQUEST");
    await run([["call", "plain", null]], { careless: true });
    await expectRows(2);
    assertEquals([(await node.kv.get(name))?.value, (await node.queue(name).show()).counts.ready], [
      2,
      1,
    ]);
  }

  for (const [name, command] of Object.entries(commands)) {
    await t.step(
      `${name} confirms no commit before its hook has run`,
      () => checkOverlappingCommit(command, folder, node.address),
    );
    await t.step(`${name} logs in as another user and switches to the nodes' role`, async () => {
      const other = await serve(`${name}-other`, command, { ORDERS: superuserUrl(orders) });
      await checkNodesRole(orders, (statements) => runInOrders(`${name}-other`, statements));
      await other.stop();
    });
    const program = await serve(name, command);
    await checkParticipant(name);
    await t.step(`${name} commits no job in another schema`, () => checkStaging(name, command));
    await checkSessions(name);
    if (isC(name)) await program.stop();
    const pooled = pooler && { ORDERS: pooler.url, POOLED: "1" };
    await serve(`${name}-hooks`, command, { HOOKS: "1", ...pooled });
    await t.step({
      name: `${name} leaves a pooler's sessions writable, and retries a serialization failure`,
      ignore: pooler === undefined,
      fn: () => checkPooler(`${name}-hooks`, pooler?.url as string),
    });
    await t.step(`${name} is killed after its vote`, () => checkRecovery(`${name}-hooks`));
  }

  for (const language of ["python", "go"] as const) {
    const name = `${language}-client`;
    const env = { OFFER: "1", DRIVERS: "psycopg2 MySQLdb" };
    const program = await serve(name, commands[language], env, {
      protocol: "none",
      concurrency: undefined,
    });
    await until(() => node.call(name, []).then(() => true, () => false));
    await checkParticipant(name);
    await node.transact((tx) => call(tx, name, SETTINGS_CHECK), { timeoutMs: 40_000 });
    await t.step(`${name} rolls back when it loses its connection`, async () => {
      void proxy.dropNext('"prepare"');
      assertEquals(await reasonOf(node.transact((tx) => call(tx, name, insert()))), "VOTED_NO");
      await expectRows(0);
    });
    await program.stop();

    const starter = `${language}-starter`;
    const initiators = language === "python" ? ["transact", "async"] : ["transact"];
    const services = [...initiators, "consume"].map((each) => `${starter}-${each}`);
    await serve(starter, commands[language], {}, { services });
    for (const each of initiators) {
      await t.step(`${starter}-${each}`, () => checkInitiator(`${starter}-${each}`));
    }
    await t.step(`${language} marks jobs done in the decision`, async () => {
      const queue = node.queue(language);
      await queue.create();
      await node.call(`${starter}-consume`, language);
      for (let job = 0; job < 2; job++) {
        const { id } = await queue.put({ steps: [["call", language, insert()]] });
        assertEquals(await queue.result(id, PATIENT), "in the decision");
      }
      await expectRows(2);
    });
  }

  await t.step("Go's BeginTx fails on an enlisted connection", async () => {
    for (const db of ["orders", "stock"]) {
      const steps = [...insert(), [db, "BeginTx"]];
      const { message } = await failureOf(node.transact((tx) => call(tx, "go", steps)));
      assertMatch(message, /must not commit or roll back|XAER_RMFAIL/);
    }
    await expectRows(0);
  });

  await t.step("lib/pq commits nothing after a rollback, also behind a pooler", async () => {
    const write = `insert into item values (${row})`;
    const retries = [["rollback", "BeginTx"], ["rollback and chain"], ["ROLLBACK;"]];
    for (const name of ["go", "go-hooks"]) {
      for (const retry of retries) {
        const steps = [...retry, write, "commit"].map((sql) => ["orders", sql, "careless"]);
        const { message } = await failureOf(node.transact((tx) => call(tx, name, steps)));
        assertMatch(message, /must not commit or roll back/);
      }
    }
    await expectRows(0);
  });

  await t.step("a connection that a Go handler closes does not return to the pool", async () => {
    for (const db of ["orders", "traced"]) {
      const steps = ["select 1; rollback", "Close"].map((sql) => [db, sql]);
      await failureOf(node.transact((tx) => call(tx, "go", steps)));
      for (const _ of ["new connection", "reused connection"]) {
        await node.transact((tx) => call(tx, "go", [[db, `insert into item values (${row})`]]));
      }
      await node.transact((tx) => call(tx, "go", [insert()[1], insert()[1]]));
      await expectRows(2);
    }
  });

  await t.step("lib/pq keeps COPY, prepared statements and savepoints", async () => {
    const undone = ["savepoint a", "insert into item values (-1)", "ROLLBACK TO a", "savepoint b"];
    const steps = [...undone, "rollback work to savepoint b", "select 'x; rollback;'", "CopyIn"];
    await node.transact((tx) => call(tx, "go", steps.map((sql) => ["orders", sql])));
    await expectRows(0);
    assertEquals(await orders.query("select id from item where id < 0"), [{ id: -2 }]);
  });

  await t.step("C takes over a transaction that is already open", async () => {
    await serve("c-begun", commands.c, { BEGUN: `begin; insert into item values (${row})` });
    const steps = [["orders", "do 'begin end'"], ["stock", `insert into item values (${row})`]];
    await failureOf(node.transact((tx) => call(tx, "c-begun", steps).then(() => refuse(tx))));
    await node.transact((tx) => call(tx, "c-begun", steps));
    await expectRows(1);
  });

  await t.step("C leaves no role on a connection that had it for one transaction", async () => {
    await orders.query("create table released (role text)");
    const released = () => orders.query("select role from released");
    const env = {
      ORDERS: superuserUrl(orders),
      BEGUN: "begin; set local role app",
      RELEASED: "insert into released select current_setting('role')",
    };
    for (const [name, more] of Object.entries({ "c-direct": {}, "c-pooled": { POOLED: "1" } })) {
      await serve(name, commands.c, { ...env, ...more });
      await runInOrders(name, ["set local role tenant"]);
      await until(async () => (await released()).length > 0);
      assertEquals(await released(), [{ role: "none" }]);
      await orders.query("delete from released");
    }
  });

  await t.step("an asyncio call that is not awaited aborts", async () => {
    const steps = [["unawaited", "go", insert()]];
    assertEquals(
      await reasonOf(node.call("python-starter-async", { steps }, PATIENT)),
      "CALL_FAILED",
    );
  });

  await checkLibpqPool(
    t,
    node,
    orders,
    (name, url) => serve(name, commands.libpq, { ORDERS: url }, { concurrency: 1 }),
  );
  assertEquals(readdirSync(folder).filter((name) => name.startsWith("report")), []);
});
