/**
 * Tests queues with the `replies` option. The queue "q" passes each message to the service "s", and
 * puts the answer into the reply or failure queue that the message names. Messages have the format
 * of XATMI, the API of Oracle Tuxedo.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import {
  ClusterError,
  connect,
  type Json,
  type Node,
  type QueueOptions,
} from "../../../lib/mod.ts";
import { EmbeddedQueues } from "../../../lib/messaging/queues/embedded/embedded_queues.ts";
import { tokenFor } from "../../clients/secured_node.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { until } from "./postgres/checks.ts";

const XATMI_KEY = "muster.xatmi";

/** An XATMI request. Its reply must carry the same `corrid`, the correlation id. */
function message(body: string, replyqueue = "replies", failurequeue = "failures"): Json {
  return { [XATMI_KEY]: { type: "STRING", body, corrid: btoa(body), replyqueue, failurequeue } };
}

function reply(body: string, more = {}): Json {
  return { [XATMI_KEY]: { type: "STRING", body, corrid: btoa(body), ...more } };
}

/**
 * Offers the service "s", and returns the requests that it gets. It echoes most of them, but
 * "fail…" fails with a body, "empty" fails without one, "huge" gets an oversized reply, and
 * "redirect" gets a reply that names another reply queue.
 */
function offer(node: Node): Json[] {
  const calls: Json[] = [];
  node.handle("s", (body: Json) => {
    calls.push(body);
    if (body === "huge") return "x".repeat(600_000);
    if (body === "redirect") return message(body, "secret");
    if (!/^(fail|empty)/.test(String(body))) return body;
    const details = { body: body === "empty" ? null : body, urcode: 7 };
    throw ClusterError.from({ code: "TPESVCFAIL", message: "No", details });
  }, { transactional: true });
  return calls;
}

async function createQueues(node: Node, options: Partial<QueueOptions>): Promise<void> {
  await node.queue("replies").create();
  await node.queue("failures").create();
  await node.queue("q").create({ to: "s", backoffMs: 1, attempts: 3, ...options });
}

async function bodiesIn(node: Node, queue: string): Promise<unknown[]> {
  return (await node.queue(queue).peek({ limit: 1_000 })).jobs.map(({ body }) => body);
}

/**
 * Starts a simulated cluster with the service and queues. `wait` advances virtual time until a
 * promise settles. `run` enqueues messages, and counts the first member's calls in the next 10 s.
 */
async function simulated(members: number, options: Partial<QueueOptions>, seed = 1) {
  const cluster = await SimCluster.of(members, seed, { isDurable: true });
  const wait = <T>(promise: Promise<T>) => cluster.world.complete(promise, 300_000, "a step");
  const { node } = cluster.member(members);
  const calls = cluster.running.map(({ node }) => offer(node))[0]!;
  await wait(createQueues(node, options));
  const run = async (...bodies: Json[]) => {
    calls.length = 0;
    await wait(node.queue("q").putMany(bodies.map((body) => ({ body }))));
    await cluster.world.run(10_000);
    return calls.length;
  };
  return { cluster, node, wait, run };
}

