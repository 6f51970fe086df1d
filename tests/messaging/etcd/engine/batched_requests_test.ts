import { assert, assertEquals } from "@std/assert";
import type { EtcdTxnRequest } from "../../../../lib/base/etcd_protocol/mod.ts";
import { LEADER_WAIT_MS, sleep } from "../../../../lib/base/core/mod.ts";
import { kvClientOf, resultOf } from "../../../../lib/cluster/state/mod.ts";
import {
  BATCH_COMMANDS,
  BATCH_VALUE_BYTES,
  SINGLE_REQUESTS,
} from "../../../../lib/messaging/etcd/engine/limits.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { FalseEngines } from "./false_engines.ts";
import { LeapingClock } from "./leaping_clock.ts";

const WRITERS = 250;
const NUMBERS = Array.from({ length: WRITERS }, (_, number) => number);

function slowEngines(): FalseEngines {
  return new FalseEngines({ clock: new LeapingClock(), faults: { delayMs: [1, 2] } });
}

Deno.test("many concurrent writers send few more requests than a few writers", async () => {
  using engines = slowEngines();
  const { etcd, first, second } = engines;
  const kv = kvClientOf(first);
  await kv.put("0", 0);
  const before = etcd.requests;
  const written = await Promise.all(NUMBERS.map((number) => kv.put(String(number), number)));
  const asked = etcd.requests - before;
  assert(asked <= SINGLE_REQUESTS + 3, `${asked} requests`);
  assertEquals(
    written.map(({ version }) => version),
    NUMBERS.map((number) => number === 0 ? 2 : 1),
  );
  for (const number of [0, 1, WRITERS - 1]) {
    const entry = await kvClientOf(second).get(String(number));
    assertEquals([entry?.value, entry?.modRevision], [number, written[number]?.revision]);
  }
});

Deno.test("concurrent writes to one key are applied in sequence", async () => {
  using engines = slowEngines();
  const { clock, first } = engines;
  const kv = kvClientOf(first);
  const since = clock.now();
  const written = await Promise.all(NUMBERS.map((number) => kv.put("a", number)));
  // None of them waits for the answers of dozens before it.
  assert(clock.now() - since <= 20, `${clock.now() - since} ms`);
  const versions = written.map(({ version }) => version).toSorted((a, b) => a - b);
  assertEquals(versions, NUMBERS.map((number) => number + 1));
  const taken = await Promise.all(
    NUMBERS.map((number) => kv.compareAndSet("b", { absent: true }, number)),
  );
  assertEquals(taken.filter(({ succeeded }) => succeeded).length, 1);
});

Deno.test("a refused request does not fail the rest of its batch", async () => {
  using engines = slowEngines();
  const { first } = engines;
  const kv = kvClientOf(first);
  const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  await first.apply({ type: "lease-revoke", lease });
  const outcomes = await Promise.all(NUMBERS.map((number) =>
    first.apply({
      ...{ type: "put", key: String(number), value: number } as const,
      ...number === 100 ? { lease } : {},
    })
  ));
  const refused = outcomes.flatMap((outcome, at) => outcome.ok ? [] : [[at, outcome.error.code]]);
  assertEquals(refused, [[100, "LEASE_NOT_FOUND"]]);
  assertEquals((await kv.get("101"))?.version, 1);
});

Deno.test("lost replies apply nothing twice, and do not block cancelled callers", async () => {
  using engines = slowEngines();
  const { clock, etcd, first } = engines;
  const kv = kvClientOf(first);
  await kv.put("0", 0);
  etcd.faults = { ...etcd.faults, lostAnswer: 1 };
  const giveUp = new AbortController();
  const given = failureOf(kv.put("given", 1, { signal: giveUp.signal }));
  const writing = NUMBERS.map((number) => kv.put(String(number), number));
  const late = failureOf(kv.put("late", 1, { signal: giveUp.signal }));
  await sleep(clock, 100);
  giveUp.abort();
  assertEquals([(await given).code, (await late).code], ["CANCELLED", "CANCELLED"]);
  await sleep(clock, 1_000);
  etcd.faults = { ...etcd.faults, lostAnswer: 0 };
  const written = await Promise.all(writing);
  assertEquals(new Set(written.slice(1).map(({ version }) => version)), new Set([1]));
});

