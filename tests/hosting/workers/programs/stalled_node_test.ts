/**
 * A node's process can stall, as when its virtual machine is paused. These tests check, on virtual
 * time, that the stall does not count toward any timeout that the node applies to a worker.
 */
import { assertEquals, assertMatch } from "@std/assert";
import type { Millis } from "../../../../lib/base/core/mod.ts";
import type { ProgramOptions } from "../../../../lib/hosting/workers/program_options.ts";
import { ProgramMachine } from "./program_machine.ts";

const READY = { type: "ready", ping: true };

interface Case {
  /** What the node waits for, as the test's name says it. */
  readonly awaited: string;
  readonly options?: Partial<ProgramOptions>;
  /** Makes the node wait for a worker that never reacts. */
  readonly begin?: (machine: ProgramMachine) => Promise<unknown>;
  /** The time that the worker then has left, roughly. */
  readonly leftMs: Millis;
  /** The event that shows the timeout. `-NAME` means that the process NAME has ended. */
  readonly timeoutEvent: RegExp;
}

const CASES: readonly Case[] = [
  { awaited: "a start", options: { startTimeoutMs: 10_000 }, leftMs: 10_000, timeoutEvent: /-it/ },
  {
    awaited: "a ping",
    begin(machine) {
      machine.lastStarted?.line(JSON.stringify(READY));
      return machine.pass(10_100);
    },
    leftMs: 10_000,
    timeoutEvent: /does not answer a ping/,
  },
  {
    awaited: "a call",
    options: { protocol: "plain", hungAfterMs: 2_000 },
    begin(machine) {
      void machine.call("it", null);
      return machine.pass(100);
    },
    leftMs: 12_000,
    timeoutEvent: /does not answer a call/,
  },
  {
    awaited: "a check",
    options: { protocol: "none", check: ["daemon", "check"] },
    leftMs: 5_000,
    timeoutEvent: /-check/,
  },
  {
    awaited: "a stop",
    options: { command: ["stubborn", "it"], protocol: "none", stopTimeoutMs: 8_000 },
    async begin(machine) {
      await machine.pass(10_000);
      void machine.programs.become([]);
      return machine.pass(100);
    },
    leftMs: 8_000,
    timeoutEvent: /-it/,
  },
];

for (const { awaited, options, begin, leftMs, timeoutEvent } of CASES) {
  Deno.test(`a stall of the node does not count toward the timeout of ${awaited}`, async () => {
    for (const stalledMs of [5_000, 40_000]) {
      const machine = new ProgramMachine();
      // Start a program named "it". Below, `take` returns the events since its last call.
      machine.become({ it: { command: ["daemon", "it"], ...options } }).catch(() => {});
      await machine.pass(300);
      await begin?.(machine);
      machine.take();
      machine.host.pause();
      machine.world.advance(stalledMs);
      machine.host.resume();
      await machine.pass(leftMs - 2_000);
      assertEquals(machine.take(), []);
      await machine.pass(3_000);
      assertMatch(machine.take().join(), timeoutEvent);
    }
  });

  Deno.test(`a pause of a worker does not count toward the timeout of ${awaited}`, async () => {
    const machine = new ProgramMachine();
    let pausedMs = 0;
    Object.assign(machine.processes, { pausedMs: () => pausedMs });
    machine.become({ it: { command: ["daemon", "it"], ...options } }).catch(() => {});
    await machine.pass(300);
    await begin?.(machine);
    machine.take();
    for (; pausedMs < 10_000; pausedMs += 100) await machine.pass(100);
    await machine.pass(leftMs - 2_000);
    assertEquals(machine.take(), []);
    await machine.pass(3_000);
    assertMatch(machine.take().join(), timeoutEvent);
  });
}
