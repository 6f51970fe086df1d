import { assertEquals } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { ClusterError, SeededRandom, sleep } from "../../../../lib/base/core/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { TALLY, type Tally } from "../../../cluster/state/store/tally_table.ts";
import { FalseEngines } from "./false_engines.ts";
import { LeapingClock } from "./leaping_clock.ts";

Deno.test("a table not stored as keys is one key, copied by every member", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() }, "/m/");
  const [first, second] = [engines.first.copyOf(TALLY), engines.second.copyOf(TALLY)];
  await first.start();
  await second.start();
  const heard = Promise.withResolvers<void>();
  second.onChange.subscribe(heard.resolve);
  const done = await first.apply({ type: "tally-add", name: "a", by: 2 });
  assertEquals(done.ok && done.result as unknown, { type: "tally", count: 2 });
  await heard.promise;
  assertEquals((second.table as Tally).counts.get("a"), 2);
  const refused = await second.apply({ type: "tally-add", name: "a", by: 99 });
  assertEquals(refused.ok ? undefined : refused.error.code, "TOO_MANY");
  first.stop();
  second.stop();
});

Deno.test("a table says what is wrong with an etcd that refuses it", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const copy = engines.first.copyOf(TALLY);
  const full = "etcdserver: mvcc: database space exceeded";
  engines.etcd.refuse = (name) =>
    name === "txn" ? new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, full) : undefined;
  const refused = await failureOf(copy.apply({ type: "tally-add", name: "a", by: 1 }));
  assertEquals(refused.code, "NO_SPACE");
});

Deno.test("a change takes two requests, updates the copy at once, and notifies only once", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() }, "/m/");
  const { first, second, etcd } = engines;
  const [copy, other] = [first.copyOf(TALLY), second.copyOf(TALLY)];
  const add = { type: "tally-add", name: "a", by: 2 };
  let changes = 0;
  copy.onChange.subscribe(() => changes++);
  const before = etcd.requests;
  await copy.apply(add);
  const counts = () => [(copy.table as Tally).counts.get("a"), changes, etcd.requests - before];
  assertEquals(counts(), [2, 1, 2]);
  await copy.apply({ ...add, by: 99 });
  await copy.read();
  assertEquals(counts(), [2, 1, 4]);
  // Its answer is lost: it reads that it was done.
  let answers = 0;
  etcd.loses = (name) => name === "txn" && answers++ === 0;
  await copy.apply(add);
  assertEquals([...counts().slice(0, 2), answers], [4, 2, 2]);
  await other.start();
  assertEquals((other.table as Tally).counts.get("a"), 4);
  other.stop();
});

Deno.test("a command is deduplicated after 63 others", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, second, etcd } = engines;
  const [copy, other] = [first.copyOf(TALLY), second.copyOf(TALLY)];
  const add = { type: "tally-add", name: "a", by: 1 };
  let answers = 0;
  etcd.loses = (name) => name === "txn" && answers++ === 0;
  const late = copy.apply(add);
  await copy.read();
  for (let time = 0; time < 63; time++) await other.apply(add);
  assertEquals((await late).ok, true);
  assertEquals((copy.table as Tally).counts.get("a"), 64);
});

Deno.test("a corrupt table is reported with advice", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() }, "/m/");
  const copy = engines.first.copyOf(TALLY);
  const [key, encoder] = [new TextEncoder().encode("/m/t/tally"), new TextEncoder()];
  for (const text of ["plain", "[]", '{"chunks":1}']) {
    await engines.etcd.client().call("put", { key, value: encoder.encode(text) });
    const { code, message } = await failureOf(copy.start());
    assertEquals([code, message], [
      "BAD_MESSAGE",
      'The data in etcd for the table "tally" is corrupt: restore /m/',
    ]);
  }
});

Deno.test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  "commands of a table are done once, whatever is lost, late or doubled, seed %d",
  async (seed) => {
    const faults = {
      ...{ lostRequest: 0.05, lostAnswer: 0.15, late: 0.05, doubled: 0.1 },
      delayMs: [1, 5] as const,
    };
    const random = new SeededRandom(seed);
    using engines = new FalseEngines({ clock: new LeapingClock(), random, faults });
    const copies = [engines.first.copyOf(TALLY), engines.second.copyOf(TALLY)];
    let [certain, doubtful] = [0, 0];
    await Promise.all(copies.map(async (copy) => {
      for (let time = 0; time < 20; time++) {
        try {
          await copy.apply({ type: "tally-add", name: "a", by: 1 });
          certain++;
        } catch (error) {
          if (!(error instanceof ClusterError)) throw error;
          doubtful++;
        }
      }
    }));
    engines.etcd.faults = { ...engines.etcd.faults, lostRequest: 0, lostAnswer: 0 };
    const count = (await copies[0]?.read() as Tally).counts.get("a") ?? 0;
    assertEquals(count >= certain && count <= certain + doubtful, true, `${count} of ${certain}`);
  },
);

Deno.test("a table that last changed before a compaction is followed without polling", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock, faults: { delayMs: [5, 5] } });
  const { first, second, etcd } = engines;
  const [copy, other] = [first.copyOf(TALLY), second.copyOf(TALLY)];
  const add = { type: "tally-add", name: "a", by: 1 };
  await other.apply(add);
  const client = etcd.client();
  await client.call("put", { key: "x" });
  const { header: { revision } } = await client.call("put", { key: "x" });
  await client.call("compact", { revision });
  await copy.start();
  await sleep(clock, 100);
  const before = etcd.requests;
  await sleep(clock, 1_000);
  const idleRequests = etcd.requests - before;
  await other.apply(add);
  await sleep(clock, 1_000);
  copy.stop();
  assertEquals([idleRequests, (copy.table as Tally).counts.get("a")], [0, 2]);
});
