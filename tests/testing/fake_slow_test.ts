import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { connect, type Job, type Json } from "../../lib/mod.ts";
import { fakeCluster } from "../../lib/testing/mod.ts";
import { testWith } from "../clients/conformance.ts";
import { CLIENTS, LIBRARY } from "../support/clients/language.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { installedPackage } from "../support/npm_package.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";
import { book, type Case, report, ticket, type Trip, trip } from "./fake_program.ts";

const hotel = "Ibis";
const signals = [{ name: "other", value: "no" }, { name: "approval", value: "ada" }];

/** Jobs that end. The first fields are what must hold, whatever a real cluster does. */
const JOBS: [object, Case][] = [
  [{ state: "done", result: ["ada", 10, "dead"], elapsedMs: 5 }, { trip: { hotel }, signals }],
  [
    { state: "done", timeouts: ["approval"], elapsedMs: 86_400_000 },
    { trip: { hotel }, signals: [{ name: "approval", value: "late", afterMs: 86_400_000 }] },
  ],
  [{ state: "dead", elapsedMs: 2 + 4 }, { trip: { hotel: "Ritz" } }],
  [{ state: "done", errors: 1, elapsedMs: 1_005 }, { trip: { hotel, fault: "flaky" }, signals }],
  [{ state: "dead", errors: 3 }, { trip: { hotel, fault: "broken" }, attempts: 3 }],
  [{ state: "cancelled" }, { trip: { hotel }, cancelAt: "approval#2" }],
  [{ state: "cancelled" }, { trip: { hotel, queue: "idle" }, signals, cancelAt: "tickets" }],
  [{ state: "dead", errors: 1 }, { trip: { hotel, fault: "step" } }],
  [{ state: "dead", errors: 1 }, { trip: { hotel, fault: "result" } }],
  [{ state: "dead", children: [] }, { trip: { hotel, queue: "no spaces" }, signals, attempts: 1 }],
];

const OTHERS: [object | RegExp, Case][] = [
  [
    {
      state: "cancelled",
      calls: [["book", "flight"], ["book", "Ritz"], ["refund", "booked flight"]],
    },
    { trip: { hotel: "Ritz" }, cancelAt: "hotel" },
  ],
  [
    { state: "dead", calls: [["book", "flight"], ...Array(3 + 2).fill(["book", "Ritz"])] },
    { trip: { hotel: "Ritz", fault: "refund" }, cancelAt: "undo" },
  ],
  [/waits for the signal "approval", which the test did not supply/, { trip: { hotel } }],
  [/"done" without parking on "rset"/, { trip: { hotel }, signals, cancelAt: "rset" }],
  [
    /supplied the signal "aproval", but the job waited for "approval"/,
    { trip: { hotel }, signals: [{ name: "aproval", value: 1 }], cancelAt: "approval#2" },
  ],
  [
    { state: "dead", children: [] },
    { trip: { hotel, queue: "test", key: "ada" }, signals, key: "ada", attempts: 1 },
  ],
  [/waits for children in the queue "idle", which/, { trip: { hotel, queue: "idle" }, signals }],
  [/supplied no reply for the service "boko"/, { trip: { hotel, fault: "unknown" } }],
  [/does not support muster.kv: use start_?cluster/i, { trip: { hotel, fault: "kv" } }],
  [/has not ended after 1000 runs/, { trip: { hotel, fault: "endless" } }],
  [/job has not ended .* raise timeout/i, { trip: { hotel, fault: "hang" }, timeoutMs: 50 }],
  [{
    result: "booked Ibis",
    calls: [["book", hotel]],
    events: [["booked", hotel]],
    jobs: [["mail", hotel]],
  }, { call: hotel }],
  [{ code: "BAD_REQUEST", events: [] }, { call: "Ritz" }],
  [{ code: "BAD_REQUEST", events: [] }, { call: "wildcard" }],
  [{ result: "booked elsewhere" }, { call: "forward" }],
  [/supplied no reply for the service "boko"/, { call: "unknown" }],
  [/handler has not ended .* raise timeout/i, { call: "hang", timeoutMs: 50 }],
];

const ALL = [...JOBS, ...OTHERS];
const CASES = JSON.stringify(ALL.map(([, each]) => each));

let made: Promise<object[]> | undefined;

function reports(): Promise<object[]> {
  return made ??= Promise.all(ALL.map(([, each]) => report(each)));
}

