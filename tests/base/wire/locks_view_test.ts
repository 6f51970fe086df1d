import { assertEquals } from "@std/assert";
import { readLeases, readLocks } from "../../../lib/base/wire/mod.ts";

const HOLDER = { lease: 3, owner: "n1", ttlMs: 10_000, leftMs: 9_000 };
const NOBODY = { lease: 0, owner: null, ttlMs: 0, leftMs: null };

Deno.test("locks and leases are read as a member told them", () => {
  const locks = [{ name: "job", token: 7, holder: HOLDER, waiters: [{ ...HOLDER, lease: 4 }] }];
  assertEquals(readLocks({ locks: structuredClone(locks) }), locks);
  const leases = [{ ...HOLDER, keyCount: 2, keys: ["a", "b"] }];
  assertEquals(readLeases({ leases: structuredClone(leases) }), leases);
});

Deno.test("missing or mistyped fields of locks and leases get defaults", () => {
  const lock = { name: "job", token: 0, holder: NOBODY, waiters: [] };
  const odd = { name: "job", token: "7", holder: "n1", waiters: { lease: 4 } };
  assertEquals(readLocks({ locks: [{ name: "job" }, odd, "job"] }), [lock, lock]);
  const lease = { ...NOBODY, keyCount: 0, keys: [] };
  const oddLease = { lease: "3", owner: 1, ttlMs: null, leftMs: "9", keyCount: [], keys: "a" };
  assertEquals(readLeases({ leases: [{}, oddLease, null] }), [lease, lease]);
  for (const answer of [null, 7, [], { locks: {}, leases: 1 }]) {
    assertEquals([readLocks(answer), readLeases(answer)], [[], []]);
  }
});
