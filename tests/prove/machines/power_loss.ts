import { assertEquals, assertNotEquals } from "@std/assert";
import type { Lab } from "./lab.ts";
import type { Machine } from "./machine.ts";
import { clusterOf, executableOf } from "./observe.ts";
import { packageFor } from "./packages.ts";

/** Steps outlast a cut connection, but not their server. Its disk loses unsynced writes. */
export async function provePowerLoss(lab: Lab): Promise<void> {
  const servers = await lab.boot("ada", "grace");
  const [ada, grace] = servers;
  const laptop = await lab.laptop();
  await laptop.skipNpx();
  async function interrupt(typed: string, server: Machine, condition: string): Promise<void> {
    const met = server.run(`timeout 200 sh -c 'until ${condition}; do sleep 0.05; done'`);
    await Promise.all([laptop.refused(typed, /repeat/), met.then(() => server.powerOff())]);
    await server.boot();
    await server.reachable();
  }

  const init = `muster machine init ada grace ${await packageFor(laptop)}`;
  const hasData = "test -e /var/lib/muster/muster.record";
  await interrupt(init, ada, hasData);
  await interrupt(init, grace, hasData);
  await laptop.run(`${init}; muster kv put color blue`);
  const { cluster } = await clusterOf(laptop, servers);
  lab.passed("init ends after one server lost power while founding, and one while joining");

  const old = await executableOf(ada);
  const hasSwitched = "grep -q infinity /usr/local/bin/muster";
  const upgrade = "muster machine upgrade";
  await interrupt(`${upgrade} ada ${await packageFor(laptop, "hangs")}`, ada, hasSwitched);
  await laptop.run(`${upgrade} ${await packageFor(laptop, "next")}`);
  for (const server of servers) assertNotEquals(await executableOf(server), old);
  assertEquals((await clusterOf(laptop, servers)).cluster, cluster);
  assertEquals(await laptop.run("muster kv get color"), "blue");
  lab.passed("an upgrade repairs the only voter, which had booted with a broken build");
}
