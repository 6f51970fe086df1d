import { assertEquals, assertThrows } from "@std/assert";
import { CannotRun, type ProcessHandler, SeededRandom } from "../../../lib/base/core/mod.ts";
import {
  HostWorld,
  type Script,
  ScriptedProcesses,
  type ScriptWorld,
} from "../../support/simulation/mod.ts";

/** A machine with a program on it, and what its owner hears. */
function machine(script: (world: ScriptWorld) => Script) {
  const world = new HostWorld(new SeededRandom(1));
  const host = world.boot(1);
  const processes = new ScriptedProcesses(host, { it: script });
  const heard: string[] = [];
  const process = processes.spawn({ command: ["it"] }, {
    line: (text) => void heard.push(text),
    tooLong: () => void heard.push("too long"),
    errorLine: (text) => void heard.push(`error: ${text}`),
    writable: () => void heard.push("writable"),
    ended: ({ code, signal }) => void heard.push(`ended ${signal ?? code}`),
  });
  return { world, host, processes, process, heard };
}

/** Says back what it reads. */
const echo = (world: ScriptWorld): Script => ({ line: (text) => world.say(text) });

Deno.test("a scripted program answers lines in order, and ends at the end of its input", () => {
  const { world, process, processes, heard } = machine(echo);
  process.write("a");
  process.write("b");
  world.advance(10);
  assertEquals(heard, ["a", "b"]);
  process.end();
  world.advance(10);
  assertEquals([heard.at(-1), processes.count], ["ended 0", 0]);
});

Deno.test("a program's output precedes its crash, and nothing follows it", () => {
  let late = 0;
  const { world, process, heard } = machine((world) => ({
    line() {
      world.say("last");
      world.after(5, () => late++);
      world.exit(7);
      world.say("never");
      world.exit(8);
    },
  }));
  process.write("go");
  world.advance(20);
  assertEquals([heard, late], [["last", "ended 7"], 0]);
});

Deno.test("a program that stops reading causes back-pressure until it resumes", () => {
  const { world, process, heard } = machine((world) => {
    world.setReading(false);
    world.after(50, () => world.setReading(true));
    return { line: (text) => world.say(text) };
  });
  world.advance(5);
  assertEquals(process.write("a"), false);
  world.advance(20);
  assertEquals(heard, []);
  world.advance(50);
  assertEquals(heard, ["a", "writable"]);
  assertEquals(process.write("b"), true);
  world.advance(20);
  assertEquals(heard, ["a", "writable", "b"]);
});

Deno.test("a program sees the end of its input when it resumes reading, and exerts no back-pressure once gone", () => {
  const reading: ((isReading: boolean) => void)[] = [];
  const start = () =>
    machine((world) => {
      world.setReading(false);
      reading.push((isReading) => world.setReading(isReading));
      return { line: (text) => world.say(text), inputEnded: () => world.exit(4) };
    });
  const { world, process, heard } = start();
  world.advance(5);
  process.write("a");
  process.end();
  world.advance(20);
  assertEquals(heard, []);
  reading[0]?.(true);
  world.advance(20);
  assertEquals(heard, ["a", "writable", "ended 4"]);
  const killed = start();
  killed.world.advance(5);
  assertEquals(killed.process.write("a"), false);
  killed.processes.kill(killed.process.pid);
  assertEquals(killed.process.write("b"), true);
});

Deno.test("a program may handle SIGTERM, and dies without a handler", () => {
  for (const [isAware, end] of [[true, "ended 3"], [false, "ended SIGTERM"]] as const) {
    const { world, process, heard } = machine((own) => {
      return { line() {}, ...isAware && { terminated: () => own.exit(3) } };
    });
    world.advance(5);
    process.kill("TERM");
    world.advance(5);
    assertEquals(heard, [end]);
  }
});

