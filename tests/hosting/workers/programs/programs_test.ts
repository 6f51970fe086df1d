import { assertEquals } from "@std/assert";
import type { ClusterError, Json } from "../../../../lib/base/core/mod.ts";
import type { Lock } from "../../../../lib/cluster/state/mod.ts";
import { NODE_PROGRAMS } from "../../../../lib/hosting/workers/limits.ts";
import { ProgramMachine } from "./program_machine.ts";

/** The message of an error. */
const words = (error: unknown) => (error as Error).message;

Deno.test("a program starts when those that it comes after are ready, or have failed", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  const starting = ["db", "cache", "web"].map((name, at) =>
    machine.run(name, {
      command: [name === "cache" ? "bad" : "good", name],
      after: ["db", "cache"].slice(0, at),
    })
  );
  await machine.done(Promise.all(starting));
  const order = machine.take().filter((line) => !line.startsWith("cache"));
  assertEquals(order.slice(0, 5), ["+db", "db is ready", "+cache", "-cache", "+web"]);
  assertEquals(programs.find("web").view().state, "running");
  await machine.done(programs.kill(100));
});

Deno.test("a program that cannot be run is refused, and takes nobody's name or place", async () => {
  const machine = new ProgramMachine();
  await machine.run("db");
  const table: [name: string, options: object, why: string][] = [
    ["db", {}, 'This node already runs a program "db"'],
    ["web", { after: ["db", "x"] }, '"web" comes after "x", which this node does not run'],
    ["web", { command: ["none"] }, "there is no such program"],
  ];
  for (const [name, options, why] of table) {
    const refusal = words(await machine.run(name, options));
    assertEquals(refusal.includes(why), true, refusal);
  }
  for (let number = 2; number <= NODE_PROGRAMS; number++) {
    const made = await machine.run(`p${number}`, { command: ["daemon"], protocol: "none" });
    assertEquals(made instanceof Error, false, words(made));
  }
  const refusal = words(await machine.run("web"));
  assertEquals(refusal, `This node already runs ${NODE_PROGRAMS} programs, which is the limit`);
  await machine.done(machine.programs.kill(100));
});

Deno.test("a service is expected of a program that starts, or whose group runs elsewhere, and not of a stopped one", async () => {
  const machine = new ProgramMachine();
  const { programs, registry } = machine;
  assertEquals(registry.isExpected("db"), false);
  const starting = machine.run("db");
  await machine.pass(10);
  assertEquals([registry.isExpected("db"), registry.has("db")], [true, false]);
  assertEquals([registry.isStarting("db"), registry.isStarting("x")], [true, false]);
  await starting;
  assertEquals(registry.isStarting("db"), false);
  await machine.run("shop", { group: "shop" });
  assertEquals([programs.find("shop").view().state, registry.isExpected("shop")], [
    "waiting",
    true,
  ]);
  await machine.done(programs.find("db").order("stop"));
  assertEquals([registry.isExpected("db"), registry.isExpected("x")], [false, false]);
  await machine.done(programs.kill(100));
});

Deno.test("a caller that asks for a program that is not here is told which are", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  const why = (find: () => unknown) => {
    try {
      return find();
    } catch (error) {
      return words(error);
    }
  };
  const none = 'here runs no program "greter": ';
  assertEquals(why(() => programs.find("greter")), `${none}it runs none`);
  await machine.run("greeter", { group: "shop" });
  await machine.run("mail");
  assertEquals(why(() => programs.find("greter")), `${none}did you mean "greeter"?`);
  assertEquals(
    why(() => programs.find("xyz")),
    'here runs no program "xyz": it runs greeter, mail',
  );
  assertEquals(programs.findGroup("shop").map((each) => each.view().program), ["greeter"]);
  assertEquals(why(() => programs.findGroup("x")), 'here runs no program in the group "x"');
  await machine.done(programs.kill(100));
});

