/** Installs the XATMI library once, and runs programs that its tools build against real nodes. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import net from "node:net";
import { pipeline } from "node:stream";
import {
  type CallContext,
  ClusterError,
  connect,
  type Json,
  type Node,
  type ProgramOptions,
} from "../../lib/mod.ts";
import { proveXatmiBank } from "../prove/xatmi_bank.ts";
import { libraryObjects } from "../support/clients/c_build.ts";
import { testWith } from "../clients/conformance.ts";
import { tokenFor } from "../clients/secured_node.ts";
import { DatabaseServer } from "../support/database_server.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";
import { hooks } from "../messaging/transactions/support.ts";
import { watchForcedPath } from "../hosting/workers/direct/forced_path.ts";
import { checkAcceptedWork } from "./accepted_work.ts";
import { checkProcesses } from "./call_checks.ts";
import { assertHazard, buildClerks } from "../support/xatmi/clerks.ts";
import { checkFields } from "./field_checks.ts";
import { buildGo, checkExample, checkGo } from "./go_checks.ts";
import { checkHeaders } from "./header_checks.ts";
import { checkLayers } from "./layer_checks.ts";
import { checkNotifications } from "./notify_checks.ts";
import { checkPaths } from "./path_checks.ts";
import { checkPostgresql } from "./postgresql_checks.ts";
import { FIELD_TABLES } from "../support/xatmi/programs.ts";
import { checkRecords } from "./record_checks.ts";
import { shell } from "../support/xatmi/shell.ts";
import { checkSharedDeploy, checkTransactions } from "./transaction_checks.ts";
import { checkVendors } from "./vendor_checks.ts";

const SERVICES = "TOUPPER,ECHO,FAIL,RECORD,ACT,CHAT";
const FORWARDERS = "TO_ECHO,TO_FAIL,TO_NOBODY,TO_single,TO_stage";
const TX_HAZARD = "-4";
const PATIENT = { timeoutMs: 30_000 };
/** The cases of `client.c` that need nothing but the services. */
const CASES = [
  "calls",
  "services",
  "asynchronous",
  "exact",
  "conversations",
  "transactions",
  "tx",
  "queues",
  "forwarded",
  "events",
  "threads",
];
/** `sample()` in `client.c`. */
const SAMPLE = {
  COUNT: -3,
  ACCOUNT: 9007199254740991,
  GRADE: "A",
  RATE: 0.1,
  AMOUNT: 0.30000000000000004,
  NAME: ["Ada", "Zoë"],
  PHOTO: "AP8=",
};

/** Checks that a server does not start, and that its log says why. */
async function checkRefusal(node: Node, options: ProgramOptions, reason: string): Promise<void> {
  const name = `refusing-${crypto.randomUUID()}`;
  const program = await node.serve(name, options);
  const logs = () => node.call("muster.serving", { op: "logs", program: name });
  await until(async () => JSON.stringify(await logs()).includes(reason));
  assert(program.status().workers.every(({ state }) => state !== "ready"));
  await program.stop();
}

async function checkTools(cwd: string): Promise<void> {
  const fails = (script: string, message: string) =>
    assertRejects(() => shell(cwd, script), Error, message);
  Deno.writeTextFileSync(`${cwd}/windows.fd`, "\uFEFF# note\r\n*base 10\r\nID 1 long\r\n");
  await shell(cwd, "FIELDTBLS=windows.fd mkfldhdr -d prefix");
  assertStringIncludes(Deno.readTextFileSync(`${cwd}/prefix/windows.fd.h`), "ID 33554443 ");
  Deno.writeTextFileSync(`${cwd}/bad.fd`, "A 1 long\nB 2 lnog\n");
  await fails("mkfldhdr32 bad.fd", 'bad.fd, line 2: the type of B is "lnog"');
  await fails("mkfldhdr32 absent.fd", "No such file");

  const source = "#include <atmi.h>\nvoid F(TPSVCINFO *r) { tpreturn(TPSUCCESS, 0, 0, 0, 0); }\n";
  Deno.writeTextFileSync(`${cwd}/a $(b);.c`, source);
  Deno.writeTextFileSync(`${cwd}/names`, '\uFEFF# note\r\n\r\nq"\\, B : F\r\n');
  await shell(cwd, "buildserver -k -o 'odd; name' -f 'a $(b);.c' -s @names");
  assertStringIncludes(Deno.readTextFileSync(`${cwd}/odd; name-main.c`), '{"q\\042\\134", F}');
  await fails("buildserver -f a.c -s 'A:f();'", "is not a C identifier");
  await fails("buildclient -f a.c -r db_xa_switch", "a client cannot have an XA switch");
  await fails("buildserver -f 'a $(b);.c' -s MISSING", "MISSING");
  assertEquals(
    [...Deno.readDirSync(cwd)].filter(({ name }) => /^(SERVER|bad.fd.h)/.test(name)),
    [],
  );
}