for (const transactional of [false, true]) {
  const kind = transactional ? "a transactional queue" : "a queue";

  Deno.test(`${kind} enqueues the replies and failures that its option asks for`, async () => {
    const { node, wait, run } = await simulated(1, { transactional });
    await run(message("unasked"));
    const modes = [
      { replies: "success", calls: 3 },
      { replies: "first-failure", calls: 1 },
      { replies: "last-failure", calls: 3 },
    ] as const;
    for (const { replies, calls } of modes) {
      await wait(node.queue("q").alter({ replies }));
      assertEquals(await run(message(`fail ${replies}`)), calls);
      assertEquals(await run(message("empty")), 3);
    }
    assertEquals(await run(message("a", "absent"), message("b", "no name"), "plain"), 3);
    assertEquals(await run(message("huge"), message("fail", "", "absent")), 4);
    await run(message("redirect"));
    assertEquals(await wait(bodiesIn(node, "replies")), [reply("redirect")]);
    assertEquals(await wait(bodiesIn(node, "failures")), [
      reply("fail first-failure", { urcode: "7" }),
      reply("fail last-failure", { urcode: "7" }),
    ]);
    const { counts } = await wait(node.queue("q").show());
    assertEquals([counts.done, counts.dead], [5, 8]);
  });

  Deno.test(`${kind} waits while a reply queue is full, without counting a failure`, async () => {
    const { node, wait, run } = await simulated(1, { transactional, replies: "first-failure" });
    const limit = async (maxJobs: number) => {
      for (const name of ["replies", "failures"]) await wait(node.queue(name).alter({ maxJobs }));
    };
    await limit(1);
    await run(message("a"), message("b"), message("fail 1"), message("fail 2"));
    assertEquals(await run(message("c")), 0);
    await limit(9);
    assertEquals(await run(), transactional ? 2 : 1);
    assertEquals((await wait(bodiesIn(node, "replies"))).length, 3);
    assertEquals((await wait(bodiesIn(node, "failures"))).length, 2);
    assertEquals((await wait(node.queue("q").show())).totals.failures, 0);
  });

  Deno.test(`${kind} answers each message once, although the master dies`, async () => {
    for (const seed of [1, 3]) {
      const options = { transactional, replies: "first-failure", attempts: 99 } as const;
      const { cluster, node, wait } = await simulated(3, options, seed);
      await cluster.world.run(20_000);
      const texts = Array.from({ length: 150 }, (_, at) => `${at % 3 ? "pass" : "fail"} ${at}`);
      await wait(node.queue("q").putMany(texts.map((text) => ({ body: message(text) }))));
      let done = 0;
      while (done < seed * 5) done = (await wait(node.queue("q").show())).counts.done;
      assert(done < 100 && node.master === cluster.member(1).node.id);
      cluster.member(1).process.kill();
      await cluster.world.run(90_000);
      const all = [
        ...await wait(bodiesIn(node, "replies")),
        ...await wait(bodiesIn(node, "failures")),
      ];
      const answered = all.map((each) =>
        (each as { [XATMI_KEY]: { body: string } })[XATMI_KEY].body
      );
      assertEquals(answered.sort(), texts.sort());
    }
  });
}

Deno.test("jobs with a full reply queue add few Raft entries, and block no others", async () => {
  const { cluster, node, wait, run } = await simulated(1, { replies: "success" });
  const entries = () => (node.statusView()["consensus"] as { lastIndex: number }).lastIndex;
  await wait(node.queue("replies").alter({ maxJobs: 1 }));
  await run(message("first"));
  await run(...Array.from({ length: 50 }, () => message("waits")));
  await cluster.world.run(120_000);
  const before = entries();
  await cluster.world.run(60_000);
  assert(entries() - before < 60, `${entries() - before} entries in a minute`);
  assertEquals(await run(message("other", "failures")), 1);
  await wait(node.queue("replies").alter({ maxJobs: 99 }));
  await cluster.world.run(31_000);
  assertEquals((await wait(bodiesIn(node, "replies"))).length, 51);
});

Deno.test("jobs that arrive together look up their reply queue once", async () => {
  const { cluster, node, wait, run } = await simulated(2, { replies: "success", to: "remote" });
  node.handle("remote", (body: Json) => body);
  await run();
  let lookups = 0;
  cluster.world.onMessage = (_from, sent) => {
    if (JSON.stringify(sent).includes('"op":"show"')) lookups++;
  };
  await run(...Array.from({ length: 10 }, () => message("a")));
  assertEquals([lookups, (await wait(bodiesIn(node, "replies"))).length], [1, 10]);
});

