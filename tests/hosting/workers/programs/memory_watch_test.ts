import { assert, assertEquals } from "@std/assert";
import { ClusterError, type Processes, type UsageOfGroups } from "../../../../lib/base/core/mod.ts";
import { MEMORY_LOOK_MS, MEMORY_STEADY_LOOK_MS } from "../../../../lib/hosting/workers/limits.ts";
import {
  type BoundedProgram,
  MemoryWatch,
} from "../../../../lib/hosting/workers/programs/memory_watch.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const MIB = 2 ** 20;
const LIMIT = 1_024 * MIB;

/** A machine on which each process has ten times its id of memory, unless it cannot be told. */
class Machine implements Pick<Processes, "usage"> {
  readonly asked: number[][] = [];
  canTell = true;

  usage(leaders: readonly number[], told: (usage: UsageOfGroups | ClusterError) => void): void {
    this.asked.push([...leaders]);
    if (!this.canTell) return told(new ClusterError("NOT_PERMITTED", "There is no ps"));
    told(new Map(leaders.map((pid) => [pid, { residentBytes: 10 * pid, cpuMs: 0 }])));
  }
}

/** A program that remembers what it was told. */
function program(pids: Map<number, number>): BoundedProgram & { told: unknown[] } {
  const told: unknown[] = [];
  return {
    pids,
    told,
    input(input) {
      if (input.type === "memory") told.push([input.worker, input.residentBytes]);
    },
  };
}

Deno.test("one check reports memory use to all programs, while they have workers", () => {
  const clock = new ManualClock();
  const machine = new Machine();
  const watch = new MemoryWatch(clock, machine as unknown as Processes);
  const [one, two] = [program(new Map([[1, 100], [2, 200]])), program(new Map([[1, 300]]))];
  watch.add(one, LIMIT);
  watch.add(two, LIMIT);
  watch.add(one, LIMIT);
  clock.advance(MEMORY_STEADY_LOOK_MS);
  assertEquals(machine.asked, [[100, 200, 300]]);
  assertEquals([one.told, two.told], [[[1, 1_000], [2, 2_000]], [[1, 3_000]]]);

  machine.canTell = false;
  clock.advance(MEMORY_STEADY_LOOK_MS + MEMORY_LOOK_MS);
  machine.canTell = true;
  (one.pids as Map<number, number>).clear();
  clock.advance(2 * MEMORY_STEADY_LOOK_MS + MEMORY_LOOK_MS);
  assertEquals(machine.asked.slice(1), [[100, 200, 300], [300]]);
  assertEquals([one.told.length, two.told.length], [2, 2]);

  (two.pids as Map<number, number>).clear();
  clock.advance(9 * MEMORY_LOOK_MS);
  assertEquals(machine.asked.length, 3);
  watch.add(one, LIMIT);
  watch.stop();
  clock.advance(20 * MEMORY_LOOK_MS);
  assertEquals(machine.asked.length, 3);
});

Deno.test("a program hears nothing of a worker that has just ended", () => {
  const clock = new ManualClock();
  const usage = (_: unknown, told: (usage: UsageOfGroups) => void) =>
    told(new Map([[200, { residentBytes: 5, cpuMs: 0 }]]));
  const watch = new MemoryWatch(clock, { usage } as unknown as Processes);
  const two = program(new Map([[1, 100], [2, 200]]));
  watch.add(two, LIMIT);
  clock.advance(MEMORY_STEADY_LOOK_MS);
  assertEquals(two.told, [[2, 5]]);
  watch.stop();
});

Deno.test("a stopped watch checks no more, and ignores a result in flight", () => {
  const clock = new ManualClock();
  const watch = new MemoryWatch(clock, new Machine() as unknown as Processes);
  watch.add(program(new Map([[1, 100]])), LIMIT);
  watch.stop();
  assertEquals(clock.due, []);

  let answer = (_: UsageOfGroups | ClusterError) => {};
  const late = new MemoryWatch(
    clock,
    { usage: (_: unknown, told: typeof answer) => void (answer = told) } as unknown as Processes,
  );
  const last = program(new Map([[1, 100]]));
  late.add(last, LIMIT);
  clock.advance(MEMORY_STEADY_LOOK_MS);
  late.stop();
  answer(new Map([[100, { residentBytes: 1, cpuMs: 0 }]]));
  assertEquals([last.told, clock.due], [[], []]);
});

/** Watches a worker with a limit of 200 MiB, until it would be killed, or for a minute. */
function watched(mibAt: (seconds: number) => number): number[] {
  const clock = new ManualClock();
  const start = clock.now();
  const usage = (_: unknown, told: (usage: UsageOfGroups) => void) =>
    told(new Map([[100, { residentBytes: mibAt((clock.now() - start) / 1_000) * MIB, cpuMs: 0 }]]));
  const watch = new MemoryWatch(clock, { usage } as unknown as Processes);
  const seen: number[] = [];
  watch.add({
    pids: new Map([[1, 100]]),
    input(input) {
      if (input.type === "memory") seen.push(input.residentBytes / MIB);
    },
  }, 200 * MIB);
  for (let ms = 0; ms < 60_000 && !seen.some((mib) => mib > 300); ms += 50) {
    clock.advance(start + ms);
  }
  watch.stop();
  return seen;
}

Deno.test("a worker that grows by 100 MiB a second is caught near 1.5 times its limit", () => {
  for (const idleMib of [10, 120, 199]) {
    for (let from = 0; from < 12; from += 0.3) {
      const peak = watched((seconds) => idleMib + 100 * Math.max(0, seconds - from)).at(-1)!;
      assert(peak > 300 && peak <= 325, `${peak} MiB, from ${idleMib} MiB at ${from} s`);
    }
  }
});

Deno.test("a leak is seen just over the limit, and a steady worker is checked rarely", () => {
  const firstOver = watched((seconds) => 10 + 15 * seconds).find((mib) => mib > 200)!;
  assert(firstOver < 205, `${firstOver} MiB`);
  const [small, full] = [watched(() => 10).length, watched(() => 200).length];
  assert(small <= 22 && full <= 62, `${small} and ${full} checks in a minute`);
});

Deno.test("what outlives a worker is killed only if the worker was over its limit", () => {
  const clock = new ManualClock();
  const killed: number[] = [];
  const machine = Object.assign(new Machine(), { killRemains: (pid: number) => killed.push(pid) });
  const watch = new MemoryWatch(clock, machine as unknown as Processes);
  const pids = new Map([[1, 100], [2, 300]]);
  watch.add(program(pids), 2_000);
  clock.advance(3 * MEMORY_LOOK_MS);
  assertEquals(killed, []);
  pids.clear();
  clock.advance(6 * MEMORY_LOOK_MS);
  assertEquals(killed, [300]);
});
