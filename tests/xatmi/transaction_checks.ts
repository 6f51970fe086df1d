/** The steps of `installed_slow_test.ts` for the ways in which work joins a transaction. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { connect, type ServedProgram } from "../../lib/mod.ts";
import { DatabaseServer } from "../support/database_server.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { until } from "../support/polling.ts";
import { ProcessCluster } from "../support/process_cluster.ts";
import { auditing, Books, type Step } from "./books.ts";
import {
  clerk,
  entriesOf,
  LANGUAGES,
  LEDGER_SCHEMA,
  messagesIn,
  runScript,
  untilFinished,
} from "../support/xatmi/clerks.ts";
import { startProgram } from "../support/cli_harness.ts";

const QUEUE = { backoffMs: 1, maxBackoffMs: 1, attempts: 100 };
// As in endurox-go, the errors of `atmi` have numbers instead of names.
const ABORTED = /TPEABORT|commit: 1:/;
const PROTOCOL_ERROR = /TPEPROTO|commit: 9:/;

/** The initiator is in `language`, and the participant in `other`. */
async function checkForms(
  books: Books,
  step: Step,
  language: string,
  other: string,
): Promise<void> {
  const { node } = books;
  const [front, auto, back] = [`${language}-front`, `${language}-auto`, `${other}-back`];
  await step("a server's own work is in the transaction that it begins", async () => {
    await books.commits(front, `begin book:# call:${back}(book:#) book:# commit`);
    await books.commits(front, "begin book:# suspend begin commit resume book:# commit");
    await books.aborts(front, `begin book:# call:${back}(book:#) fail`);
    await books.aborts(front, `begin book:# -call:${back}(book:# fail) commit`, ABORTED);
    await books.aborts(front, "begin book:#", /TPESVCERR/);
    await books.aborts(front, "begin book:# outside:abort-all -book:# commit", ABORTED);
    // Enough calls in a row that a stale slot or branch would show.
    for (let count = 0; count < 20; count++) await books.commits(front, "begin book:# commit");
  });
  await step("AUTOTRAN", async () => {
    assertEquals(await books.commits(front, "level"), "0");
    assertEquals(await books.commits(auto, `book:# call:${back}(book:#) level`), "1");
    await books.commits(auto, `book:# forward:${front}(book:# forward:${back}(book:#))`);
    await books.commits(back, `talk:${auto}(book:#)`);
    await books.aborts(back, `drop:${auto}(book:#) fail`);
    await books.aborts(auto, `book:# forward:${back}(book:# fail)`);
    await books.aborts(auto, `book:# -call:${back}(fail)`, /TPESVCERR/);
    await books.aborts(auto, "book:# commit", PROTOCOL_ERROR);
    await books.aborts(`${other}-front`, `begin call:${auto}(book:#) fail`);
    await books.aborts(`${language}-brief`, "book:# outside:await-timeout", /TPESVCERR.*timed out/);
  });
  await step("a participant uses queues with its own rights", async () => {
    await books.commits(back, "put:in(a) put:in(b) put:in(c) put:in(d)");
    const work = `begin book:# call:${back}(get:in(c) get:in(a) put:out(x) book:#)`;
    await books.aborts(front, `${work} fail`);
    assertEquals((await messagesIn(node, "in")).sort(), ["a", "b", "c", "d"]);
    await books.commits(front, `${work} commit`);
    await books.aborts(back, "get:in(c)", /no such message/);
    assertEquals(await books.commits(back, "get:in(d)"), "d");
    await books.commits(front, `begin call:${back}(get:in) commit`);
    await books.aborts(front, `begin call:${back}(put:private(x))`, /TPEPERM/);
    await books.aborts(front, `begin book:# call:${back}(put:absent(x)) commit`, /no queue/);
    const many = (queue: string) => `put:${queue}(x) `.repeat(65);
    await books.aborts(
      front,
      `begin ${many("private")}call:${back}(${many("out")}book:#) commit`,
      /at most 128/,
    );
    assertEquals([await messagesIn(node, "in"), await messagesIn(node, "out")], [[], ["x"]]);
    await books.commits(back, "get:out");
  });
  await step("a conversation joins its transaction", async () => {
    const third = `${language}-back`;
    await books.commits(front, `begin book:# talk:${back}(book:# talk:${third}(book:#)) commit`);
    await books.aborts(front, `begin talk:${back}(book:#) fail`);
    for (const how of ["drop", "open"]) {
      await books.aborts(front, `begin book:# ${how}:${back}(book:#) commit`, ABORTED);
      await books.aborts(front, `begin -call:${back}(${how}:${third}(book:#)) commit`, ABORTED);
    }
    await books.aborts(front, `begin book:# -talk:${back}(book:# fail) commit`, ABORTED);
  });
  await step("so does a subscriber with TPEVTRAN", async () => {
    const work = `begin post:${other}-news(book:#) post:${other}-mail(x)`;
    await books.aborts(front, `${work} fail`);
    await books.commits(front, `${work} call:${language}-back(post:${other}-news(book:#)) commit`);
    await books.aborts(front, `begin book:# -post:${other}-news(book:# fail) commit`, ABORTED);
    await books.commits(front, `begin book:# -post:a..b(x) call:${back}(-post:a..b(x)) commit`);
    const alert = `begin -call:${back}(fail) post:${other}-mail(alert) fail`;
    await books.aborts(front, alert, language === "go" ? /^TPESVCFAIL fail:/ : /TPETRAN/);
    await books.commits(front, `post:${other}-mail(plain)`);
    await until(async () => (await messagesIn(node, "out")).includes("plain"));
    assertEquals(await messagesIn(node, "out"), ["x", "plain"]);
    await books.commits(back, "get:out get:out");
  });
}