/** Offers the services in other languages that `client.c` calls. Some wait for `ended`. */
async function offerServices(node: Node, ended: Promise<void>): Promise<void> {
  const never = (_: Json, { signal }: CallContext) =>
    new Promise<null>((resolve) => {
      signal.addEventListener("abort", () => resolve(null));
      ended.then(() => resolve(null));
    });
  node.handle("never", never, { transactional: true });
  node.handle("bottomless", never);
  node.handle("single", never, { concurrency: 1, queue: 0 });
  node.handle("bulkhead", never, { concurrency: 1 });
  node.handle("mirror", (body) => body);
  node.handle("pass-on", (_, context) => context.call("NOBODY"));
  node.handle("stage", (body) => body, { transactional: true });
  node.handle("throw", (code: string) => {
    throw ClusterError.from({ code, message: "No", details: { body: "sold out", urcode: 3 } });
  });
  node.handle("shout", async function* (_, context) {
    for await (const chunk of context.incoming) yield String(chunk).toUpperCase();
    return "done";
  });
  for (const name of ["seen", "jobs", "replies", "failures"]) {
    await node.queue(name).create({ backoffMs: 1 });
  }
  for (const to of ["ECHO", "TO_ECHO", "FAIL", "TO_FAIL"]) {
    const transactional = !to.startsWith("TO_");
    await node.queue(to).create({ to, transactional, replies: "first-failure" });
  }
  await node.queue("small").create({ maxJobs: 1 });
  await node.serve("script", { command: ["cat"], protocol: "plain" });
}

async function checkJsonCallers(node: Node): Promise<void> {
  const call = (service: string, body: unknown) => node.call(service, body, PATIENT);
  const typeOf = async (body: unknown) => String(await call("DESCRIBE", body)).split(" ")[0];
  const bytes = { "muster.xatmi": { type: "CARRAY", body: "AAE=" } };
  assertEquals(await call("TOUPPER", "abc"), "ABC");
  assertEquals(await call("TO_ECHO", SAMPLE), SAMPLE);
  assertEquals(await call("TO_ECHO", bytes), "AAE=");
  assertEquals(await call("ECHO", [0.30000000000000004, null]), [0.30000000000000004, null]);
  const bodies = [null, "a", SAMPLE, { other: 1 }, 1, bytes];
  assertEquals(
    await Promise.all(bodies.map(typeOf)),
    ["none", "STRING", "FML32", "JSON", "JSON", "CARRAY"],
  );
  const { code, details } = await failureOf(call("FAIL", "why"));
  assertEquals([code, details?.["body"], details?.["urcode"]], ["TPESVCFAIL", "why", 42]);
  const long = await failureOf(call("FAIL", "x".repeat(5000)));
  assertEquals(long.details, { urcode: 42 });
  // With a descriptor it arrives as a marked reply, and this caller takes it for a success.
  const described = { ...PATIENT, meta: { xatmi: { type: "STRING" } } };
  const ignoring = node.transact((tx) => tx.call("FAIL", "x".repeat(5000), described));
  assertEquals((await failureOf(ignoring)).code, "TX_ABORTED");
  for (
    const body of [{ COUNT: 40_000 }, { NAME: 1 }, { PHOTO: "?" }, { "muster.xatmi": { type: 1 } }]
  ) {
    assertEquals((await failureOf(call("ECHO", body))).code, "TPEITYPE");
  }
  assertEquals((await failureOf(call("ACT", "binary"))).code, "TPESVCERR");
  assertEquals((await failureOf(call("ECHO", { ACCOUNT: "9007199254740993" }))).code, "TPESVCERR");
  const chat = node.stream("CHAT", "hi");
  await chat.send("succeed");
  const chunks: unknown[] = [];
  const read = async () => {
    for await (const chunk of chat) chunks.push(chunk);
  };
  assertEquals([(await failureOf(read())).code, chunks], ["TPESVCERR", ["hi"]]);
}

