import { assertEquals, assertThrows } from "@std/assert";
import type { ConsensusService } from "../../../lib/cluster/consensus/mod.ts";
import { ClusterError, type Json, type Need, type Rights } from "../../../lib/base/core/mod.ts";
import { ServedCall } from "../../../lib/base/rpc/mod.ts";
import type { LeaderCalls } from "../../../lib/cluster/state/leader_calls.ts";
import { LOCKS_PAGE_BYTES } from "../../../lib/cluster/state/limits.ts";
import { LockReport, LOCKS_SERVICE, pageOf } from "../../../lib/cluster/state/lock_report.ts";
import type { StateReplica } from "../../../lib/cluster/state/state_replica.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { turn } from "./scripted_state.ts";
import { stateOfOne } from "./state_of_one.ts";

const LEASES = { leases: [{ lease: 7, keyCount: 2, keys: ["mine/a", "theirs/b"] }] };

/** What a program hears of leases that may read `mine/…`, if it shows a token. */
async function heardBy(principal: string | undefined, answer: Json): Promise<Json> {
  const leader = { call: () => Promise.resolve(answer) } as unknown as LeaderCalls;
  const replica = { clock: new ManualClock() } as unknown as StateReplica;
  const report = new LockReport(replica, {} as ConsensusService, leader);
  const context = new ServedCall("muster.locks", "n", 1_000, null);
  context.principal = principal;
  if (principal !== undefined) {
    const allows = ({ name = "" }: Need) => name.startsWith("mine/");
    context.rights = { principal, allows } as unknown as Rights;
  }
  const serve = report.services["muster.locks"]?.serve;
  return await serve?.({ op: "leases" }, context) as Json;
}

Deno.test("a lease listing shows only the key names that the caller may read", async () => {
  assertEquals(await heardBy(undefined, LEASES), LEASES);
  assertEquals(await heardBy("client:c1", LEASES), {
    leases: [{ lease: 7, keyCount: 2, keys: ["mine/a"] }],
  });
  assertEquals(await heardBy("client:c1", { locks: [] }), { locks: [] });
});

/** A node's state with leases of that id and TTL. */
async function withLeases(...leases: [id: number, ttlMs: number][]) {
  const made = stateOfOne();
  for (const [drawnId, ttlMs] of leases) {
    await made.one.commit({ type: "lease-grant", drawnId, ttlMs });
  }
  return made;
}

Deno.test("locks are told with who holds them and who waits, and how long each lives", async () => {
  const { state, one, clock, ask } = await withLeases([5, 1_000], [6, 2_000]);
  for (const [name, lease] of [["job", 5], ["job", 6], ["door", 6]]) {
    await one.commit({ type: "lock-acquire", name, lease, wait: true });
  }
  clock.time += 100;
  const [five, six] = [
    { lease: 5, owner: null, ttlMs: 1_000, leftMs: 900 },
    { lease: 6, owner: null, ttlMs: 2_000, leftMs: 1_900 },
  ];
  const [door, job] = [
    { name: "door", token: 4, holder: six, waiters: [] },
    { name: "job", token: 2, holder: five, waiters: [six] },
  ];
  assertEquals<unknown>(await ask("muster.locks", null), { locks: [door, job] });
  assertEquals<unknown>(await ask("muster.locks", { prefix: "j" }), { locks: [job] });
  const after = "$lock/door/6";
  assertEquals<unknown>(await ask("muster.locks", { op: "locks", after }), { locks: [job] });
  assertEquals<unknown>(await ask("muster.locks", { op: "leases", after: 5 }), {
    leases: [{ ...six, keyCount: 2, keys: ["$lock/door/6", "$lock/job/6"] }],
  });
  state.stop();
});

Deno.test("only the master lists locks, and its successor takes over", async () => {
  const { one, state, ask } = await withLeases([1, 60_000]);
  one.lead("n2");
  const asking = ask("muster.locks", { op: "leases" }, { timeoutMs: 1_000.5 });
  const late = ask("muster.locks", { op: "leases" }, { timeoutMs: -5 });
  await turn();
  assertEquals(
    one.calls.map(([node, { service, timeoutMs }]) => [node, service, timeoutMs]),
    [["n2", "muster.leases", 1_001], ["n2", "muster.leases", 1]],
  );
  const { code, details } = await failureOf(ask("muster.leases", { op: "leases" }, {}, "n3"));
  assertEquals([code, details], ["NOT_MASTER", { leader: "n2" }]);
  one.lead("n1");
  for (const answer of [await asking, await late]) {
    assertEquals((answer as { leases: Json[] }).leases.length, 1);
  }
  one.hasMajority = false;
  assertEquals((await failureOf(ask("muster.leases", null, {}, "n3"))).code, "NO_QUORUM");
  Object.assign(one, { hasMajority: true, isReady: false });
  assertEquals((await failureOf(ask("muster.leases", null, {}, "n3"))).code, "NOT_READY");
  state.stop();
});

Deno.test("what is not a question about locks is refused before the master is asked", async () => {
  const { one, state, ask } = stateOfOne();
  one.lead("n2");
  assertEquals((await failureOf(ask("muster.locks", { op: "keys" }))).code, "BAD_REQUEST");
  assertEquals(one.calls, []);
  state.stop();
  const refused: [body: Json, field: string][] = [
    [{ op: "keys" }, "op"],
    [{ prefix: 1 }, "prefix"],
    [{ prefix: "\ud800" }, "prefix"],
    [{ after: 5 }, "after"],
    [{ after: "job" }, "after"],
    [{ after: "$lock/\ud800/5" }, "after"],
    [{ op: "leases", after: 0 }, "after"],
    [{ op: "leases", after: "$lock/job/5" }, "after"],
  ];
  for (const [body, field] of refused) {
    const { code } = assertThrows(() => LOCKS_SERVICE.parse(body), ClusterError, `"${field}" must`);
    assertEquals(code, "BAD_REQUEST");
  }
  assertEquals(LOCKS_SERVICE.parse({ op: "leases", after: 1 })?.after, 1);
});

Deno.test("more locks than an answer has room for are told page by page", async () => {
  const { one, state, ask } = await withLeases([5, 60_000]);
  const names = Array.from({ length: 1_000 }, (_, at) => `${at + 1_000}${"x".repeat(500)}`);
  for (const name of names) await one.commit({ type: "lock-acquire", name, lease: 5 });
  const seen: string[] = [];
  const pages: number[] = [];
  for (let about: Json = {};;) {
    const page = await ask("muster.locks", about) as { locks: { name: string }[]; next?: string };
    pages.push(page.locks.length);
    seen.push(...page.locks.map(({ name }) => name));
    if (page.next === undefined) break;
    about = { after: page.next };
  }
  assertEquals([seen, pages.length], [names, 2]);
  state.stop();
});

Deno.test("a page is full at its last byte, and has one item however large that is", () => {
  /** How many are on the first page, of texts that are so long as JSON, and the last of them. */
  const first = (...bytes: number[]) => {
    const { items, last } = pageOf(bytes, (length) => "x".repeat(length - 2));
    return [items.length, last];
  };
  const half = LOCKS_PAGE_BYTES / 2;
  assertEquals(first(half, half), [2, undefined]);
  assertEquals(first(half, half + 1), [1, half]);
  assertEquals(first(half, half, 3), [2, half]);
  assertEquals(first(3 * half), [1, undefined]);
  assertEquals(first(3 * half, 3), [1, 3 * half]);
  assertEquals(first(), [0, undefined]);
});