async function checkCallbacks(books: Books, step: Step): Promise<void> {
  await step("a callback can commit, and none runs inside a commit", async () => {
    await books.commits("c-front", "begin book:# idle(begin book:# commit) commit");
  });
  await step("a callback waits for the branch whose locks it needs", async () => {
    await books.commits("go-front", "begin call:c-back(book:# idle(book:#)) commit");
  });
}

/** `back` dies with a prepared branch of `SHARED`, which another program goes on serving. */
async function checkHolder(books: Books, back: ServedProgram): Promise<void> {
  const { node } = books;
  const pid = await books.commits(back.status().program, "pid");
  while (await books.commits("SHARED", "pid") === pid);
  let stopped: Promise<void> | undefined;
  const { id, finished } = await node.transact(async (tx) => {
    assertEquals(await tx.call("SHARED", books.numbered("book:# die:decided pid", true)), pid);
    stopped = back.stop();
  });
  await stopped;
  const show = async () => JSON.stringify(await node.call("muster.tx", { op: "show", id }));
  await until(async () => (await show()).includes("has not confirmed"));
  assert(!finished && await books.commits("SHARED", "pid") !== pid);
  await back.restart();
}

async function checkCrashes(books: Books, step: Step, back: ServedProgram): Promise<void> {
  const { node } = books;
  await step("a suspended XA branch moves to another thread, or is rolled back", async () => {
    await books.commits("c-front", "begin book:# suspend thread(resume book:# commit)");
    await books.commits("c-front", "begin call:c-back(suspend begin book:# commit resume) abort");
    await books.aborts("c-front", "thread(begin book:#) fail");
    await books.aborts("c-front", "begin book:# suspend fail");
    await node.call("abort-all");
    await books.aborts("c-front", "resume", /TPETRAN/);
  });
  for (const point of ["prepared", "decided", "committed"]) {
    await step(`an initiator is killed when it has ${point}`, async () => {
      const script = `begin book:# call:go-back(book:#) die:${point} commit`;
      await failureOf(runScript(node, "c-front", books.numbered(script, point !== "prepared")));
    });
  }
  await step("a kill does not undo a commit that Berkeley DB has confirmed", async () => {
    const script = books.numbered("book:# pid", true);
    const { id, value: pid } = await node.transact((tx) => tx.call("c-back", script));
    // The next begin acknowledges the outcome, after which recovery would presume an abort.
    await node.transact(() => {});
    await until(() => node.call("muster.tx", { op: "show", id }).then(() => false, () => true));
    Deno.kill(Number(pid), "SIGKILL");
  });
  await step(
    "only the program that holds a branch of a shared service confirms it",
    () => checkHolder(books, back),
  );
}