/** A proxy for a plain node, which closes the first consumer that settles a job, just before. */
async function startLosingJob(node: Node, queue: string): Promise<net.Server> {
  const { hostname, port } = new URL(`tcp://${node.address}`);
  let closed: Promise<unknown> | undefined;
  const proxy = net.createServer((client) => {
    const member = net.connect(+port, hostname);
    async function* hold(chunks: AsyncIterable<Uint8Array>) {
      let sent = "";
      for await (const chunk of chunks) {
        sent += new TextDecoder().decode(chunk);
        const consumer = /"op":"settle".*?"token":"([^"]+)\.\d+"/.exec(sent)?.[1];
        if (consumer) {
          closed ??= node.call("muster.queue", { op: "close", queue, consumer }, PATIENT);
        }
        await closed;
        yield chunk;
      }
    }
    pipeline(client, hold, member, client, () => {});
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  return proxy;
}

async function checkCalls(cwd: string, test: Deno.TestContext, isSecured: boolean): Promise<void> {
  await using cluster = new LocalCluster();
  const options = { volatileTransactions: true };
  const node =
    await (isSecured
      ? cluster.found({ ...options, secure: true, profile: "local", onTokens() {} })
      : cluster.found(options));
  // Without security, calls pass through a second member. With it, the programs are C++.
  const entry = isSecured ? node : await cluster.join(node);
  const [client, server] = isSecured ? ["./client++", "./server++"] : ["./client", "./server"];
  const token = isSecured ? await tokenFor(node) : "";
  const run = (name: string, env = {}) =>
    outputOf([client, name], cwd, {
      ...{ ...FIELD_TABLES, MUSTER_CLUSTERIP: entry.address, MUSTER_TOKEN: token },
      ...env,
    });
  const serve = (command: string[], env = FIELD_TABLES) =>
    node.serve(crypto.randomUUID(), { command, services: ["TOUPPER"], cwd, env, concurrency: 8 });
  const ended = Promise.withResolvers<void>();
  using _ending = { [Symbol.dispose]: ended.resolve };
  await offerServices(node, ended.promise);
  let program = await serve([server]);
  await using offering = await connect({ clusterip: [node.address], ...token && { token } });
  await offering.offer({ offered: (body) => body });
  await until(() => entry.call("offered").then(() => true, () => false));

  // It mostly waits for the node's retries, so it runs beside the others.
  const limits = run("limits");
  limits.catch(() => {});
  for (const name of CASES) await test.step(name, async () => void await run(name));
  await test.step("limits", async () => void await limits);
  await test.step("a failed allocation is TPEOS", async () => {
    const ASAN_OPTIONS = "allocator_may_return_null=1:max_allocation_size_mb=64";
    await run("no_memory", { ASAN_OPTIONS });
  });
  await test.step("JSON services see plain values", async () => {
    assertEquals(JSON.parse(await run("json_services")), SAMPLE);
    const [job] = (await node.queue("jobs").peek()).jobs;
    const { "muster.xatmi": _, ...fields } = job?.body as Record<string, Json>;
    assertEquals(fields, SAMPLE);
  });
  await test.step("JSON callers see plain values", () => checkJsonCallers(node));
  await test.step("a TPNOREPLY call outlives its client", async () => {
    await run("no_reply");
    await until(async () => (await node.queue("seen").peek()).jobs.length === 1);
  });
  await test.step("a server that exits or crashes is restarted", async () => {
    const left: AbortSignal[] = [];
    const end = Promise.withResolvers<void>();
    node.handle("later", (_, { signal }) => (left.push(signal), end.promise));
    const pid = await run("restarts");
    assertEquals(left.map(({ aborted }) => aborted), [false], "Its TPNOREPLY call goes on");
    end.resolve();
    assert(Deno.readTextFileSync(`${cwd}/done`).split("\n").includes(pid));
  });
  await test.step("Go", (test) =>
    checkGo({
      node,
      entry,
      cwd,
      env: { MUSTER_CLUSTERIP: entry.address, MUSTER_TOKEN: token },
      run,
      checkJsonCallers: () => checkJsonCallers(node),
      async replaceServer(command = [server], env = FIELD_TABLES) {
        await program.stop();
        program = await serve(command, env);
        await until(() => entry.call("DESCRIBE").then(() => true, () => false));
      },
    }, test));
  if (isSecured) {
    await test.step("a client without rights gets TPEPERM", async () => {
      const request = { op: "token-create", kind: "client", roles: ["read-only"] };
      const made = await node.call<{ token: string }>("muster.security", request);
      await run("forbidden", { MUSTER_TOKEN: made.token });
      await run("refused", { MUSTER_TOKEN: "" });
    });
    await test.step("a commit whose outcome the client cannot learn is TPEHAZARD", async () => {
      const request = { op: "token-create", kind: "client", roles: ["client"] };
      let made = { id: "", token: "" };
      const { promise: ended, resolve } = Promise.withResolvers<void>();
      const prepare = () =>
        node.call("muster.security", { op: "token-revoke", id: made.id }).then(() => ended);
      node.handle("revoke-in-commit", () => {}, { transactional: hooks({ prepare }) });
      try {
        for (const name of ["hazard", "tx_hazard"]) {
          made = await node.call<typeof made>("muster.security", request);
          await run(name, { MUSTER_TOKEN: made.token });
        }
      } finally {
        resolve();
      }
    });
    return;
  }
  await test.step("a lost job is QMEINUSE, and an unreadable one QMESYSTEM", async () => {
    for (const name of ["lost", "unreadable"]) await node.queue(name).create();
    await node.queue("unreadable").put("a\0b");
    const proxy = await startLosingJob(node, "lost");
    const MUSTER_CLUSTERIP = `127.0.0.1:${(proxy.address() as net.AddressInfo).port}`;
    await run("diagnostics", { MUSTER_CLUSTERIP }).finally(() => proxy.close());
  });
  await test.step("a server whose tpsvrinit fails does not start", async () => {
    await checkRefusal(node, { command: ["./linked", "refuse"], cwd }, "tpsvrinit failed");
    await checkRefusal(node, { command: ["./linked", "begin"], cwd }, "began a transaction");
  });
  await test.step("a server links with pkg-config alone", async () => {
    await node.serve("linked", { command: ["./linked"], cwd });
    assertEquals(await node.call("LINKED", null, PATIENT), null);
  });
  await test.step("a client survives the loss of its member", async () => {
    const lost = await cluster.joinKillable(node);
    node.handle("end-member", () => cluster.crash(lost));
    await until(() => lost.call("TOUPPER", "a").then(() => true, () => false));
    await until(() => lost.members.some(({ services }) => services.includes("end-member")));
    await run("failover", { MUSTER_CLUSTERIP: lost.address });
    await run("unreachable", { MUSTER_CLUSTERIP: lost.address });
  });
}

