/**
 * A feature's replicated table can first be written only once every voter has confirmed that it
 * supports the table. Commands that only read must work before that.
 */
import { assertRun, DeployWorld } from "../hosting/apps/deploy_world.ts";
import { DESK } from "./simulated_machines.ts";

Deno.test("a feature that was never used can be looked at while a voter is down", async (t) => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  // Kill a voter and restart the master, so the next master never learns that voter's tables.
  world.process(3).kill();
  await world.reboot(1);
  await world.succeed("kv", "put", "elected", "1", "--timeout", "60s");
  const set = world.start(["secret", "set", "shop", "KEY"], DESK, "value");
  assertRun(await world.machines.until(set.done), 1, "has not confirmed");

  const commands = [
    "secret list",
    "queue list",
    "schedule list",
    "releases",
    "volume list",
    "alerts list",
    "certs",
    "tx list",
  ];
  for (const command of commands) {
    await t.step(command, async () => void await world.succeed(...command.split(" ")));
  }
  assertRun(await world.run("secret", "delete", "shop", "KEY"), 1, "has no secret KEY");
});
