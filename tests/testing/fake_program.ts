/**
 * A workflow and a service to run on a fake cluster. `fake_driver.py` and `go/fake` in
 * tests/clients/library have the same ones, and report them in the same form.
 *
 * @module
 */
import { type CallContext, type ClusterClient, ClusterError, type Job } from "../../lib/mod.ts";
import { fakeCluster, type JobScenario } from "../../lib/testing/mod.ts";

export interface Trip {
  hotel: string;
  /** The queue of its children. */
  queue?: string;
  /** Their key. */
  key?: string;
  /** Something to do wrong. */
  fault?: "flaky" | "broken" | "step" | "result" | "unknown" | "kv" | "endless" | "hang" | "refund";
}

/** A job with its scenario, or with `call` the body for the service. */
export interface Case
  extends Pick<JobScenario, "signals" | "cancelAt" | "attempts" | "key" | "timeoutMs"> {
  trip?: Trip;
  call?: string;
}

export function book(what: string): string {
  if (what === "Ritz") throw new ClusterError("BAD_REQUEST", "No rooms");
  return `booked ${what}`;
}

export function ticket(seat: number): number {
  if (seat === 2) throw new Error("Sold out");
  return seat * 10;
}

export async function trip(job: Job<Trip>, client: ClusterClient): Promise<unknown> {
  const { hotel, queue = "tickets", key, fault } = job.body;
  if (fault === "endless") return await job.release();
  if (fault === "hang") await new Promise((end) => job.signal.addEventListener("abort", end));
  if (fault === "kv") await client.kv.get("key").catch(() => {});
  job.log(`attempt ${job.attempt}`);
  const service = fault === "unknown" ? "boko" : "book";
  const flight = await job.step("flight", () => client.call(service, "flight"));
  for (const at of [1, 2]) await job.step("note", () => at);
  if (fault === "broken" || (fault === "flaky" && job.attempt === 1)) throw new Error("Broken");
  try {
    await job.step("hotel", () => client.call("book", hotel), { attempts: 3, backoffMs: 2 });
    await job.sleep("rest", 5);
    if (fault === "step") await job.step("large", () => "x".repeat(600_000));
    if (fault === "result") return "x".repeat(70_000);
    const approval = await job.waitFor("approval", { timeoutMs: 10 }) ??
      await job.waitFor("approval");
    const tickets = await job.children(
      "tickets",
      [1, 2].map((body) => ({ queue, body, ...key && { key } })),
    );
    await job.done([approval?.value ?? null, ...tickets.map((t) => t.result ?? t.state)], {
      then: {
        keys: [{ type: "put", key: "trip", value: hotel }],
        jobs: [{ queue: "mail", body: hotel }],
      },
    });
  } catch (error) {
    if (fault === "refund") {
      await job.step("undo", () => client.call("book", hotel), { attempts: 2 });
    }
    await job.step("refund", () => client.call("refund", flight));
    job.log("refunded");
    await job.dead(error);
  }
  return null;
}

async function desk(what: string, context: CallContext, client: ClusterClient): Promise<unknown> {
  if (what === "forward") return context.forward("book", "elsewhere");
  if (what === "hang") await new Promise((end) => context.signal.addEventListener("abort", end));
  if (what === "unknown") return await context.call("boko").catch(() => "ignored");
  const booking = await context.call("book", what);
  await context.publish(what === "wildcard" ? "booked.*" : "booked", what);
  await client.queue("mail").put(what);
  return booking;
}

/** Runs a case on a fake cluster, and reports it without what depends on the language. */
export async function report({ trip: body, call, ...options }: Case): Promise<object> {
  const scenario = { timeoutMs: 60_000, ...options };
  await using fake = await fakeCluster({ book, refund: "refunded" });
  const effects = () => ({
    calls: fake.calls.map(({ service, body }) => [service, body]),
    events: fake.events.map(({ topic, body }) => [topic, body]),
    jobs: fake.jobs.map(({ queue, body }) => [queue, body]),
  });
  try {
    if (body === undefined) {
      const handler = (what: string, context: CallContext) => desk(what, context, fake.client);
      const { result = null, error } = await fake.runHandler(handler, call, scenario);
      return { result, code: error?.code ?? "", ...effects() };
    }
    const run = await fake.runJob<Trip>((job) => trip(job, fake.client), body, {
      ...scenario,
      children: { tickets: ticket },
    });
    return {
      ...run,
      errors: run.errors.length,
      steps: run.steps.map((s) => [s.name, s.error ?? s.value, s.attempts ?? 1]),
      sleeps: run.sleeps.map(({ name, ms }) => [name, ms]),
      children: run.children.map(({ queue, body }) => [queue, body]),
      keys: run.keys.map((write) => [write.key, "value" in write ? write.value : null]),
      ...effects(),
    };
  } catch (error) {
    return { failure: (error as Error).message };
  }
}
