/** The first marker of a `source`, which several requests may try to write at once. */
import { assertEquals } from "@std/assert";
import { sleep } from "../../../../lib/base/core/mod.ts";
import { VolumeDisk } from "../../../../lib/hosting/apps/volumes/mod.ts";
import { faultsOfApp } from "../../../../lib/monitoring/health/mod.ts";
import { assertRun, DeployWorld, inject } from "../deploy_world.ts";

const volumes = { media: { path: "media", source: "/mnt/shared" } };

/** A member whose markers take this long to write, one delay after the other. */
async function slowToMark(stack: DisposableStack, delaysMs: number[]): Promise<DeployWorld> {
  const world = stack.use(await DeployWorld.of([["--deploys"]]));
  world.machines.fileSystem(1).put("/mnt/shared/photo", "kept");
  stack.use(inject(VolumeDisk.prototype, "mark", (mark) => {
    return async function (this: VolumeDisk, ...args) {
      await sleep(world.process(1).clock, delaysMs.shift() ?? 0);
      await mark.apply(this, args);
    };
  }));
  return world;
}

Deno.test("a deploy that is repeated while its source is being marked still finds the mount", async () => {
  for (const delaysMs of [[3_500, 3_500], [6_000, 0]]) {
    using stack = new DisposableStack();
    const world = await slowToMark(stack, delaysMs);
    assertRun(await world.deploy({ version: "v1" }, { volumes }), 0);
    await world.machines.pass(20_000);
    assertEquals(faultsOfApp(await world.view()), []);
    await world.runs("1:v1");
  }
});
