import { assertEquals, assertMatch } from "@std/assert";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, DeployWorld } from "../deploy_world.ts";

const EXIT_CODE = 7;
const STREAMS = { read: () => [], write: () => Promise.resolve(true) } as never;

for (const fault of ["steps down", "restarts", "stays cut off"]) {
  const outcome = fault === "stays cut off" ? "gives up" : "runs its command once";
  Deno.test(`exec ${outcome}, if the master ${fault} while it is asked`, async () => {
    using world = new DeployWorld();
    const { machines, machines: { world: { cuts } } } = world;
    let started = 0;
    machines.commandsOf = () => ({
      startCommand() {
        started++;
        const ended = Promise.resolve({ code: EXIT_CODE, signal: null });
        return Promise.resolve({ pid: 1, ended, end() {}, stop() {} } as never);
      },
    });
    await world.found(1, []);
    for (const machine of [2, 3]) await world.add(machine, "--voter", ["--deploys"]);
    await machines.pass(3_000);
    assertRun(await world.deploy({ version: "v1" }), 0);
    assertEquals(await world.master(), 1);

    // The master gets the request, but no majority to confirm its read.
    const asked = fault === "restarts" ? "10.0.0.2" : "10.0.0.1";
    if (fault === "restarts") cuts.cut(1, 2);
    else cuts.partition([[1], [2, 3]]);
    const access = ["--clusterip", asked, "--token", "@/data1/admin.token"];
    const machine = { standardStreams: () => STREAMS };
    const { done } = machines.start(DESK, ["exec", "shop", ...access, "--", "task"], { machine });
    if (fault === "stays cut off") {
      const { code, err } = await machines.until(done);
      assertMatch(err, /no master|quorum/i);
      return assertEquals([code === 0, started], [false, 0]);
    }
    if (fault === "steps down") await machines.until(world.nodes.get(1)!.line(/is no master/));
    else await machines.pass(100);
    cuts.heal();
    if (fault === "restarts") await world.reboot(1);
    assertRun(await machines.until(done), EXIT_CODE);
    assertEquals(started, 1);
  });
}
