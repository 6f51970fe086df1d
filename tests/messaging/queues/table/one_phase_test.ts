import { setImmediate } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import type { MasterTerm } from "../../../../lib/messaging/queues/embedded/master_term.ts";
import { OnePhaseJobs } from "../../../../lib/messaging/queues/embedded/one_phase.ts";
import { JOB_MARKER_MS, JOBS_IN_DOUBT } from "../../../../lib/messaging/queues/protocol/mod.ts";
import { Table } from "./table.ts";

const OPTIONS = { to: "s", transactional: true, onePhase: "db", backoffMs: 0 };

function take(table: Table, max = 1) {
  return table.take(max, table.apply("open", { service: "s" }).consumer);
}

function restore({ state }: Table): void {
  state.apply(state.appliedIndex + 1, { type: "advance", revisions: 1 });
  state.apply(state.appliedIndex + 1, { type: "epoch-begin", epoch: "11111111" }, "epoch");
}

/** A master whose database has no markers. Each review returns its warnings and prune requests. */
function masterOf(table: Table): (afterMs: number) => Promise<unknown[]> {
  const seen: unknown[] = [];
  const database = {
    recover: () => Promise.resolve([]),
    prune: (request: object) => (seen.push(request), Promise.resolve(false)),
  };
  const events = { emit: ({ code }: { code: string }) => seen.push(code) };
  const node = { ports: { clock: { now: () => table.now } }, events };
  const jobs = new OnePhaseJobs({
    catalog: table.catalog,
    signal: new AbortController().signal,
    clocks: { stamp: () => ({ now: table.now }) },
    context: { node, database: () => database },
    check() {},
    propose: table.apply.bind(table),
  } as unknown as MasterTerm);
  return async (afterMs) => {
    table.now += afterMs;
    jobs.review();
    await setImmediate();
    return seen.splice(0);
  };
}

Deno.test("a one-phase job in doubt waits for the fence of its own delivery", () => {
  const table = new Table(OPTIONS);
  const ids = table.put({ ttlMs: 10 });
  const resolve = (token: unknown) =>
    table.apply("resolve", { serial: table.job(ids[0])?.serial, token, marker: null });
  const [first] = take(table).tokens;
  table.settle(first, "fail");
  assertEquals(take(table).ids, []);
  resolve(first);
  const { consumer, tokens: [second] } = take(table);
  table.apply("alter", { options: { onePhase: null } });
  table.apply("expire", { consumer });
  resolve(first);
  table.pass(20);
  assertEquals([table.apply("purge", { ids }).code, table.states(ids)], ["BAD_REQUEST", [
    "running",
  ]]);
  resolve(second);
  table.pass(0);
  const { reason, failures, losses } = table.job(ids[0])!.history!;
  assertEquals([reason, failures, losses], ["expired", 1, 1]);
});

Deno.test("a queue is not deleted while a job is running, in doubt or restored", () => {
  const table = new Table(OPTIONS);
  const [id] = table.put({});
  const refusal = () => table.apply("delete", { force: true }).code;
  const { consumer, tokens: [token] } = take(table);
  assertEquals(refusal(), "UNAVAILABLE");
  table.apply("close", { consumer });
  assertEquals(refusal(), "UNAVAILABLE");
  table.apply("resolve", { serial: table.job(id)?.serial, token, marker: null });
  restore(table);
  assertEquals(refusal(), "UNAVAILABLE");
  table.apply("recovered");
  assertEquals(refusal(), undefined);
});

Deno.test("a queue with too many jobs in doubt delivers no more", () => {
  const table = new Table(OPTIONS);
  table.put(...Array(JOBS_IN_DOUBT + 1).fill({}));
  table.apply("close", { consumer: take(table, JOBS_IN_DOUBT).consumer });
  assertEquals(take(table).ids, []);
});

Deno.test("no job of a restored one-phase queue starts or ends before it is looked up", () => {
  const table = new Table(OPTIONS);
  const ids = table.put({ ttlMs: 10 }, { ttlMs: 10 }, {});
  restore(table);
  table.apply("resume");
  assertEquals(take(table).ids, []);
  table.pass(20);
  for (const op of ["cancel", "move", "purge"]) {
    assertEquals(table.apply(op, { id: ids[0], ids, to: "other" }).code, "UNAVAILABLE");
  }
  assertEquals(table.states(ids), ["ready", "ready", "ready"]);
  table.apply("resolve", { serial: table.job(ids[0])?.serial, token: "", marker: { result: 1 } });
  table.apply("recovered");
  take(table);
  assertEquals(table.states(ids), ["done", "dead", "running"]);
});

Deno.test("the master prunes markers periodically, but none that a running job may need", async () => {
  const table = new Table(OPTIONS);
  const review = masterOf(table);
  const [epochs, hourMs] = [["00000000"], 3_600_000];
  assertEquals(await review(hourMs), [{ epochs, ageMs: JOB_MARKER_MS }]);
  assertEquals(await review(1), []);
  table.put({});
  take(table);
  assertEquals(await review(hourMs), [{ epochs, ageMs: JOB_MARKER_MS + hourMs }]);
});

Deno.test("a restore warns if the backup is older than the markers", async () => {
  for (const [extraMs, warnings] of [[0, []], [1, ["TX_UNKNOWN"]]] as const) {
    const table = new Table(OPTIONS);
    table.put({});
    restore(table);
    table.pass(JOB_MARKER_MS + extraMs);
    assertEquals(await masterOf(table)(0), [...warnings]);
    assertEquals(table.queue.record.restored, undefined);
  }
});