/** Checks each form in C and Go, on a secured cluster where every server has its own rights. */
export async function checkTransactions(cwd: string, test: Deno.TestContext): Promise<void> {
  await using db = await DatabaseServer.start("postgres");
  await db.query(LEDGER_SCHEMA);
  await using cluster = new LocalCluster();
  const security = { secure: true, profile: "local", onTokens() {} } as const;
  const node = await cluster.found({
    resources: { ledger: db.url },
    volatileTransactions: true,
    ...security,
  });
  for (const name of ["in", "out", "private"]) await node.queue(name).create(QUEUE);
  const active = async () =>
    (await node.call<{ transactions: { id: string; state: string }[] }>("muster.tx", {
      op: "list",
    }))
      .transactions.filter(({ state }) => state === "active");
  node.handle("await-timeout", () => until(async () => (await active()).length === 0));
  const token = (await node.call<{ token: string }>("muster.security", {
    op: "token-create",
    kind: "admin",
    roles: ["admin"],
  })).token;
  await using admin = await connect({ clusterip: [node.address], token });
  node.handle("abort-all", async () => {
    for (const { id } of await active()) await admin.call("muster.tx", { op: "abort", id });
  });
  const books = new Books(node, async () => {
    await until(async () => (await db.prepared()).length === 0);
    const rows = await db.query("select entry from ledger");
    return [
      ...rows.map(({ entry }) => String(entry)),
      ...await entriesOf(node, cwd, ["c-front", "c-back"]),
    ];
  });
  await test.step("the right to read events is not enough to join their transactions", async () => {
    const secure = (request: object) => node.call<{ token: string }>("muster.security", request);
    await secure({ op: "role-put", name: "reader", rules: ["subscribe:*"] });
    const { token } = await secure({ op: "token-create", kind: "client", roles: ["reader"] });
    await using reader = await connect({ clusterip: [node.address], token });
    const subscribe = async (transactional: boolean) => {
      const request = { pattern: "other", group: "readers", transactional };
      for await (const _ of reader.stream("muster.subscribe", request)) break;
    };
    await subscribe(false);
    assertEquals((await failureOf(subscribe(true))).code, "FORBIDDEN");
  });
  await test.step("staging nothing is refused", async () => {
    const { id, tx } = await admin.call<{ id: string; tx: string }>("muster.tx", { op: "begin" });
    const staged = admin.call("muster.tx", { op: "stage", tx, effects: { jobs: [] } })
      .finally(() => admin.call("muster.tx", { op: "abort", id }));
    assertMatch((await failureOf(staged)).message, /must have an item/);
  });
  const backs: ServedProgram[] = [];
  for (const language of LANGUAGES) {
    const [front, back] = [`${language}-front`, `${language}-back`];
    const serve = (name: string, start: string, XATMI_AUTOTRAN: string, rules: string[]) =>
      node.serve(name, {
        ...clerk(cwd, language, name, start, { LEDGER: db.url, XATMI_AUTOTRAN }),
        allow: ["transact", "call:*", "offer:*", "publish:*", ...rules],
      });
    const automatic = `offer:${language}-auto offer:${language}-brief`;
    await serve(front, automatic, `*, ${front}=off,${language}-brief=5`, ["enqueue:private"]);
    const subscriptions =
      `subscribe:${language}-news(${back}) subscribe:${language}-mail(@out) subscribe:both(@out)`;
    const rules = ["subscribe:*", "consume:*", "enqueue:in", "enqueue:out", "enqueue:absent"];
    const start = books.numbered(`offer:SHARED ${subscriptions} begin -book:# -commit`, true);
    backs.push(await serve(back, start, "", rules));
    await test.step(`${language}: a mistake in XATMI_AUTOTRAN stops the server`, async () => {
      const program = `${language}-wrong`;
      await (await serve(program, "level", "A=30s", [])).stop();
      const logs = JSON.stringify(await node.call("muster.serving", { op: "logs", program }));
      assertMatch(logs, /XATMI_AUTOTRAN has ..A=30s/);
    });
  }
  await test.step("from C to Go", (test) => checkForms(books, auditing(test, books), "c", "go"));
  await test.step("from Go to C", (test) => checkForms(books, auditing(test, books), "go", "c"));
  await test.step("equal subscriptions in C and Go enqueue an event once", async () => {
    await books.commits("c-front", "begin post:both(once) commit");
    assertEquals(await messagesIn(node, "out"), ["once"]);
    await books.commits("c-back", "get:out");
  });
  await checkCallbacks(books, auditing(test, books));
  await test.step("a waiting callback takes only one thread of a pool", async () => {
    await node.serve("pool", { ...clerk(cwd, "c", "pool"), concurrency: 2 });
    await runScript(node, "go-front", "begin call:pool(book:a idle(book:b)) commit");
    await untilFinished(node);
    await until(async () => (await entriesOf(node, cwd, ["pool"])).join() === "a,b");
  });
  await test.step("a callback's own commits do not run it again in a pool", async () => {
    let runs = 0;
    node.handle("count-run", () => String(++runs));
    const options = { concurrency: 4, allow: ["transact", "call:*", "offer:*"] };
    const pool = await node.serve("flusher", { ...clerk(cwd, "c", "flusher"), ...options });
    await runScript(node, "flusher", `always(call:count-run${" begin book:a commit".repeat(8)})`);
    await until(() => runs > 0);
    for (let i = 0; i < 40; i++) await books.commits("c-front", "begin book:# commit");
    await pool.stop();
    // Once when it is set, and once after that call.
    assert(runs <= 2, `It ran ${runs} times`);
  });
  await test.step("a full queue cannot make a transaction skip its subscriber", async () => {
    await node.queue("full").create({ topics: ["go-news"], maxJobs: 1 });
    await node.queue("full").put(1);
    await books.aborts("c-front", "begin book:# -post:go-news(book:#) commit", ABORTED);
  });
  await checkCrashes(books, auditing(test, books), backs[0]!);
}

