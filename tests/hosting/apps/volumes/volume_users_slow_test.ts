import { assertEquals, assertStringIncludes } from "@std/assert";
import { VOLUMES_SERVICE } from "../../../../lib/hosting/apps/data_services.ts";
import type { NodeId } from "../../../../lib/base/core/mod.ts";
import { RpcClient } from "../../../../lib/base/rpc/rpc_client.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, inject } from "../deploy_world.ts";
import { fileOn, tagged, VolumeWorld } from "./volume_world.ts";

Deno.test("cron runs and secret changes reach only a volume's holder, and follow a move", async () => {
  using world = await VolumeWorld.start();
  const setSecret = async (value: string) => {
    const { done } = world.start(["secret", "set", "shop", "KEY"], DESK, value);
    assertRun(await world.machines.until(done), 0);
  };
  const on = { disk: "2" };
  const report = { command: ["report"], cron: "0 0 29 2 *", on };
  const file = fileOn(2, { secrets: ["KEY"], programs: { app: { ...DAEMON, on }, report } });
  await setSecret("first");
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  await world.reboot(3, tagged(2));
  await world.machines.pass(5_000);
  for (const machine of [2, 3]) {
    if (machine === 3) await world.succeed("volume", "move", "shop/files", "node3");
    const secrets = { KEY: `for node${machine}` };
    await setSecret(secrets.KEY);
    await world.counts(`${machine}:v1`);
    assertEquals(world.started.find(({ isRunning }) => isRunning)?.secrets, secrets);
    for (let run = 0; run < 3; run++) {
      await world.succeed("schedule", "run", "shop/report");
      await world.machines.pass(3_000);
      assertEquals(world.reports.splice(0), [{ machine, secrets }]);
      assertEquals((await world.view()).cron?.[0]?.last?.state, "succeeded");
    }
  }
});

Deno.test("a voter may ask for a member's volumes, but no --join member or program may", async () => {
  using world = await VolumeWorld.start();
  assertRun(await world.deploy({ version: "v1" }, fileOn(2)), 0);
  const clients = new Set<RpcClient>();
  using _ = inject(
    RpcClient.prototype,
    "call",
    (call) =>
      function (this: RpcClient, member, request) {
        clients.add(this);
        return call.call(this, member, request);
      },
  );
  const body = { op: "inventory", sources: [], waitMs: 1_000, counts: false };
  const request = { service: VOLUMES_SERVICE.name, body, timeoutMs: 5_000 };
  const command = ["caller", JSON.stringify({ ...request, node: "node2" })];
  world.machines.files.set("/local.json", JSON.stringify({ programs: { caller: { command } } }));
  await world.until(() => clients.size === 3, () => "A voter makes no calls");
  await world.add(4, "--join", [...tagged(4), "--services", "/local.json"]);
  await world.until(() => clients.size === 4 && world.answers.length > 0, () => "node4 is idle");
  assertStringIncludes(world.answers.join(), "only by members");
  const holder = world.record?.volumes?.["files"]?.holder?.id as NodeId;
  const outcomes = [...clients].map((client) =>
    client.call(holder, request).then(() => "ok", (error) => error.code)
  );
  assertEquals(await world.machines.until(Promise.all(outcomes)), ["ok", "ok", "ok", "FORBIDDEN"]);
});
