import { assert, assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import type { HostNode } from "../../../../lib/base/part/mod.ts";
import type { Lock, LockOptions } from "../../../../lib/cluster/state/mod.ts";
import { GROUP_RETRY_MS } from "../../../../lib/hosting/workers/limits.ts";
import {
  type GroupedProgram,
  ProgramGroup,
} from "../../../../lib/hosting/workers/programs/program_group.ts";
import type { NodeEvent } from "../../../../lib/base/wire/mod.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

/** Locks that are given when the test says so, and lost likewise. */
class Locks {
  readonly waiting: PromiseWithResolvers<Lock>[] = [];
  readonly released: number[] = [];
  /** Ends the wait for the lock that was asked for last. */
  signal: AbortSignal | undefined;
  #lastToken = 0;

  readonly acquire = (name: string, { signal }: LockOptions): Promise<Lock> => {
    assertEquals(name, "group/g");
    this.signal = signal;
    const turn = Promise.withResolvers<Lock>();
    this.waiting.push(turn);
    return turn.promise;
  };

  /** The group's turn has come; what is returned takes the lock away. */
  give(): () => void {
    const token = ++this.#lastToken;
    const over = new AbortController();
    const lost = Promise.withResolvers<ClusterError>();
    const lock = {
      token,
      lost: lost.promise,
      signal: over.signal,
      get isHeld() {
        return !over.signal.aborted;
      },
      release: () => {
        this.released.push(token);
        return Promise.resolve(true);
      },
    };
    this.waiting.shift()?.resolve(lock as unknown as Lock);
    return () => {
      const error = new ClusterError("LEASE_NOT_FOUND", "It is lost");
      over.abort(error);
      lost.resolve(error);
    };
  }
}

/** A program that notes what it is told. */
class Noted implements GroupedProgram {
  readonly plan: { readonly name: string };
  readonly told: string[];
  readonly #group: ProgramGroup;

  constructor(name: string, told: string[], group: ProgramGroup) {
    this.#group = group;
    this.plan = { name };
    this.told = told;
  }

  enter(): Promise<void> {
    return this.#note(`runs under ${this.#group.held?.token}`);
  }

  exit(): Promise<void> {
    return this.#note("ends");
  }

  cut(): Promise<void> {
    return this.#note("is killed");
  }

  #note(what: string): Promise<void> {
    this.told.push(`${this.plan.name} ${what}`);
    return Promise.resolve();
  }
}

/** Lets everything go on that waits for nothing but promises. */
const settle = () => new Promise((resolve) => setTimeout(resolve, 0));

function stage() {
  const locks = new Locks();
  const told: string[] = [];
  const news: string[] = [];
  const clock = new ManualClock();
  const emit = (event: NodeEvent) => void news.push(event.event === "program" ? event.change : "");
  const node = { ports: { clock }, events: { emit } } as unknown as HostNode;
  const leaving = new AbortController();
  const group = new ProgramGroup("g", node, locks.acquire, leaving.signal);
  const [a, b] = [new Noted("a", told, group), new Noted("b", told, group)];
  return { group, locks, told, news, clock, leaving, a, b };
}

Deno.test("programs of a group start in order when its lock is held, and not before", async () => {
  const { group, locks, told, a, b } = stage();
  await group.want(a);
  await group.want(b);
  assertEquals([told, locks.waiting.length, group.view().token], [[], 1, null]);
  locks.give();
  await settle();
  assertEquals([told, group.view().token], [["a runs under 1", "b runs under 1"], 1]);
});

Deno.test("a lost lock kills the programs synchronously, and the next holder has a greater token", async () => {
  const { group, locks, told, a } = stage();
  await group.want(a);
  const lose = locks.give();
  await settle();
  lose();
  assertEquals(told, ["a runs under 1", "a is killed"]);
  await settle();
  assertEquals([group.view().token, locks.waiting.length], [null, 1]);
  locks.give();
  await settle();
  assertEquals(told.at(-1), "a runs under 2");
});

Deno.test("when the last program is stopped the lock goes to the next, once it has ended", async () => {
  const { group, locks, told, a, b } = stage();
  await group.want(a);
  await group.want(b);
  locks.give();
  await settle();
  await group.unwant(a);
  assertEquals([told.at(-1), locks.released], ["a ends", []]);
  const ended = Promise.withResolvers<void>();
  b.exit = () => ended.promise;
  const unwanted = group.unwant(b);
  await settle();
  assertEquals(locks.released, []);
  ended.resolve();
  await unwanted;
  // Whoever is wanted now waits for the next turn: the lock is on its way to another.
  await group.want(a);
  await settle();
  assertEquals([locks.released, told.at(-1), locks.waiting.length], [[1], "a ends", 1]);
});

