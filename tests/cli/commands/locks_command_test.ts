import { assertEquals } from "@std/assert";
import { leasesTable, locksTable } from "../../../lib/cli/commands/locks_command.ts";
import { paletteFor } from "../../../lib/cli/terminal/mod.ts";
import { heads } from "../terminal/heads.ts";
import { painted, tonesIn } from "../terminal/tones.ts";

const LEASE = { lease: 123_456_789, owner: "client:c0000000001", ttlMs: 15_000, leftMs: 9_000 };

Deno.test("a narrow terminal drops a lock's state and token, and a lease's keys, last", () => {
  const lock = { name: "nightly", token: 7, holder: LEASE, waiters: [{ ...LEASE, owner: null }] };
  assertEquals(heads((paint) => locksTable([lock], paint)).slice(0, 5), [
    "LOCK STATE LEASE TOKEN TTL LEFT OWNER",
    "LOCK STATE LEASE TOKEN LEFT OWNER",
    "LOCK STATE LEASE TOKEN OWNER",
    "LOCK STATE LEASE TOKEN",
    "LOCK STATE TOKEN",
  ]);
  const lease = { ...LEASE, keyCount: 2, keys: ["web/1", "web/2"] };
  assertEquals(heads((paint) => leasesTable([lease], paint)).slice(0, 4), [
    "LEASE TTL LEFT OWNER KEYS NAMES",
    "LEASE LEFT OWNER KEYS NAMES",
    "LEASE LEFT KEYS NAMES",
    "LEASE KEYS NAMES",
  ]);
});

Deno.test("a lock's waiters stand below it, and a lease with more keys than are shown says so", () => {
  const paint = paletteFor(false);
  const held = { ...LEASE, leftMs: null };
  const waiters = [{ ...LEASE, lease: 5, owner: null }];
  const locks = locksTable([{ name: "a", token: 7, holder: held, waiters }], paint);
  assertEquals(locks.split("\n"), [
    "LOCK  STATE        LEASE  TOKEN  TTL  LEFT  OWNER",
    "a     held     123456789      7  15s     -  client:c0000000001",
    "a     waiting          5      -  15s    9s  -",
  ]);
  const leases = [{ ...LEASE, keyCount: 3, keys: ["a"] }, { ...held, keyCount: 0, keys: [] }];
  assertEquals(leasesTable(leases, paint).split("\n"), [
    "    LEASE  TTL  LEFT  OWNER               KEYS  NAMES",
    "123456789  15s    9s  client:c0000000001     3  a, …",
    "123456789  15s     -  client:c0000000001     0  -",
  ]);
  assertEquals([locksTable([], paint), leasesTable([], paint)], [
    ...["No lock is held", "There are no leases"],
  ]);
  const lock = { name: "a", token: 7, holder: held, waiters };
  assertEquals(tonesIn([locksTable([lock], painted())]), ["good: held", "doubtful: waiting"]);
});
