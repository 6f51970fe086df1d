import { assertMatch } from "@std/assert";
import { SimulatedMachines } from "./simulated_machines.ts";

Deno.test("ages do not depend on the clock of the machine that asks", async () => {
  for (const hours of [3, -3]) {
    const machines = new SimulatedMachines();
    const node = await machines.node(1, ["--insecure", "--makeMasterOnError"]);
    node.process.clock.setWall(hours * 3_600_000);
    await machines.pass(5_200);
    const ask = async (...args: string[]) =>
      (await machines.run([...args, "-e", "10.0.0.1"], { isTerminal: true })).out;
    assertMatch(await ask("members"), /for 5s[^]*\b5s/);
    assertMatch(await ask("status", "--cluster"), /for 5s/);
    assertMatch(await ask("health", "--may-fail", "1"), /for 5s/);
  }
});
