import { assertEquals, AssertionError, assertMatch, assertRejects } from "@std/assert";
import mysql from "mysql2/promise";
import pg from "pg";
import type { Json } from "../../../lib/base/core/mod.ts";
import { openSqlPool } from "../../../lib/base/io/databases/mod.ts";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { join, type Node, type QueueOptions } from "../../../lib/mod.ts";
import { JOB_MARKER_MS } from "../../../lib/messaging/queues/protocol/mod.ts";
import { type Catalog, Deliveries } from "../../../lib/messaging/queues/table/mod.ts";
import { HANDLERS } from "../../../lib/messaging/queues/table/handlers.ts";
import { Participant } from "../../../lib/messaging/transactions/client/mod.ts";
import { SqlBranch } from "../../../lib/messaging/transactions/client/sql_branch.ts";
import { JobAttempts } from "../../../lib/messaging/transactions/job_attempts.ts";
import { JobFinisher } from "../../../lib/messaging/transactions/job_finisher.ts";
import type { JobCommit } from "../../../lib/messaging/transactions/protocol/mod.ts";
import { SqlJobTables } from "../../../lib/messaging/transactions/resources/job_tables.ts";
import { MysqlResource } from "../../../lib/messaging/transactions/resources/mysql.ts";
import { PostgresResource } from "../../../lib/messaging/transactions/resources/postgres.ts";
import { run } from "../../support/cli_harness.ts";
import {
  DATABASE_PASSWORD,
  type DatabaseKind,
  DatabaseServer,
  needing,
} from "../../support/database_server.ts";
import { inFolder } from "../../support/in_folder.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { until } from "../../support/polling.ts";
import { HAS_RELEASES } from "../../support/release.ts";
import { addStaging } from "./staging_copy.ts";
import { addTenant, checkTenant, superuserUrl } from "./tenant_role.ts";

const PATIENT = { timeoutMs: 60_000 };
const RESULT = "'); drop table item; -- \\ \0 GID JOB $& é🙂".repeat(1_000);
const ONE_PHASE = { to: "sql", transactional: true, onePhase: "db", attempts: 1, backoffMs: 0 };

/** Replaces a method until it is disposed of. */
function patch<T, Name extends keyof T>(
  target: T,
  name: Name,
  make: (real: T[Name]) => T[Name],
): Disposable {
  const real = target[name];
  target[name] = make(real);
  return { [Symbol.dispose]: () => void (target[name] = real) };
}

/** Intercepts the next request to commit a job. `send` passes it on, or another `op` instead. */
function atCommit(
  act: (send: (op?: string) => Promise<Json>, request: JobCommit) => Promise<Json>,
): Disposable {
  let isArmed = true;
  return patch(Participant.prototype, "control", (real) =>
    function (this: Participant, body) {
      const request = body as unknown as JobCommit;
      if (!isArmed || request.op !== "commit-job") return real.call(this, body);
      isArmed = false;
      return act((op = request.op) => real.call(this, { ...request, op }), request);
    });
}

function lost(): Promise<never> {
  return Promise.reject(new Error("no reply"));
}

/** A durable node with a one-phase queue, whose jobs each insert a row. */
class Shop implements AsyncDisposable {
  node!: Node;
  withdraw!: () => void;
  readonly db: DatabaseServer;
  data: string;
  /** Where the handler connects, if not through its node. */
  handlerUrl: string | undefined;
  #row = 0;

  constructor(db: DatabaseServer, data: string) {
    this.db = db;
    this.data = data;
  }

  get queue() {
    return this.node.queue("jobs");
  }

  async start(url = this.db.url): Promise<void> {
    const resources = { db: url, other: url };
    this.node = await join({
      port: 0,
      clusterip: [],
      makeMasterOnError: true,
      data: this.data,
      resources,
    });
    this.offer();
  }

