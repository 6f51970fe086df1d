import { assert, assertEquals } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { sleep } from "../../../../lib/base/core/mod.ts";
import { kvClientOf } from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { type Candidate, Candidates, TTL_MS } from "./candidates.ts";
import { bytesOf as b } from "./key_text.ts";

const MASTER = b("/m/master");

/** How often each request was made. */
function countRequests({ engines: { etcd } }: Candidates): Map<string, number> {
  const counts = new Map<string, number>();
  etcd.refuse = (name) => void counts.set(name, (counts.get(name) ?? 0) + 1);
  return counts;
}

Deno.test("only the master keeps its lease, however many candidates there are", async () => {
  using members = new Candidates(5);
  const counts = countRequests(members);
  await members.agreed();
  await sleep(members.clock, 1_000);
  assertEquals([counts.get("leaseGrant"), counts.get("leaseRevoke")], [5, 4]);
  // Whoever is told to stand twice stands once.
  for (const { leaderKey } of members.all) leaderKey.start();
  await sleep(members.clock, 1_000);
  assertEquals([counts.get("leaseGrant"), counts.get("range")], [5, 5]);
});

Deno.test("a candidate whose winning reply is lost still leads with that key", async () => {
  using members = new Candidates(1);
  let [answers, grants] = [0, 0];
  const { etcd } = members.engines;
  etcd.refuse = (name) => void (name === "leaseGrant" && grants++);
  etcd.loses = (name) => name === "txn" && answers++ === 0;
  await members.agreed();
  const { kvs } = await etcd.client().call("range", { key: MASTER });
  assertEquals([members.terms, grants], [[["a", kvs[0]?.createRevision as number]], 1]);
});

Deno.test("a node that may not lead says why, tries again, and keeps no lease", async () => {
  using members = new Candidates(1);
  const { all: [candidate], clock, engines: { etcd } } = members;
  const denied = new EtcdError(ETCD_CODES.PERMISSION_DENIED, "etcdserver: permission denied");
  let leases = 0;
  let tries = 0;
  etcd.refuse = (name) => {
    if (name === "leaseGrant") leases++;
    if (name === "leaseRevoke") leases--;
    return name === "txn" && tries++ >= 0 ? denied : undefined;
  };
  await sleep(clock, 7_000);
  assertEquals([candidate?.leaderKey.lastError, leases], ["etcdserver: permission denied", 0]);
  assert(tries >= 8 && tries <= 14, `${tries} tries in 7 s`);
  etcd.refuse = () => undefined;
  await members.agreed();
});

Deno.test("other members can tell a handover from an expired lease", async () => {
  using members = new Candidates(3);
  const reasons: string[] = [];
  const first = await members.agreed();
  const hear = (of: typeof first) =>
    members.all.find((each) => each !== of)?.leaderKey.onChange.subscribe(({ leader }, _, why) => {
      if (leader === undefined) reasons.push(why);
    });
  const stop = hear(first);
  await first.leaderKey.resign();
  const second = await members.agreed(first);
  assertEquals(reasons, ["it handed leadership over"]);
  stop?.();
  hear(second);
  second.leaderKey.stop();
  second.engine.stop();
  await members.agreed(second);
  assertEquals(reasons.at(-1), "its lease ended");
});

Deno.test("a transfer that no member accepts fails, and leadership returns", async () => {
  using members = new Candidates(1);
  const { leaderKey } = await members.agreed();
  assertEquals([await leaderKey.transfer("a"), leaderKey.isLeading], ["a", true]);
  const since = members.clock.now();
  const { code, message } = await failureOf(leaderKey.transfer(undefined));
  assertEquals([code, message], ["TIMEOUT", "No other member took over within 5000 ms"]);
  const tookMs = members.clock.now() - since;
  assert(tookMs >= 4_800 && tookMs <= 5_000, `${tookMs} ms`);
  assertEquals([leaderKey.isLeading, members.terms.length], [true, 2]);
});

Deno.test("the leader is known by what its key says, and a key written by hand is not a member's", async () => {
  using members = new Candidates(2);
  const { all: [a], engines: { etcd } } = members;
  const client = etcd.client();
  const first = await members.agreed();
  assertEquals(await a?.leaderKey.holder(), {
    id: first.id,
    name: `node ${first.id}`,
    address: `10.0.0.${members.all.indexOf(first)}:8001`,
  });
  for (const value of ['{"id":"x","address":"nowhere"}', "plain", `{"id":"${"x".repeat(65)}"}`]) {
    await client.call("put", { key: MASTER, value: b(value) });
    assertEquals(await a?.leaderKey.holder(), undefined);
  }
  await client.call("deleteRange", { key: MASTER });
  await client.call("put", { key: MASTER, value: b("[]") });
  await members.until("nobody leads", () => members.leading.length === 0);
  await sleep(members.clock, 2 * TTL_MS);
  assertEquals(members.all.map(({ leaderKey }) => leaderKey.view.leader), ["", ""]);
  await client.call("deleteRange", { key: MASTER });
  await members.agreed();
});

Deno.test("the leader is known even when the history of its election is forgotten", async () => {
  using members = new Candidates(2);
  const { clock, engines: { etcd } } = members;
  const first = await members.agreed();
  const kv = kvClientOf(first.engine);
  await kv.put("a", 1);
  const { revision } = await kv.put("a", 2);
  await etcd.client().call("compact", { revision });
  etcd.kill();
  etcd.restart();
  await sleep(clock, 1_000);
  const since = clock.now();
  await first.leaderKey.resign();
  await members.agreed(first);
  assert(clock.now() - since < 500, `${clock.now() - since} ms`);
});

Deno.test("a master that cannot renew its lease revokes it, and is replaced sooner", async () => {
  using members = new Candidates(3);
  const { clock, engines: { etcd } } = members;
  etcd.keepAlive = () => undefined;
  await members.until("one leads", () => members.terms.length === 1);
  const since = clock.now();
  await members.until("the next one leads", () => members.terms.length === 2);
  // Nobody waits for etcd to end the lease of the first.
  assert(clock.now() - since < TTL_MS, `${clock.now() - since} ms`);
});

Deno.test("the master stays known while etcd is silent for less than its lease", async () => {
  using members = new Candidates(1);
  const { all: [a], clock, engines: { etcd } } = members;
  const { leaderKey } = a as Candidate;
  // Somebody else leads, whatever befalls etcd.
  await members.agreed();
  etcd.answer("deleteRange", { key: MASTER }, () => {});
  etcd.answer("put", { key: MASTER, value: b('{"id":"z"}') }, () => {});
  await members.until("it is known", () => leaderKey.view.leader === "z");
  const reasons: string[] = [];
  leaderKey.onChange.subscribe((_, __, reason) => reasons.push(reason));
  for (let time = 0; time < 3; time++) {
    etcd.kill();
    await sleep(clock, TTL_MS - 500);
    etcd.restart();
    await sleep(clock, TTL_MS);
  }
  assertEquals([reasons, leaderKey.view.leader], [[], "z"]);
  etcd.kill();
  await sleep(clock, 3 * TTL_MS);
  assertEquals(reasons, ["etcd has been unresponsive for too long"]);
  assertEquals(leaderKey.lastError?.includes("connection refused"), true);
});