async function checkSwitch(cwd: string, test: Deno.TestContext): Promise<void> {
  await shell(
    cwd,
    `cc $CFLAGS -Iprefix/include -c "$PROGRAMS/bank.c"
    for switch in db_xa_switch dying_switch; do
      buildserver -o $switch -r $switch -f bank.o -s PUT,HAS,INSERT,NEST,LEAK -l '-ldb -lpq'
    done
    mv db_xa_switch bank
    buildclient -o teller -f "$PROGRAMS/teller.c"`,
  );
  await using orders = await DatabaseServer.start("postgres");
  await orders.query("create table item (name text)");
  await using cluster = new LocalCluster();
  const resources = { orders: orders.url };
  const security = { secure: true, profile: "local", onTokens() {} } as const;
  const node = await cluster.found({ resources, volatileTransactions: true, ...security });
  const env = { MUSTER_CLUSTERIP: node.address, MUSTER_TOKEN: await tokenFor(node) };
  // It votes against once the others have prepared.
  const prepare = async () => {
    await until(async () => (await orders.query("select 1 from pg_prepared_xacts")).length > 0);
    throw new Error("No");
  };
  node.handle("veto", () => {}, { transactional: hooks({ prepare }) });
  const optionsFor = (XATMI_OPENINFO: string): ProgramOptions => ({
    command: ["./bank"],
    cwd,
    env: { XATMI_OPENINFO, ORDERS: orders.url },
    concurrency: 2,
  });
  const unfinished = async () =>
    (await node.call<{ total: number }>("muster.tx", { op: "list" })).total;
  // Berkeley DB's branches do not wait for locks, so a write fails until the others have finished.
  const settled = () => until(async () => await unfinished() === 0);
  let keys = 0;
  async function check(end: string, services: string[], expected: string, isStored: boolean) {
    const key = `key ${++keys}`;
    assertEquals(await outputOf(["./teller", end, key, ...services], cwd, env), expected);
    await settled();
    // Neither read succeeds while a prepared branch holds its locks.
    const has = () => node.transact((tx) => tx.call("HAS", key, PATIENT));
    await until(() => has().then(() => true, () => false));
    assertEquals((await has()).value, isStored);
    await orders.query("begin; set local lock_timeout = '25s'; lock table item; commit");
    assertEquals(
      (await orders.query(`select 1 from item where name = '${key}'`)).length,
      +isStored,
    );
    await settled();
  }

  await test.step("a server whose xa_open fails does not start", async () => {
    await checkRefusal(node, optionsFor("absent/directory"), "TPERMERR");
  });
  Deno.mkdirSync(`${cwd}/berkeley`);
  const bank = await node.serve("bank", optionsFor(`${cwd}/berkeley`));
  await test.step("Berkeley DB and PostgreSQL commit or roll back as one", async () => {
    await check("commit", ["INSERT", "PUT", "HAS"], "0", true);
    await check("rollback", ["INSERT"], "0", false);
    await check("commit", ["NEST"], "0", true);
    await check("rollback", ["NEST"], "0", false);
    const read = () => node.transact((tx) => tx.call("HAS", "key 1", PATIENT));
    for (const { value } of await Promise.all([read(), read(), read(), read()])) assert(value);
    await settled();
    await check("commit", ["INSERT", "veto"], "-2", false);
  });
  Deno.renameSync(`${cwd}/dying_switch`, `${cwd}/bank`);
  await bank.restart();
  await until(() => bank.status().workers[0]?.state === "ready");
  for (const point of ["commit", "rollback", "vote"]) {
    await test.step(`also if the prepared server is killed before its ${point}`, async () => {
      Deno.writeTextFileSync(`${cwd}/die-before-${point}`, "");
      const services = point === "rollback" ? ["INSERT", "veto"] : ["INSERT"];
      await check("commit", services, point === "commit" ? "0" : "-2", point === "commit");
      assert(![...Deno.readDirSync(cwd)].some(({ name }) => name.startsWith("die-")));
    });
  }
  await test.step("XAER_NOTA does not finish a branch that is still prepared", async () => {
    Deno.writeTextFileSync(`${cwd}/deny-branch`, "");
    await check("commit", ["INSERT"], "0", true);
  });
  await test.step("a read-only branch gets no commit", async () => {
    Deno.writeTextFileSync(`${cwd}/read-only`, "");
    await check("commit", ["HAS"], "0", false);
  });
  await test.step("XAER_RMFAIL fails the call and restarts the server", async () => {
    const pid = bank.status().workers[0]?.pid;
    Deno.writeTextFileSync(`${cwd}/fail-start`, "");
    await assertRejects(
      () => node.transact((tx) => tx.call("PUT", "x", PATIENT)),
      Error,
      "xa_start",
    );
    await until(() => bank.status().workers.some((w) => w.state === "ready" && w.pid !== pid));
    await settled();
  });
  await test.step("a failed xa_end restarts the server, whose thread is still in the branch", async () => {
    const pid = bank.status().workers[0]?.pid;
    await assertRejects(() => node.transact((tx) => tx.call("LEAK", "x", PATIENT)));
    await until(() => bank.status().workers.some((w) => w.state === "ready" && w.pid !== pid));
    await check("commit", ["INSERT"], "0", true);
  });
  const logs = async () =>
    JSON.stringify(await node.call("muster.serving", { op: "logs", program: "bank" }));
  const logged = (text: string) => until(async () => (await logs()).includes(text));
  await test.step("a heuristic outcome that agrees with the decision is forgotten", async () => {
    Deno.writeTextFileSync(`${cwd}/heuristic-commit`, "");
    await check("commit", ["INSERT"], "0", true);
    await logged("forgot outcome 7");
    Deno.writeTextFileSync(`${cwd}/heuristic-rollback`, "");
    await check("commit", ["INSERT", "veto"], "-2", false);
    await logged("forgot outcome 6");
  });
  await test.step("a branch that the switch loses is a hazard, and stays unfinished", async () => {
    await assertHazard(node, async () => {
      Deno.writeTextFileSync(`${cwd}/lose-branch`, "");
      return await outputOf(["./teller", "commit", "lost", "PUT"], cwd, env) === TX_HAZARD;
    });
    await logged("has lost a branch");
    assertEquals(await unfinished(), 1);
  });
  await test.step("so is a mixed heuristic outcome, which is not forgotten", async () => {
    await assertHazard(node, async () => {
      Deno.writeTextFileSync(`${cwd}/heuristic-mixed`, "");
      return await outputOf(["./teller", "commit", "mixed", "PUT"], cwd, env) === TX_HAZARD;
    });
    await logged("returned 5");
    assertEquals([await unfinished(), (await logs()).includes("forgot outcome 5")], [2, false]);
  });
  await test.step("a heuristic commit of an aborted transaction is logged", async () => {
    Deno.writeTextFileSync(`${cwd}/heuristic-commit`, "");
    assertEquals(await outputOf(["./teller", "commit", "x", "INSERT", "veto"], cwd, env), "-2");
    await logged("xa_rollback of Berkeley DB returned 7");
  });
}