Deno.test("a program that is still stopping keeps the lock, and is killed if that is lost", async () => {
  const { group, locks, told, a, b } = stage();
  await group.want(a);
  await group.want(b);
  const lose = locks.give();
  await settle();
  a.exit = () => new Promise(() => {});
  void group.unwant(a);
  await group.unwant(b);
  await settle();
  assertEquals(locks.released, []);
  lose();
  assertEquals(told.slice(2), ["b ends", "a is killed"]);
});

Deno.test("a stop that a start has cancelled does not release the lock of the next stop", async () => {
  const { group, locks, a } = stage();
  await group.want(a);
  locks.give();
  await settle();
  void group.unwant(a);
  void group.want(a);
  a.exit = () => new Promise(() => {});
  void group.unwant(a);
  await settle();
  assertEquals(locks.released, []);
});

Deno.test("a lock that is acquired when no program is wanted is released at once", async () => {
  const { group, locks, told, a } = stage();
  await group.want(a);
  await group.unwant(a);
  locks.give();
  await settle();
  assertEquals([told, locks.released], [[], [1]]);
  assert(group.view().programs.length === 0);
});

Deno.test("a program never starts under a lock that is about to be released", async () => {
  for (let microtasks = 0; microtasks < 8; microtasks++) {
    const { group, locks, told, a } = stage();
    await group.want(a);
    await group.unwant(a);
    locks.give();
    for (let passed = 0; passed < microtasks; passed++) await Promise.resolve();
    await group.want(a);
    await settle();
    assertEquals(told, locks.released.length === 0 ? ["a runs under 1"] : []);
  }
});

Deno.test("a program that is wanted while its group runs here starts at once, and once", async () => {
  const { group, locks, told, news, clock, a, b } = stage();
  await group.want(a);
  clock.time = 500;
  locks.give();
  await settle();
  clock.time = 2_000.4;
  for (const program of [b, b, a]) await group.want(program);
  assertEquals(told, ["a runs under 1", "b runs under 1"]);
  assertEquals(group.view(), { group: "g", token: 1, sinceMs: 1_500, programs: ["a", "b"] });
  assertEquals(news, ["held"]);
});

Deno.test("a program does not start any more when its turn to start comes too late", async () => {
  for (const isLost of [true, false]) {
    const { group, locks, told, a, b } = stage();
    const begun = Promise.withResolvers<void>();
    a.enter = () => begun.promise;
    await group.want(a);
    await group.want(b);
    const lose = locks.give();
    await settle();
    if (isLost) lose();
    else await group.unwant(b);
    begun.resolve();
    await settle();
    assertEquals(told, isLost ? ["a is killed", "b is killed"] : ["b ends"]);
  }
});

Deno.test("without a quorum the lock is requested again, but only while a program is wanted", async () => {
  const { group, locks, news, clock, a } = stage();
  await group.want(a);
  locks.waiting.shift()?.reject(new ClusterError("NO_QUORUM", "There is no majority"));
  await settle();
  assertEquals([locks.waiting.length, clock.due], [0, [GROUP_RETRY_MS]]);
  clock.advance(GROUP_RETRY_MS);
  await settle();
  assertEquals(locks.waiting.length, 1);
  locks.give();
  await settle();
  await group.unwant(a);
  await settle();
  assertEquals([locks.released, locks.waiting.length], [[1], 0]);
  // Who is wanted later has the group wait for its turn again.
  await group.want(a);
  assertEquals([locks.waiting.length, news], [1, ["held"]]);
});

Deno.test("a claim that is repeated at once without a quorum fails again", async () => {
  const { group, locks } = stage();
  for (let attempt = 0; attempt < 2; attempt++) {
    const claimed = group.claim();
    locks.waiting.shift()?.reject(new ClusterError("NO_QUORUM", "No majority"));
    await assertRejects(() => claimed, ClusterError, "cannot get its lock");
  }
});

Deno.test("a claim needs a quorum also while the member waits for the lock", async () => {
  const { group, locks, a } = stage();
  await group.want(a);
  const claimed = group.claim();
  locks.waiting.pop()?.reject(new ClusterError("NO_QUORUM", "No majority"));
  await assertRejects(() => claimed, ClusterError, "cannot get its lock");
  const again = group.claim();
  locks.waiting.pop()?.reject(new ClusterError("LOCKED", "Another member holds it"));
  await again;
  assertEquals(locks.waiting.length, 1, "the member keeps its place in the queue");
});

Deno.test("a node that leaves waits for no lock, and says nothing of one that it loses then", async () => {
  const { group, locks, news, leaving, a } = stage();
  await group.want(a);
  const lose = locks.give();
  await settle();
  assertEquals(locks.signal?.aborted, false);
  leaving.abort();
  lose();
  await settle();
  assertEquals([locks.signal?.aborted, locks.waiting.length, news], [true, 0, ["held"]]);
  const losing = stage();
  await losing.group.want(losing.a);
  const take = losing.locks.give();
  await settle();
  take();
  assertEquals(losing.news, ["held", "lost"]);
});
