import { assert, assertEquals, assertThrows } from "@std/assert";
import type { ProgramOrder } from "../../../../lib/hosting/workers/programs/serving_requests.ts";
import type { ClusterError, JsonObject } from "../../../../lib/base/core/mod.ts";
import type { Lock } from "../../../../lib/cluster/state/mod.ts";
import type { ServedProgram } from "../../../../lib/hosting/workers/program_options.ts";
import type { LogLine } from "../../../../lib/hosting/workers/views.ts";
import { ProgramMachine } from "./program_machine.ts";

/** A machine that runs a program of that name. */
async function running(name: string, options: object = {}) {
  const machine = new ProgramMachine();
  const program = await machine.run(name, options) as ServedProgram;
  machine.take();
  return { machine, program };
}

/** The lines that a program has written, with their levels. */
async function linesOf(machine: ProgramMachine, program: string): Promise<unknown[]> {
  const { lines } = await machine.programs.answer({ op: "logs", program }) as {
    lines: LogLine[];
  };
  return lines.map(({ text, level }) => level === undefined ? text : `${level}: ${text}`);
}

Deno.test("a caller that has a program restarted, reloaded or stopped is answered when that is done", async () => {
  const { machine, program } = await running("web");
  const table: [order: ProgramOrder, told: string[]][] = [
    ["restart", ["-web", "+web", "web is ready", "web was restarted on request"]],
    ["reload", ["+web", "web is ready", "-web", "web was reloaded on request"]],
    ["stop", ["-web", "web was stopped on request"]],
    ["start", ["+web", "web is ready"]],
  ];
  for (const [order, told] of table) {
    const answer = await machine.done(machine.programs.answer({ op: order, program: "web" }));
    assertEquals(answer, { program: program.status() } as unknown);
    assertEquals(machine.take(), told, order);
    assertEquals(program.status().state, order === "stop" ? "stopped" : "running");
  }
  // Whoever asks twice waits for one end.
  await machine.done(Promise.all([program.restart(), program.restart()]));
  assertEquals(machine.take().at(-1), "web was restarted on request");
  // What a leave or a successor ends nobody has asked for.
  await machine.done(machine.programs.leave());
  assertEquals(machine.take(), ["-web"]);
});

Deno.test("a failed command gives its reason, with the failed worker's last lines", async () => {
  const { machine, program } = await running("web", { command: ["bad", "web"], workers: 2 });
  const error = await machine.done(program.restart()) as ClusterError;
  assertEquals([error.code, error.message], ["UNAVAILABLE", "it exited with code 3"]);
  assertEquals(error.details, { log: ["no such table"] });
  const good = await running("web");
  good.machine.isFull = true;
  const full = await good.machine.done(good.program.reload()) as ClusterError;
  const why = "there are too many processes";
  assertEquals([full.code, full.message, full.details], ["RELOAD_FAILED", why, undefined]);
  good.machine.isFull = false;
  assertEquals(await good.machine.done(good.program.reload()), undefined);
  for (const each of [machine, good.machine]) await each.done(each.programs.kill(100));
});

Deno.test("the reason why a worker ended appears among its log lines", async () => {
  const { machine } = await running("web", { command: ["bad", "web"] });
  const [worker] = machine.programs.find("web").view().workers;
  assertEquals([worker?.worker, worker?.state], [1, "waiting"]);
  const [first, second] = await linesOf(machine, "web");
  assertEquals(first, "no such table");
  assert(
    /^info: ended: it exited with code 3; restarting in 0.1 s$/.test(`${second}`),
  );
  await machine.done(machine.programs.kill(100));
});

Deno.test("what a worker prints beside its messages is kept, and it is told once where to print", async () => {
  const { machine, program } = await running("web", { command: ["chatty", "web"] });
  void machine.call("web", 1);
  await machine.pass(50);
  const hint =
    "warning: its standard output is reserved for JSON messages: print to standard error";
  const lines = (await linesOf(machine, "web")).filter((line) => line !== "info: is ready");
  assertEquals(lines, ["Hello", hint, "I am here", "x".repeat(9)]);
  assertEquals(program.status().workers[0]?.state, "ready");
  await machine.done(machine.programs.kill(100));
});

Deno.test("a worker that is out of step fails the call that showed it, and is ended", async () => {
  const { machine } = await running("web", { command: ["broken", "web"], protocol: "plain" });
  const answer = machine.call("web", 1);
  assertEquals(await machine.done(answer), "HANDLER_FAILED");
  await machine.pass(400);
  const [start, ...rest] = machine.take();
  assertEquals([start, rest[1]], ["-web", "+web"]);
  await machine.done(machine.programs.kill(100));
});

Deno.test("a program offers what its workers serve, and a name that is taken stays with who has it", async () => {
  const machine = new ProgramMachine();
  machine.registry.handle("left", () => "mine");
  const services = ["left", "right"];
  await machine.run("pair", { services });
  assertEquals(machine.registry.names, ["left", "right"]);
  assertEquals(machine.take().filter((line) => line.includes("cannot offer")).length, 1);
  assertEquals(await machine.call("left", 1), "mine");
  const env = { SERVES: "right" };
  await machine.run("one", { services: ["right", "top"], env: { SERVES: "top" } });
  assertEquals(machine.take().some((line) => line.includes("cannot offer")), false);
  assertEquals(machine.registry.names, ["left", "right", "top"]);
  await machine.done(machine.become({ one: { services, env } }));
  assertEquals(machine.registry.names, ["left", "right"]);
  await machine.done(machine.programs.kill(100));
});

Deno.test("a program runs as many workers as it is told, and says what is wrong with a number", async () => {
  const { machine, program } = await running("web");
  program.scale("2..3");
  await machine.pass(100);
  assertEquals(program.status().workers.length, 2);
  const { message } = assertThrows(() => program.scale("3..2"), TypeError);
  assertEquals(message.startsWith('workers is "3..2": expected a number of processes'), true);
  await machine.done(machine.programs.kill(100));
});

Deno.test("workers of a group know its token, and are killed when its lock is lost", async () => {
  const { machine, program } = await running("web", {
    group: "shop",
    command: ["stubborn", "web"],
  });
  const over = new AbortController();
  const lost = Promise.withResolvers<void>();
  const lock = {
    ...{ token: 7, lost: lost.promise, signal: over.signal },
    get isHeld() {
      return !over.signal.aborted;
    },
    release: () => Promise.resolve(true),
  };
  machine.locks.get("group/shop")?.resolve(lock as unknown as Lock);
  await machine.pass(100);
  const { group, worker, node, services } = await machine.done(
    machine.call("web", "hello"),
  ) as JsonObject;
  assertEquals([group, worker, services], [{ name: "shop", token: 7 }, 1, ["web"]]);
  assertEquals(node, { id: "n", name: "here", address: "a" });
  machine.take();
  over.abort();
  lost.resolve();
  await machine.pass(20);
  assertEquals(machine.take(), [
    "group shop no longer runs here: its lock was lost",
    ...["-web"],
  ]);
  assertEquals([program.status().state, machine.processes.count], ["waiting", 0]);
  // While another member runs it there is nothing to restart here.
  assertEquals(await machine.done(program.restart()), undefined);
  await machine.done(machine.programs.kill(100));
});
