import { assertEquals } from "@std/assert";
import { holderKey, Lessor, State } from "../../../../lib/cluster/state/store/mod.ts";

/** A state with leases 1 to 4, which takes commands one after another. */
class Locks {
  readonly state = new State();
  #index = 0;

  constructor() {
    for (const drawnId of [3, 1, 2, 4]) this.do({ type: "lease-grant", ttlMs: 5_000, drawnId });
  }

  do(command: object): void {
    this.state.apply(++this.#index, command as never);
  }

  acquire(name: string, lease: number): void {
    this.do({ type: "lock-acquire", name, lease, wait: true });
  }

  /** Names, with the leases that hold and wait. */
  seen(prefix = "", after?: string): [string, ...number[]][] {
    return [...this.state.lockStandings(prefix, after)]
      .map(({ name, leases }) => [name, ...leases.map(({ lease }) => lease)]);
  }
}

Deno.test("each lock is listed once, with its holder and then its waiters", () => {
  const locks = new Locks();
  locks.acquire("b", 3);
  locks.acquire("b", 1);
  locks.acquire("b", 4);
  // Its key is between those of the holders of "b" and of "b/1/x".
  locks.acquire("b/1", 2);
  locks.acquire("a", 2);
  assertEquals(locks.seen(), [["a", 2], ["b/1", 2], ["b", 3, 1, 4]]);
  assertEquals(locks.seen("b"), [["b/1", 2], ["b", 3, 1, 4]]);
  assertEquals(locks.seen("b/"), [["b/1", 2]]);
  assertEquals(locks.seen("b/3"), [], "the lease of a key is no part of the lock's name");
  locks.do({ type: "lease-revoke", lease: 3 });
  assertEquals(locks.seen("b"), [["b", 1, 4], ["b/1", 2]]);
  const [first] = locks.state.lockStandings("");
  assertEquals(first?.token, locks.state.get("$lock/a/2").revision - 1);
});

Deno.test("a listing resumes after the last holder read", () => {
  const locks = new Locks();
  for (const name of ["a", "b", "c"]) locks.acquire(name, 1);
  const [, second] = locks.state.lockStandings("");
  assertEquals(locks.seen("", holderKey(second as never)), [["c", 1]]);
});

Deno.test("leases are listed by id, with some of their keys", () => {
  const locks = new Locks();
  for (const key of ["c", "b", "a"]) locks.do({ type: "put", key, value: 1, lease: 2 });
  const found = [...locks.state.leaseStandings(1, 2)];
  assertEquals(found.map(({ lease, keyCount, keys }) => [lease, keyCount, keys]), [
    [2, 3, ["b", "c"]],
    [3, 0, []],
    [4, 0, []],
  ]);
  assertEquals([found[0]?.owner, found[0]?.ttlMs], [null, 5_000]);
});

Deno.test("the leader alone knows how long a lease has left", () => {
  const clock = new Lessor();
  assertEquals(clock.leaseLeftMs(0, 7), undefined);
  const alive = { type: "alive", kind: "lease", id: 7, ttlMs: 1_000, counter: 1 } as const;
  clock.handle(0, { type: "elected", alive: [alive] });
  assertEquals([clock.leaseLeftMs(0, 7), clock.leaseLeftMs(200, 7)], [1_000, 800]);
  clock.handle(200, { type: "tick" });
  clock.handle(400, { ...alive, counter: 2 });
  assertEquals([clock.leaseLeftMs(500, 7), clock.leaseLeftMs(500, 8)], [900, undefined]);
  clock.handle(600, { type: "deposed" });
  assertEquals(clock.leaseLeftMs(600, 7), undefined);
});