Deno.test("programs are shown with what their processes take, as far as that can be told", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  assertEquals(await machine.done(programs.views()), []);
  await machine.run("db", { workers: 2 });
  const shown = async () => {
    const views = await programs.views();
    return views.flatMap(({ workers }) =>
      workers.map(({ memoryBytes, cpuMs }) => [memoryBytes, cpuMs])
    );
  };
  assertEquals(await shown(), [[10_000_000, 0], [10_000_000, 0]]);
  machine.canMeasure = false;
  assertEquals(await shown(), [[null, null], [null, null]]);
  await machine.done(programs.kill(100));
});

Deno.test("other programs take over without losing a call, and those that stay are left alone", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  for (const name of ["db", "web", "old"]) await machine.run(name);
  machine.take();
  const answers: Json[] = [];
  const call = (body: string) =>
    void machine.call("web", body).then((answer) => answers.push(answer));
  const changing = machine.become({
    ...{ db: { workers: 2 }, web: { env: { V: "2" } }, more: { after: ["web"] } },
  });
  let isOver = false;
  void changing.then(() => isOver = true);
  // Until the new one has proved itself the old one serves.
  await machine.pass(900);
  for (const body of ["a", "b", "c"]) call(body);
  await machine.pass(10);
  assertEquals([machine.registry.names.toSorted(), isOver], [["db", "old", "web"], false]);
  while (!machine.registry.names.includes("more")) await machine.pass(10);
  call("d");
  await machine.done(changing);
  await machine.pass(100);
  assertEquals(answers, ["1: a", "1: b", "1: c", "2: d"]);
  const told = machine.take();
  assertEquals(told.slice(0, 4), ["+web", "web is ready", "+more", "more is ready"]);
  assertEquals(told.filter((line) => line.startsWith("-")).toSorted(), ["-old", "-web"]);
  assertEquals(told.filter((line) => line === "+db").length, 1);
  assertEquals(machine.registry.names.toSorted(), ["db", "more", "web"]);
  assertEquals([await machine.call("old", "e"), machine.processes.count], ["UNKNOWN_SERVICE", 4]);
  await machine.done(programs.kill(100));
});

Deno.test("if a new program fails, nothing changes", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  for (const name of ["db", "web"]) await machine.run(name);
  for (
    const [command, why] of [
      ["bad", "it exited with code 3"],
      ["weak", "it exited with code 4"],
    ] as const
  ) {
    machine.take();
    const error = await machine.done(
      machine.become({ db: { env: { V: "2" } }, web: { command: [command, "web"] } }),
    );
    assertEquals((error as ClusterError).code, "RELOAD_FAILED");
    assertEquals(words(error), `Nothing has changed, because the new "web" failed: ${why}`);
    await machine.pass(1_000);
    const ends = machine.take().filter((line) => line === "-db").length;
    assertEquals([ends, machine.processes.count], [1, 2]);
    const answers = Promise.all([machine.call("db", "a"), machine.call("web", "b")]);
    assertEquals(await machine.done(answers), ["1: a", "1: b"]);
  }
  // The next change is not held up by one that failed.
  await machine.done(machine.become({ db: { env: { V: "3" } } }));
  assertEquals(await machine.done(machine.call("db", "c")), "3: c");
  await machine.done(programs.kill(100));
});

Deno.test("a daemon stops before its successor starts", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  const daemon = { protocol: "none", command: ["daemon", "ntp"], minHealthyMs: 0 } as const;
  await machine.run("ntp", daemon);
  machine.take();
  await machine.done(machine.become({ ntp: { ...daemon, env: { V: "2" } } }));
  assertEquals(machine.take().filter((line) => /^[+-]/.test(line)), ["-ntp", "+ntp"]);
  // So does one that served calls until now, and one that will.
  await machine.done(machine.become({ ntp: {} }));
  await machine.done(machine.become({ ntp: daemon }));
  const starts = machine.take().filter((line) => /^[+-]/.test(line));
  assertEquals(starts, ["-ntp", "+ntp", "-ntp", "+ntp"]);
  // A new one holds nobody's port: it has to prove itself.
  const more = { ntp: daemon, web: { protocol: "none", command: ["bad"] } } as const;
  assertEquals((await machine.done(machine.become(more)) as ClusterError).code, "RELOAD_FAILED");
  await machine.done(programs.kill(100));
});

