import { assertEquals, assertStringIncludes } from "@std/assert";
import type { DialHandler } from "../../../lib/base/core/mod.ts";
import { portsOf } from "../../support/simulation/mod.ts";
import { type MachineProgram, SimulatedMachines, timeless } from "../simulated_machines.ts";

const AT = ["--clusterip", "10.0.0.1"];
const OPEN = [...AT, "--insecure"];
const FOUNDS = [...OPEN, "--makeMasterOnError"];

/** The lines of a program that is told to end. */
async function linesOf(machines: SimulatedMachines, program: MachineProgram): Promise<string[]> {
  program.signal();
  return timeless((await machines.until(program.done)).out);
}

Deno.test("serve waits for a cluster, and joins the one that replaces it", async () => {
  const machines = new SimulatedMachines();
  const serve = ["serve", "repeat", "--plain", "--name", "worker", ...OPEN, "--", "parrot"];
  const worker = machines.start(2, serve);
  await machines.pass(3_500);
  const first = await machines.node(1, FOUNDS);
  await machines.until(worker.line(/repeat#1 is ready/));
  const call = async () => (await machines.run(["call", "repeat", "7", ...AT])).out;
  assertEquals(await call(), "7");
  first.process.kill();
  await machines.pass(10_000);
  const second = await machines.node(1, FOUNDS);
  await machines.until(second.line(/worker .*joined/));
  await machines.pass(1_000);
  assertEquals(await call(), "7");
  const lines = await linesOf(machines, worker);
  const ready = /^ready worker 10\.0\.0\.2:\d+ member of 2, cluster 01900000-0000$/;
  const news = lines.map((line) => ready.test(line) ? "ready" : line.replace(/:.*/, ""));
  const life = ["join 10.0.0.1", "ready", "Two members have one voter, node1", "repeat#1 is ready"];
  assertEquals(lines[0], "join 10.0.0.1:8001: no such host; still waiting");
  assertEquals(news.slice(1, 5), life);
  assertEquals(news.slice(-7), [
    ...["warning OTHER_CLUSTER", "stopped", ...life, "stopped"],
  ]);
  assertEquals(lines.at(-6), "stopped: a different cluster has replaced its own");
});

Deno.test("serve's flags configure the program", async () => {
  const machines = new SimulatedMachines();
  await machines.node(1, FOUNDS);
  const command = ["parrot", "-x"];
  const table: [flags: string, start: object, view: object, workers: number][] = [
    ["", {}, { services: ["repeat"], group: null }, 1],
    ["--workers 2..4 --concurrency 1 --queue 0", {}, {}, 2],
    ["--concurrency 3", {}, { concurrency: 3 }, 1],
    ["--daemon --group g --fenced", { env: { MUSTER_GROUP_TOKEN: "2" } }, {
      ...{ services: [], group: "g" },
    }, 1],
    ["--cwd /tmp --env A=1 --env B=2,3", { cwd: "/tmp", env: { A: "1", B: "2,3" } }, {}, 1],
  ];
  for (const [flags, start, view, count] of table) {
    machines.served.length = 0;
    const more = flags.split(" ").filter((flag) => flag !== "");
    const worker = machines.start(2, ["serve", "repeat", ...more, ...OPEN, "--", ...command]);
    await machines.until(worker.line(/^ready/));
    await machines.pass(500);
    const isDaemon = flags.includes("--daemon");
    const defaults = { env: {}, isDaemon, stopTimeoutMs: isDaemon ? 15_000 : 5_000 };
    assertEquals(machines.served, Array(count).fill({ command, ...defaults, ...start }), flags);
    const { programs } = JSON.parse((await machines.run(["ps", "--json", ...AT])).out);
    const [{ workers, ...program }] = programs;
    assertEquals({ ...program, ...workers[0], ...view }, { ...program, ...workers[0] }, flags);
    await linesOf(machines, worker);
  }
  const refused: [flags: string[], says: string][] = [
    [
      ["--plain", "--daemon"],
      "--plain and --daemon cannot be combined",
    ],
    [["--web", "http"], '--web is "http": expected a port, like 3000 or 0.0.0.0:80'],
    [["--health", "/up"], "--health needs --web PORT"],
    [
      ["--web", "[::1]:80", "--health", "up"],
      '--health is "up": expected a URL-encoded path, like "/up"',
    ],
    [
      ["--web", "80", "--web-cert", "a.pem"],
      "--web-key is missing: expected the path of a PEM file",
    ],
    [["--concurrency", "0"], 'Invalid --concurrency "0": expected an integer from 1'],
    [
      ["--config", "/services.json"],
      'Unexpected argument "repeat": with --config, the file lists the programs',
    ],
  ];
  for (const [flags, says] of refused) {
    const { code, err } = await machines.run(["serve", "repeat", ...flags, ...AT, "--", "parrot"]);
    assertEquals([code, err], [2, `muster: ${says}`]);
  }
  const extra = await machines.run(["serve", "--config", "/services.json", "--plain", ...OPEN]);
  assertEquals([extra.code, extra.err], [
    2,
    "muster: --plain and --config cannot be combined: set it in the file",
  ]);
});

Deno.test("a node binds the address by which it reaches its cluster, unless it is told which", async () => {
  const machines = new SimulatedMachines();
  await machines.node(1, FOUNDS);
  const serve = (...flags: string[]) =>
    machines.start(2, ["serve", "repeat", ...flags, "--", "parrot"]);
  const table: [flags: string[], listening: RegExp][] = [
    [OPEN, /^ready (10\.0\.0\.2:\d+) \1 member of 2, cluster [\d-]+$/],
    [
      [...OPEN, "--host", "0.0.0.0"],
      /^ready (\S+) \1 member of 2, .*, listening on 0\.0\.0\.0:\d+$/,
    ],
  ];
  for (const [flags, listening] of table) {
    const worker = serve(...flags);
    await machines.until(worker.line(listening));
    await linesOf(machines, worker);
  }
  const closed = await machines.until(serve(...AT).done);
  assertEquals(closed.code, 1);
  assertStringIncludes(closed.err, "Refusing to listen on 10.0.0.2: beyond loopback anybody");
  // Whoever may not dial is not left waiting.
  const world = portsOf(machines.world.boot(3));
  const message = "start with --allow-net";
  const dial = (_address: unknown, _timeoutMs: unknown, { failed }: DialHandler) =>
    world.clock.setTimer(1, () => failed({ kind: "unpermitted", message }));
  const { network: { listen } } = world;
  const network = { listen: listen.bind(world.network), dial };
  const loadProcesses = (loaded: (processes: never) => void) =>
    loaded({ check: () => undefined } as never);
  const ports = { ...world, network, loadProcesses };
  const { code, err } = await machines.run(["serve", "repeat", ...OPEN, "--", "parrot"], { ports });
  assertEquals([code, err.includes(message)], [1, true], err);
});
