/**
 * The steps of `installed_slow_test.ts` that test the XA switch (driver) for PostgreSQL, through which C
 * servers built with `buildserver -r PostgreSQL` take part in two-phase commits. A branch is one
 * database session's share of a transaction. `clerks.ts` explains the scripts, such as `begin
 * book:# commit`.
 *
 * `book:#` inserts a numbered row. `sql:kept(#)` does so on a kept connection: one that the server
 * got from `tpgetconn` at its start, and has not asked for again. `level` only reports whether a
 * transaction is open. The server `pq` uses libpq, and `ecpg` uses embedded SQL.
 */
import { assert, assertEquals, assertRejects } from "@std/assert";
import type { Node } from "../../lib/mod.ts";
import { DATABASE_PASSWORD, DatabaseServer } from "../support/database_server.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { hooks } from "../messaging/transactions/support.ts";
import { until } from "../support/polling.ts";
import { auditing, Books, type Step } from "./books.ts";
import {
  assertHazard,
  clerk,
  forgetHazard,
  LEDGER_SCHEMA,
  runScript,
  untilFinished,
  untilRuns,
} from "../support/xatmi/clerks.ts";

const LONG_TIMEOUT = { timeoutMs: 60_000 };
const MUST_NOT_END = "must not commit or roll back";
/** Scripts with which a service breaks its branch, each with part of the error of `tpcommit`. */
const MISUSES = {
  "-sql(select 1/0)": "an SQL statement failed",
  "-sql(commit)": MUST_NOT_END,
  "-sql(commit and chain)": MUST_NOT_END,
  "-sql(prepare transaction 'own')": MUST_NOT_END,
  "sql(rollback)": MUST_NOT_END,
  "-sql(rollback; insert into ledger values (#))": MUST_NOT_END,
  "sql(rollback) sql(begin) -book:# -sql(commit)": "its own ROLLBACK",
  "sql(rollback and chain) -book:# -sql(commit)": "its own ROLLBACK",
  "sql(close all) -sql(commit)": "CLOSE ALL",
  "sql:reset -sql(insert into ledger values (#))": "closed or reset",
  "suspend -sql:kept(#) resume": "call tpgetconn again",
  "sql:finish": "closed or reset",
};

type BranchAction = (branch: string) => Promise<unknown>;

interface Fixture {
  readonly cwd: string;
  readonly db: DatabaseServer;
  readonly books: Books;
  readonly step: Step;
}

async function untilLogged(node: Node, program: string, text: string): Promise<void> {
  const log = async () =>
    JSON.stringify(await node.call("muster.serving", { op: "logs", program }));
  await until(async () => (await log()).includes(text));
  assert(!(await log()).includes(DATABASE_PASSWORD));
}

/** Sends SIGCONT to the processes, and ignores any that have exited. */
async function resume(...pids: number[]): Promise<void> {
  await new Deno.Command("sh", { args: ["-c", `kill -CONT ${pids.join(" ")}`] }).output();
}

/** A script for a transaction in which `service` books an entry and then runs `script`. */
function inBranch(service: string, script: string): string {
  return `begin book:# call:${service}(book:# ${script}) commit`;
}

