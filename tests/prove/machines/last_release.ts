/**
 * A scenario of the machines proof: upgrades a cluster that the last release has set up.
 * Clients send HTTPS requests straight to the servers, without a load balancer, and none may fail.
 *
 * @module
 */
import { assertEquals, assertMatch } from "@std/assert";
import { VERSION } from "../../../lib/base/core/mod.ts";
import { httpsSite } from "./https.ts";
import type { Lab } from "./lab.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { installRelease, packageFor } from "./packages.ts";
import { until } from "./shell.ts";
import { underDirectLoad, visit, visitOnce, webProgram, writeShop } from "./site.ts";

/** Sets up a cluster with that release, upgrades it twice, adds a server, and removes another. */
export async function proveLastRelease(lab: Lab): Promise<void> {
  const [ada, grace, alan, edsger] = await lab.boot("ada", "grace", "alan", "edsger");
  const servers = [ada, grace, alan];
  const laptop = await lab.laptop();
  await laptop.skipNpx();
  const www = "www.example.org";
  const api = "api.example.org";
  const { site, certsSetup } = await httpsSite(laptop, grace, [www, api]);
  const programs = {
    web: webProgram({ port: 443, tls: "auto", hosts: [www] }),
    api: { ...webProgram({ port: 443, tls: "auto", hosts: [api], forward: true }), replicas: 2 },
  };
  await writeShop(laptop.machine, { programs });
  const released = await packageFor(laptop, "released");
  const oldMuster = await installRelease(laptop);
  const old = (words: string): Promise<string> => laptop.run(`${oldMuster} ${words}`);
  await old(`machine init ada grace alan edsger --install busybox ${released}`);
  await old("remove edsger");
  await old(certsSetup);
  await old("deploy /srv/shop");
  await visit(laptop, site, servers);
  lab.passed(`three servers serve HTTPS with ${await ada.run("muster --version")}`);

  // `next` is another build of this tree.
  for (const variant of ["current", "next"] as const) {
    const upgrade = `muster machine upgrade ${await packageFor(laptop, variant)}`;
    const requests = await underDirectLoad(site, servers, async () => {
      await laptop.run(upgrade);
      await visitOnce(laptop, site, servers);
    });
    const status = JSON.parse(await laptop.run("muster status --cluster --json"));
    for (const { version } of status.members) assertEquals(version, VERSION);
    lab.passed(`an upgrade to the ${variant} build fails none of ${requests} direct requests`);
  }
  await assertTokenRefused(laptop, edsger);

  // Reset the removed server, and give it a volume's file that belongs to root. After
  // `machine add`, the node's user must be able to write that file.
  await edsger.run(`systemctl stop muster; mv /var/lib/muster /srv/removed
    mkdir -p /var/lib/muster/volumes/wiki/pages/data
    touch /var/lib/muster/volumes/wiki/pages/data/home`);
  await laptop.run(`muster machine add edsger ${await packageFor(laptop, "next")}`);
  await visitOnce(laptop, site, [edsger]);
  await edsger.run("runuser -u muster -- test -w /var/lib/muster/volumes/wiki/pages/data/home");
  await edsger.run("systemctl restart muster");
  await laptop.run(`muster health --wait --clusterip ${edsger.address}`);
  await visitOnce(laptop, site, [edsger]);
  lab.passed("a server answers at once after machine add, and after a restart and health --wait");

  assertMatch(await laptop.run("muster remove ada 2>&1"), /Revoked the admin token/);
  await laptop.run("muster ca --rotate");
  await assertTokenRefused(laptop, ada);
  await until(() => laptop.run("muster login admin@grace --name again"));
  lab.passed("the admin.token of a removed server is revoked, whichever version removed it");
}

async function assertTokenRefused(laptop: Laptop, server: Machine): Promise<void> {
  laptop.machine.write("/srv/left.token", await server.run("cat /var/lib/muster/admin.token"));
  await laptop.refused("muster login admin@grace --name left --token @/srv/left.token", /revoked/);
}
