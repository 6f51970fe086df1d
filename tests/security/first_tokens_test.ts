import { assert, assertEquals } from "@std/assert";
import { SimulatedMachines } from "../cli/simulated_machines.ts";

Deno.test("a founder hands out its first tokens once, and then forgets them", async () => {
  const machines = new SimulatedMachines();
  const flags = ["--secure", "--data", "/ada"];
  const first = await machines.node(1, [...flags, "--makeMasterOnError"], { isTerminal: true });
  const token = machines.files.get("/ada/admin.token")!.trim();
  await machines.pass(100);
  first.process.kill();
  const reader = machines.world.boot(1);
  const identity = JSON.stringify(machines.disks.get("/ada")!.mount(reader).identity());
  assert(identity.includes("certificate") && !identity.includes(token.slice(-40)));
  reader.kill();

  machines.files.set("/ada/admin.token", "a newer token");
  // The manual advises dropping --makeMasterOnError once the cluster exists.
  for (const more of [["--makeMasterOnError"], []]) {
    const node = await machines.node(1, [...flags, ...more]);
    await machines.pass(1_000);
    assertEquals((await machines.run(["health", "-e", "10.0.0.1", "--token", token])).code, 0);
    assertEquals(machines.files.get("/ada/admin.token"), "a newer token");
    node.process.kill();
  }
  assertEquals((await machines.run(["--secure", "--data", "/empty"])).code, 3);
});