async function checkUse({ cwd, db, books, step }: Fixture): Promise<void> {
  const { node } = books;
  await step("a later call sees its transaction's earlier rows, on a kept connection", async () => {
    const mine = "sql(select count(*) from ledger where xmin::text = txid_current()::text)";
    await Promise.all(
      ["pq", "ecpg", "threads"].flatMap((service) =>
        Array.from({ length: 12 }, async (_, index) => {
          const commits = index % 3 > 0;
          const done = node.transact(async (tx) => {
            await tx.call(service, books.numbered("book:#", commits), LONG_TIMEOUT);
            const again = books.numbered(`sql:kept(#) ${mine}`, commits);
            assertEquals(await tx.call(service, again, LONG_TIMEOUT), "2");
            if (!commits) await tx.call(service, "fail", LONG_TIMEOUT);
          }, LONG_TIMEOUT);
          await Promise.all([
            commits ? done : failureOf(done),
            books.commits(service, "sql:kept(#)"),
          ]);
        })
      ),
    );
    await books.commits("front", inBranch("threads", "call:pq(call:threads(book:#))"));
    await books.aborts("front", inBranch("threads", "call:pq(call:threads(sql:kept(#)))"), /only/);
  });
  // The service `auto` has AUTOTRAN: it begins a transaction if its caller has none.
  await step("AUTOTRAN is atomic, and suspending a transaction excludes later work", async () => {
    await books.commits("auto", "book:# call:ecpg(book:#)");
    await books.aborts("auto", "book:# call:ecpg(book:#) fail");
    const cases = [{ service: "pq", local: "book:#" }, {
      service: "ecpg",
      local: "book:# sql:exec(commit)",
    }];
    for (const { service, local } of cases) {
      const aside = books.numbered(`${local} begin book:# commit ${local}`, true);
      await books.aborts("front", inBranch(service, `suspend ${aside} resume book:# fail`));
      await books.commits(service, "begin book:# suspend thread(resume book:# commit)");
    }
  });
  await step("a kept connection is free as soon as its own transaction has ended", async () => {
    for (const end of ["abort", "-call:pq(fail) -commit"]) {
      const script = `begin sql:kept(aborted) ${end} begin sql:kept(#) commit `.repeat(10);
      await books.commits("threads", script.trim());
    }
  });
  await step("savepoints, roles and read-only branches commit", async () => {
    await db.query("create role tenant; grant tenant to app", db.adminUrl);
    await db.query("grant insert on ledger to tenant");
    const scripts = [
      "sql(savepoint a) -sql(select 1/0) sql(rollback to a) book:#",
      "sql(savepoint a) sql(rollback to a)",
      "sql(set transaction read only)",
      "sql(set role tenant)",
      "sql(reset role)",
    ];
    for (const script of scripts) await books.commits("front", inBranch("pq", script));
  });
  await step("a service may drop all prepared statements, and keeps its session", async () => {
    const pid = "sql(select pg_backend_pid())";
    const before = await runScript(node, "ecpg", pid);
    for (const drop of ["deallocate all", "discard all"]) {
      assertEquals(await books.commits("ecpg", `sql(${drop}) begin book:# commit ${pid}`), before);
    }
  });
  // A marker is a row that a branch inserts into `muster_xa_branches`, as proof of its commit.
  await step("another login needs a GRANT to read, delete or lock the markers", async () => {
    await db.query(`create role other login password '${DATABASE_PASSWORD}'`, db.adminUrl);
    const XATMI_OPENINFO = db.url.replace("app:", "other:");
    for (const verb of ["table", "delete from", "select; lock"]) {
      const attempt = () => db.query(`${verb} muster_xa_branches`, XATMI_OPENINFO);
      await assertRejects(attempt, Error, "permission denied");
    }
    const other = await node.serve("other", clerk(cwd, "pq", "other", "level", { XATMI_OPENINFO }));
    await untilLogged(node, "other", "grant select, delete on muster_xa_branches");
    await db.query("grant select, delete on muster_xa_branches to other");
    await untilRuns(node, "other", "begin commit");
    await untilFinished(node);
    await other.stop();
  });
  await step("a service that breaks its branch commits nothing, and later calls work", async () => {
    const refuses = async (service: string, script: string, why: string) => {
      await books.aborts("front", inBranch(service, script), new RegExp(`TPEABORT.*${why}`));
      await books.commits("front", inBranch(service, "level"));
      await books.commits(service, "sql(insert into ledger values (#))");
    };
    for (const [script, why] of Object.entries(MISUSES)) {
      await refuses("pq", `${script} -book:#`, why);
    }
    await refuses("pq", "sql(rollback and chain)", MUST_NOT_END);
    await refuses("pq", "sql:send(select 1/0)", "unread");
    await refuses("pq", "sql(copy ledger from stdin)", "COPY");
    await refuses("ecpg", "-sql:exec(commit) -book:# -sql:exec(commit)", MUST_NOT_END);
    await refuses("ecpg", "sql:exec(rollback) -book:# -sql:exec(commit)", "its own ROLLBACK");
    await refuses("ecpg", "sql:exec(disconnect) -book:# -sql:exec(commit)", "closed or reset");
  });
  await step("a local SQL transaction left open never becomes part of a branch", async () => {
    await books.commits("pq", "sql(begin; select 1) begin book:# commit");
    await books.aborts("pq", "sql(begin) book:# begin", /TPETRAN.*uncommitted changes/);
  });
}

/**
 * Checks that the switch confirms nothing that a synchronous standby has not received. When in
 * doubt, the switch writes a `barrier` row: once the standby has that, it has all earlier writes.
 */
