/**
 * What every library must do with workflows. `library/workflow_driver.*` add these operations:
 *
 * | do | arguments | result |
 * | --- | --- | --- |
 * | work | queue, concurrency, drainMs, true | as in `queue_cases.ts`, with the handler below |
 * | signal | queue, id, name, value | |
 * | rerun | queue, id, step | the job's id |
 * | kill | queue, id | its state |
 * | steps | queue, id | the types of its records |
 * | administer-flows | queue | what the other methods and options returned |
 *
 * A job's body is a flow: an array of instructions. The handler returns their values.
 *
 * | instruction | arguments | value |
 * | --- | --- | --- |
 * | step | name, attempts? | what the service named like the queue answers to the name |
 * | big | name, size | the length of the step's value, a string of that size |
 * | forget | name | null; deletes that key from the job's `checkpoint`, without saving it |
 * | clear | | null; saves an empty checkpoint |
 * | sleep | name, ms | |
 * | wait | name, signal, timeoutMs? | `{value}` or null |
 * | children | name, flows… | `[state, result]` for each |
 * | log | message | |
 * | all | flows… | their values, from parallel branches |
 * | try | flow, flow to run after an error | its values, or the error's code; CANCELLED is rethrown |
 * | finally | flow, flow that the language always runs afterwards | its values |
 * | outer | name, flow, attempts? | the flow's values, from a step that first calls as `step` does |
 * | send | name, body | as `step`, with another body |
 * | declined | name, attempts? | status, code and cause of a step's error, caught by its class |
 * | original | body, flow | "card" with an inner step; "caught" after the flow, but not for a copy |
 * | awkward | name | null; outside a step, it calls with the value of a step and the error of another, as the language prints them |
 * | hang | name | as `step`, but it then throws once the handler is signalled |
 * | throw | | throws outside a step |
 * | nested | | sleeps inside a step |
 * | call | name | as `step`, but outside a step; only for `BLOCKING_CASES` |
 * | signalled | | blocks until the handler is signalled; likewise |
 *
 * @module
 */
import { assertEquals, assertMatch } from "@std/assert";
import {
  ClusterError,
  type Json,
  type JsonObject,
  type Node,
  type QueueOptions,
} from "../../lib/mod.ts";
import { utf8Bytes } from "../../lib/base/core/mod.ts";
import { RESULT_BYTES, STEPS_MARK } from "../../lib/messaging/queues/protocol/mod.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/local_cluster.ts";
import type { ClientProgram } from "../support/clients/client_program.ts";
import { flowHandler } from "../support/clients/workflow_driver.mjs";
import type { LibraryFixture } from "./library_cases.ts";
import { lossyProxy } from "./lossy_proxy.ts";

const PATIENCE_MS = 30_000;
const HOUR_MS = 3_600_000;
const REFUND = [["step", "refund"]];
const NAP = ["sleep", "nap", 0];

/** A new queue. Its steps answer with their names, except "bad…", "flaky…" and "slow…". */
export async function flowQueue(
  { node, client }: { node: Node; client: ClientProgram },
  options: Partial<QueueOptions> = {},
): Promise<FlowQueue> {
  const flows = new FlowQueue(node, client);
  await flows.queue.create({ attempts: 1, backoffMs: 0, ...options });
  await flows.work();
  return flows;
}

/** A queue that the library works with a single slot. */
export class FlowQueue implements AsyncDisposable {
  readonly name = `flows-${crypto.randomUUID()}`;
  readonly queue: ReturnType<Node["queue"]>;
  /** The steps whose actions ran, in order. */
  readonly ran: string[] = [];
  /** What the "slow" steps wait for. */
  readonly gate = Promise.withResolvers<Json>();
  readonly #client: ClientProgram;
  #stopped: Promise<Json> | undefined;

  constructor(node: Node, client: ClientProgram) {
    this.#client = client;
    this.queue = node.queue(this.name);
    node.handle(this.name, (body) => {
      const step = String(body);
      this.ran.push(step);
      const isFlaky = step.startsWith("flaky") && this.ran.indexOf(step) === this.ran.length - 1;
      if (isFlaky || step.startsWith("bad")) {
        throw new ClusterError("BAD_REQUEST", "😀".repeat(300));
      }
      return step.startsWith("slow") ? this.gate.promise : step;
    });
  }

