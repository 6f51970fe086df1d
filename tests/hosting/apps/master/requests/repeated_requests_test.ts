/** Commands whose request takes effect on a master that then loses its reply, as in an election. */
import { assertEquals } from "@std/assert";
import { ClusterError, OUTCOME_UNKNOWN } from "../../../../../lib/base/core/mod.ts";
import { VolumeRequests } from "../../../../../lib/hosting/apps/master/volumes/volume_requests.ts";
import { VolumeRestores } from "../../../../../lib/hosting/apps/master/volumes/volume_restores.ts";
import { SecretsWriter } from "../../../../../lib/hosting/secrets/secrets_writer.ts";
import { FailoverClient } from "../../../../../lib/messaging/client/mod.ts";
import { DESK } from "../../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../../deploy_world.ts";
import { VolumeWorld } from "../../volumes/volume_world.ts";

/** Makes the next call of a method fail after it has done its work, and `meanwhile` too. */
function loseReply<Name extends string>(
  target: Record<Name, (...args: never[]) => Promise<unknown>>,
  name: Name,
  meanwhile: () => void = () => {},
): Disposable {
  let isLost = false;
  return inject(target, name, (original) =>
    async function (this: unknown, ...args: never[]) {
      const result = await original.apply(this, args);
      if (isLost) return result;
      isLost = true;
      meanwhile();
      throw new ClusterError("NOT_MASTER", "The master has changed", OUTCOME_UNKNOWN);
    });
}

Deno.test("a secret is set again after a lost reply, but not deleted again", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(() => ["--deploys"]));
  using _set = loseReply(SecretsWriter.prototype, "set");
  const set = world.start(["secret", "set", "shop", "KEY"], DESK, "value");
  assertRun(await world.machines.until(set.done), 0, "set KEY for shop");
  using _delete = loseReply(SecretsWriter.prototype, "delete");
  assertRun(await world.run("secret", "delete", "shop", "KEY"), 1, "may still have taken effect");
});

Deno.test("a repeated deletion succeeds, and spares a copy that has been set aside since", async () => {
  using world = await VolumeWorld.start();
  const file = { volumes: { files: { path: "var/storage" } }, programs: { app: DAEMON } };
  assertRun(await world.deploy({ version: "v1" }, file, "--volume-on", "node1"), 0);
  for (const node of ["node2", "node1"]) await world.succeed("volume", "move", "shop/files", node);
  const remove = (...flags: string[]) => world.run("volume", "delete", "shop/files", ...flags);
  const disk = world.machines.fileSystem(3);
  const newer = "/data3/volumes/shop/files.previous-20990101T000000Z/data/count";
  {
    using _lost = loseReply(VolumeRestores.prototype, "deletePrevious", () => disk.put(newer, "1"));
    assertRun(await remove("--previous"), 1, "Deleted", "20990101T000000Z on node3");
    assertEquals(disk.text(newer), "1");
  }
  {
    using _lost = loseReply(VolumeRestores.prototype, "deletePrevious");
    assertRun(await remove("--previous"), 0, "Deleted every previous copy");
    assertRun(await remove("--previous"), 1, "No previous copy");
  }
  {
    using _lost = loseReply(VolumeRequests.prototype, "delete");
    assertRun(await remove("--node", "node2"), 0, "Deleted shop/files on node2");
  }
  await world.succeed("undeploy", "shop");
  using _lost = loseReply(VolumeRequests.prototype, "delete");
  assertRun(await remove(), 0, "Deleted shop/files");
  assertRun(await remove(), 1, "no volume");
});

Deno.test("a queue or schedule that an earlier attempt has deleted is no error", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  await world.succeed("queue", "create", "mail");
  await world.succeed("schedule", "set", "nightly", "--queue", "mail", "--every", "1h");
  const commands = [["schedule", "remove", "nightly"], ["queue", "delete", "mail", "--force"]];
  for (const words of commands) {
    {
      using _repeated = inject(
        FailoverClient.prototype,
        "askMaster",
        (original) =>
          async function (this: FailoverClient, ...args) {
            await original.apply(this, args);
            if (args[4]) args[4].isUnknown = true;
            return await original.apply(this, args);
          },
      );
      await world.succeed(...words);
    }
    assertRun(await world.run(...words), 1, "There is no");
  }
});
