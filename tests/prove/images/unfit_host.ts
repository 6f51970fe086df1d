import { assertMatch, assertNotMatch } from "@std/assert";
import { webProgram, writeShop } from "../machines/site.ts";
import { scratch } from "./catalog.ts";
import { type Fleet, serves, webOn } from "./fleet.ts";

/**
 * Proves that a host that cannot run container images says why, and still runs programs that need
 * no image. The host starts with Muster's last released version, and is upgraded to this one.
 */
export async function proveUnfitHost(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  const ada = await fleet.server("ada");
  // A container's network needs pasta (in the package passt) and /dev/net/tun. Withhold both.
  await ada.run(`printf 'Package: passt\nPin: version *\nPin-Priority: -1\n' > /etc/apt/preferences
    mkdir /dev/unused; mount --bind /dev/unused /dev/net`);
  assertMatch(await fleet.machine("init ada --install busybox", "released"), /install passt/);
  assertMatch(await fleet.machine("upgrade"), /warning: ada: .*pasta is missing/);
  await writeShop(laptop.machine, { programs: { shop: webProgram({ port: 80 }) } });
  await laptop.run("muster deploy /srv/shop");
  await fleet.write("tiny", { image: fleet.push("tiny:1", scratch()), programs: webOn(3000) });
  await laptop.refused("muster deploy /srv/tiny", /passt/);
  await serves(ada, 80, /hello/);
  lab.passed("without pasta, machine and deploy say so, and a plain program runs");

  await ada.run("rm /etc/apt/preferences");
  assertMatch(await fleet.machine("upgrade"), /warning: ada: .*\/dev\/net\/tun/);
  lab.passed("likewise without /dev/net/tun");

  // The reboot removes the mount that hides /dev/net/tun.
  await ada.reboot();
  assertNotMatch(await fleet.machine("upgrade"), /warning: .*(cannot run|install|not tried)/);
  await laptop.run("muster deploy /srv/tiny");
  await serves(ada, 3000, /from scratch/);
  lab.passed("with both, the upgraded host runs images");
}