  do(operation: string, ...given: Json[]): Promise<Json> {
    return this.#client.do(operation, [this.name, ...given]);
  }

  async work(): Promise<void> {
    this.#stopped = this.do("work", 1, 1, true);
    await this.until(async () => (await this.queue.show()).consumers > 0);
  }

  async stop(): Promise<void> {
    await this.do("stop");
    await this.#stopped;
  }

  async put(id: string, flow: Json): Promise<void> {
    await this.queue.put(flow, { id });
  }

  result(id: string): Promise<Json> {
    return this.queue.result(id, { timeoutMs: PATIENCE_MS });
  }

  async failure(id: string): Promise<string> {
    return (await failureOf(this.result(id))).message;
  }

  inState(id: string, state = "waiting"): Promise<void> {
    return this.until(async () => (await this.queue.job(id)).state === state);
  }

  async until(condition: () => Promise<boolean> | boolean): Promise<void> {
    let holds = await condition();
    await eventually(String(condition), () => {
      Promise.resolve(condition()).then((now) => holds ||= now, () => {});
      return holds;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.gate.resolve(null);
    await this.stop();
  }
}

/** For Go and Python's threads, which unwind a handler, and whose clients close without a drain. */
export const BLOCKING_CASES: typeof WORKFLOW_CASES = {
  async "a call that fails because its client closes is no step's error"({ node, start }) {
    await using client = start([node.address]);
    await using stack = new AsyncDisposableStack();
    const all: FlowQueue[] = [];
    // A client closes its consumers one after another.
    while (all.length < 3) all.push(stack.use(await flowQueue({ node, client })));
    for (const flows of all) await flows.put("order", [["try", [["step", "slow", 1]], REFUND]]);
    for (const flows of all) await flows.until(() => flows.ran.includes("slow"));
    await client.do("close");
    for (const flows of all) {
      await flows.inState("order", "ready");
      assertEquals([flows.ran, await flows.queue.steps("order")], [["slow"], []]);
    }
  },

  async "history does not hide the errors of plain steps"(fixture) {
    await using flows = await flowQueue(fixture, { historyMs: HOUR_MS });
    const undo = [["call", "caught"], ...REFUND];
    await flows.put("huge", [["try", [["big", "huge", 600_000]], undo]]);
    assertMatch(await flows.failure("huge"), /rejected.*cannot be stored/);
    assertEquals(flows.ran.splice(0), ["caught"]);
    await flows.put("stopped", [["step", "a"], ["signalled"], ["try", [["step", "b"]], undo]]);
    await flows.until(() => flows.ran.includes("a"));
    await flows.queue.cancel("stopped", { kill: true });
    await flows.inState("stopped", "cancelled");
    assertEquals(flows.ran, ["a", "caught"]);
  },
};

/** Only Python prints a whole number as `20.0`. */
export const PYTHON_CASES: typeof WORKFLOW_CASES = {
  async "a step that an earlier version named after a float is not repeated"(fixture) {
    for (const historyMs of [0, HOUR_MS]) {
      await using flows = await flowQueue(fixture, { historyMs });
      await flows.stop();
      await flows.put("old", [["step", "refund 20"], NAP, ["step", "ship"]]);
      {
        await using _ = flows.queue.work(async (job) => {
          await job.step("refund 20.0", () => "refunded");
          await job.dead();
        });
        await flows.failure("old");
      }
      await flows.queue.retry();
      await flows.work();
      assertEquals([await flows.result("old"), flows.ran], [["refunded", null, "ship"], ["ship"]]);
      await flows.put("new", [["step", "fee 2.0"], NAP, ["step", "fee 2"], NAP]);
      assertEquals(await flows.result("new"), ["fee 2.0", null, "fee 2", null]);
    }
  },
};

/** The cases, by name. */
export const WORKFLOW_CASES: Record<string, (fixture: LibraryFixture) => Promise<void>> = {
  async "history, groups and a producer's id are administered"({ client }) {
    assertEquals(await client.do("administer-flows", [`flows-${crypto.randomUUID()}`]), [
      [60_000, 1_000_000, 2, { limit: 3, perMs: 1_000 }],
      ["tenant", false, true],
      "no-consumers",
      ["cancelled", true, false],
      "cancelled",
      true,
      0,
    ]);
  },

  async "a workflow waits without a slot, and no error handler sees that"(fixture) {
    await using flows = await flowQueue(fixture);
    const waits = [
      ["children", "none"],
      ["children", "parts", [["step", "part"], ["sleep", "nap", 1]], [["step", "bad part"]]],
      ["sleep", "past", -1],
      ["wait", "impatient", "never", 1],
      ["wait", "approval", "go"],
    ];
    await flows.put("order", [
      ["log", "begun"],
      ["step", "charge"],
      ["finally", [["try", waits, REFUND]], [["step", "cleanup"]]],
      ["log", "ended"],
    ]);
    await flows.until(async () => (await flows.queue.steps("order")).length === 9);
    await flows.do("signal", "order", "go", { by: "é" });
    const parts = [["done", ["part", null]], ["dead", null]];
    const waited = [[], parts, null, null, { value: { by: "é" } }];
    assertEquals(await flows.result("order"), [null, "charge", [waited], null]);
    assertEquals(flows.ran, ["charge", "part", "bad part", "cleanup"]);
    const { log } = await flows.queue.timeline("order");
    assertEquals(log.map(({ message }) => message), ["begun", "ended"]);
    await flows.do("rerun", "order", "cleanup");
    await flows.result("order");
    assertEquals(flows.ran.slice(4), ["cleanup"]);
  },

  async "a step's value and error look the same in the first run and in every replay"(fixture) {
    await using flows = await flowQueue(fixture, { attempts: 2 });
    const replays = [["step", "flaky"], NAP, NAP];
    for (const [id, before] of Object.entries({ checkpoint: [], records: [NAP] })) {
      await flows.put(id, [...before, ["awkward", "price"], ["step", "between"], ...replays]);
      await flows.result(id);
      const seen = flows.ran.splice(0).filter((body) => body.includes("907"));
      assertEquals(seen, Array(4).fill(seen[0]));
    }
  },

  async "a job that is cancelled after a step compensates, although it never waited"(fixture) {
    await using flows = await flowQueue(fixture, { attempts: 2, backoffMs: HOUR_MS });
    const cancel = async (id: string) => {
      await flows.queue.cancel(id);
      assertMatch(await flows.failure(id), /was cancelled/);
      return String(flows.ran.splice(0));
    };
    await flows.put("delayed", [["step", "charge"], ["step", "bad"]]);
    await flows.inState("delayed", "delayed");
    assertEquals(await cancel("delayed"), "charge,bad");
    assertEquals(String(await flows.do("steps", "delayed")), "step,cancelled");
    for (const [id, first] of Object.entries({ plain: ["step", "a"], retried: ["step", "a", 3] })) {
      await flows.put(id, [first, ["try", [["hang", "ship"]], REFUND]]);
      await flows.until(() => flows.ran.includes("ship"));
      assertEquals(await cancel(id), "a,ship,refund");
    }
  },

  async "a step has its own attempts, and its last error is recorded"(fixture) {
    await using flows = await flowQueue(fixture);
    await flows.put("caught", [["try", [["step", "bad", 3]], REFUND], ["sleep", "nap", 0]]);
    assertEquals(await flows.result("caught"), ["BAD_REQUEST", null]);
    assertEquals(flows.ran.splice(0), ["bad", "bad", "bad", "refund"]);
    assertEquals(
      String(await flows.do("steps", "caught")),
      "backoff,elapsed,backoff,elapsed,step,step,sleep,elapsed",
    );
    await flows.put("uncaught", [["step", "bad", 1]]);
    assertMatch(await flows.failure("uncaught"), /failures.*😀/);
    await flows.queue.retry();
    await flows.failure("uncaught");
    assertEquals(flows.ran, ["bad", "bad"]);
  },

  async "a step inside another one takes no later step's place"(fixture) {
    await using flows = await flowQueue(fixture, { attempts: 2 });
    const mail = (what: string) => ["send", "mail", what];
    const signup = (what: string) => ["outer", `signup ${what}`, [mail(what)]];
    const ranIn = async (id: string, flow: Json) => {
      await flows.put(id, flow);
      return [await flows.result(id), flows.ran.splice(0).filter((s) => !s.startsWith("signup"))];
    };
    assertEquals(await ranIn("parked", [signup("a"), NAP, mail("b"), NAP, mail("c")]), [
      [["a"], null, "b", null, "c"],
      ["a", "b", "c"],
    ]);
    const names = (await flows.queue.steps("parked")).flatMap((r) => "name" in r ? r.name : []);
    assertEquals(names.filter((name) => name.startsWith("mail")), ["mail", "mail#2", "mail#3"]);
    assertEquals(await ranIn("in the checkpoint", [signup("a"), mail("flaky")]), [
      [["a"], "flaky"],
      ["a", "flaky", "flaky"],
    ]);
    const retried = [
      "outer",
      "signup",
      [signup("a"), ["all", [mail("flaky")], [["step", "b"]]]],
      2,
    ];
    const [values, ran] = await ranIn("retried", [retried, NAP, mail("c"), ["send", "b", "d"]]);
    assertEquals(values, [[["a"], [["flaky"], ["b"]]], null, "c", "d"]);
    assertEquals((ran as string[]).sort(), ["a", "b", "c", "d", "flaky", "flaky"]);
    const branches = ["all", [signup("a")], [signup("b")], [mail("c"), NAP]];
    assertEquals((await ranIn("concurrent", [branches, mail("d")]))[0], [
      [[["a"]], [["b"]], ["c", null]],
      "d",
    ]);
    for (
      const inner of [NAP, ["wait", "nap", "go"], ["children", "nap", [NAP]], ["step", "nap", 2]]
    ) {
      const id = String(inner[0]);
      await flows.put(id, [["outer", "signup", [
        inner[0] === "step" ? ["step", "bad nap", 2] : inner,
      ]]]);
      assertMatch(
        await flows.failure(id),
        /step cannot wait: move "(bad )?nap".* out of "signup"/i,
      );
    }
  },

  async "inner steps that an earlier version saved keep their numbers"(fixture) {
    await using flows = await flowQueue(fixture);
    await flows.stop();
    const mail = (what: string) => ["send", "mail", what];
    await flows.put("old", [["outer", "signup", [mail("a"), mail("b")]], NAP, mail("c")]);
    {
      await using _ = flows.queue.work(async (job) => {
        await job.step("mail", () => "old");
        await job.sleep("parked", 0);
        await job.dead();
      });
      await flows.failure("old");
    }
    await flows.queue.retry();
    await flows.work();
    assertEquals(await flows.result("old"), [["old", "b"], null, "c"]);
    assertEquals(flows.ran, ["signup", "b", "c"]);
  },

  async "a replay takes the path of the run that caught a failure"(fixture) {
    await using flows = await flowQueue(fixture, { attempts: 2 });
    const pay = ["try", [["step", "flaky card"]], [["step", "voucher"]]];
    const ranIn = async (id: string, flow: Json) => {
      await flows.put(id, flow);
      await flows.result(id).catch(() => {});
      return String([...flows.ran.splice(0), (await flows.queue.job(id)).state]);
    };
    assertEquals(await ranIn("parked", [pay, NAP, NAP]), "flaky card,voucher,done");
    assertEquals(await flows.result("parked"), ["BAD_REQUEST", null, null]);
    const ship = ["step", "flaky ship"];
    assertEquals(
      await ranIn("failed", [pay, ship]),
      "flaky card,voucher,flaky ship,flaky ship,done",
    );
    const each = ["flaky", "b"].map((item) => ["try", [["send", "item", item]], []]);
    assertEquals(await ranIn("loop", [...each, NAP, ["send", "item", "c"]]), "flaky,b,c,done");
    assertEquals(await flows.result("loop"), ["BAD_REQUEST", ["b"], null, "c"]);
    const spawned = [["try", [["step", "flaky"]], [["children", "parts", [NAP]]]], ["throw"]];
    assertEquals(await ranIn("spawned", spawned), "flaky,dead");
    const beside = ["all", [NAP], [["try", [["step", "flaky"]], []]]];
    assertEquals(await ranIn("beside a wait", [beside]), "flaky,done");
    assertEquals(
      await ranIn("inside a step", [["outer", "order", [pay, ship], 2]]),
      "order,flaky card,voucher,flaky ship,order,flaky ship,done",
    );
    assertEquals(
      await ranIn("dead", [pay, NAP, ["step", "bad"]]),
      "flaky card,voucher,bad,bad,dead",
    );
    await flows.queue.retry();
    await flows.failure("dead");
    assertEquals(flows.ran.splice(0), ["bad", "bad"]);

    // The handler does not recover from these.
    const rethrown = (cleanup: Json) => [["finally", [["step", "flaky"]], [cleanup]]];
    assertEquals(await ranIn("rethrown", rethrown(["step", "undo"])), "flaky,undo,flaky,done");
    assertEquals(await ranIn("rethrown later", rethrown(NAP)), "flaky,flaky,done");
    const replaced = ["try", [["step", "flaky"]], [["step", "undo"], ["throw"]]];
    assertEquals(await ranIn("replaced", [replaced]), "flaky,undo,flaky,done");
    const fallback = ["try", [["step", "flaky"]], [["step", "bad"]]];
    assertEquals(await ranIn("both failed", [fallback]), "flaky,bad,flaky,done");
  },

  async "a caught failure is not kept for a handler that cannot go on with it"(fixture) {
    await using flows = await flowQueue(fixture, { attempts: 2 });
    await flows.put("original", [["original", "bad", []], NAP, NAP, NAP]);
    assertEquals(await flows.result("original"), ["caught", null, null, null]);
    // With this body, Go runs another step instead of returning the error.
    await flows.put("branch", [["original", "bad branch", []], NAP]);
    assertEquals(await flows.result("branch"), ["caught", null]);
    await flows.put("gave up", [["try", [["step", "flaky"]], [NAP, ["throw"]]]]);
    assertEquals(await flows.result("gave up"), [["flaky"]]);
    flows.ran.length = 0;
    const manual = ["try", [["step", "flaky"]], [["wait", "by hand", "paid", 1]]];
    await flows.put("waited", [manual, ["throw"]]);
    await flows.failure("waited");
    assertEquals(flows.ran, ["flaky"]);
  },

  async "a job goes on with one warning if a step that it has replaced succeeds"(fixture) {
    await using flows = await flowQueue(fixture, { attempts: 2, historyMs: HOUR_MS });
    const check = async (id: string, flow: Json[], ran: string, warnings: number) => {
      await flows.put(id, [...flow, NAP, NAP]);
      await flows.result(id);
      assertEquals(String(flows.ran.splice(0)), ran);
      const job = `job ${(await flows.queue.job(id)).id} in queue ${flows.name}`;
      const errors = (await flows.do("errors") as string[]).filter((text) => text.includes(job));
      const notes = (await flows.queue.steps(id))
        .filter((record) => "name" in record && record.name === "muster.diverged:card#0");
      assertEquals([errors.length, notes.length], [warnings, warnings]);
      for (const error of errors) assertMatch(error, /"card".*has succeeded.*saved error: \w/s);
    };
    const card = (body: string, ...instead: Json[]) => ["original", body, instead];
    const voucher = ["step", "voucher"];
    await check("only-slept", [card("flaky", ["sleep", "pause", 0])], "flaky,flaky", 0);
    await check("optional", [card("flaky"), ["step", "ship"]], "flaky,ship,flaky", 1);
    await check("paid-twice", [card("flaky", voucher)], "flaky,voucher,flaky", 1);
  },

  async "a replay gets the error of a branch that failed beside an open wait"(fixture) {
    await using flows = await flowQueue(fixture);
    const branches = [[["step", "flaky card"]], [["wait", "approval", "approval"]]];
    // Either branch may be replayed first.
    for (const [id, each] of Object.entries({ first: branches, last: branches.toReversed() })) {
      await flows.put(id, [["try", [["all", ...each]], [["step", "voucher"]]], NAP, NAP, NAP]);
      assertEquals(await flows.result(id), ["BAD_REQUEST", null, null, null]);
      assertEquals(flows.ran.splice(0), ["flaky card", "voucher"]);
    }
  },

  async "a saved error keeps its status, numeric code and cause"(fixture) {
    await using flows = await flowQueue(fixture);
    await flows.put("order", [["declined", "card"], ["declined", "bank", 1], NAP]);
    const seen = [402, 51, "Over the limit"];
    assertEquals([await flows.result("order"), flows.ran], [[seen, seen, null], ["card", "bank"]]);
  },

  async "a cancellation lets compensation finish, or leaves the job dead"(fixture) {
    await using flows = await flowQueue(fixture);
    const cancel = async (id: string, flow: Json[], parkedOn: string) => {
      await flows.put(id, [NAP, ...flow]);
      await flows.until(async () =>
        (await flows.queue.steps(id)).some((record) => "name" in record && record.name === parkedOn)
      );
      await flows.queue.cancel(id);
    };
    const long = ["sleep", "long", HOUR_MS];
    await cancel("waits", [["try", [["step", "bad", 1]], [long, ...REFUND]]], "long");
    assertMatch(await flows.failure("waits"), /Cancelled at "long" after step "bad" had failed/);
    assertEquals((await flows.queue.job("waits")).state, "dead");
    await cancel("fails", [["try", [long], [["big", "refund", 600_000]]]], "long");
    assertMatch(await flows.failure("fails"), /cannot be stored/);
    assertEquals([(await flows.queue.job("fails")).state, flows.ran.splice(0)], ["dead", ["bad"]]);
  },

  async "parallel branches go on until all wait, and an error does not wait"(fixture) {
    await using flows = await flowQueue(fixture);
    const [first, second] = [["wait", "first", "a"], ["wait", "second", "b"]];
    const steps = [["step", "one"], ["log", "between"], ["step", "two"]];
    await flows.put("both", [["all", [first], [...steps, second]]]);
    await flows.inState("both");
    assertEquals((await flows.queue.timeline("both")).waits.length, 2);
    await flows.queue.signal("both", "b", 2);
    await flows.queue.signal("both", "a", null);
    assertEquals(await flows.result("both"), [[[{ value: null }], ["one", null, "two", {
      value: 2,
    }]]]);
    const failing = ["all", [first], [["step", "bad"]]];
    await flows.put("caught", [["try", [failing], REFUND]]);
    assertEquals(await flows.result("caught"), ["BAD_REQUEST"]);
    await flows.put("uncaught", [failing]);
    assertMatch(await flows.failure("uncaught"), /failures/);
    assertEquals(flows.ran, ["one", "two", "bad", "refund", "bad"]);
  },

  async "a cancelled workflow compensates once, and a killed one does not"(fixture) {
    await using flows = await flowQueue(fixture);
    const sleeps = [["sleep", "long", HOUR_MS]];
    const undo = [...REFUND, ["sleep", "settle", 1], ["step", "notify"]];
    const branches = ["all", [["children", "parts", sleeps]], [...sleeps, ["step", "ship"]]];
    for (const id of ["cancelled", "killed"]) {
      await flows.put(id, [["step", "charge"], ["try", [branches], undo]]);
    }
    await flows.until(async () => (await flows.queue.show()).counts.waiting === 4);
    assertEquals(await flows.do("kill", "killed"), "cancelled");
    await flows.queue.cancel("cancelled");
    assertMatch(await flows.failure("cancelled"), /was cancelled/);
    await flows.until(async () => (await flows.queue.show()).totals.cancelled === 4);
    assertEquals(flows.ran, ["charge", "charge", "refund", "notify"]);
    const records = await flows.queue.steps("cancelled");
    assertEquals(records.filter(({ type }) => type === "cancelled").length, 2);
    assertEquals((await flows.queue.show()).totals.failures, 0);
    await flows.put("caught", [["try", [["step", "flaky"]], sleeps], ["step", "ship"]]);
    await flows.inState("caught");
    await flows.queue.cancel("caught");
    assertMatch(await flows.failure("caught"), /was cancelled/);
    assertEquals(flows.ran.slice(4), ["flaky"]);
  },

  async "shutdown, limits and changed code end a run without compensation"(fixture) {
    await using flows = await flowQueue(fixture, { historyMs: HOUR_MS });
    await flows.put("huge", [["try", [["big", "huge", 600_000]], REFUND]]);
    assertMatch(await flows.failure("huge"), /rejected.*cannot be stored.*524288/);
    await flows.put("invalid", [["try", [["wait", "approval", "x".repeat(65)]], REFUND]]);
    assertMatch(await flows.failure("invalid"), /64 characters/);
    await flows.put("nested", [["nested"]]);
    assertMatch(await flows.failure("nested"), /step cannot wait/i);

    await flows.put("changed", [["try", [["step", "slow"], ["step", "next"]], REFUND]]);
    await flows.until(() => flows.ran.includes("slow"));
    await flows.stop();
    flows.gate.resolve("passed");
    {
      await using _ = flows.queue.work((job) => job.waitFor("next"));
      await flows.inState("changed");
    }
    await flows.work();
    await flows.queue.signal("changed", "next");
    assertMatch(await flows.failure("changed"), /"next" is recorded as wait, not as step/);
    assertEquals(flows.ran, ["slow", "slow"]);
  },

  async "a lost lease repeats only the running step, and nothing compensates"({ node, start }) {
    const consumers = new Map<unknown, unknown>();
    await using proxy = await lossyProxy(node.address, ({ body }) => {
      const { op, queue, consumer } = (body ?? {}) as JsonObject;
      if (op === "take") consumers.set(queue, consumer);
    });
    await using client = start([proxy.address]);
    const saga = [["step", "charge"], ["try", [["step", "slow"], ["step", "ship"]], REFUND]];
    const lose = async (options: Partial<QueueOptions>, flow: Json) => {
      await using flows = await flowQueue({ node, client }, options);
      await flows.put("order", flow);
      await flows.until(() => flows.ran.includes("slow"));
      const consumer = String(consumers.get(flows.name));
      await node.call("muster.queue", { op: "close", queue: flows.name, consumer });
      flows.gate.resolve("passed");
      await flows.result("order");
      assertEquals(flows.ran, ["charge", "slow", "slow", "ship"]);
    };
    // The step is refused in the checkpoint, in a plain job's records, and in a workflow's.
    await lose({}, saga);
    await lose({ historyMs: HOUR_MS }, saga);
    await lose({}, [NAP, ...saga]);
  },

  async "a parent whose children find no room is delayed, and does not compensate"(fixture) {
    await using flows = await flowQueue(fixture, { maxJobs: 1 });
    await flows.put("parent", [["try", [["children", "parts", [["step", "part"]]]], REFUND]]);
    await flows.inState("parent", "delayed");
    assertEquals([flows.ran, (await flows.queue.job("parent")).failures], [[], 0]);
  },

  async "steps stay in a checkpoint that they fit, where handlers read and clear them"(fixture) {
    await using flows = await flowQueue(fixture);
    const big = ["big", "page", 10_000];
    await flows.put("long", [["step", "a"], big, big, big, ["step", "b"], ["step", "flaky"]]);
    await flows.failure("long");
    assertEquals(await flows.queue.steps("long"), []);
    const { a, b } = (await flows.queue.job("long")).checkpoint as JsonObject;
    assertEquals([a, b], ["a", "b"]);
  },

  async "a step stores what the handler has done to the checkpoint"(fixture) {
    await using flows = await flowQueue(fixture, { attempts: 2, historyMs: 0 });
    const steps = (names: string) => [...names].map((name) => ["step", name]);
    const ranIn = async (id: string, change: Json) => {
      await flows.put(id, [...steps("abc"), change, ...steps("def"), ["step", "flaky"]]);
      await flows.result(id);
      return flows.ran.splice(0).join(" ");
    };
    assertEquals(await ranIn("forgotten", ["forget", "b"]), "a b c d e f flaky b flaky");
    assertEquals(await ranIn("cleared", ["clear"]), "a b c d e f flaky a b c d e f flaky");
  },

  async "steps fill the checkpoint to its last byte, and survive a lost reply"({ node, start }) {
    await using proxy = await lossyProxy(node.address);
    await using client = start([proxy.address]);
    await using flows = await flowQueue({ node, client }, { historyMs: 0 });
    const saved = { a: "a", [STEPS_MARK]: true, é: "é", 7: "7", slow: "passed", page: "" };
    const room = RESULT_BYTES - utf8Bytes(JSON.stringify(saved));
    const steps = ["a", "é", "7", "slow"].map((name) => ["step", name]);
    await flows.put("full", [...steps, ["big", "page", room], ["throw"]]);
    await flows.until(() => flows.ran.includes("slow"));
    proxy.dropNext('"body":{');
    flows.gate.resolve("passed");
    await flows.put("over", [...steps, ["big", "page", room + 1], ["throw"]]);
    for (const id of ["full", "over"]) await flows.failure(id);
    assertEquals((await flows.queue.job("full")).checkpoint, { ...saved, page: "x".repeat(room) });
    assertEquals([await flows.do("steps", "full"), flows.ran.length], [[], 8]);
    assertEquals(await flows.do("steps", "over"), Array(5).fill("step"));
  },

  async "steps outgrow the checkpoint, and survive lost replies"({ node, start }) {
    await using proxy = await lossyProxy(node.address);
    await using client = start([proxy.address]);
    await using flows = await flowQueue({ node, client });
    let dropped = 0;
    proxy.dropNext('"index":').then(() => dropped++);
    const big = ["big", "page", 300_000];
    await flows.put("paged", [["step", "a"], big, big, big, ["children", "b", [["step", "b"]]]]);
    const sizes = [300_000, 300_000, 300_000];
    assertEquals(await flows.result("paged"), ["a", ...sizes, [["done", ["b"]]]]);
    assertEquals(String(await flows.do("steps", "paged")), "step,step,step,step,children,child");
    assertEquals([dropped, flows.ran], [1, ["a", "b"]]);
  },

  async "a job passes between a checkpoint, the library and TypeScript"(fixture) {
    await using flows = await flowQueue(fixture);
    const names = ["mail", "mail", "mail#2", "__proto__", "muster.step:mail#2"];
    const part = [
      ...names.map((name) => ["step", name]),
      ["try", [["step", "bad", 2]], []],
      ["sleep", "mail", 0],
      ["wait", "mail", "go"],
    ];
    await flows.stop();
    await flows.put("shared", [...part, ...part, ...part]);
    {
      await using _ = flows.queue.work(async (job) => {
        await job.save({ mail: "old", "muster.step:mail#2": "older", "mail#2": "oldest" });
        await job.dead();
      });
      await flows.failure("shared");
    }
    await flows.queue.retry();
    const reaches = (count: number) =>
      flows.until(async () =>
        (await flows.queue.steps("shared")).filter(({ type }) => type === "wait").length === count
      );
    await flows.work();
    await reaches(1);
    await flows.stop();
    {
      await using _ = flows.queue.work(flowHandler(fixture.node));
      await flows.queue.signal("shared", "go", 1);
      await reaches(2);
    }
    await flows.work();
    for (const value of [2, 3]) await flows.queue.signal("shared", "go", value);
    const values = [1, 2, 3].flatMap((value) => [...names, "BAD_REQUEST", null, { value }]);
    assertEquals(await flows.result("shared"), ["old", "older", "oldest", ...values.slice(3)]);
    assertEquals(flows.ran, [1, 2, 3].flatMap(() => [...names, "bad", "bad"]).slice(3));
  },
};