async function checkReports(actual: object[]): Promise<void> {
  assertEquals(actual.length, ALL.length);
  for (const [at, [expected, each]] of ALL.entries()) {
    const [got, what] = [actual[at] as { failure: string }, JSON.stringify(each)];
    if (expected instanceof RegExp) assertMatch(got.failure ?? JSON.stringify(got), expected);
    else assertEquals(got, { ...(await reports())[at], ...expected } as unknown, what);
  }
}

Deno.test("a fake cluster runs workflows and handlers, and names what is missing", async () => {
  await checkReports(await reports());
});

Deno.test("a workflow has the same record with and without a cluster", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  await using client = await connect(node.address);
  for (const name of ["tickets", "idle"]) await client.queue(name).create({ attempts: 1 });
  await client.queue("mail").create();
  const onFailure = () => {};
  client.queue<number>("tickets").work(({ body }) => ticket(body), { onFailure });
  const calls: Json[] = [];
  await client.offer({
    book: (what: string) => (calls.push(["book", what]), book(what)),
    refund: (what: string) => (calls.push(["refund", what]), "refunded"),
  });
  for (const [at, [, { trip: body, signals = [], cancelAt, attempts = 5 }]] of JOBS.entries()) {
    const queue = client.queue<Trip>(`trips-${at}`);
    await queue.create({ attempts, backoffMs: 1, historyMs: 60_000 });
    const { id } = await queue.put(body as Trip);
    const parked = (name: string) =>
      until(async () => {
        const [{ waits }, records] = [await queue.timeline(id), await queue.steps(id)];
        return records.some((r) => "name" in r && r.name === name && waits.includes(r.index));
      });
    const send = async (isLate: boolean) => {
      for (const { name, value } of signals.filter(({ afterMs = 0 }) => afterMs > 0 === isLate)) {
        if (isLate) await parked("approval#2");
        await queue.signal(id, name, value as Json);
      }
    };
    await send(false);
    await using _ = queue.work((job) => trip(job, client), { onFailure });
    await send(true);
    if (cancelAt !== undefined) await parked(cancelAt).then(() => queue.cancel(id));
    const result = await queue.result(id).catch(() => null);
    const [records, timeline] = [await queue.steps(id), await queue.timeline(id)];
    const hasElapsed = (at: number) => records.some((r) => r.index === at && r.type === "elapsed");
    const real = {
      state: (await queue.job(id)).state,
      result,
      runs: timeline.attempts.length,
      errors: timeline.attempts.filter(({ error }) => error !== undefined).length,
      steps: records.flatMap((r) =>
        r.type === "step" ? [[r.name, r.error?.message ?? r.value, r.attempts ?? 1]] : []
      ),
      sleeps: records.flatMap((r) => r.type === "sleep" ? [[r.name, r.until - r.at]] : []),
      timeouts: records.flatMap((r) => r.type === "wait" && hasElapsed(r.index + 1) ? r.name : []),
      log: timeline.log.map(({ message }) => message),
      calls: calls.splice(0),
    };
    const faked = (await reports())[at];
    assertEquals(faked, { ...faked, ...real }, JSON.stringify(JOBS[at]));
  }
});

Deno.test("on a fake cluster, waits race and values travel as JSON", async () => {
  await using fake = await fakeCluster({ down: new Error("Down") });
  const race = async (job: Job) => {
    const day = job.sleep("day", 86_400_000).then(() => "day");
    const winner = await Promise.race([day, job.waitFor("stop").then(() => "stop")]);
    const first = await job.step("first", () => winner);
    await day;
    return [first, await job.step("date", () => new Date(0)), job.group];
  };
  for (const [afterMs, first] of [[1_000, "stop"], [9e7, "day"]] as const) {
    const run = await fake.runJob(race, null, { signals: [{ name: "stop", afterMs }], group: "a" });
    assertEquals([run.result, run.elapsedMs], [[first, new Date(0).toJSON(), "a"], 86_400_000]);
  }
  const long = await fake.runJob(
    async (job) => {
      while (true) await job.step("again", () => 1);
    },
    null,
    { timeoutMs: 120_000 },
  );
  assertEquals([long.state, long.steps.length], ["dead", 10_000]);
  assertMatch(long.errors[0] ?? "", /at most 10000 steps/);
  const { error } = await fake.runHandler((_, context) => context.call("down"));
  assert(error?.code === "HANDLER_FAILED" && error.message.includes("Down"));
  assertEquals((await fake.runHandler(() => NaN)).error?.code, "BAD_REQUEST");
  const large = "x".repeat(2 ** 20);
  assertEquals((await fake.runHandler(() => large)).error?.code, "TOO_LARGE");
  assertEquals((await fake.runHandler((_, c) => c.call("down", large))).error?.code, "TOO_LARGE");
  const offer = () => fake.client.offer({ greet() {} });
  await assertRejects(() => fake.runHandler(offer), Error, 'does not support "offer"');
  const parent = (job: Job) => job.children("all", [{ queue: "stuck", body: 1 }]);
  const children = { stuck: () => fake.runJob((job) => job.waitFor("go"), null) };
  await assertRejects(() => fake.runJob(parent, null, { children }), Error, 'the signal "go"');
  await assertRejects(() => fake.runJob(race, null, { signals: {} as [] }), TypeError, "an array");
});

