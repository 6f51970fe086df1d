import { assertEquals } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { sleep } from "../../../../lib/base/core/mod.ts";
import { type Command, kvClientOf, resultOf } from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { FalseEngines } from "./false_engines.ts";
import { LeapingClock } from "./leaping_clock.ts";

Deno.test("start waits five seconds for etcd, and reports the last error", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock }, "/m/");
  const { first, second, etcd } = engines;
  etcd.kill();
  const since = clock.now();
  const { code, message } = await failureOf(first.start());
  assertEquals([code, message.includes("(connection refused)")], ["NO_QUORUM", true]);
  const tookMs = clock.now() - since;
  assertEquals([tookMs > 4_500, tookMs <= 5_000], [true, true], `${tookMs} ms`);
  const starting = second.start();
  await sleep(clock, 4_000);
  etcd.restart();
  assertEquals(await starting, undefined);
  assertEquals(second.id, "14841639068965178418/m/");
});

Deno.test("an engine that may not read its prefix is told so at once", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock }, "/m/");
  const denied = new EtcdError(ETCD_CODES.PERMISSION_DENIED, "etcdserver: permission denied");
  engines.etcd.refuse = () => denied;
  const { code, message } = await failureOf(engines.first.start());
  assertEquals([code, clock.now()], ["NOT_PERMITTED", 0]);
  assertEquals(message.includes('grant the user readwrite with the prefix "/m/"'), true);
});

Deno.test("unknown and leader-only commands are refused by name", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const say = async (command: object) => {
    const outcome = await engines.first.apply(command as Command);
    return outcome.ok || [outcome.error.code, outcome.error.message];
  };
  assertEquals(await say({ type: "none" }), ["BAD_REQUEST", 'Unknown command "none"']);
  assertEquals(await say({ type: "expire", leases: [] }), [
    "BAD_REQUEST",
    'Clients cannot request "expire"',
  ]);
  assertEquals(engines.etcd.requests, 0);
});

Deno.test("compaction is idempotent, and allowed only if the cluster owns all of etcd", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first } = engines;
  const { revision } = await kvClientOf(first).put("a", 1);
  for (const changed of [true, false]) {
    const done = resultOf(await first.apply({ type: "compact", revision }));
    assertEquals(done, { type: "done", changed });
  }
  const ahead = await first.apply({ type: "compact", revision: revision + 100 });
  assertEquals(ahead.ok || ahead.error.code, "FUTURE_REVISION");
  const shared = engines.another(3, "/m/");
  const { code, message } = await failureOf(shared.apply({ type: "compact", revision }));
  assertEquals([code, message.includes("etcdctl compaction")], ["NOT_SUPPORTED", true]);
});

Deno.test("a first command that times out before it is sent is certainly not applied", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first, etcd } = engines;
  etcd.pause();
  const put = { type: "put", key: "a", value: 1 } as const;
  const { code, details } = await failureOf(first.apply(put, { timeoutMs: 500 }));
  assertEquals([code, details?.["outcome"], clock.now()], ["NO_QUORUM", undefined, 400]);
});

Deno.test("a numbered command that etcd refuses was not done, and says so", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const { session } = resultOf(await first.apply({ type: "session-open", ttlMs: 60_000 }));
  const busy = new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, "etcdserver: too many requests");
  etcd.refuse = () => busy;
  const put = { type: "put", key: "a", value: 1, session, sequence: 1 } as const;
  const { code, details } = await failureOf(first.apply(put));
  assertEquals([code, details], ["OVERLOADED", undefined]);
});
