import { assert, assertEquals } from "@std/assert";
import {
  ETCD_CODES,
  type EtcdCalls,
  EtcdError,
  type EtcdTxnRequest,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { SESSION_RESULTS } from "../../../../lib/base/core/mod.ts";
import { POLICY_TABLE } from "../../../../lib/cluster/services/policy_table.ts";
import {
  type Command,
  kvClientOf,
  type Outcome,
  resultOf,
} from "../../../../lib/cluster/state/mod.ts";
import { ROUNDS } from "../../../../lib/messaging/etcd/engine/limits.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { TALLY } from "../../../cluster/state/store/tally_table.ts";
import { FalseEngines } from "./false_engines.ts";
import type { FalseEtcd } from "./false_etcd.ts";
import { bytesOf as b } from "./key_text.ts";
import { LeapingClock } from "./leaping_clock.ts";

const ADMITS_ALL = { key: "a", target: "version", operator: ">", operand: 0 } as const;
const ORDERS_VALUES = { key: "a", target: "value", operator: "<", operand: 9 } as const;
const GET_A = { type: "get", key: "a" } as const;
const FULL = new EtcdError(
  ETCD_CODES.RESOURCE_EXHAUSTED,
  "etcdserver: mvcc: database space exceeded",
);

function puts(count: number): { type: "put"; key: string; value: number }[] {
  return Array.from({ length: count }, (_, at) => ({ type: "put", key: `p/${at}`, value: at }));
}

Deno.test("a command on keys costs one request, and one that orders values two", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { etcd, first } = engines;
  const kv = kvClientOf(first);
  await kv.put("a", 1);
  const table: [about: string, work: () => Promise<unknown>, requests: number][] = [
    ["put", () => kv.put("a", 2), 1],
    ["get", () => kv.get("a"), 1],
    ["list", () => kv.list(""), 1],
    ["delete", () => kv.delete("b"), 1],
    ["cas", () => kv.compareAndSet("a", { absent: true }, 3), 1],
    ["read", () => kv.transaction({ if: [ADMITS_ALL], then: [GET_A] }), 1],
    ["write", () => kv.transaction({ if: [ADMITS_ALL], then: puts(1) }), 1],
    // A longer one has no room to read what it made beside it.
    ["63 puts", () => kv.transaction({ then: puts(63) }), 1],
    ["64 puts", () => kv.transaction({ then: puts(64) }), 2],
    ["order", () => kv.transaction({ if: [ORDERS_VALUES], then: [GET_A] }), 2],
    ["now", () => first.watch({ op: "watch", key: "a", waitMs: 0 }), 1],
  ];
  for (const [about, work, requests] of table) {
    const before = etcd.requests;
    const { revision } = first.status();
    await work();
    assertEquals([about, etcd.requests - before], [about, requests]);
    // What reads takes no revision, and needs no room.
    const isRead = ["get", "list", "read", "now"].includes(about);
    assertEquals([about, first.status()["revision"] === revision], [about, isRead]);
  }
});

Deno.test("a transaction that reads and writes is done once, though its answer is lost", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const kv = kvClientOf(engines.first);
  await kv.put("a", 1);
  let answers = 0;
  engines.etcd.loses = (name) => name === "txn" && answers++ === 0;
  const { results } = await kv.transaction({
    then: [GET_A, { type: "put", key: "b", value: 1 }],
  });
  assertEquals(results[0]?.type === "get" && results[0].entry?.value, 1);
  assertEquals((await kv.get("b"))?.version, 1);
});

Deno.test("a resent command returns its original result, whatever changed since", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, second } = engines;
  const kv = kvClientOf(first);
  for (const key of ["a", "b", "c", "d/1", "d/2"]) await kv.put(key, 1);
  const { session } = resultOf(await first.apply({ type: "session-open", ttlMs: 60_000 }));
  const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  resultOf(await first.apply({ type: "lock-acquire", name: "job", lease }));
  const commands: Command[] = [
    { type: "put", key: "a", value: 2, lease },
    { type: "delete", key: "b" },
    { type: "delete", key: "none" },
    { type: "delete", prefix: "d/" },
    { type: "cas", key: "c", expect: { value: 1 }, value: 2 },
    { type: "cas", key: "c", expect: { absent: true }, value: 3 },
    { type: "cas", key: "none", expect: { value: 1 }, value: 3 },
    { type: "cas", key: "new", expect: { absent: true }, value: { of: "a lease" }, lease },
    { type: "transaction", if: [ORDERS_VALUES], then: [{ type: "list", prefix: "" }, ...puts(2)] },
    { type: "transaction", if: [{ ...ADMITS_ALL, key: "none" }], else: [...puts(2), GET_A] },
    { type: "transaction", if: [ORDERS_VALUES, { ...ORDERS_VALUES, operand: 0 }], then: puts(2) },
    {
      type: "transaction",
      then: [
        { type: "delete", prefix: "p/" },
        { type: "list", prefix: "", limit: 2 },
        { type: "put", key: "a", value: 3 },
      ],
    },
    { type: "transaction", then: puts(64) },
    {
      type: "transaction",
      if: puts(60).map(({ key }) => ({ ...ADMITS_ALL, key })),
      then: puts(126),
    },
    { type: "lock-release", name: "job", lease },
    { type: "lock-release", name: "job", lease },
  ];
  const numbered = commands.map((each, at) => ({ ...each, session, sequence: at + 1 }) as Command);
  const done: Outcome[] = [];
  for (const command of numbered) done.push(await first.apply(command));
  assertEquals(done.map(({ ok }) => ok), commands.map(() => true));
  for (const { key } of (await kv.list("")).entries) {
    if (!key.startsWith("$")) await kv.delete(key);
  }
  for (const [at, command] of numbered.entries()) {
    assertEquals(await second.apply(command), done[at], JSON.stringify(command));
  }
});

