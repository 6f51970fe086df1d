import { assertEquals } from "@std/assert";
import { SECURITY_TABLE } from "../../../../lib/cluster/security/mod.ts";
import { State, TableRegistry } from "../../../../lib/cluster/state/store/mod.ts";

const SECURED = new TableRegistry([SECURITY_TABLE]);

const ADA = "client:c0000000001";
const EVE = "client:c0000000002";

/** A state in which ada has the lease 1 and the session 2, and a member the lease 3. */
function ownedState(): State {
  const state = new State(SECURED);
  state.apply(1, { type: "security-revoke", id: "none" }, "security");
  state.apply(2, { type: "lease-grant", ttlMs: 5_000, drawnId: 1, principal: ADA });
  state.apply(3, { type: "session-open", ttlMs: 5_000, drawnId: 2, principal: ADA });
  state.apply(4, { type: "lease-grant", ttlMs: 5_000, drawnId: 3 });
  state.apply(5, { type: "lock-acquire", name: "l", lease: 1, principal: ADA });
  return state;
}

const stamped = { session: 2, sequence: 1, acknowledged: 1 };
const put = { type: "put", key: "a", value: 1 };
const others: [command: object, says: unknown][] = [
  [{ ...put, lease: 1 }, "LEASE_NOT_FOUND"],
  [{ ...put, lease: 3 }, "LEASE_NOT_FOUND"],
  [{ type: "transaction", then: [{ ...put, lease: 1 }] }, "LEASE_NOT_FOUND"],
  [{ type: "cas", key: "a", value: 1, expect: { absent: true }, lease: 1 }, "LEASE_NOT_FOUND"],
  [{ type: "lease-revoke", lease: 1 }, "LEASE_NOT_FOUND"],
  [{ type: "lock-acquire", name: "m", lease: 1 }, "LEASE_NOT_FOUND"],
  [{ type: "lock-release", name: "l", lease: 1 }, { type: "done", changed: false }],
  [{ type: "session-close", session: 2 }, { type: "done", changed: false }],
  [{ ...put, ...stamped }, "SESSION_EXPIRED"],
  [{ type: "keep-alive", leases: [1, 3], sessions: [2] }, {
    type: "keep-alive",
    lost: { leases: [1, 3], sessions: [2] },
  }],
];

Deno.test.each(others)(
  "a lease is invisible to other clients: %j",
  (asked, says) => {
    const { outcome } = ownedState().apply(6, { ...asked, principal: EVE });
    assertEquals(outcome.ok ? outcome.result : outcome.error.code, says);
  },
);

Deno.test.each(others)("the owner and members may use a lease: %j", (asked) => {
  const wasLeaseThree = JSON.stringify(asked).includes("3");
  for (const principal of wasLeaseThree ? [undefined] : [ADA, undefined]) {
    const { outcome } = ownedState().apply(6, {
      ...asked,
      ...(principal === undefined ? {} : { principal }),
    });
    assertEquals(outcome.ok, true, JSON.stringify(outcome));
  }
});

Deno.test("a snapshot says whose leases and sessions are", () => {
  const state = State.restore([...ownedState().snapshot()], SECURED);
  const { outcome } = state.apply(6, { type: "lease-revoke", lease: 1, principal: EVE });
  assertEquals(outcome.ok, false);
  assertEquals(state.apply(7, { ...put, ...stamped, principal: EVE }).outcome.ok, false);
  assertEquals(state.apply(8, { ...put, ...stamped, principal: ADA }).outcome.ok, true);
});

Deno.test("the principal of a command is a short text in a secured cluster, and absent in a plain one", () => {
  for (const principal of [1, "", "x".repeat(65), null]) {
    const { outcome } = ownedState().apply(6, { ...put, principal });
    assertEquals(outcome.ok ? "ok" : outcome.error.code, "BAD_REQUEST", JSON.stringify(principal));
    assertEquals(new State().apply(1, { ...put, principal }).outcome.ok, true);
  }
  const plain = new State();
  plain.apply(1, { type: "lease-grant", ttlMs: 5_000, principal: ADA });
  assertEquals(plain.apply(2, { ...put, lease: 1, principal: EVE }).outcome.ok, true);
});

Deno.test("a backup has everything but what is secret", () => {
  const state = ownedState();
  assertEquals([state.hasSecrets, new State().hasSecrets], [true, false]);
  const restored = State.restore([...state.backup()]);
  assertEquals([restored.lock("l"), restored.hasSecrets], [[1], false]);
});

Deno.test("the leases of programs are listed with their owners and locks, and those of members are not", () => {
  assertEquals([...ownedState().ownedLeases()], [{ lease: 1, owner: ADA, locks: ["l"] }]);
});
