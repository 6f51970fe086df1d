import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Surroundings } from "../../support/cli_harness.ts";
import { type MachineProgram, SimulatedMachines } from "../simulated_machines.ts";

const HOME: Surroundings = {
  machine: { makeStateDirectory: (name) => Promise.resolve({ path: `/state/${name}` }) },
};
/** One node creates the cluster, and the others join through it or through each other. */
const COMMANDS = [
  ["--makeMasterOnError", "--clusterip", "10.0.0.1"],
  ["--clusterip", "10.0.0.1"],
  ["--clusterip", "10.0.0.1"],
  ["--clusterip", "10.0.0.2"],
];

async function startAll(machines: SimulatedMachines, count: number): Promise<MachineProgram[]> {
  const nodes: MachineProgram[] = [];
  for (const [at, flags] of COMMANDS.slice(0, count).entries()) {
    nodes.push(await machines.node(at + 1, ["--insecure", ...flags], HOME));
  }
  await machines.pass(3_000);
  return nodes;
}

async function stop(machines: SimulatedMachines, node: MachineProgram): Promise<void> {
  node.signal();
  await machines.until(node.done);
  node.process.kill();
}

for (const order of ["01", "10", "0123", "3210", "1302", "2031"]) {
  for (const how of ["Ctrl-C", "a kill"]) {
    Deno.test(`the same commands bring back the keys after ${how} in order ${order}`, async () => {
      const machines = new SimulatedMachines();
      const nodes = await startAll(machines, order.length);
      await machines.run(["kv", "put", "color", "blue", "-e", "10.0.0.1"]);
      for (const at of order) {
        const node = nodes[Number(at)]!;
        if (how === "Ctrl-C") await stop(machines, node);
        else node.process.kill();
        await machines.pass(1_000);
      }
      await startAll(machines, order.length);
      for (let machine = 1; machine <= order.length; machine++) {
        const at = ["-e", `10.0.0.${machine}`];
        assertEquals((await machines.run(["kv", "get", "color", ...at])).out, "blue");
        const { out } = await machines.run(["members", "--json", ...at]);
        const states = JSON.parse(out).members.map(({ state }: { state: string }) => state);
        assertEquals(states, Array(order.length).fill("alive"));
      }
    });
  }
}

Deno.test("a first node with a new default directory returns to the members that dial it", async () => {
  const machines = new SimulatedMachines();
  const found = ["--insecure", "--makeMasterOnError"];
  const first = await machines.node(1, [...found, "--in-memory"], HOME);
  for (const at of [2, 3]) await machines.node(at, ["--insecure", ...COMMANDS[1]!], HOME);
  await machines.pass(3_000);
  await stop(machines, first);
  await machines.node(1, found, HOME);
  const { out } = await machines.run(["members", "-e", "10.0.0.1"]);
  assertStringIncludes(out, "10.0.0.2");
});

Deno.test("a node that waits for its former peers says how to start afresh", async () => {
  const machines = new SimulatedMachines();
  for (const node of await startAll(machines, 3)) node.process.kill();
  const [first] = await startAll(machines, 1);
  const line = await machines.until(first!.line(/afresh/));
  for (const part of ["10.0.0.2:8001", "move /state/10.0.0.1-8001 away", "--in-memory"]) {
    assertStringIncludes(line, part);
  }
});

Deno.test("a default directory stays secured, and in its cluster", async () => {
  const machines = new SimulatedMachines();
  const found = ["--makeMasterOnError", "--clusterip", "10.0.0.1"];
  await stop(machines, await machines.node(1, [...found, "--secure"], HOME));
  const again = await machines.node(1, found, HOME);
  assertStringIncludes((await machines.run(["members", "-e", "10.0.0.1"])).err, "is secured");
  await stop(machines, again);

  const open = (machine: number) => ["--insecure", "--makeMasterOnError", `-e=10.0.0.${machine}`];
  await stop(machines, await machines.node(2, open(2), HOME));
  await machines.node(3, open(3), HOME);
  const { out, err } = await machines.until((await machines.node(2, open(3), HOME)).done);
  assertStringIncludes(err, "belongs to cluster");
  assertStringIncludes(out, "move /state/10.0.0.2-8001 away");
});

Deno.test("--in-memory and port 0 use no directory, and a flag overrides a variable", async () => {
  const cases = [
    { flags: ["--in-memory"], environment: {}, disks: [] },
    { flags: ["--myport=0"], environment: {}, disks: [] },
    { flags: ["--in-memory"], environment: { MUSTER_DATA: "/data" }, disks: [] },
    { flags: ["--data=/data"], environment: { MUSTER_IN_MEMORY: "true" }, disks: ["/data"] },
  ];
  for (const { flags, environment, disks } of cases) {
    const machines = new SimulatedMachines();
    await machines.node(1, ["--insecure", ...COMMANDS[0]!, ...flags], { ...HOME, environment });
    assertEquals([...machines.disks.keys()], disks);
  }
  const { err } = await new SimulatedMachines().run(["--in-memory", "--data=/data"], HOME);
  assertStringIncludes(err, "--in-memory and --data cannot be combined");
});