const NEEDS = ["c++", "make", "cJSON", "postgresql", "SQL drivers", "Berkeley DB", "go", "python3"];

testWith(NEEDS, "XATMI programs run on a cluster", async (cwd, test) => {
  Deno.writeTextFileSync(
    `${cwd}/linked.c`,
    `#include <atmi.h>
    static void run(TPSVCINFO *request) { tpreturn(TPSUCCESS, 0, 0, 0, 0); }
    int tpsvrinit(int argc, char **argv) {
      if (argc > 1 && (*argv[1] == 'r' || tpbegin(30, 0) < 0)) return -1;
      return tpadvertise("LINKED", run);
    }`,
  );
  // With these objects in place, make compiles only the XATMI sources.
  Deno.mkdirSync(`${cwd}/build`);
  await outputOf(["cp", ...await libraryObjects(), "build"], cwd);
  await shell(
    cwd,
    `make -j2 -C "$CLIENTS/c" install PREFIX="$PWD/prefix" BUILD="$PWD/build"
    cp "$PROGRAMS"/* .
    cp client.c client.cpp
    cp server.c server.cpp
    mkfldhdr32 fields.fd
    buildserver -o server -f server.c -s ${SERVICES} -s ${FORWARDERS}:RELAY
    buildserver -o server++ -f server.cpp -s ${SERVICES} -s ${FORWARDERS}:RELAY
    buildclient -o client -f client.c
    buildclient -w -o client++ -f client.cpp
    buildclient -o buffers -f "$PROGRAMS/buffers.c"
    buildclient -o chain -f chain.c
    buildserver -o worker -f worker.c -s CREDIT,TRANSFER,PASS,LOOP
    buildclient -o caller -f caller.c
    cc $CFLAGS linked.c -o linked $(pkg-config --cflags --libs xatmi)`,
  );
  await test.step("the paths of a call", (test) => checkPaths(cwd, test));
  using path = watchForcedPath();
  await test.step("buffers agree with a model, and refuse misuse", async () => {
    for (const seed of ["1", "2"]) {
      const printed = await outputOf(["./buffers", seed], cwd, FIELD_TABLES);
      assertEquals(printed, "COUNT\t9\nNAME\t7\nNAME\t8");
    }
  });
  await test.step("the vendors' headers", (test) => checkHeaders(cwd, test));
  await test.step("fielded buffers", (test) => checkFields(cwd, test));
  await test.step("records", (test) => checkRecords(cwd, test));
  await test.step("XATMI_VENDOR", (test) => checkVendors(cwd, test));
  await test.step("processes and contexts", (test) => checkProcesses(cwd, test));
  await test.step("priorities and unsolicited messages", (test) => checkNotifications(cwd, test));
  await test.step("layers", (test) => checkLayers(cwd, test));
  await buildGo(cwd);
  await test.step("the tools take arguments as text, and explain errors", () => checkTools(cwd));
  await test.step("C, on two members", (test) => checkCalls(cwd, test, false));
  await test.step("C++, secured", (test) => checkCalls(cwd, test, true));
  for (const language of ["C", "Go"] as const) {
    await test.step(`accepted work, in ${language}`, (t) => checkAcceptedWork(cwd, t, language));
  }
  await test.step("an XA switch", (test) => checkSwitch(cwd, test));
  await buildClerks(cwd);
  await test.step("the PostgreSQL switch", (test) => checkPostgresql(cwd, test));
  await test.step("joining transactions", (test) => checkTransactions(cwd, test));
  await test.step("deploys of programs that share services", () => checkSharedDeploy(cwd));
  await test.step("the bank, under kills", () => proveXatmiBank(cwd, { seconds: 0 }));
  await test.step("the example", () => checkExample(cwd, (script) => shell(cwd, script)));
  await path.check(test);
});
