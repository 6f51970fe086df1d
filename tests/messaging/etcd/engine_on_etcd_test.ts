import { assertEquals } from "@std/assert";
import { ETCD_CODES, type EtcdClient, EtcdError } from "../../../lib/base/etcd_protocol/mod.ts";
import { VoterNames } from "../../../lib/cluster/consensus/mod.ts";
import { type ClusterError, SeededRandom, Signal } from "../../../lib/base/core/mod.ts";
import type { EngineDependencies } from "../../../lib/cluster/state/shared_state.ts";
import { engineOnEtcd } from "../../../lib/messaging/etcd/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { FalseEtcd } from "./engine/false_etcd.ts";
import { LeapingClock } from "./engine/leaping_clock.ts";

/** Starts on an etcd that refuses: what a person is told, when, and how often the client ended. */
async function refused(error: EtcdError): Promise<[code: string, message: string, ...number[]]> {
  const clock = new LeapingClock();
  using etcd = new FalseEtcd({ clock });
  etcd.refuse = () => error;
  const client = etcd.client();
  let closed = 0;
  const close = () => void closed++;
  const counted: EtcdClient = Object.create(client, {
    close: { value: close },
    call: { value: client.call.bind(client) },
    endpoints: { value: client.endpoints.bind(client) },
  });
  const ports = { clock, random: new SeededRandom(1) };
  const { code, message } = await failureOf(engineOnEtcd(counted, ports, "/m/"));
  return [code, message, clock.now(), closed];
}

Deno.test("a node that etcd refuses fails at once with advice", async () => {
  const look = "check --state-user and its password, or --state-ca, --state-cert and --state-key";
  const table: [of: number, says: string, code: string, advice: string][] = [
    [ETCD_CODES.UNAUTHENTICATED, "no certificate", "UNAUTHENTICATED", look],
    [ETCD_CODES.INVALID_ARGUMENT, "etcdserver: authentication failed", "UNAUTHENTICATED", look],
    [
      ETCD_CODES.PERMISSION_DENIED,
      "etcdserver: permission denied",
      "FORBIDDEN",
      'grant that user readwrite on the prefix "/m/"',
    ],
  ];
  for (const [of, says, code, advice] of table) {
    const told = await refused(new EtcdError(of, says));
    assertEquals(told, [code, `etcd refuses this node: ${says}; ${advice}`, 0, 1]);
  }
});

Deno.test("a node that finds no etcd says where it looked, after five seconds", async () => {
  const clock = new LeapingClock();
  using etcd = new FalseEtcd({ clock });
  etcd.kill();
  const client = etcd.client();
  const ports = { clock, random: new SeededRandom(1) };
  const { code, message, details } = await failureOf(engineOnEtcd(client, ports, "/m/"));
  assertEquals([code, message], [
    "NO_CLUSTER",
    "No etcd answers at 10.0.0.5:2379 (connection refused): check that it is running and has a " +
    "leader",
  ]);
  assertEquals((details?.["tried"] as { address: string }[]).length, 1);
  assertEquals([clock.now() > 4_500, clock.now() <= 5_000], [true, true]);
});

Deno.test("other refusals at start-up keep their own error", async () => {
  const [code, , , closed] = await refused(
    new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, "etcdserver: too many requests"),
  );
  assertEquals([code, closed], ["OVERLOADED", 1]);
});

Deno.test("a refusal that comes only after the first rights check is still reported", async () => {
  const clock = new LeapingClock();
  using etcd = new FalseEtcd({ clock });
  const old = new EtcdError(ETCD_CODES.UNAUTHENTICATED, "invalid auth token");
  etcd.refuse = (_, request) => isStale(request) ? undefined : old;
  const ports = { clock, random: new SeededRandom(1) };
  const { code } = await failureOf(engineOnEtcd(etcd.client(), ports, "/m/"));
  assertEquals(code, "UNAUTHENTICATED");
});

function isStale(request: unknown): boolean {
  return (request as { serializable?: boolean }).serializable === true;
}

Deno.test("a node whose etcd is replaced by another fails, and says which one it was on", async () => {
  const clock = new LeapingClock();
  using etcd = new FalseEtcd({ clock });
  const ports = { clock, random: new SeededRandom(1) };
  const make = await engineOnEtcd(etcd.client(), ports, "/m/");
  const failures: string[] = [];
  const self = { id: "a", name: "a", address: "10.0.0.1:8001" };
  const parts = make({
    node: { id: "a", self, ports, fail: ({ code }: ClusterError) => failures.push(code) },
    ...{ profile: "lan", names: new VoterNames(), tables: [] },
    membership: { onChange: new Signal() },
  } as unknown as EngineDependencies);
  assertEquals(parts.identity, { kind: "etcd", id: "14841639068965178418/m/" });
  await parts.state.kv.put("a", 1);
  etcd.replace("7");
  assertEquals((await failureOf(parts.state.kv.get("a"))).code, "OTHER_CLUSTER");
  assertEquals(failures, ["OTHER_CLUSTER"]);
  await parts.state.stop?.("over");
});

Deno.test("a starting node waits a minute for a name to resolve, and says so", async () => {
  for (const [resolvesAt, expected] of [[20_000, "started"], [90_000, "NO_CLUSTER"]] as const) {
    const clock = new LeapingClock();
    using etcd = new FalseEtcd({ clock });
    etcd.refuse = () =>
      clock.now() < resolvesAt ? new EtcdError(ETCD_CODES.UNAVAILABLE, "no host") : undefined;
    const client = etcd.client();
    client.endpoints = () => [{ address: "etcd:2379", state: "refused", isUnresolved: true }];
    const events = new Set();
    const ports = { clock, random: new SeededRandom(1) };
    const result = await engineOnEtcd(client, ports, "/m/", ({ event }) => events.add(event))
      .then(() => "started", ({ code }) => code);
    assertEquals([result, [...events]], [expected, ["warning"]]);
  }
});
