/**
 * Features such as secrets and queues keep their data in tables of the replicated state. The first
 * write to a table needs every voter to have confirmed that it supports that table. Commands that
 * only read must work before that.
 */
import { assertRun, DeployWorld } from "../hosting/apps/deploy_world.ts";
import { DESK } from "./simulated_machines.ts";

Deno.test("read commands of a never-used feature work while a voter is down", async (t) => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  // Kill a voter and restart the master, so the next master never gets that voter's confirmation.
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