Deno.test("a transaction checks each sender's access to each reply queue once", async () => {
  const asked: string[] = [];
  const never = { subscribe() {} };
  const queues = new Map([["q", { record: { options: { replies: "success" } } }]]);
  const engine = new EmbeddedQueues({
    node: { ports: {} },
    consensus: { onApplied: never, onChange: never, onLeading: never },
    table: { copy: { catalog: { queues } } },
    mayEnqueue(sender: string, queue: string) {
      asked.push(`${sender} ${queue}`);
      return Promise.resolve(sender === "ada" && queue === "replies");
    },
  } as never, {} as never);
  const job = { queue: "q", body: message("a") };
  const sent = await engine.withRights([job, { ...job, by: "bob" }, job], "ada");
  assertEquals(sent.map(({ replyQueues }) => replyQueues), [["replies"], [], ["replies"]]);
  assertEquals(asked, ["ada replies", "ada failures", "bob replies", "bob failures"]);
});

Deno.test("replies need a service, and exclude one-phase commit", async () => {
  const { node, wait } = await simulated(1, { replies: "success", transactional: true });
  const refusal = async (options: object) =>
    (await wait(failureOf(node.queue("q").alter(options)))).message;
  assertMatch(await refusal({ to: null }), /needs a service/);
  assertMatch(await refusal({ onePhase: "db" }), /cannot enqueue replies/);
  assertMatch(await refusal({ replies: true }), /first-failure/);
});

Deno.test("a reply needs the requester's access to its queue, as of the request", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({
    secure: true,
    profile: "local",
    onTokens() {},
    volatileTransactions: true,
  });
  const joining = await node.call<{ token: string }>("muster.security", {
    op: "token-create",
    kind: "join",
  });
  // Only this member knows the program's rights, and only the master has the client's.
  const member = await cluster.join(node, { token: joining.token, profile: "local", voter: false });
  const calls = offer(member);
  await createQueues(node, { replies: "first-failure", attempts: 1 });
  await node.queue("secret").create();
  const path = await Deno.makeTempFile();
  using _file = { [Symbol.dispose]: () => Deno.removeSync(path) };
  const sender = await member.serve("sender", {
    command: ["sh", "-c", `echo "$MUSTER_TOKEN" >${path}; exec sleep 600`],
    protocol: "none",
    allow: ["enqueue:q", "enqueue:replies", "enqueue:failures", "transact"],
  });
  await until(async () => (await Deno.readTextFile(path)).endsWith("\n"));
  const send = async (token: string, body: Json) => {
    await using client = await connect({ clusterip: [member.address], token });
    await node.queue("q").result((await client.queue("q").put(body)).id);
  };
  const program = Deno.readTextFileSync(path).trim();
  await send(await tokenFor(node), message("client"));
  await send(program, message("program"));
  for (const body of [message("a", "secret"), message("fail", "replies", "secret")]) {
    assertMatch((await failureOf(send(program, body))).message, /lacks the right enqueue:secret/);
  }
  assertEquals(calls, ["client", "program"]);
  assertEquals(await bodiesIn(node, "replies"), [reply("client"), reply("program")]);

  await node.queue("q").pause();
  await using client = await connect({ clusterip: [member.address], token: program });
  // `replyQueues` records the rights that a member has checked, so a client must not set it.
  const forged = { body: message("a", "secret"), replyQueues: ["secret"] };
  const put = client.call("muster.queue", { op: "put", queue: "q", jobs: [forged] });
  assertEquals((await failureOf(put)).code, "BAD_REQUEST");
  await client.queue("q").put(message("late"));
  await client.transact((tx) => tx.queue("q").put(message("committed")));
  const { id } = await client.call<{ id: string }>("muster.tx", { op: "begin" });
  const effects = { jobs: [{ ...forged, queue: "q" }] };
  const commit = client.call("muster.tx", { op: "commit", id, effects });
  assertMatch((await failureOf(commit)).message, /replyQueues/);
  const defer = (body: Json) =>
    client.transact((tx) => tx.queue("q").put(body), { deferLog: true });
  await defer(message("deferred"));
  await defer(message("a", "secret"));
  const { jobs } = await node.queue("q").peek();
  await sender.stop();
  await node.queue("q").resume();
  const refusal = await failureOf(node.queue("q").result(jobs.pop()!.id));
  assertMatch(refusal.message, /lacks the right enqueue:secret/);
  assertEquals(await Promise.all(jobs.map(({ id }) => node.queue("q").result(id))), [
    "late",
    "committed",
    "deferred",
  ]);
});