/** Deploys programs that list one service and advertise another, and changes them under load. */
export async function checkSharedDeploy(cwd: string): Promise<void> {
  const directory = Deno.makeTempDirSync({ dir: cwd });
  await using processes = new ProcessCluster();
  const { address } = await processes.start(
    "host",
    undefined,
    "--deploys",
    "--data",
    `${directory}-data`,
  );
  await using client = await connect({ clusterip: [address] });
  const command = ["./clerk", "offer:LISTED offer:ADVERTISED"];
  Deno.copyFileSync(`${cwd}/c-clerk`, `${directory}/clerk`);
  const cache = { ttlMs: 1_000 };
  const deploy = (name: string, ...names: string[]) => {
    cache.ttlMs++; // The old and new programs cannot share the service with each other.
    const programs = Object.fromEntries(
      names.map((
        name,
      ) => [name, { ...clerk(cwd, "c", name), command, services: ["LISTED"], cache }]),
    );
    Deno.writeTextFileSync(`${directory}/services.json`, JSON.stringify({ name, programs }));
    return startProgram(["deploy", directory, "--clusterip", address]).done;
  };
  const pidOf = async (service: string) =>
    (await client.transact(async (tx) => {
      const pid = await tx.call<string>(service, "book:entry pid");
      assertEquals(await tx.call(service, "pid"), pid);
      return pid;
    })).value!;
  let before = new Set<string>();
  for (const names of [["left", "right"], ["left", "right"], ["right", "third"], ["third"]]) {
    let isDeploying = true;
    const deployed = deploy("bank", ...names).finally(() => isDeploying = false);
    while (isDeploying && before.size > 0) await pidOf("LISTED").then(() => pidOf("ADVERTISED"));
    const { code, err } = await deployed;
    assertEquals(code, 0, err);
    const pids = new Set<string>();
    for (const service of ["LISTED", "ADVERTISED"]) {
      pids.clear();
      await until(async () =>
        pids.add(await pidOf(service)).difference(before).size === names.length
      );
    }
    before = pids;
  }
  assertMatch((await deploy("other", "fourth")).err, /LISTED/);
  await untilFinished(client);
}
