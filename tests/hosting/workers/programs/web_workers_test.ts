import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { exposureText } from "../../../../lib/base/wire/mod.ts";
import type { ProgramOptions, ServedProgram } from "../../../../lib/hosting/workers/mod.ts";
import { withPort } from "../../../../lib/hosting/workers/programs/web_workers.ts";
import { planOf, ProgramMachine } from "./program_machine.ts";

const WEB = { command: ["daemon", "web"], http: { port: 80 } };

async function serving(options: Partial<ProgramOptions> = {}) {
  const machine = new ProgramMachine();
  const program = await machine.run("web", { ...WEB, ...options }) as ServedProgram;
  machine.take();
  return { machine, web: machine.web, program };
}

/** The processes that started or ended, and the ports that opened or closed. */
function changes(machine: ProgramMachine): string[] {
  return machine.take().filter((line) => /^(?:[+-]|open|close|drain|resume)/.test(line));
}

Deno.test("all old workers stay as standby for one minHealthyMs, then finish their requests", async () => {
  const { machine, web, program } = await serving({ workers: 3 });
  const reloading = program.reload();
  await machine.pass(10_000);
  assertEquals(web.rotation, [[4, 5, 6], [1, 2, 3]]);
  const [view] = await machine.programs.views();
  assertEquals(view?.workers.map(({ worker, state }) => `${worker} ${state}`), [
    ...["4 ready", "5 ready", "6 ready", "1 standby", "2 standby", "3 standby"],
  ]);
  web.inFlight = 1;
  await machine.pass(5_000);
  assertEquals([web.rotation, machine.processes.count], [[[4, 5, 6], []], 6]);
  web.finishRequests();
  assertEquals([await machine.done(reloading, 200), machine.processes.count], [undefined, 3]);
});

Deno.test("a version that starts to fail its checks gives way to the old workers", async () => {
  const { machine, web, program } = await serving({ workers: 2 });
  const reloading = program.reload().catch(String);
  await machine.pass(1_000);
  web.broken.add(4);
  assertStringIncludes(
    String(await machine.done(reloading)),
    'The previous version is back, because the new "web" failed: it failed 3 health checks',
  );
  assertEquals([web.rotation, machine.processes.count], [[[1, 2], []], 2]);
});

Deno.test("a version must still pass its checks when its trial ends", async () => {
  const { machine, web, program } = await serving();
  const reloading = program.reload().catch(String);
  await machine.pass(9_500);
  web.broken.add(2);
  assertStringIncludes(String(await machine.done(reloading)), "GET /up answered 503");
  assertEquals(web.rotation, [[1], []]);
});

Deno.test("a port in use fails a switch, but is retried by a program that has nothing to go back to", async () => {
  const { machine, web } = await serving();
  web.broken.add(81);
  const moved = await machine.done(machine.become({ web: { ...WEB, http: { port: 81 } } }));
  assertStringIncludes(String(moved), 'Nothing has changed, because the new "web" failed: 81 is');
  assertEquals([web.rotation, changes(machine)], [[[1], []], []]);
  await machine.run("late", { ...WEB, http: { port: 81 } });
  web.broken.clear();
  await machine.pass(500);
  assertEquals(web.rotation, [[1, 2], []]);
});

Deno.test("a daemon gives up its port before a web program takes it, but a renamed program does not", async () => {
  const machine = new ProgramMachine();
  const quick = { ...WEB, minHealthyMs: 0 };
  await machine.run("web", { command: ["daemon", "old"], protocol: "none" });
  machine.take();
  await machine.done(machine.become({ web: quick }));
  assertEquals(changes(machine), ["-old", "open web", "+web"]);
  await machine.done(machine.become({ site: { ...quick, command: ["daemon", "site"] } }));
  assertEquals(changes(machine), ["open site", "+site", "-web", "close web"]);
});

Deno.test("a range of web workers follows the requests in flight, also across a reload", async () => {
  const { machine, web, program } = await serving({ workers: "1..4", minHealthyMs: 0 });
  web.inFlight = 20;
  await machine.pass(5_000);
  assertEquals(web.rotation, [[1, 2, 3], []]);
  web.finishRequests();
  await machine.done(program.reload());
  assertEquals(web.rotation, [[4, 5, 6], []]);
  await machine.pass(125_000);
  assertEquals(machine.processes.count, 1);
});

Deno.test("a reload keeps an operator's scale, also if the port was in use until then", async () => {
  const machine = new ProgramMachine();
  machine.web.broken.add(80);
  const program = await machine.run("web", { ...WEB, minHealthyMs: 0 }) as ServedProgram;
  machine.programs.find("web").scale(3);
  await machine.pass(5_000);
  machine.web.broken.clear();
  await machine.done(program.reload());
  assertEquals(machine.processes.count, 3);
});