async function checkStandby({ db, books, step }: Fixture): Promise<void> {
  const { node } = books;
  const admin = (text: string) => db.query(text, db.adminUrl);
  const requireStandby = async (name: string) => {
    await admin(`alter system set synchronous_standby_names = '${name}'`);
    await admin("select pg_reload_conf()");
    await until(async () => {
      const [row] = await admin("show synchronous_standby_names");
      return row?.["synchronous_standby_names"] === name;
    });
    // The checkpointer applies this setting, at the latest before its second checkpoint.
    await admin("checkpoint; checkpoint");
  };
  const cancelWait = (statement: string) =>
    until(async () =>
      (await admin(`select pg_cancel_backend(pid) from pg_stat_activity
        where wait_event = 'SyncRep' and query like '%${statement}%'`)).length > 0
    );
  await step("a prepare that has not reached the standby aborts the transaction", async () => {
    const careless = "sql(set synchronous_commit = off; set client_min_messages = error)";
    for (const script of [careless, "sql:deafen"]) {
      await requireStandby("absent");
      const aborted = books.aborts("pq", `begin book:# ${script} commit`, /TPEABORT/);
      await cancelWait("prepare transaction");
      if (script !== careless) await cancelWait("barrier");
      await requireStandby("");
      await aborted;
      await untilFinished(node);
    }
    // `sql:deafen` made this connection discard PostgreSQL's notices, so force a new connection.
    await runScript(node, "pq", "sql:finish");
  });
  await step("a commit that the standby lacks is not confirmed", async () => {
    const script = books.numbered("book:#", true);
    const done = commitAfter(node, db, "pq", script, () => requireStandby("absent"));
    await cancelWait("commit prepared");
    await cancelWait("barrier");
    await cancelWait("barrier");
    assertEquals((await done).finished, false);
    await requireStandby("");
  });
}

/** Offers a service whose vote runs `act` once a branch is prepared, and returns its name. */
function offerParticipant(node: Node, db: DatabaseServer, act: BranchAction): string {
  const prepare = async () => {
    await until(async () => (await db.prepared()).length > 0);
    await act((await db.prepared())[0]!);
  };
  const participant = crypto.randomUUID();
  node.handle(participant, () => "", { transactional: hooks({ prepare }) });
  return participant;
}

/** Runs a script in a transaction, and `act` between the vote of its server and the decision. */
function commitAfter(
  node: Node,
  db: DatabaseServer,
  service: string,
  script: string,
  act: BranchAction,
): Promise<{ finished: boolean }> {
  const participant = offerParticipant(node, db, act);
  return node.transact(async (tx) => {
    await tx.call(service, script, LONG_TIMEOUT);
    await tx.call(participant, null, LONG_TIMEOUT);
  }, LONG_TIMEOUT);
}

