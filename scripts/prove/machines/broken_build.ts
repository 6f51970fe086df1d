import { assertEquals } from "@std/assert";
import type { Lab } from "./lab.ts";
import { clusterOf, executableOf, startTimesOf, unchanged } from "./observe.ts";
import { packageFor } from "./packages.ts";

/** Upgrades that must not go through. */
export async function proveBrokenBuild(lab: Lab): Promise<void> {
  const servers = await lab.boot("ada", "grace", "alan");
  const [ada, , alan] = servers;
  const laptop = await lab.laptop();
  await laptop.skipNpx();
  await laptop.run(`muster machine init ada grace alan ${await packageFor(laptop)}`);
  await laptop.run("muster kv put color blue");
  const executable = await executableOf(ada);
  const link = await ada.run("realpath /usr/local/bin/muster");

  const cases = [
    ["unusable", /does not start/, 0],
    ["exits", /This build is broken/, 1],
    ["hangs", /previous build is back/, 1],
  ] as const;
  for (const [variant, message, restarts] of cases) {
    const before = await startTimesOf(servers);
    const flag = await packageFor(laptop, variant);
    await laptop.refused(`muster machine upgrade --timeout 20s ${flag}`, message);
    const after = await startTimesOf(servers);
    assertEquals(after.filter((time) => !before.includes(time)).length, restarts);
    for (const server of servers) {
      assertEquals(await executableOf(server), executable);
      assertEquals(await server.run("realpath /usr/local/bin/muster"), link);
    }
    await laptop.run("muster health --wait --may-fail 1");
    lab.passed(`after the build "${variant}", all run the old one; ${restarts} restarted`);
  }

  const distant = `muster machine upgrade ${await packageFor(laptop, "distant")}`;
  await unchanged(servers, () => laptop.refused(distant, /skip/));
  const next = `muster machine upgrade ada grace --timeout 10s ${await packageFor(laptop, "next")}`;
  await alan.powerOff();
  const before = await startTimesOf(servers.slice(0, 2));
  await laptop.refused(next, /alan|fail/);
  assertEquals(await startTimesOf(servers.slice(0, 2)), before);
  await alan.boot();
  await clusterOf(laptop, servers);
  assertEquals(await laptop.run("muster kv get color"), "blue");
  lab.passed("an upgrade neither skips a version nor takes the quorum away");
}