Deno.test("while etcd is down, batched callers fail as soon as a single one does", async () => {
  using engines = slowEngines();
  const { clock, etcd, first } = engines;
  const kv = kvClientOf(first);
  await kv.put("0", 0);
  etcd.kill();
  const since = clock.now();
  const failures = await Promise.all(NUMBERS.map((number) => failureOf(kv.put("a", number))));
  assertEquals(new Set(failures.map(({ code }) => code)), new Set(["NO_QUORUM"]));
  assert(clock.now() - since < LEADER_WAIT_MS + 500, `after ${clock.now() - since} ms`);
});

/** How many commands go with each transaction, in the order in which they come. */
function sizesOf({ etcd }: FalseEngines): number[] {
  const sizes: number[] = [];
  etcd.refuse = (name, request) => {
    const { success = [] } = request as EtcdTxnRequest;
    const isTogether = success.some((each) => "requestTxn" in each);
    if (name === "txn") sizes.push(isTogether ? success.length : 1);
    return undefined;
  };
  return sizes;
}

Deno.test("the first four requests go alone, and the rest in batches within etcd's limits", async () => {
  const alone = new Array<number>(SINGLE_REQUESTS).fill(1);
  const half = BATCH_VALUE_BYTES / 2;
  const table: [count: number, bytes: number, sizes: number[]][] = [
    [SINGLE_REQUESTS, 1, []],
    [SINGLE_REQUESTS + 1, 1, [1]],
    [SINGLE_REQUESTS + BATCH_COMMANDS, 1, [BATCH_COMMANDS]],
    [SINGLE_REQUESTS + BATCH_COMMANDS + 2, 1, [BATCH_COMMANDS, 2]],
    [SINGLE_REQUESTS + 4, half - 100, [2, 2]],
    [SINGLE_REQUESTS + 4, half + 100, [1, 1, 1, 1]],
    [SINGLE_REQUESTS + 2, 2 * BATCH_VALUE_BYTES, [1, 1]],
  ];
  for (const [count, bytes, sizes] of table) {
    using engines = slowEngines();
    const kv = kvClientOf(engines.first);
    await kv.put("0", 0);
    const found = sizesOf(engines);
    const value = "x".repeat(bytes);
    await Promise.all(NUMBERS.slice(0, count).map((number) => kv.put(String(number), value)));
    const rest = found.slice(SINGLE_REQUESTS).toSorted((a, b) => b - a);
    assertEquals([count, bytes, found.slice(0, SINGLE_REQUESTS), rest], [
      count,
      bytes,
      alone,
      sizes,
    ]);
  }
});

Deno.test("a request cancelled before it is sent is certainly not applied", async () => {
  using engines = slowEngines();
  const { etcd, first } = engines;
  const kv = kvClientOf(first);
  await kv.put("0", 0);
  const ending = new AbortController();
  const writing = NUMBERS.slice(0, SINGLE_REQUESTS).map((number) => kv.put(String(number), 1));
  const given = failureOf(kv.put("given", 1, { signal: ending.signal }));
  const waiting = kv.put("waiting", 1);
  ending.abort();
  const { code, details } = await given;
  assertEquals([code, details], ["CANCELLED", undefined]);
  await Promise.all([...writing, waiting]);
  assertEquals([await kv.get("given"), (await kv.get("waiting"))?.version], [undefined, 1]);

  // While nobody answers, time ends for one that was not sent.
  etcd.pause();
  const silent = NUMBERS.slice(0, SINGLE_REQUESTS).map((number) =>
    failureOf(kv.put(`${number}`, 1))
  );
  const put = { type: "put", key: "late", value: 1 } as const;
  const late = await failureOf(first.apply(put, { timeoutMs: 1_000 }));
  assertEquals(late.details?.["outcome"], undefined);
  for (const each of silent) assertEquals((await each).details?.["outcome"], "unknown");
});

Deno.test("a batched request that times out has an unknown outcome", async () => {
  using engines = slowEngines();
  const { etcd, first } = engines;
  const kv = kvClientOf(first);
  await kv.put("0", 0);
  etcd.loses = (name, request) => name === "txn" && !("compare" in (request as object));
  const writing = NUMBERS.slice(0, SINGLE_REQUESTS).map((number) => kv.put(String(number), 1));
  const late = { type: "put", key: "late", value: 1 } as const;
  const { details } = await failureOf(first.apply(late, { timeoutMs: 1_000 }));
  assertEquals(details?.["outcome"], "unknown");
  await Promise.all(writing);
  assertEquals((await kv.get("late"))?.value, 1);
});
