import { assertEquals } from "@std/assert";
import { MemberDisk } from "../../../../lib/hosting/apps/disk_usage/mod.ts";
import { assertRun, DeployWorld, inject } from "../../../hosting/apps/deploy_world.ts";

Deno.test("prune deletes old releases and logs, and names a member that is down", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  for (const version of ["v1", "v2", "v3", "v4"]) assertRun(await world.deploy({ version }), 0);
  await world.succeed("rollback", "shop", "2");
  assertRun(await world.run("prune", "shop", "--node", "node2"), 2, "--node needs");
  assertRun(await world.run("prune", "shop", "--keep", "1"), 0, "Deleted releases 1, 3 of shop");
  await world.succeed("rollback", "shop", "4");
  await world.succeed("prune", "shop");
  assertEquals((await world.view()).releases.map(({ number }) => number), [4]);

  await world.succeed("undeploy", "shop");
  world.process(3).kill();
  await world.machines.pass(30_000);
  assertRun(await world.run("disk", "--node", "node3"), 1, "node3 was not measured: it is down");
  const { code, out } = await world.run("prune", "shop", "--logs", "--json");
  const { members, failed } = JSON.parse(out);
  assertEquals([code, members, failed[0].name], [1, ["node1", "node2"], "node3"]);
  assertRun(await world.run("prune", "shop", "--logs", "--node", "node1"), 0, "Found nothing");
});

Deno.test("the commands that disk prints go to the cluster that it has asked", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const rows = [{ kind: "logs", apps: ["shop"], bytes: 1 }] as const;
  const disks = [{ mount: "/", bytes: 2, usedBytes: 1, freeBytes: 1, rows }];
  const report = { disks, isPartial: false, ageMs: 0 };
  using _measured = inject(MemberDisk.prototype, "serve", () => () => Promise.resolve(report));
  const run = await world.run("disk", "shop", "-e", "127.0.0.1:8001");
  assertRun(run, 0, "muster prune shop --logs --node node1 --clusterip 127.0.0.1:8001");
});
