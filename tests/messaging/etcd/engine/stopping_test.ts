import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import { EtcdEngine } from "../../../../lib/messaging/etcd/engine/mod.ts";
import { kvClientOf, resultOf } from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { TALLY } from "../../../cluster/state/store/tally_table.ts";
import { FalseEtcd } from "./false_etcd.ts";

/** An engine whose timers are its own: those of etcd, and of what is under way, are on another. */
class Timed implements Disposable {
  readonly clock: ManualClock = new ManualClock();
  readonly etcd: FalseEtcd = new FalseEtcd({ clock: new ManualClock() });
  readonly engine: EtcdEngine = new EtcdEngine({
    client: this.etcd.client(),
    clock: this.clock,
    random: new SeededRandom(1),
    prefix: "",
  });

  /** The timers and streams that there are. */
  get left(): { timers: number; streams: number } {
    return { timers: this.clock.due.length, streams: this.etcd.openStreams };
  }

  /** Lets everything happen that needs no time. */
  async settle(): Promise<void> {
    for (let turn = 0; turn < 200; turn++) await Promise.resolve();
  }

  [Symbol.dispose](): void {
    this.engine.stop();
    this.etcd[Symbol.dispose]();
  }
}

const NOTHING = { timers: 0, streams: 0 };

Deno.test("an engine that stops leaves no timer and no stream, and nobody waiting", async () => {
  using timed = new Timed();
  const { engine, etcd } = timed;
  const { revision } = await kvClientOf(engine).put("a", 1);
  const { lease } = resultOf(await engine.apply({ type: "lease-grant", ttlMs: 60_000 }));
  // This watch was answered, and stays for the next question.
  await engine.watch({ op: "watch", key: "a", fromRevision: revision });
  const fromRevision = revision + 1;
  const waiting = [failureOf(engine.watch({ op: "watch", key: "b", fromRevision }))];
  await timed.settle();
  etcd.pause();
  waiting.push(failureOf(engine.apply({ type: "keep-alive", leases: [lease] })));
  await timed.settle();
  assert(timed.left.timers >= 4 && timed.left.streams === 2, JSON.stringify(timed.left));
  engine.stop();
  const codes = (await Promise.all(waiting)).map(({ code }) => code);
  assertEquals([codes, timed.left], [["SHUTTING_DOWN", "SHUTTING_DOWN"], NOTHING]);
  assertEquals((await failureOf(kvClientOf(engine).get("a"))).code, "SHUTTING_DOWN");
});

Deno.test("a stopped table copy leaves nothing running in its engine", async () => {
  using timed = new Timed();
  const copy = timed.engine.copyOf(TALLY);
  await copy.start();
  // It was told of a change, and asks for the next one.
  resultOf<unknown>(await copy.apply({ type: "tally-add", name: "a", by: 1 }));
  await timed.settle();
  assertEquals(timed.left.streams, 1);
  copy.stop();
  await timed.settle();
  assertEquals(timed.left, NOTHING);
});

Deno.test("a stopped election leaves only its lease behind", async () => {
  using timed = new Timed();
  const self = { id: "a", name: "a", address: "10.0.0.1:8001" };
  const leaderKey = timed.engine.leaderKey({ self, ttlMs: 5_000 });
  leaderKey.start();
  leaderKey.start();
  await timed.settle();
  assertEquals([leaderKey.isLeading, timed.left.streams], [true, 1]);
  leaderKey.stop();
  await timed.settle();
  assertEquals([leaderKey.isLeading, timed.left], [false, NOTHING]);
  assertEquals(
    (await timed.etcd.client().call("range", { key: new TextEncoder().encode("master") })).count,
    1,
  );
});

Deno.test("a node that stops at any moment of its election keeps no lease alive", async () => {
  for (let turns = 0; turns < 120; turns++) {
    using timed = new Timed();
    const self = { id: "a", name: "a", address: "10.0.0.1:8001" };
    const leaderKey = timed.engine.leaderKey({ self, ttlMs: 5_000 });
    leaderKey.start();
    for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    leaderKey.stop();
    await timed.settle();
    assertEquals([turns, timed.left], [turns, NOTHING]);
  }
});

Deno.test("stopping right after a notification leaks nothing either", async () => {
  using timed = new Timed();
  const { engine, etcd } = timed;
  const other = new EtcdEngine({
    ...{ client: etcd.client(), clock: new ManualClock(), random: new SeededRandom(2) },
    prefix: "",
  });
  const copy = engine.copyOf(TALLY);
  await copy.start();
  copy.onChange.subscribe(() => copy.stop());
  const self = { id: "a", name: "a", address: "10.0.0.1:8001" };
  const leaderKey = engine.leaderKey({ self, ttlMs: 5_000 });
  leaderKey.onChange.subscribe(({ leader }) => {
    if (leader === "b") leaderKey.stop();
  });
  leaderKey.start();
  await timed.settle();
  resultOf<unknown>(await other.copyOf(TALLY).apply({ type: "tally-add", name: "a", by: 1 }));
  const key = new TextEncoder().encode("master");
  etcd.answer("deleteRange", { key }, () => {});
  etcd.answer("put", { key, value: new TextEncoder().encode('{"id":"b"}') }, () => {});
  await timed.settle();
  assertEquals([leaderKey.view.leader, timed.left], ["b", NOTHING]);
  other.stop();
});

Deno.test("a finished poll of a lock claim releases its resources", async () => {
  using timed = new Timed();
  const { engine, clock } = timed;
  const grant = async () =>
    resultOf(await engine.apply({ type: "lease-grant", ttlMs: 60_000 })).lease;
  const acquire = { type: "lock-acquire", name: "job", wait: true } as const;
  await engine.apply({ ...acquire, lease: await grant() });
  const queued = await engine.apply({ ...acquire, lease: await grant() });
  const { key } = resultOf(queued);
  const fromRevision = queued.revision + 1;
  const question = engine.watch({ op: "watch", key, fromRevision, waitMs: 100 });
  await timed.settle();
  clock.advance(100);
  const answer = await question;
  assertEquals(answer.ok && answer.events, []);
  // The watch of the claim itself stays for five seconds.
  clock.advance(5_100);
  await timed.settle();
  assertEquals(timed.left, NOTHING);
});
