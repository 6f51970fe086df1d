/** Tests a simulated cluster in which one member's disk stalls and another's process is paused. */
import { assertEquals, assertMatch } from "@std/assert";
import { DeployWorld } from "../hosting/apps/deploy_world.ts";

Deno.test("disk and CPU stalls are reported, and a disk stall delays no revocation", async () => {
  using world = await DeployWorld.of([[], [], []]);
  const { machines } = world;
  const [token] = (await world.succeed("token", "create", "--role", "client")).match(
    /muster-1-\S+/,
  )!;
  const ask = () => machines.run(["members", "--clusterip", "10.0.0.2", "--token", token]);
  assertEquals((await ask()).code, 0);

  machines.disks.get("/data2")!.stalledUntil = machines.world.now + 20_000;
  await world.succeed("token", "revoke", token.split("-")[3]!);
  await machines.pass(1_000);
  // node2 refuses the token (exit code 4), although it cannot write the revocation to disk yet.
  assertEquals((await ask()).code, 4);
  world.process(3).pause();
  await machines.pass(3_000);
  world.process(3).resume();
  await machines.pass(20_000);

  const why = await world.succeed("why", "master");
  const warnings = [
    { machine: 2, text: /The disk of node2 took over/ },
    { machine: 3, text: /node3 was short of CPU/ },
  ];
  for (const { machine, text } of warnings) {
    await machines.until(world.nodes.get(machine)!.line(text));
    assertMatch(why, text);
  }
});