  offer(): void {
    this.withdraw = this.node.handle("sql", async (steps: [string, string][], context) => {
      for (const [resource, text] of steps) {
        if (resource === "call") await context.call("sql", []);
        else if (this.handlerUrl === undefined) await (await context.enlist(resource)).query(text);
        else await (await context.enlist(resource, () => this.#connect())).query(text);
      }
      return RESULT;
    }, { transactional: true });
  }

  async #connect(): Promise<{ query(text: string): Promise<unknown> }> {
    if (this.db.kind !== "postgres") return await mysql.createConnection(this.handlerUrl!);
    const client = new pg.Client(this.handlerUrl);
    await client.connect();
    return client;
  }

  async put(options: Partial<QueueOptions> = {}, ...more: string[][]) {
    const row = ++this.#row;
    const insert = `insert into item values (${row})`;
    await this.queue.alter({ ...ONE_PHASE, ...options });
    const { id } = await this.queue.put([["db", insert], ...more]);
    const ended = () => this.queue.result(id, PATIENT).catch(() => {});
    const expect = async (state: string) => {
      await ended();
      const job = await this.queue.job(id);
      const rows = await this.db.query(`select id from item where id = ${row}`);
      assertEquals([job.state, rows.length, job.result === RESULT], [
        state,
        Number(state === "done"),
        state === "done",
      ], job.error);
      return job.error ?? "";
    };
    return { id, insert, ended, expect };
  }

  /** Takes a backup, and returns the function that restores it. */
  async backUp(): Promise<() => Promise<void>> {
    const file = `${this.data}.backup`;
    assertEquals((await run(["backup", file, "--clusterip", this.node.address])).code, 0);
    return async () => {
      await this.node.leave();
      assertEquals((await run(["restore", file, "--data", this.data += "r"])).code, 0);
      await this.start();
    };
  }

  /** A worker that the cluster has lost sight of. Returns the function that makes it commit. */
  async stray(request: JobCommit, insert: string): Promise<() => Promise<void>> {
    const pool = await openSqlPool(this.db.url);
    const connection = await pool.connect();
    const branch = new SqlBranch(new SystemClock(), `${request.branch}_0`, connection);
    await branch.begin(PATIENT.timeoutMs, undefined).then(() => connection.query(insert), () => {});
    return () => branch.commitJob(request).catch(() => {}).then(() => pool.close());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.node.leave();
  }
}

const STORIES = {
  async "a commit whose reply is lost is done, with its result"(shop: Shop) {
    using _ = atCommit((send) => send().then(lost));
    await (await shop.put()).expect("done");
  },
  async "a stalled worker cannot commit a dead job, which a retry runs once"(shop: Shop) {
    let resume = lost as () => Promise<Json>;
    using _ = atCommit((send) => (resume = send, lost()));
    const job = await shop.put();
    await job.ended();
    await resume().catch(() => {});
    await job.expect("dead");
    await shop.node.call("muster.queue", { op: "retry", queue: "jobs", ids: [job.id] });
    await job.expect("done");
  },
  async "an attempt that begins after its job was cancelled cannot commit"(shop: Shop) {
    const asked = Promise.withResolvers<JobCommit>();
    using _ = atCommit(async (send, request) => {
      asked.resolve(request);
      await shop.queue.cancel(request.job);
      return await send("abort").then(lost);
    });
    const job = await shop.put({ attempts: 5 });
    await job.ended();
    await (await shop.stray(await asked.promise, job.insert))();
    await job.expect("cancelled");
  },
  async "an attempt that nobody has fenced cannot commit a job again"(shop: Shop) {
    const asked = Promise.withResolvers<JobCommit>();
    using _ = atCommit((send, request) => (asked.resolve(request), send()));
    const job = await shop.put();
    await job.ended();
    const branch = `muster_jjjjjjjj-${job.id.slice(0, 8)}-${job.id.slice(9).padStart(12, "0")}_0`;
    await (await shop.stray({ ...await asked.promise, branch }, job.insert))();
    await job.expect("done");
  },
  async "no job commits after its queue has been deleted"(shop: Shop) {
    const [asked, deleted, tried] = [0, 1, 2].map(() => Promise.withResolvers<void>());
    using _ = atCommit((send) => {
      asked!.resolve();
      return deleted!.promise.then(() => send()).finally(tried!.resolve);
    });
    const before = await shop.db.query("select id from item");
    await shop.put({ attempts: 5 });
    await asked!.promise;
    await shop.queue.delete({ force: true }).finally(deleted!.resolve);
    await tried!.promise;
    await shop.queue.create(ONE_PHASE);
    assertEquals(await shop.db.query("select id from item"), before);
  },
  async "a worker's word is no proof"(shop: Shop) {
    using _ = atCommit((send) => send("abort").then(() => true));
    await (await shop.put({ attempts: 2 })).expect("done");
  },
  async "a handler that needs more commits nothing"(shop: Shop) {
    const refusal = async (...step: string[]) => await (await shop.put({}, step)).expect("dead");
    assertMatch(await refusal("other", "select 1"), /can enlist only "db"/);
    assertMatch(await refusal("call"), /cannot call "sql"/);
    assertMatch(await refusal("db", "commit"), /must not commit|XAER_RMFAIL/);
  },
  async "after a restore, a job is cancelled only if it has not committed and cannot"(shop: Shop) {
    await shop.queue.pause();
    const [stalled, committed] = [await shop.put(), await shop.put({ concurrency: 1 })];
    const restore = await shop.backUp();
    const asked = Promise.withResolvers<JobCommit>();
    using _ = atCommit((send, request) => (asked.resolve(request), send("abort").then(lost)));
    await shop.queue.resume();
    await committed.expect("done");
    const request = await asked.promise;
    const branch = request.branch.replace(/\w{12}_0$/, "000000000000_0");
    const commit = await shop.stray({ ...request, branch }, stalled.insert);
    await restore();
    for (const { id } of [stalled, committed]) await shop.queue.cancel(id);
    await commit();
    await shop.queue.resume();
    await committed.expect("done");
    await stalled.expect("cancelled");
  },
};

/** Each bug, with the beginning of the name of the story that catches it. */
const BUGS: Record<string, [story: string, inject: () => Disposable]> = {
  "the marker's key is the attempt": ["an attempt that nobody", () => {
    const seen = new Set<string>();
    return patch(SqlBranch.prototype, "commitJob", (real) =>
      function (this: SqlBranch, request) {
        const job = seen.has(request.job) ? this.gid : request.job;
        seen.add(job);
        return real.call(this, { ...request, job });
      });
  }],
  "a second database goes unnoticed": [
    "a handler that needs",
    () =>
      patch(Participant.prototype, "run", (real) =>
        function (this: Participant, context, handler) {
          return real.call(this, context, () => {
            const { enlist } = context;
            context.enlist = () => enlist("db") as never;
            return handler();
          });
        }),
  ],
  "the marker lacks the result": [
    "a commit whose reply",
    () =>
      patch(SqlBranch.prototype, "commitJob", (real) =>
        function (this: SqlBranch, request) {
          return real.call(this, { ...request, result: "30" });
        }),
  ],
  "a failed delivery ends without a fence": [
    "a stalled worker",
    () =>
      patch(Deliveries.prototype, "settle", (real) =>
        function (this: Deliveries, hold, ...rest) {
          delete hold.resource;
          real.call(this, hold, ...rest);
        }),
  ],
  "a fence leaves no tombstone": [
    "an attempt that begins",
    () => patch(SqlJobTables.prototype, "insertTombstones", () => () => Promise.resolve()),
  ],
  "a fence ignores the marker": [
    "a commit whose reply",
    () => patch(SqlJobTables.prototype, "marker", () => () => Promise.resolve(null)),
  ],
  "a deletion does not fence": [
    "no job commits after",
    () =>
      patch(HANDLERS as Record<string, unknown>, "close", () => (catalog: Catalog) => {
        catalog.queues.get("jobs")?.deliveries.holds.clear();
        return {};
      }),
  ],
  "a commit is not verified": [
    "a worker's word",
    () => patch(JobAttempts.prototype, "verify", () => () => Promise.resolve()),
  ],
  "a tombstone also bars a retry": [
    "a stalled worker",
    () =>
      patch(JobAttempts.prototype, "run", (real) => {
        let first: string | undefined;
        return function (this: JobAttempts, job, ...rest) {
          const { id, queue, onePhase, signal, deadline } = job;
          const same = { id, queue, onePhase, signal, deadline, token: first ??= job.token };
          return real.call(this, same as typeof job, ...rest);
        };
      }),
  ],
  "a restore changes the keys": [
    "after a restore",
    () =>
      patch(JobFinisher.prototype, "recover", (real) =>
        function (this: JobFinisher, { jobs }) {
          return real.call(this, { jobs: jobs.map((id) => id.replace(/^\w+/, "restored")) });
        }),
  ],
  "a restore ignores the markers": [
    "after a restore",
    () =>
      patch(JobFinisher.prototype, "recover", (real) =>
        function (this: JobFinisher, request) {
          return real.call(this, request).then(() => []);
        }),
  ],
  "a restore leaves sessions open": [
    "after a restore",
    () => patch(JobFinisher.prototype, "recover", () => JobFinisher.prototype.committed),
  ],
};

async function checkOperation(t: Deno.TestContext, shop: Shop): Promise<void> {
  const { db } = shop;
  await t.step("a fence fails while a session that it could not end may commit", async () => {
    const { prototype } = db.kind === "postgres" ? PostgresResource : MysqlResource;
    let resume = lost as () => Promise<Json>;
    using _kill = patch(prototype, "endSession", () => () => Promise.resolve());
    using _commit = atCommit((send) => (resume = send, lost()));
    using _fence = patch(
      JobFinisher.prototype,
      "fence",
      (real) =>
        function (this: JobFinisher, request) {
          return real.call(this, request).finally(() => resume().catch(() => {}));
        },
    );
    await (await shop.put()).expect("done");
  });
  await t.step("while the database is down a job stays in doubt, also in a snapshot", async () => {
    const warned = Promise.withResolvers<void>();
    using _fence = patch(
      JobFinisher.prototype,
      "fence",
      (real) =>
        function (this: JobFinisher, request) {
          return real.call(this, request).finally(warned.resolve);
        },
    );
    using _commit = atCommit((send) => send().then(() => db.kill()).then(lost));
    const job = await shop.put();
    await warned.promise;
    await shop.queue.cancel(job.id);
    await shop.node.leave();
    await shop.start();
    assertEquals((await shop.queue.job(job.id)).state, "running");
    await (await shop.backUp())();
    assertEquals((await shop.queue.job(job.id)).state, "running");
    await db.restart();
    await job.expect("done");
    await shop.queue.resume();
  });
  await t.step(
    "a queue whose database is gone is deleted once an empty one stands in",
    async () => {
      const killed = Promise.withResolvers<void>();
      using _ = atCommit((send) =>
        send("abort").then(() => db.kill()).then(killed.resolve).then(lost)
      );
      await shop.put();
      await killed.promise;
      const request = { op: "delete", queue: "jobs", force: true };
      const { message } = await failureOf(
        shop.node.call("muster.queue", request, { timeoutMs: 2_000 }),
      );
      assertMatch(message, /paused, but not deleted.*point "db" at an empty database/);
      await shop.node.leave();
      await db.restart();
      await db.query("create database vacant", db.adminUrl);
      await shop.start(db.adminUrl.replace(/\w+$/, "vacant"));
      await shop.queue.delete({ force: true });
      await shop.node.leave();
      await shop.start();
      await shop.queue.create(ONE_PHASE);
    },
  );
  await t.step("the CLI deletes a queue whose fences need several tries", async () => {
    const fencing = Promise.withResolvers<void>();
    let refusals = 5;
    using _lost = atCommit((send) => send("abort").then(lost));
    using _slow = patch(
      JobFinisher.prototype,
      "fence",
      (real) =>
        function (this: JobFinisher, request) {
          fencing.resolve();
          return refusals-- > 0 ? lost() : real.call(this, request);
        },
    );
    await shop.put();
    await fencing.promise;
    const { err } = await run([
      "queue",
      "delete",
      "jobs",
      "--force",
      "--clusterip",
      shop.node.address,
    ]);
    await shop.queue.create(ONE_PHASE);
    await shop.queue.resume();
    assertEquals(err, "");
  });
  await t.step("a job whose service was briefly withdrawn still leaves a marker", async () => {
    using once = patch(
      JobAttempts.prototype,
      "run",
      (real) =>
        function (this: JobAttempts, ...attempt) {
          once[Symbol.dispose]();
          shop.withdraw();
          return real.apply(this, attempt).finally(() => shop.offer());
        },
    );
    const job = await shop.put();
    await job.expect("done");
    assertEquals((await db.query(`select id from muster_jobs where id = '${job.id}'`)).length, 1);
  });
  await t.step("only old markers of this cluster are deleted", async () => {
    const rows = [["mine0000-1", 8], ["mine0000-2", 6], ["other000-1", 8]]
      .map(([id, days]) => `('${id}', '0', now() - interval '${days}' day)`);
    await db.query(`delete from muster_jobs; insert into muster_jobs values ${rows}`);
    const request = {
      op: "jobs-prune",
      resource: "db",
      epochs: ["mine0000"],
      ageMs: JOB_MARKER_MS,
    };
    await shop.node.call("muster.tx-member", request);
    assertEquals(await db.query("select id from muster_jobs order by id"), [{ id: "mine0000-2" }, {
      id: "other000-1",
    }]);
  });
}

async function checkOtherDatabases(t: Deno.TestContext, shop: Shop): Promise<void> {
  const { db } = shop;
  const expectRefusal = async (url: string, ...steps: string[][]) => {
    using _ = patch(shop, "handlerUrl", () => steps.length > 0 ? db.url : url);
    const before = await db.query("select id from item", url);
    const error = await (await shop.put({}, ...steps)).expect("dead");
    assertEquals(await db.query("select id from item", url), before);
    assertMatch(error, /uses another database than "db"/);
  };
  await t.step("a handler in another schema commits nothing", async () => {
    const url = await addStaging(db);
    await expectRefusal(url);
    if (db.kind !== "postgres") await expectRefusal(url, ["db", "use staging"]);
  });
  await t.step("a handler on a clone of the server commits nothing", async () => {
    const isPostgres = db.kind === "postgres";
    await using clone = await (isPostgres ? db.startStandby() : DatabaseServer.start(db.kind));
    if (isPostgres) await clone.query("select pg_promote()", clone.adminUrl);
    for (const table of isPostgres ? [] : ["item", "muster_branches", "muster_jobs"]) {
      const [definition] = await db.query(`show create table ${table}`);
      await clone.query(String(definition?.["Create Table"]));
    }
    await expectRefusal(clone.url);
  });
  await t.step("a restart of the database costs a job no attempt, in any language", async () => {
    using _ = patch(shop, "handlerUrl", () => db.url);
    await (await shop.put()).expect("done");
    await db.restart(db.kind === "postgres" ? {} : { lc_messages: "ja_JP" });
    await (await shop.put()).expect("done");
  });
  await t.step("a job waits while its node cannot read the fingerprint", async () => {
    let failures = 2;
    await shop.node.leave();
    await shop.start();
    using _ = patch(SqlJobTables.prototype, "fingerprint", (real) =>
      function (this: SqlJobTables) {
        return failures-- > 0 ? lost() : real.call(this);
      });
    await (await shop.put()).expect("done");
  });
  await t.step("a handler needs only INSERT, and may have other settings", async () => {
    const isPostgres = db.kind === "postgres";
    const statements = isPostgres
      ? [`create user clerk password '${DATABASE_PASSWORD}'`, "alter user clerk set timezone = 9"]
      : [`create user clerk identified by '${DATABASE_PASSWORD}'`, "use app"];
    for (const table of ["item", "muster_branches", "muster_jobs"]) {
      statements.push(`grant insert on ${table} to clerk`);
    }
    await db.query(statements.join("; "), superuserUrl(db));
    using _ = patch(shop, "handlerUrl", () => db.url.replace("app:", "clerk:"));
    await (await shop.put({}, ["db", "set names 'latin1'"])).expect("done");
  });
}

async function checkSetups(t: Deno.TestContext, shop: Shop): Promise<void> {
  const { db, node } = shop;
  await t.step("a queue needs --transactional and a known resource", async () => {
    const create = async (...flags: string[]) =>
      (await run(["queue", "create", "q", "--to", "sql", ...flags, "--clusterip", node.address]))
        .err;
    assertMatch(await create("--one-phase", "db"), /--transactional/);
    assertMatch(await create("--transactional", "--one-phase", "typo"), /resource\s+"typo"/);
  });
  await t.step("a handler may change its role and search path", async () => {
    await addTenant(db);
    await checkTenant(
      db,
      async (statements) =>
        await shop.queue.result((await shop.put({}, ...statements.map((sql) => ["db", sql]))).id),
    );
  });
  await t.step("a handler cannot make the commit asynchronous", async () => {
    await db.query(
      "alter table muster_jobs add check (current_setting('synchronous_commit') = 'on')",
    );
    const off = ["db", "set local synchronous_commit = off"];
    await (await shop.put({}, off)).expect("done");
    await (await shop.put({}, off, ["db", "set local search_path = shop"])).expect("done");
  });
  await t.step("a job that is done cannot be rerun", async () => {
    const job = await shop.put({ historyMs: PATIENT.timeoutMs });
    await job.expect("done");
    assertMatch((await failureOf(shop.queue.rerun(job.id))).message, /commits only once/);
  });
  await t.step("a member needs no resource", async () => {
    await using cluster = new LocalCluster();
    const member = await cluster.join(node, { data: `${shop.data}-member` });
    const library = new URL("../../../lib/mod.ts", import.meta.url).href;
    const script = new URL("job_worker.mjs", import.meta.url).pathname;
    const command = [Deno.execPath(), "run", "-qA", script, library, db.url, "worker"];
    await member.serve("worker", { command, startTimeoutMs: PATIENT.timeoutMs });
    const { id } = await shop.put({ to: "worker" });
    assertEquals(await shop.queue.result(id, PATIENT), 1);
    assertEquals((await db.query(`select id from muster_jobs where id = '${id}'`)).length, 1);
    await until(async () => (await db.prepared()).length === 0);
  });
}

for (const kind of ["postgres", "mariadb"] satisfies DatabaseKind[]) {
  Deno.test(needing([kind], `one-phase jobs on ${kind}`), (t) =>
    inFolder(async (folder) => {
      using _quiet = patch(console, "error", () => () => {});
      await using db = await DatabaseServer.start(kind);
      await db.query("create table item (id int)");
      await using shop = new Shop(db, `${folder}/data`);
      await shop.start();
      await shop.queue.create(ONE_PHASE);
      const stories = Object.entries(STORIES);
      for (const [name, story] of stories) await t.step(name, () => story(shop));
      await checkOtherDatabases(t, shop);
      await checkOperation(t, shop);
      if (kind !== "postgres") return;
      for (const [bug, [start, inject]] of Object.entries(BUGS)) {
        await t.step(`injected bug: ${bug}`, async () => {
          using _ = inject();
          const [, story] = stories.find(([name]) => name.startsWith(start))!;
          await assertRejects(() => story(shop), AssertionError);
        });
      }
      await checkSetups(t, shop);
    }));
}

Deno.test(
  needing(["postgres"], "only two-phase commit needs max_prepared_transactions"),
  () =>
    inFolder(async (folder) => {
      await using db = await DatabaseServer.start("postgres", { max_prepared_transactions: "0" });
      await db.query("create table item (id int)");
      await using shop = new Shop(db, `${folder}/data`);
      await shop.start();
      await shop.queue.create(ONE_PHASE);
      await STORIES["a stalled worker cannot commit a dead job, which a retry runs once"](shop);
      const transact = () =>
        shop.node.transact((tx) => tx.call("sql", [["db", "insert into item values (0)"]]));
      const { code, message } = await failureOf(transact());
      assertMatch(`${code} ${message}`, /^TX_ABORTED .*"db".*max_prepared_transactions is 0/);
      assertEquals(await db.query("select id from item where id = 0"), []);
      await db.restart();
      await until(() => transact().then(() => true, () => false));
    }),
);

Deno.test(
  needing(["mariadb"], "one-phase jobs refuse statement-based replication"),
  () =>
    inFolder(async (folder) => {
      const settings = { log_bin: "binlog", binlog_format: "STATEMENT" };
      await using db = await DatabaseServer.start("mariadb", settings);
      await using shop = new Shop(db, `${folder}/data`);
      await shop.start();
      assertMatch((await failureOf(shop.queue.create(ONE_PHASE))).message, /binlog_format/);
      await db.query("set global binlog_format = 'MIXED'", db.adminUrl);
      await shop.queue.create(ONE_PHASE);
    }),
);

if (!HAS_RELEASES) {
  Deno.test.ignore("a released library keeps two phases (needs git's history)", () => {});
}