Deno.test("a stop during a trial ends both versions, and a start opens the port again", async () => {
  const { machine, web, program } = await serving();
  const reloading = program.reload().catch(String);
  await machine.pass(1_000);
  await machine.done(program.stop());
  assertStringIncludes(
    String(await machine.done(reloading)),
    'The change was undone, because the new "web" failed: it was stopped',
  );
  assertEquals([program.status().state, machine.processes.count], ["stopped", 0]);
  machine.take();
  await machine.done(machine.programs.find("web").order("start"));
  assertEquals([changes(machine), web.rotation], [["open web", "+web"], [[3], []]]);
});

Deno.test("a node that must stay serves again, with the version from before the trial", async () => {
  const { machine, web } = await serving();
  const { programs } = machine;
  // The leave fails before it has stopped the programs.
  await programs.drainRequests(1_000);
  programs.resume();
  await machine.pass(500);
  assertEquals(changes(machine), ["drain", "resume"]);
  const trial = machine.become({ web: { ...WEB, command: ["daemon", "new"] } }).catch(String);
  await machine.pass(1_000);
  await machine.done(programs.leave());
  assertStringIncludes(String(await machine.done(trial)), "the node is leaving");
  machine.take();
  programs.resume();
  await machine.pass(500);
  assertEquals([changes(machine), web.rotation], [["resume", "open web", "+web"], [[3], []]]);
});

Deno.test("$PORT is replaced in arguments and configured variables, but not in a script", () => {
  const env = { URL: "http://127.0.0.1:${PORT}", PORT: "1" };
  const start = { command: ["app", "-b", ":$PORT", "$PORTAL"], env: { ...env, KEY: "a$PORT" } };
  assertEquals(withPort(start, env, 7), {
    command: ["app", "-b", ":7", "$PORTAL"],
    env: { URL: "http://127.0.0.1:7", PORT: "7", KEY: "a$PORT" },
  });
  const command = ["sh", "-c", "echo '$PORT'"];
  assertEquals(withPort({ command }, {}, 7).command, command);
});

Deno.test("options that contradict http are refused", () => {
  const table = [
    [{ protocol: "plain" }, "a program with http serves only HTTP"],
    [{ services: ["a"] }, "a web program serves no calls"],
    [{ http: {} }, "http.port is missing"],
    [{ minHealthyMs: -1 }, "minHealthyMs is -1"],
  ] as const;
  for (const [options, reason] of table) {
    assertThrows(() => planOf("web", { ...WEB, ...options as object }), TypeError, reason);
  }
});

Deno.test("a version that listens on all interfaces is named once, until one does not", async () => {
  const { machine, web, program } = await serving({ workers: 2, minHealthyMs: 0 });
  const reload = async () => {
    await machine.done(program.reload());
    await machine.pass(3_000);
    const [view] = await machine.programs.views();
    return [machine.warned.splice(0), view?.exposedAt];
  };
  web.exposed.add(3).add(4);
  assertEquals(await reload(), [[exposureText("*:3")], "*:3"]);
  assertEquals(await reload(), [[], undefined]);
});

Deno.test("a protected or HTTPS site fails its trial if it is exposed, but starts without one", async () => {
  const guards = [
    { allowFrom: ["192.0.2.7"] },
    { forwardAuth: { url: "http://127.0.0.1:4180/" } },
    { tls: { cert: "cert.pem", key: "key.pem" } },
  ];
  for (const guard of guards) {
    const { machine, web, program } = await serving({ workers: 1 });
    const plans = [
      planOf("web", { ...WEB, workers: 1, minHealthyMs: 0, http: { port: 80, ...guard } }),
    ];
    web.exposed.add(2).add(3).add(4);
    assertStringIncludes(
      String(await machine.done(machine.programs.become(plans))),
      exposureText("*:2"),
    );
    assertEquals(web.rotation, [[1], []]);
    await machine.done(machine.programs.become(plans, { trial: false }));
    assertEquals(web.rotation, [[3], []]);
    assertEquals([await machine.done(program.reload()), web.rotation], [undefined, [[4], []]]);
  }
});

Deno.test("a version is failing from its third 5xx in a row until a request succeeds", async () => {
  const { machine, web, program } = await serving({ minHealthyMs: 0 });
  const after = async (...statuses: (keyof typeof web.statuses)[]) => {
    for (const status of statuses) web.statuses[status]++;
    await machine.pass(20_000);
    return (await machine.programs.views())[0]?.http?.isFailing === true;
  };
  assertEquals([await after("5xx", "5xx"), await after("4xx", "5xx")], [false, true]);
  assertEquals([await after("3xx"), await after("5xx", "5xx", "5xx", "2xx")], [false, false]);
  assertEquals(await after("5xx", "5xx", "5xx"), true);
  await machine.done(program.reload());
  assertEquals([await after("5xx"), await after("5xx", "5xx")], [false, true]);
});
