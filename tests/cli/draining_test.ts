import { assertEquals, assertMatch } from "@std/assert";
import { SimulatedCluster } from "./simulated_cluster.ts";

Deno.test("leave returns when the node has stopped, or says that it still drains", async () => {
  const cluster = await SimulatedCluster.of("secured");
  const program = { command: ["sloth"], protocol: "plain" };
  cluster.files.set("/services.json", JSON.stringify({ programs: { slow: program } }));
  // A voter is asked directly, and a machine without a vote through a voter.
  for (const [machine, kind] of [[4, "voter"], [5, "join"]] as const) {
    await cluster.add(machine, kind, "--services", "/services.json");
    let hasExited = false;
    void cluster.nodes.get(machine)?.done.then(() => hasExited = true);
    await cluster.pass(2_000);
    const call = cluster.ask(1, "call", "slow", "1", "--timeout", "20s");
    await cluster.pass(500);
    const early = await cluster.ask(machine, "leave", "--restart", "--timeout", "1s");
    assertEquals([early.code, early.out, hasExited], [1, "", false]);
    assertMatch(early.err, /node\d .* has not stopped within 1 s: it is still finishing/);
    await cluster.ok(machine, "leave", "--restart");
    await cluster.pass(20);
    assertEquals([hasExited, (await call).out], [true, "1"]);
  }
});