Deno.test("a late retry reports whether the command was applied", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, second, etcd } = engines;
  const { session } = resultOf(await first.apply({ type: "session-open", ttlMs: 60_000 }));
  const put = { type: "put", key: "a", value: 1, session, sequence: 1 } as const;
  const done = await first.apply(put);

  // What it replaced is forgotten.
  const { revision } = await kvClientOf(first).put("a", 2);
  resultOf(await first.apply({ type: "compact", revision }));
  const { code, details } = await failureOf(second.apply(put));
  assertEquals([code, details], ["COMPACTED", { outcome: "done", revision: done.revision }]);

  // What it read is too large for an answer.
  const value = new TextEncoder().encode(`"${"x".repeat(1_100_000)}"`);
  const keys = ["w", "x", "y", "z"];
  for (const key of keys) await etcd.client().call("put", { key: b(`k/${key}`), value });
  const then = [
    { type: "put", key: "b", value: 1 } as const,
    ...keys.map((key) => ({ ...GET_A, key })),
  ];
  for (const engine of [first, second]) {
    const large = await failureOf(
      engine.apply({ type: "transaction", then, session, sequence: 2 }),
    );
    assertEquals([large.code, large.details], ["TOO_LARGE", { outcome: "done" }]);
  }

  // Its number is so old that its slot has a later one.
  await first.apply({ ...put, sequence: 1 + SESSION_RESULTS });
  const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  const late = [put, { type: "lock-acquire", name: "job", lease, session, sequence: 1 } as const];
  for (const command of late) {
    const outcome: Outcome = await first.apply(command);
    assertEquals(outcome.ok || outcome.error.code, "STALE_SEQUENCE", command.type);
  }
});

Deno.test("a retry whose stamp cannot be read has an unknown outcome", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, second, etcd } = engines;
  const { session } = resultOf(await first.apply({ type: "session-open", ttlMs: 60_000 }));
  const put = { type: "put", key: "a", value: 1, session, sequence: 1 } as const;
  const done = await first.apply(put);

  // Its slot cannot be read.
  const denied = new EtcdError(ETCD_CODES.PERMISSION_DENIED, "etcdserver: permission denied");
  etcd.refuse = (name) => name === "range" ? denied : undefined;
  const { details } = await failureOf(second.apply(put));
  assertEquals(details?.["outcome"], "unknown");
  etcd.refuse = () => undefined;
  assertEquals(await second.apply(put), done);

  // Its session ends before that.
  etcd.refuse = (name) => {
    if (name === "range") etcd.answer("leaseRevoke", { id: session }, () => {});
    return undefined;
  };
  const unknown = await failureOf(second.apply(put));
  assertEquals([unknown.code, unknown.details], ["UNREACHABLE", { outcome: "unknown" }]);
  // Who knows that it was sent before hears the rest.
  etcd.refuse = () => undefined;
  const outcome: Outcome = await second.apply(put);
  assertEquals(outcome.ok || outcome.error.code, "SESSION_EXPIRED");
  assertEquals((await kvClientOf(first).get("a"))?.version, 1);
});

Deno.test("a put distinguishes an expired lease from an expired session", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first } = engines;
  const { session } = resultOf(await first.apply({ type: "session-open", ttlMs: 60_000 }));
  const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  const put = { type: "put", key: "a", value: 1 } as const;
  const table = [
    [{ session, sequence: 1, lease }, true],
    [{ session, sequence: 2, lease: 7 }, "LEASE_NOT_FOUND"],
    [{ session: 8, sequence: 1, lease }, "SESSION_EXPIRED"],
    [{ session: 8, sequence: 1, lease: 7 }, "SESSION_EXPIRED"],
  ] as const;
  for (const [about, says] of table) {
    const outcome: Outcome = await first.apply({ ...put, ...about });
    assertEquals(outcome.ok || outcome.error.code, says);
  }
});

Deno.test("a transaction with too many operations is refused, naming the limit", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const kv = kvClientOf(engines.first);
  await kv.put("a", 1);
  for (const compare of [ADMITS_ALL, ORDERS_VALUES]) {
    const { code, details } = await failureOf(kv.transaction({ if: [compare], then: puts(127) }));
    assertEquals([code, details?.["limit"]], ["TOO_LARGE", 126]);
  }
  // Where a condition is judged here, and another by etcd, that takes one more.
  const both = { if: [ADMITS_ALL, ORDERS_VALUES] };
  assertEquals((await failureOf(kv.transaction({ ...both, then: puts(126) }))).code, "TOO_LARGE");
  assertEquals((await kv.transaction({ ...both, then: puts(125) })).succeeded, true);
});

