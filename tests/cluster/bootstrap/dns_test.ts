import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Network } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { startNode } from "../../../lib/node/mod.ts";
import { TcpNetwork } from "../../../lib/base/io/tcp_network.ts";
import { SimulatedCluster } from "../../cli/simulated_cluster.ts";
import { SimulatedMachines } from "../../cli/simulated_machines.ts";

const BY_NAME = ["--insecure", "--clusterip", "all.test"];

async function memberCount(machines: SimulatedMachines, at: string): Promise<number> {
  const { out, err } = await machines.run(["members", "--json", "-e", at, "--timeout", "2s"]);
  assertEquals(err, "");
  return JSON.parse(out).members.length;
}

Deno.test("every address of a name is used, also one that resolves late or to the node itself", async () => {
  const machines = new SimulatedMachines();
  await machines.node(1, ["--insecure", "--makeMasterOnError"]);
  for (const [machine, atFirst] of [[2, "unknown"], [3, "failed"], [4, "silent"]] as const) {
    machines.names.set("all.test", atFirst);
    const flags = [...BY_NAME, "--host", `10.0.0.${machine}`, "--makeMasterOnError"];
    const node = machines.start(machine, flags);
    await machines.pass(12_000);
    machines.names.set("all.test", [`10.0.0.${machine}`, "10.0.0.1"]);
    await machines.until(node.line(/^ready /));
    assertEquals(await memberCount(machines, "10.0.0.1"), machine);
  }
  machines.names.set("slow.test", "silent").set("all.test", ["10.0.0.9", "10.0.0.1"]);
  assertEquals(await memberCount(machines, "slow.test,none.test,all.test"), 4);
  for (const at of ["slow.test", "none.test"]) {
    assertEquals((await machines.run(["members", "-e", at, "--timeout", "1s"])).code, 3);
  }
});

Deno.test("a name that stays unknown lets a node found a cluster, but a DNS outage never does", async () => {
  const machines = new SimulatedMachines();
  machines.names.set("all.test", "failed");
  const blind = machines.start(1, [...BY_NAME, "--makeMasterOnError"]);
  const first = machines.start(2, ["--insecure", "-e", "none.test", "--makeMasterOnError"]);
  assertMatch(await machines.until(first.line(/^ready /)), /master/);
  assertEquals((await machines.until(blind.done)).code, 3);
});

Deno.test("--expect forms one cluster from a dual-stack name that grows", async () => {
  const machines = new SimulatedMachines();
  const hosts: string[] = [];
  const ready = [];
  for (const machine of [1, 2, 3]) {
    const node = machines.start(machine, [...BY_NAME, "--expect", "3"]);
    ready.push(node.line(/^ready /));
    await machines.pass(1_000);
    hosts.push(`fd00::${machine}`, `10.0.0.${machine}`);
    machines.names.set("all.test", hosts);
  }
  await machines.until(Promise.all(ready));
  await machines.pass(1_000);
  assertEquals(await memberCount(machines, "all.test"), 3);
});

Deno.test("a machine with a join token waits for the name too", async () => {
  const cluster = await SimulatedCluster.of("secured");
  const token = await cluster.ok(1, "token", "create", "--join");
  const node = cluster.start(4, ["-e", "all.test", "--token", token]);
  await cluster.pass(12_000);
  cluster.names.set("all.test", ["10.0.0.4", "10.0.0.2"]);
  await cluster.until(node.line(/^ready /));
  assertEquals((await cluster.json(2, "members")).members.length, 4);
});

Deno.test("the real network asks the system's resolver", async () => {
  const found = await new Promise((done) =>
    new TcpNetwork().lookup({ host: "localhost", port: 1 }, done)
  );
  assert(Array.isArray(found) && found.includes("127.0.0.1"), String(found));
});

Deno.test("a node warns when a name that it may not expand leads to itself", async () => {
  const real = new TcpNetwork();
  let port = 0;
  const network: Network = {
    traffic: () => real.traffic(),
    listen(...args) {
      const listener = real.listen(...args);
      port = listener.address.port;
      return listener;
    },
    lookup: ({ host }, done) => done([host]),
    dial: (_, ...rest) => real.dial({ host: "127.0.0.1", port }, ...rest),
  };
  const warnings: string[] = [];
  await using _node = await startNode(
    { ...systemPorts(), network },
    { port: 0, join: [{ host: "all.test", port: 1 }], makeMasterOnError: true },
    (event) => void (event.event === "join-attempt" && warnings.push(event.message)),
  );
  assertMatch(warnings.join(), /second cluster.*--allow-net/);
});