/** A lock that is held until it is taken away. */
function heldLock(token: number): Lock {
  const lost = new Promise(() => {});
  const { signal } = new AbortController();
  return { token, lost, signal, isHeld: true, release: () => Promise.resolve(true) } as never;
}

Deno.test("the programs of a group run while it is held here, and have its token", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  for (const name of ["web", "mail"]) {
    const running = machine.run(name, { group: "shop" });
    assertEquals((await running as { status(): { state: string } }).status().state, "waiting");
  }
  assertEquals([[...machine.locks.keys()], machine.take()], [["group/shop"], []]);
  machine.locks.get("group/shop")?.resolve(heldLock(7));
  await machine.pass(1_000);
  const [group, ...others] = programs.groups();
  assertEquals([group?.group, group?.token, group?.programs, others], [
    "shop",
    7,
    ["web", "mail"],
    [],
  ]);
  assertEquals(programs.find("mail").view().state, "running");
  // A group that no program is of any more is not shown.
  await machine.done(machine.become({ web: {} }), 20_000);
  assertEquals([programs.groups(), machine.processes.count], [[], 1]);
  await machine.done(programs.kill(100));
});

Deno.test("a node that leaves, or ends, waits for the lock of no group any more", async () => {
  for (const end of ["leave", "kill"] as const) {
    const machine = new ProgramMachine();
    await machine.run("web", { group: "shop" });
    assertEquals(machine.hasGivenUp(), false);
    await machine.done(machine.programs[end](100));
    assertEquals(machine.hasGivenUp(), true);
  }
});

Deno.test("a node that leaves ends its programs in order; one that has to stay runs them again", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  await machine.run("db");
  await machine.run("web", { after: ["db"] });
  machine.take();
  // What is on trial ends as well.
  void machine.become({ db: {}, web: { after: ["db"] }, more: {} });
  await machine.pass(100);
  await machine.done(programs.leave());
  const ends = machine.take().filter((line) => line === "-db" || line === "-web");
  assertEquals([ends, machine.processes.count], [["-web", "-db"], 0]);
  programs.resume();
  await machine.pass(100);
  assertEquals(machine.registry.names, ["db", "web"]);
  assertEquals(await machine.done(machine.call("web", "a")), "1: a");
  await machine.done(programs.kill(100));
  assertEquals(machine.processes.count, 0);
});

Deno.test("a node that leaves waits for a program that has lost its place, and still serves a call", async () => {
  const machine = new ProgramMachine();
  await machine.run("web");
  const calls: Promise<Json>[] = [];
  const pid = () => machine.programs.find("web").view().workers[0]?.pid;
  const first = pid();
  void machine.become({ web: { env: { V: "2" } } });
  // There are always some under way when the new one takes over.
  while (pid() === first && calls.length < 500) {
    calls.push(machine.call("web", calls.length));
    await machine.pass(10);
  }
  assertEquals([machine.told.includes("-web"), machine.processes.count], [false, 2]);
  await machine.done(machine.programs.leave());
  assertEquals(machine.processes.count, 0);
  const answers = await machine.done(Promise.all(calls)) as string[];
  // Those that wait are refused, and none is lost.
  const lost = answers.filter((answer) => !/^[12]: |^SHUTTING_DOWN$/.test(answer));
  assertEquals(lost, []);
});

Deno.test("remaining programs get SIGTERM first", async () => {
  const machine = new ProgramMachine();
  await machine.run("web", { command: ["deaf", "web"] });
  await machine.done(machine.programs.kill(5_000), 50);
  assertEquals(machine.processes.count, 0);
});

Deno.test("a program that ignores SIGTERM is killed after the grace period", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  await machine.run("web", { command: ["stubborn", "web"], maxMemory: "1G" });
  const reading = programs.answer({ op: "logs", waitMs: 20_000, after: 99 });
  const killing = programs.kill(200);
  await machine.pass(190);
  assertEquals(machine.processes.count, 1);
  await machine.done(killing, 50);
  assertEquals(machine.processes.count, 0);
  assertEquals((await machine.done(reading, 10) as { lines: unknown[] }).lines, []);
  machine.take();
  await machine.pass(60_000);
  assertEquals(machine.take(), []);
});