/** Has somebody else change keys before each transaction, their values as they are. */
function disturb(etcd: FalseEtcd, keys: readonly string[]): () => number {
  let transactions = 0;
  etcd.refuse = (name, request) => {
    if (name !== "txn" || isRead(request as EtcdTxnRequest)) return undefined;
    transactions++;
    for (const key of keys) etcd.answer("put", { key: b(key), ignoreValue: true }, () => {});
    return undefined;
  };
  return () => transactions;
}

function isRead({ success = [], failure = [] }: EtcdTxnRequest): boolean {
  return [...success, ...failure].every((each) => "requestRange" in each);
}

Deno.test("constant contention fails a command without applying it", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const [kv, tally] = [kvClientOf(first), first.copyOf(TALLY)];
  const set = { type: "policies-set", service: "greet", policy: { retries: 1 } };
  const add = { type: "tally-add", name: "a", by: 1 };
  await kv.put("a", 1);
  const counted = resultOf<unknown>(await tally.apply(add));
  resultOf<unknown>(await first.applyTo(POLICY_TABLE, set));
  const transactions = disturb(etcd, ["k/a", `t/${POLICY_TABLE.name}`, `t/${TALLY.name}`]);
  const tries = [
    () => first.apply({ type: "transaction", if: [ORDERS_VALUES], then: puts(1) }),
    () => first.applyTo(POLICY_TABLE, { ...set, service: "other" }),
    () => tally.apply(add),
  ];
  for (const [at, work] of tries.entries()) {
    const outcome = await work();
    assert(!outcome.ok);
    assertEquals([outcome.error.code, transactions()], ["OVERLOADED", (at + 1) * ROUNDS]);
  }
  etcd.refuse = () => undefined;
  assertEquals((await kv.list("p/")).entries, []);
  assertEquals((await kv.list("$policy/")).entries.length, 1);
  assertEquals(resultOf<unknown>(await tally.apply(add)), { ...counted as object, count: 2 });
});

Deno.test("acquiring a lock fails under constant contention", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  await kvClientOf(first).put("a", 1);
  const key = b("k/$lock/job/7");
  const others: Partial<Record<keyof EtcdCalls, () => void>> = {
    txn: () => etcd.answer("put", { key, value: b("{}") }, () => {}),
    range: () => etcd.answer("deleteRange", { key }, () => {}),
  };
  etcd.refuse = (name) => void others[name]?.();
  const outcome = await first.apply({ type: "lock-acquire", name: "job", lease, wait: true });
  assertEquals(outcome.ok || outcome.error.code, "OVERLOADED");
  etcd.refuse = () => undefined;
  assertEquals(
    resultOf(await first.apply({ type: "lock-acquire", name: "job", lease })).state,
    "held",
  );
});

Deno.test("a deletion from a full etcd counts what it deleted, though its answer is lost", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const kv = kvClientOf(first);
  for (const key of ["a/1", "a/2", "b"]) await kv.put(key, 1);
  const has = (request: unknown, what: string) => JSON.stringify(request).includes(`"${what}"`);
  etcd.refuse = (name, request) => name === "txn" && has(request, "requestPut") ? FULL : undefined;
  let answers = 0;
  etcd.loses = (_, request) =>
    has(request, "requestDeleteRange") && !has(request, "requestPut") && answers++ === 0;
  assertEquals(await kv.delete({ prefix: "a/" }), 2);
  assertEquals([await kv.delete("a/1"), await kv.delete("b"), answers], [0, 1, 4]);
  await failureOf(kv.put("b", 1));

  // Others put the same keys all the time.
  const { refuse } = etcd;
  etcd.refuse = (name, request) => {
    if (has(request, "requestDeleteRange")) etcd.answer("put", { key: b("k/a/1") }, () => {});
    return refuse(name, request);
  };
  assertEquals((await failureOf(kv.delete("a/1"))).code, "OVERLOADED");
});

Deno.test("a full etcd's other refusals keep their own error", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const kv = kvClientOf(first);
  await kv.put("a", 1);
  const denied = new EtcdError(ETCD_CODES.PERMISSION_DENIED, "etcdserver: permission denied");
  const hasPut = (request: unknown) => JSON.stringify(request).includes('"requestPut"');
  etcd.refuse = (name, request) => name !== "txn" ? undefined : hasPut(request) ? FULL : denied;
  assertEquals((await failureOf(kv.delete("a"))).code, "NOT_PERMITTED");
  // A token that has run out is no doubt: the deletion is made again.
  let tries = 0;
  const old = new EtcdError(ETCD_CODES.UNAUTHENTICATED, "etcdserver: invalid auth token");
  etcd.refuse = (name) =>
    name === "txn" ? FULL : name === "deleteRange" && tries++ === 0 ? old : undefined;
  assertEquals([await kv.delete("a"), tries], [1, 2]);
});