Deno.test("a saga that is cancelled while its refund waits for a retry still refunds", async () => {
  await using fake = await fakeCluster();
  let refunds = 0;
  const saga = async (job: Job) => {
    try {
      await job.step("hotel", () => book("Ritz"), { attempts: 2 });
    } catch (error) {
      await job.step("refund", () => assert(++refunds === 3), { attempts: 10 });
      await job.dead(error);
    }
  };
  const { state } = await fake.runJob(saga, null, { cancelAt: "refund" });
  assertEquals([state, refunds], ["cancelled", 3]);
});

Deno.test("concurrent steps with one name keep their outcomes, and notes are no steps", async () => {
  await using fake = await fakeCluster();
  const sent: string[] = [];
  const run = await fake.runJob(async (job) => {
    const send = (to: string) =>
      job.step("send", () => (sent.push(to), to === "a" ? Promise.reject("bounced") : to))
        .catch((error) => error);
    const first = await Promise.all(["a", "b", "c"].map(send));
    const inner = await job.step("outer", () => job.step("inner", () => 1, { attempts: 2 }));
    const retried = await send("d");
    await job.sleep("nap", 1);
    return [...first, retried, inner];
  }, null);
  assertEquals([run.result, sent], [["bounced", "b", "c", "d", 1], ["a", "b", "c", "d"]]);
  assertEquals(run.steps.map(({ name }) => name), ["send#2", "send#3", "inner", "outer", "send"]);
});

Deno.test("a replay that does not recognize an error's class never takes another path", async () => {
  await using fake = await fakeCluster();
  for (const otherwise of ["nothing", "step", "wait", "return", "throw"]) {
    // A class of each run is as unknown to its replay as any class is to a new process.
    const newClass = () => class Declined extends Error {};
    const shared = otherwise === "nothing" ? class Refused extends Error {} : undefined;
    const ran: string[] = [];
    const { state, errors } = await fake.runJob(async (job) => {
      const Declined = shared ?? newClass();
      const step = (name: string) => job.step(name, () => ran.push(name));
      try {
        await job.step("card", () => Promise.reject(new Declined()));
      } catch (error) {
        if (error instanceof Declined) await step("voucher");
        else if (otherwise === "step") await step("alert");
        else if (otherwise === "wait") await job.waitFor("help");
        else if (otherwise === "return") return;
        else throw error;
      }
      for (let n = 0; n < 3; n++) await job.sleep("nap", 1);
      await step("ship");
    }, null);
    assertEquals([state, ran, errors.length], ["done", ["voucher", "ship"], shared ? 0 : 1]);
  }
  assert(!Object.hasOwn(Error, Symbol.hasInstance));
});

Deno.test("a retry loop that needs the original error ends, and warns if it did other work", async () => {
  await using fake = await fakeCluster();
  for (const logs of [true, false]) {
    const [print, lines] = [console.error, [] as string[]];
    using stack = new DisposableStack();
    stack.defer(() => console.error = print);
    console.error = (line) => lines.push(line);
    let tries = 0;
    const { state } = await fake.runJob(async (job) => {
      class Busy extends Error {}
      const send = () => job.step("send", () => job.step("receipt", () => 1));
      while (true) {
        try {
          await job.step("order", () => ++tries < 4 ? Promise.reject(new Busy()) : send());
          break;
        } catch (error) {
          if (!(error instanceof Busy)) throw error;
          if (logs) await job.step("log", () => 1);
          await job.sleep("pause", 1);
        }
      }
      await job.sleep("nap", 1);
      await job.sleep("nap", 1);
    }, null);
    const warnings = lines.filter((line) => /"order".*has succeeded/.test(line));
    assertEquals([state, tries, warnings.length], ["done", 4, logs ? 1 : 0]);
  }
});

