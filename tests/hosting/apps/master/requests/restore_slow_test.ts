import { assertEquals } from "@std/assert";
import { DESK } from "../../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld } from "../../deploy_world.ts";

const FILE = {
  secrets: "*",
  programs: { app: DAEMON, report: { command: ["sh", "report"], cron: "* * * * *" } },
  queues: { mail: {} },
  schedules: { digest: { queue: "mail", cron: "0 3 * * *" } },
};

Deno.test("after a restore, status names all that is missing until it is put right", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const set = async (name: string) => {
    const command = world.start(["secret", "set", "shop", name], DESK, "value");
    assertRun(await world.machines.until(command.done), 0);
  };
  const status = async () => {
    await world.machines.pass(16_000);
    return await world.run("status");
  };
  const restoreOn = async (machine: number) => {
    const omitted = ["values of", "shop: A, B, C\n", "tokens", "certificates", "releases", "logs"];
    assertRun(await world.run("backup", "/backup"), 0, ...omitted);
    world.process(machine - 1).kill();
    world.nodes.clear();
    const restored = await world.machines.run(["restore", "/backup", "--data", `/data${machine}`]);
    assertRun(restored, 0, "shop: A, B, C\n", "deploy these again: shop");
    await world.found(machine, ["--deploys"]);
  };
  for (const name of ["A", "B", "C", "DELETED"]) await set(name);
  assertRun(await world.deploy({ version: "v1" }, FILE), 0);
  await world.succeed("secret", "delete", "shop", "DELETED");
  await restoreOn(2);
  assertRun(await status(), 0, "secrets A, B, C:");
  await set("A");
  assertRun(await world.deploy({ version: "v1" }, FILE), 0, "secrets B, C:");
  await restoreOn(3);
  await set("A");
  assertRun(await world.deploy({ version: "v1" }, FILE), 0, "secrets B, C:");
  await world.reboot(3);
  assertRun(await status(), 0, "secrets B, C:");
  assertRun(await world.run("releases", "shop"), 0, "secrets B, C:");
  assertRun(await world.run("secret", "list"), 0, "shop: B, C");
  await set("B");
  await world.succeed("secret", "delete", "shop", "C");
  assertEquals(world.started.at(-1)?.secrets, { A: "value", B: "value" });
  await world.succeed("secret", "delete", "shop", "B");

  // One command at a time: no warning may go before its cause.
  for (let left = 4; left > 0; left--) {
    const advice = (await status()).out.match(/(?<=run muster )[^(\n]*\w(?= \(|$)/gm) ?? [];
    assertEquals(advice.length, left, advice.join("\n"));
    await world.succeed(...advice[0]!.split(" "));
  }
  assertRun(await status(), 0, "Everything is all right");
  await world.until(() => world.ran("report", "v1").includes(3), () => "cron does not run");
});
