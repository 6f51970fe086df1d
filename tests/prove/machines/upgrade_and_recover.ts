import { assertEquals, assertNotEquals } from "@std/assert";
import { VERSION } from "../../../lib/base/core/mod.ts";
import type { Lab } from "./lab.ts";
import { clusterOf, executableOf } from "./observe.ts";
import { installRelease, packageFor } from "./packages.ts";
import { underDirectLoad, visit, webProgram, writeShop } from "./site.ts";
import { writeWiki } from "./wiki.ts";

const SITE = { port: 80, hosts: ["shop.example.com"] };

/**
 * Proves that the keys, secrets and volumes of a cluster on the last release survive an upgrade to
 * this version, which fails no request, and then the loss of every host and a restore from a
 * backup.
 */
export async function proveUpgradeAndRecover(lab: Lab): Promise<void> {
  const nas = await lab.server("nas");
  const repository = `sftp:guest@${nas.address}:backups --sftp-key ~/.ssh/id_ed25519`;
  const muster = `RESTIC_PASSWORD=${crypto.randomUUID()} muster`;
  await upgrade();
  await lab.destroyAllBut(nas);
  await recover();

  async function upgrade(): Promise<void> {
    const [servers, laptop] = await Promise.all([lab.boot("ada", "grace", "alan"), lab.laptop()]);
    await laptop.skipNpx();
    await writeWiki(laptop.machine);
    await writeShop(laptop.machine, { programs: { web: webProgram(SITE) } });
    const released = await packageFor(laptop, "released");
    const old = await installRelease(laptop);
    const [current] = await Promise.all([
      packageFor(laptop),
      laptop.run(`${old} machine init ada grace alan --install busybox ${released}`),
    ]);
    await laptop.run(`${old} kv put color blue; echo sesame | ${old} secret set wiki KEY
      ${old} deploy /srv/wiki --volume-on ada; ${old} call notes 1; ${old} deploy /srv/shop`);
    await visit(laptop, SITE, servers);
    lab.passed(`three servers run ${await servers[0].run("muster --version")}`);

    const before = await executableOf(servers[0]);
    const requests = await underDirectLoad(
      SITE,
      servers,
      () => laptop.run(`muster machine upgrade ${current}`),
    );
    await clusterOf(laptop, servers);
    for (const server of servers) assertNotEquals(await executableOf(server), before);
    const status = JSON.parse(await laptop.run("muster status --cluster --json"));
    for (const { version } of status.members) assertEquals(version, VERSION);
    assertEquals(await laptop.run("muster kv get color"), "blue");
    assertEquals(await laptop.run("muster call notes 2"), '"sesame:1,2"');
    lab.passed(`an upgrade to ${VERSION} keeps the key, the secret and the volume`);
    lab.passed(`none of ${requests} requests failed meanwhile`);
    await laptop.run("muster undeploy shop");

    await laptop.run(`${muster} backups setup ${repository}`);
    await laptop.backUp();
  }

  async function recover(): Promise<void> {
    const [laptop] = await Promise.all([lab.laptop(), lab.server("ada")]);
    await laptop.skipNpx();
    await laptop.run(`${muster} machine init ada --from ${repository} ${await packageFor(laptop)}`);
    await laptop.run("muster resume");
    assertEquals(await laptop.run("muster kv get color"), "blue");
    assertEquals(await laptop.run("muster call notes 3"), '"sesame:1,2,3"');
    lab.passed("a new laptop restores all three on a new server");
  }
}