Deno.test("a rerun that fails with another error may lead to another step", async () => {
  await using fake = await fakeCluster();
  const ran: string[] = [];
  const { state } = await fake.runJob(async (job) => {
    class Declined extends Error {}
    try {
      await job.step("card", () => Promise.reject(ran.length ? new RangeError() : new Declined()));
    } catch (error) {
      const name = error instanceof Declined ? "log" : "alert";
      await job.step(name, () => ran.push(name));
    }
    await job.sleep("nap", 1);
  }, null);
  assertEquals([state, ran], ["done", ["log", "alert"]]);
});

Deno.test("a wait inside a step fails only if the step depends on it", async () => {
  await using fake = await fakeCluster();
  const turns = async () => {
    for (let n = 0; n < 3; n++) await new Promise((resolve) => setTimeout(resolve));
    return "ok";
  };
  const actions: Record<string, (job: Job) => Promise<unknown>> = {
    raced: (job) => Promise.race([turns(), job.sleep("nap", 1).then(() => "late")]),
    ignored: (job) => (void job.sleep("nap", 1), turns()),
    returned: (job) => job.sleep("nap", 1),
    chained: async (job) => void await job.sleep("nap", 1).then(() => {}),
    async later(job) {
      const nap = job.sleep("nap", 1);
      await turns();
      await nap;
    },
  };
  for (const [name, action] of Object.entries(actions)) {
    const handler = (job: Job) => job.step(name, () => turns().then(() => action(job)));
    const { result, errors } = await fake.runJob(handler, null, { attempts: 1 });
    if (["raced", "ignored"].includes(name)) assertEquals(result, "ok");
    else assertMatch(String(errors[0]), new RegExp(`move "nap" out of "${name}"`));
  }
  const caught = (job: Job) => job.step("at once", () => job.sleep("nap", 1).catch(() => "ok"));
  assertEquals((await fake.runJob(caught, null)).result, "ok");
});

testWith(["node", "npm"], "a fake cluster runs while the test's timers are frozen", async () => {
  const program = `
    import { mock } from "node:test";
    mock.timers.enable();
    globalThis.queueMicrotask = () => {}; // As Jest does.
    const { fakeCluster } = await import("@muster/muster/testing");
    const fake = await fakeCluster({ double: (n) => 2 * n });
    const { result } = await fake.runJob(async (job) => {
      await job.sleep("day", 86_400_000);
      await fake.client.queue("mail").put(1);
      return await job.step("double", () => fake.client.call("double", job.body));
    }, 2);
    const hang = fake.runJob(() => new Promise(() => {}), null, { timeoutMs: 20 });
    console.log(result, await hang.catch(({ message }) => message));
    await fake.close();`;
  const command = ["node", "--no-warnings", "--input-type=module", "-e", program];
  const output = await outputOf(command, await installedPackage(), { NO_COLOR: "1" });
  assertMatch(output, /^4 The job has not ended after 20 ms/);
});

testWith(["node", "npm"], "a fake cluster runs on Node.js, and lets the process end", async () => {
  const program = `
    import { fakeCluster } from "@muster/muster/testing";
    const fake = await fakeCluster({ double: (n) => 2 * n });
    const { result } = await fake.runJob(async (job) => {
      await job.sleep("day", 86_400_000);
      return await job.step("double", () => fake.client.call("double", job.body));
    }, 2);
    console.log(result, (await fake.runHandler((n, context) => context.call("double", n), 3)).result);
    await fake.close();`;
  const command = ["node", "--input-type=module", "-e", program];
  assertEquals(
    (await outputOf(command, await installedPackage(), { NO_COLOR: "1" })).trim(),
    "4 6",
  );
});

for (const mode of ["threads", "asyncio"]) {
  testWith(
    ["python3"],
    `Python's fake cluster gives the same records, with ${mode}`,
    async (cwd) => {
      const command = ["python3", "-B", `${LIBRARY}fake_driver.py`, mode, CASES];
      await checkReports(
        JSON.parse(await outputOf(command, cwd, { PYTHONPATH: `${CLIENTS}python` })),
      );
    },
  );
}

testWith(["go"], "Go's fake cluster gives the same records", async () => {
  const command = ["go", "run", "-buildvcs=false", "./fake", CASES];
  await checkReports(JSON.parse(await outputOf(command, `${LIBRARY}go`)));
});