async function checkFailures({ cwd, db, books, step }: Fixture): Promise<void> {
  const { node } = books;
  // The test finishes the prepared branch itself. If it rolls it back, the transaction becomes a
  // hazard: it was decided to commit, but has lost a branch.
  await step("a branch that has vanished is confirmed only if it has committed", async () => {
    const finish = (verb: string) => (branch: string) =>
      // Retry, because PostgreSQL lists a prepared branch just before its session releases it.
      until(() => db.query(`${verb} prepared '${branch}'`).then(() => true, () => false));
    await commitAfter(node, db, "pq", books.numbered("book:#", true), finish("commit"));
    await untilFinished(node);
    const participant = offerParticipant(node, db, finish("rollback"));
    await node.serve("go", clerk(cwd, "go", "go"));
    await untilRuns(node, "go", "level");
    const cases = [{ initiator: "pq", work: "book:#" }, {
      initiator: "go",
      work: "call:pq(book:#)",
    }];
    for (const { initiator, work } of cases) {
      const script = books.numbered(`begin ${work} call:${participant} commit`, false);
      await assertHazard(
        node,
        async () => /TPEHAZARD/.test(await runScript(node, initiator, script).catch(String)),
      );
      await forgetHazard(node);
    }
    await untilLogged(node, "pq", "has lost a branch that had to commit");
  });
  await step("a server blocked by a hung server's aborted branch rolls it back", async () => {
    const far = await node.serve(
      "far",
      clerk(cwd, "pq", "far", "level", { XATMI_OPENINFO: db.url }),
    );
    const pid = Number(await untilRuns(node, "far", "pid"));
    await using _resumed = { [Symbol.asyncDispose]: () => resume(pid).then(() => far.stop()) };
    await failureOf(commitAfter(node, db, "far", "book:orphan", () => {
      Deno.kill(pid, "SIGSTOP");
      throw new Error("No");
    }));
    await books.commits("pq", "begin sql(lock ledger) book:# commit");
  });
  await step("a frozen backend blocks no server, and a hung server's locks are freed", async () => {
    const frozen = [
      await runScript(node, "front", "sql(select pg_backend_pid())"),
      await runScript(node, "threads", "pid"),
    ].map(Number);
    const [backend = 0, server = 0] = frozen;
    node.handle("freeze", () => {
      Deno.kill(backend, "SIGSTOP");
      return "";
    });
    const blocked = books.aborts("front", "begin:1 outside:freeze sql(select pg_sleep(9))", /./);
    try {
      await failureOf(node.transact(async (tx) => {
        await tx.call("threads", "book:hung", LONG_TIMEOUT);
        Deno.kill(server, "SIGSTOP");
        await tx.call("pq", "fail", LONG_TIMEOUT);
      }, { timeoutMs: 3_600_000 }));
      await Promise.all([blocked, db.query("begin; lock ledger; commit")]);
    } finally {
      await resume(...frozen);
    }
  });
  await step("a server does not start on a wrong database, and logs no password", async () => {
    await using standby = await db.startStandby();
    await db.restart({ max_prepared_transactions: "0" });
    const refusals = {
      [db.url]: "max_prepared_transactions is 0",
      [`${standby.url}?target_session_attrs=any`]: "leads to a standby",
      [db.url.replace("app:", "app:a@")]: "stray @",
      [db.url.replace("@", "%zz@")]: "not a valid",
      [`{"url": "${db.url}"`]: "not a valid JSON",
      "": "is not set",
    };
    await Promise.all(
      Object.entries(refusals).map(async ([XATMI_OPENINFO, why], index) => {
        const name = `wrong-${index}`;
        const program = await node.serve(name, clerk(cwd, "pq", name, "level", { XATMI_OPENINFO }));
        await untilLogged(node, name, why).finally(() => program.stop());
      }),
    );
    await books.aborts("front", "begin", /TPETRAN.*max_prepared_transactions/);
    await db.restart();
  });
  await step("a lost connection is reopened for a callback between requests", async () => {
    await untilRuns(node, "pq", "sql(select 1)");
    const end = "-sql(select pg_terminate_backend(pg_backend_pid()))";
    const entry = books.numbered("#", true);
    await runScript(node, "pq", `${end} idle(book:${entry})`);
    await until(async () =>
      (await db.query(`select 1 from ledger where entry = '${entry}'`)).length > 0
    );
  });
  await step("a kept connection has its settings and statements after a restart", async () => {
    await untilRuns(node, "front", "sql(select 1)");
    await books.commits("front", "sql:kept(#) begin sql:kept(#) call:ecpg(book:#) commit");
    assertEquals(await runScript(node, "front", "sql(show work_mem)"), "5MB");
  });
}

/** Runs all steps against a new database. `buildClerks` must have built the servers in `cwd`. */
export async function checkPostgresql(cwd: string, test: Deno.TestContext): Promise<void> {
  await using db = await DatabaseServer.start("postgres");
  await db.query(LEDGER_SCHEMA);
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  const json = JSON.stringify({
    url: `tcp:postgresql://127.0.0.1:${db.port}/app`,
    user: "app",
    password: "${DATABASE_PASSWORD}",
    compat: "PGSQL",
  });
  const keywords = `host=127.0.0.1 port=${db.port} user=app password=${DATABASE_PASSWORD}`;
  const servers = [
    { name: "front", open: db.url, start: "offer:auto sql(set work_mem = '5MB')" },
    { name: "pq", open: keywords },
    { name: "ecpg", open: json, build: "ecpg" },
    { name: "threads", open: db.url, build: "ecpg", concurrency: 3 },
  ];
  await Promise.all(servers.map(async ({ name, open, start, build = "pq", concurrency = 1 }) => {
    const env = {
      XATMI_OPENINFO: open,
      XATMI_AUTOTRAN: "auto",
      DATABASE_PASSWORD,
      MUSTER_DEFER_LOG: name === "ecpg" ? "on" : "off",
    };
    await node.serve(name, { ...clerk(cwd, build, name, start, env), concurrency });
    await untilRuns(node, name, "level");
  }));
  const books = new Books(node, async () => {
    await until(async () => (await db.prepared()).length === 0);
    return (await db.query("select entry from ledger")).map(({ entry }) => String(entry));
  });
  const fixture = { cwd, db, books, step: auditing(test, books) };
  await checkUse(fixture);
  await checkStandby(fixture);
  await checkFailures(fixture);
}
