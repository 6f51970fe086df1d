import { assert, assertEquals, assertRejects } from "@std/assert";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import { ETCD_CODES, type EtcdClient, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { checkEtcdClient } from "./client_compliance.ts";
import { FalseEtcd } from "./false_etcd.ts";
import { bytesOf as b } from "./key_text.ts";

/** Lets promises take their turns, then time pass, until the condition holds. */
async function until(clock: ManualClock, condition: () => boolean, what = "it"): Promise<void> {
  for (let step = 0; step < 2_000; step++) {
    for (let turn = 0; turn < 20; turn++) await Promise.resolve();
    if (condition()) return;
    clock.advance(clock.time + 10);
  }
  throw new Error(`not in 20 s: ${what}`);
}

/** What came of a request, by its code; the clock goes on until there is something. */
async function outcome(clock: ManualClock, work: Promise<unknown>): Promise<unknown> {
  let outcome: unknown;
  work.then(() => outcome = "done", (error: EtcdError) => outcome = [error.code, error.sent]);
  await until(clock, () => outcome !== undefined);
  return outcome;
}

const putA = (client: EtcdClient) => client.call("put", { key: b("a") });

Deno.test("the false etcd answers as the real one does", async (t) => {
  const clock = new ManualClock();
  using etcd = new FalseEtcd({ clock });
  await checkEtcdClient(t, {
    client: etcd.client(),
    until: (condition, what) => until(clock, condition, what),
  });
});

Deno.test("requests are lost, late and doubled as the seed says", async () => {
  const clock = new ManualClock();
  const run = async (faults: object) => {
    using etcd = new FalseEtcd({ clock, random: new SeededRandom(7), faults });
    const client = etcd.client();
    const outcomes = [await outcome(clock, putA(client))];
    clock.advance(clock.time + 10_000);
    etcd.faults = { ...etcd.faults, lostRequest: 0, lostAnswer: 0, late: 0, doubled: 0 };
    const { kvs } = await client.call("range", { key: b("a") });
    return [...outcomes, kvs[0]?.version ?? 0];
  };
  const silent = [ETCD_CODES.DEADLINE_EXCEEDED, true];
  assertEquals(await run({ lostRequest: 1 }), [silent, 0]);
  assertEquals(await run({ lostAnswer: 1 }), [silent, 1]);
  assertEquals(await run({ late: 1, lateMs: [3_000, 3_000] }), [silent, 1]);
  assertEquals(await run({ doubled: 1 }), ["done", 2]);
});

Deno.test("a killed etcd refuses requests, and a paused one handles them later", async () => {
  const clock = new ManualClock();
  using etcd = new FalseEtcd({ clock });
  const client = etcd.client();
  const ends: unknown[] = [];
  client.open("watch", { onMessage() {}, onEnd: (error) => ends.push(error?.code) });
  etcd.kill();
  assertEquals(await outcome(clock, putA(client)), [ETCD_CODES.UNAVAILABLE, false]);
  assertEquals([ends, client.endpoints()[0]?.state], [[ETCD_CODES.UNAVAILABLE], "refused"]);
  etcd.restart();
  etcd.pause();
  assertEquals(await outcome(clock, putA(client)), [ETCD_CODES.DEADLINE_EXCEEDED, true]);
  assertEquals(client.endpoints()[0]?.state, "silent");
  etcd.resume();
  assertEquals((await client.call("range", { key: b("a") })).kvs[0]?.version, 1);
});

Deno.test("without a leader only serializable reads are answered", async () => {
  const clock = new ManualClock();
  using etcd = new FalseEtcd({ clock });
  const client = etcd.client();
  await putA(client);
  etcd.loseLeader();
  const patient = { timeoutMs: 10_000 };
  const write = client.call("put", { key: b("a") }, patient);
  assertEquals(await outcome(clock, write), [ETCD_CODES.UNAVAILABLE, true]);
  const lease = client.call("leaseGrant", { ttl: 5 }, patient);
  assertEquals(await outcome(clock, lease), [ETCD_CODES.UNKNOWN, true]);
  assertEquals((await client.call("range", { key: b("a"), serializable: true })).count, 1);
  assertEquals((await client.call("status", {})).leader, "0");
  etcd.electLeader();
  await putA(client);
  assertEquals((await client.call("status", {})).raftTerm, 3);
});

Deno.test("a replaced store is recognized by its cluster id and revision", async () => {
  using etcd = new FalseEtcd({ clock: new ManualClock() });
  const client = etcd.client();
  const { header } = await putA(client);
  etcd.replace("42");
  assert(header.revision > 1);
  const { header: other } = await client.call("range", { key: b("a") });
  assertEquals([other.clusterId, other.revision], ["42", 1]);
});

Deno.test("a batch of past events has a header that is ahead of it", async () => {
  const clock = new ManualClock();
  using etcd = new FalseEtcd({ clock, watchLimits: { revisions: 2 } });
  const client = etcd.client();
  for (let i = 0; i < 5; i++) await putA(client);
  const told: number[][] = [];
  client.open("watch", {
    onMessage: ({ header, events }) => told.push([header.revision, events.length]),
    onEnd() {},
  }).send({ createRequest: { key: b("a"), startRevision: 2 } });
  await until(clock, () => told.length === 4);
  assertEquals(told, [[6, 0], [6, 2], [6, 2], [6, 1]]);
});

Deno.test("a test may have any request refused", async () => {
  using etcd = new FalseEtcd({ clock: new ManualClock() });
  const error = new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, "etcdserver: too many requests");
  etcd.refuse = (name) => name === "put" ? error : undefined;
  const refused = await assertRejects(() => putA(etcd.client()), EtcdError, error.message);
  assertEquals([refused.code, refused.sent], [error.code, false]);
});
