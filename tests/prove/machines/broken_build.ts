import { assert, assertEquals, assertNotEquals } from "@std/assert";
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

  // The refused upgrade has unpacked its build on the first host that is not the master.
  for (const server of servers) {
    await server.run(`for file in /usr/lib/muster/*/bin/muster; do
      if grep -qx : $file; then ln -sf $file /usr/local/bin/muster; fi; done`);
  }
  const links = await Promise.all(
    servers.map((each) => each.run("realpath /usr/local/bin/muster")),
  );
  assert(links.some((each) => each !== link), "No link was changed");
  await laptop.run(`muster machine upgrade ${await packageFor(laptop, "next")}`);
  for (const server of servers) assertNotEquals(await executableOf(server), executable);
  lab.passed("a host whose link was changed by hand is restarted too");
}
