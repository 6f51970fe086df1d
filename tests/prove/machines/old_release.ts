/**
 * The upgrade of servers that were set up by hand, by the manual of release 0.4.0.
 *
 * @module
 */
import { dirname } from "node:path";
import { assertEquals, assertMatch } from "@std/assert";
import { VERSION } from "../../../lib/base/core/mod.ts";
import { mainOf } from "../../support/release.ts";
import { LAPTOP_IMAGE, REPOSITORY, ROOT_ID } from "./images.ts";
import type { Lab } from "./lab.ts";
import type { Machine } from "./machine.ts";
import { clusterOf, executableOf } from "./observe.ts";
import { packageFor } from "./packages.ts";
import { sh, until } from "./shell.ts";
import { underLoad, visit, webProgram, writeShop } from "./site.ts";

const RELEASE = "5bc46062";
const SITE = { port: 80, hosts: ["shop.example.com"] };
const OLD = "/usr/local/lib/old";

/** Stands in for the compiled binary, whose runtime is not in the npm registry. */
const LAUNCHER = `#!/bin/sh
DENO_DIR=${OLD}/cache exec ${OLD}/deno run -qA --cached-only ${OLD}/main.ts "$@"
`;

/** The commands of that manual, with `settings` typed into its editor. */
async function installByHand(server: Machine, settings: readonly string[]): Promise<void> {
  await sh(
    `cp -r "$1" ${server.root}${OLD}; cd ${server.root}${OLD}; mkdir dist cache
    git -C "$2" archive ${RELEASE} scripts/deploy/systemd | tar -x
    cp "$3" deno; chmod 755 .; chown -R ${ROOT_ID}:${ROOT_ID} .
    cp -a "$4/home/admin/.cache/deno/npm" cache`,
    dirname(await mainOf(RELEASE)),
    REPOSITORY,
    Deno.execPath(),
    LAPTOP_IMAGE,
  );
  await server.run(`DENO_DIR=${OLD}/cache ${OLD}/deno cache ${OLD}/main.ts; chmod -R a+rX ${OLD}`);
  server.write(`${OLD}/dist/muster-${Deno.build.arch}-unknown-linux-gnu`, LAUNCHER);
  const page = await sh(`git -C "$1" show ${RELEASE}:docs/deployment.md`, REPOSITORY);
  const [, commands] = /## systemd\n\n```.*?\n(.*?)```/s.exec(page) ?? [];
  await server.run(`cd ${OLD}; apt-get update; apt-get install -y busybox
    edit() { sed -i s/=10.7.0.1$/=${server.address}/ $1; printf '%s\n' ${
    settings.join(" ")
  } >> $1; }
    EDITOR=edit
    ${commands}`);
}

/** Sets up three such servers, and upgrades them from a laptop that has never logged in. */
export async function proveOldRelease(lab: Lab): Promise<void> {
  const servers = await lab.boot("ada", "grace", "alan");
  const [ada, grace, alan] = servers;
  const laptop = await lab.laptop();
  await laptop.skipNpx();
  await installByHand(ada, ["MUSTER_SECURE=true", "MUSTER_MAKE_MASTER_ON_ERROR=true"]);
  await until(() => ada.run(`muster login -e ${ada.address} --token @/var/lib/muster/admin.token`));
  await ada.run("sed -i '/^MUSTER_SECURE/d; /^MUSTER_MAKE/d' /etc/muster/muster.env");
  const token = await ada.run("muster token create --voter --uses 2");
  await Promise.all([grace, alan].map(async (server) => {
    await server.run("mkdir /etc/muster");
    server.write("/etc/muster/token", token, 0o600);
    await installByHand(server, [
      `MUSTER_CLUSTERIP=${ada.address}:8001`,
      "MUSTER_TOKEN=@/run/credentials/muster.service/token",
      ...server === alan ? ["MUSTER_NAME=turing"] : [],
    ]);
  }));
  await grace.run("printf '[Service]\nLimitNOFILE=4321\n' | systemctl edit --stdin muster");
  await writeShop(ada, { programs: { web: webProgram(SITE) } });
  await ada.run("muster health --wait --may-fail 1; muster deploy /srv/shop; muster kv put a b");
  await visit(laptop, SITE, servers);
  const { cluster } = JSON.parse(await ada.run("muster members --json"));
  lab.passed(`three servers run ${await ada.run("muster --version")}`);

  const current = await packageFor(laptop);
  await laptop.refused(`muster machine upgrade ada grace alan ${current}`, /would skip a version/);
  const broken = await packageFor(laptop, "0.5.0-exits");
  await laptop.refused(`muster machine upgrade ada grace alan ${broken}`, /previous build is back/);
  for (const server of servers) assertEquals(await executableOf(server), `${OLD}/deno`);
  await ada.run("muster health --wait --may-fail 1");
  lab.passed("what was installed by hand is put back if the new build does not start");

  const upgrade = `muster machine upgrade ada grace alan ${await packageFor(laptop, "0.5.0")}`;
  const later = [await packageFor(laptop, "0.6.0"), await packageFor(laptop, "released"), current];
  const requests = await underLoad(SITE, servers, async () => {
    await laptop.run(upgrade);
    for (const flag of later) await laptop.run(`muster machine upgrade ${flag}`);
  });
  const status = JSON.parse(await laptop.run("muster status --cluster --json"));
  for (const { version } of status.members) assertEquals(version, VERSION);
  assertEquals(await grace.run("systemctl show muster -P LimitNOFILE"), "4321");
  assertMatch(await laptop.run("muster members"), /turing/);
  lab.passed(`four upgrades keep their settings; none of ${requests} requests failed`);

  await Promise.all(servers.map((server) => server.run(`rm -r ${OLD}`)));
  await Promise.all(servers.map((server) => server.reboot()));
  await clusterOf(laptop, servers);
  const edsger = await lab.server("edsger");
  await laptop.run(`muster machine add edsger --install busybox ${current}`);
  await laptop.run("muster machine remove ada");
  await laptop.run("muster login admin@grace");
  await visit(laptop, SITE, [grace, alan, edsger]);
  assertEquals((await clusterOf(laptop, [grace, alan, edsger])).cluster, cluster);
  assertEquals(await laptop.run("muster kv get a"), "b");
  lab.passed("they reboot, and a new server replaces the first");
}