Deno.test("all programs of a machine hear that their owner is gone", () => {
  const { world, host, processes } = machine(echo);
  const others = new ScriptedProcesses(host, { it: echo });
  others.spawn({ command: ["it"] }, {} as ProcessHandler);
  world.advance(5);
  host.kill();
  world.advance(5);
  assertEquals([processes.count, others.count], [0, 0]);
});

Deno.test("a program that ignores SIGTERM is killed", () => {
  const { world, process, heard } = machine(() => ({ line() {}, terminated() {} }));
  world.advance(5);
  process.kill("TERM");
  world.advance(5);
  assertEquals(heard, []);
  process.kill("KILL");
  world.advance(5);
  assertEquals(heard, ["ended SIGKILL"]);
});

Deno.test("programs outlive their owner until they read the end of their input", () => {
  const { world, host, processes, heard } = machine((world) => ({
    line() {},
    inputEnded: () => world.after(30, () => world.exit(0)),
  }));
  world.advance(5);
  host.kill();
  world.advance(20);
  assertEquals(processes.count, 1);
  world.advance(20);
  assertEquals([processes.count, heard], [0, []]);
});

Deno.test("a paused owner gets its programs' events when it resumes", () => {
  const { world, host, process, heard } = machine(echo);
  world.advance(5);
  host.pause();
  process.write("a");
  world.advance(50);
  assertEquals(heard, []);
  host.resume();
  assertEquals(heard, ["a"]);
});

Deno.test("a simulated program without a script cannot be started", () => {
  const { processes } = machine(echo);
  processes.check("it");
  const start = () => processes.spawn({ command: ["other"] }, {} as ProcessHandler);
  for (const run of [() => processes.check("other"), start]) {
    const { exitCode } = assertThrows(run, CannotRun, "there is no such program");
    assertEquals(exitCode, 127, "as shells say it");
  }
  assertEquals(processes.count, 1);
});

Deno.test("resource use is reported only for running programs", () => {
  const { world, processes, process } = machine(() => ({ line() {}, residentBytes: () => 5 }));
  const other = processes.spawn({ command: ["it"] }, {} as ProcessHandler);
  const usage = (...pids: number[]): unknown => {
    let told: unknown;
    processes.usage(pids, (usage) => told = [...usage]);
    return told;
  };
  const bytes = (pid: number, residentBytes: number) => [pid, { residentBytes, cpuMs: 0 }];
  assertEquals(usage(process.pid, 99), [bytes(process.pid, 10_000_000)], "it has not begun");
  world.advance(5);
  assertEquals(usage(process.pid), [bytes(process.pid, 5)]);
  assertEquals(processes.pids, [process.pid, other.pid]);
  assertEquals([processes.kill(process.pid), processes.kill(process.pid)], [true, false]);
  assertEquals(usage(process.pid, other.pid), [bytes(other.pid, 5)]);
});

Deno.test("a killed program neither writes nor reads", () => {
  const { world, processes, process, heard } = machine((world) => ({
    line: (text) => world.sayError(text),
  }));
  process.write("a");
  world.advance(5);
  processes.kill(process.pid);
  assertEquals(process.write("b"), true, "nobody waits for it to read");
  process.end();
  world.advance(5);
  assertEquals(heard, ["error: a", "ended SIGKILL"]);
});

Deno.test("a program that ends before it starts never runs", () => {
  let begun = 0;
  const { world, process, heard } = machine(() => ({ line() {}, begun: begun++ }));
  process.kill("KILL");
  world.advance(5);
  assertEquals([begun, heard], [0, ["ended SIGKILL"]]);
});

Deno.test("a program sees how it was started, what time it is, and whether it still runs", () => {
  const seen: unknown[] = [];
  const { world, process } = machine((own) => {
    assertEquals(own.random, world.random, "one seed is one run");
    const look = () => seen.push([own.start.command, own.now === world.now, own.isRunning]);
    return {
      line: () => {
        look();
        own.exit(0);
        look();
      },
    };
  });
  process.write("look");
  world.advance(10);
  assertEquals(seen, [[["it"], true, true], [["it"], true, false]]);
});
