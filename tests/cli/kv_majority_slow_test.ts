import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { parseAddress } from "../../lib/base/core/mod.ts";
import { type Node, startNode } from "../../lib/node/mod.ts";
import { eventually } from "../support/eventually.ts";
import { KillablePorts } from "../support/killable_ports.ts";
import { startProgram } from "../support/cli_harness.ts";
import { PlayedPrograms } from "./played_machine.ts";
import { type MachineProgram, SimulatedMachines } from "./simulated_machines.ts";

/** Three voters, each of which can die. */
async function threeVoters(): Promise<{ nodes: Node[]; ports: KillablePorts[] }> {
  const ports = [new KillablePorts(), new KillablePorts(), new KillablePorts()];
  const nodes: Node[] = [];
  for (const [i, each] of ports.entries()) {
    const [founder] = nodes;
    nodes.push(
      await startNode(each, {
        port: 0,
        join: founder === undefined ? [] : [parseAddress(founder.address)],
        makeMasterOnError: founder === undefined,
        profile: "local",
        name: `n${i + 1}`,
      }),
    );
  }
  const last = nodes[2] as Node;
  const isVoter = (role: string) => role === "voter" || role === "master";
  const voters = () => last.members.filter(({ role }) => isVoter(role)).length;
  await eventually("three voters", () => voters() === 3, nodes);
  return { nodes, ports };
}

Deno.test("without a majority writes name who is missing; members, calls and stale reads work", async () => {
  const machines = new SimulatedMachines();
  const flags = ["--clusterip", "10.0.0.1", "--insecure"];
  const nodes = [await machines.node(1, [...flags, "--makeMasterOnError"])];
  for (const machine of [2, 3]) nodes.push(await machines.node(machine, flags));
  const [first, second, last] = nodes as [MachineProgram, MachineProgram, MachineProgram];
  const run = (...args: string[]) => machines.run([...args, "--clusterip", "10.0.0.3"]);
  // All three get a vote.
  await machines.pass(10_000);
  assertEquals((await run("kv", "put", "color", "blue")).code, 0);
  await machines.pass(1_000);
  for (const { process } of [first, second]) process.kill();
  const askedAt = machines.world.now;
  const [put, read] = await Promise.all([
    run("kv", "put", "color", "red", "--json"),
    run("kv", "get", "color"),
  ]);
  const tookMs = machines.world.now - askedAt;
  assertEquals([put.code, read.code], [1, 1]);
  const { code, message, retryable } = JSON.parse(put.err);
  assertEquals([code, retryable], ["NO_QUORUM", true]);
  for (const word of ["node1", "node2", "--force-new-cluster"]) {
    assertStringIncludes(message, word);
  }
  assert(tookMs < 2_500, `failed after ${tookMs} ms`);

  assertEquals((await run("kv", "get", "color", "--stale")).out, "blue");
  assertStringIncludes((await run("kv", "list", "--stale")).out, "blue");
  const [head = "", ...table] = (await run("members")).out.split("\n");
  assertMatch(head, /^There is no master: no answer from node[12]/);
  assertEquals(table.length, 4);
  assertEquals(JSON.parse((await run("members", "--json")).out).master, null);
  assertEquals((await run("call", "echo", "1")).out, "1");
  assertEquals((await run("transfer")).code, 1);
  const hasty = ["--timeout", "300ms", "--json"];
  for (
    const command of [
      ["kv", "put", "color", "red", ...hasty],
      ["kv", "get", "color", ...hasty],
      ["kv", "del", "color", ...hasty],
    ]
  ) {
    const { code, err } = await run(...command);
    assertEquals([code, JSON.parse(err).code], [1, "NO_QUORUM"], command.join(" "));
  }
  const programs = new PlayedPrograms();
  const lock = (...flags: string[]) => {
    const args = ["lock", "nightly", ...flags, "--clusterip", "10.0.0.3", "--", "job"];
    return machines.run(args, { machine: programs });
  };
  const impatient = await lock(...hasty);
  assertEquals([impatient.code, JSON.parse(impatient.err).code], [1, "NO_QUORUM"]);
  const [notice = "", end = ""] = (await lock("--timeout", "1500ms")).err.split("\n");
  assertMatch(notice, /^muster: waiting for the lock "nightly": No majority of the voters/);
  assertMatch(end, /^muster: No majority of the voters/);
  assertStringIncludes((await run("status")).out, "There is no master: no answer from node");
  const health = await run("health");
  assertEquals(health.code, 1);
  assertMatch(
    health.out,
    /^not healthy: node3 \(.*\): There is no master: no answer from node[12]/,
  );
  const waited = await run("health", "--wait", "--timeout", "500ms", "--json");
  const { healthy, member, master, quorum } = JSON.parse(waited.out);
  assertEquals([waited.code, healthy, member, master, quorum], [1, false, true, null, false]);
  await machines.until(
    last.line(/There is no master: no answer from node[12].*--force-new-cluster/),
  );
});

Deno.test("kv watch goes on when the member that it asks, and the master, dies", async () => {
  const { nodes, ports } = await threeVoters();
  const [first, second, third] = nodes as [Node, Node, Node];
  const watching = startProgram(["kv", "watch", "--prefix", "k", "--clusterip", first.address]);
  // Only from now on: what was before it began is none of its business, so write until it says
  // something.
  for (let i = 0; !await hasSaid(watching.line(/^\d+ put k0 = /)); i++) {
    await second.kv.put("k0", i);
  }
  await ports[0]?.die();
  await second.kv.put("k1", "after");
  await third.kv.delete("k1");
  await watching.line(/delete k1$/);
  watching.signal();
  const { code, out } = await watching.done;
  assertEquals(code, 0);
  const revisions = out.split("\n").map((line) => Number(line.split(" ")[0]));
  assertEquals(revisions, revisions.map((_, i) => (revisions[0] as number) + i));
  await third.leave();
  await second.leave();
});

/** Whether a line comes within a turn of some milliseconds. */
function hasSaid(line: Promise<string>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), 20);
    line.then(() => {
      clearTimeout(timer);
      resolve(true);
    }, () => {});
  });
}
