import { assertEquals, assertMatch } from "@std/assert";
import { mountDropIn } from "../../../lib/cli/commands/machine/recovery_plan.ts";
import type { Lab } from "./lab.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { packageFor } from "./packages.ts";
import { sh } from "./shell.ts";
import { writeWiki } from "./wiki.ts";

const SFTP = "sftp:guest@nas:backups --sftp-key ~/.ssh/id_ed25519";
const WITH_REDIS = "--install redis-server --enable redis-server";
const MOUNT = "/mnt/nas/backups";

/** Two commands bring back a destroyed cluster, from SFTP and then from a mount. */
export async function proveRecovery(lab: Lab): Promise<void> {
  const nas = await lab.server("nas");
  await nas.run("install -d -m 777 /srv/shared");
  const muster = `RESTIC_PASSWORD=${crypto.randomUUID()} muster`;
  let [ada, laptop] = await Promise.all([newServer("ada"), newLaptop()]);
  assertMatch(
    await laptop.run(`muster machine init ada ${WITH_REDIS} ${await packageFor(laptop)}`),
    /installing restic/,
  );
  await writeWiki(laptop.machine);
  await laptop.run(`echo sesame | muster secret set wiki KEY; muster deploy /srv/wiki
    muster call notes 1`);
  await recover(SFTP);
  assertEquals(await laptop.run("muster call notes 2"), '"sesame:1,2"');
  lab.passed("a new laptop restores a SQLite volume from SFTP");

  await laptop.refused(`${muster} backups setup ${MOUNT}`, /ReadWritePaths/);
  ada.write("/etc/systemd/system/muster.service.d/override.conf", mountDropIn("/mnt/nas"));
  await ada.run("systemctl daemon-reload; systemctl restart muster");
  await laptop.run("muster health --wait");
  await recover(MOUNT);
  assertEquals(await laptop.run("muster call notes 3"), '"sesame:1,2,3"');
  await newServer("grace");
  await laptop.run(`muster machine add grace ${await packageFor(laptop)}
    muster volume move wiki/data grace; muster backups run`);
  lab.passed("likewise from a mount, to which an added host can write");

  const spare = await newServer("spare");
  spare.write("/etc/ssh/sshd_config.d/closed.conf", "AllowTcpForwarding no\n");
  await spare.run("systemctl restart ssh");
  lab.network.allow(laptop.machine.address, 8001);
  const rehearse = `machine init spare --from ${MOUNT} --map grace=spare --name rehearsal`;
  const { cluster } = JSON.parse(await laptop.run("muster backups list --json"));
  await laptop.run(`${muster} ${rehearse} --cluster ${cluster} ${await packageFor(laptop)}
    muster resume wiki --context rehearsal`);
  assertEquals(await laptop.run("muster call notes 0 --context rehearsal"), '"sesame:1,2,3,0"');
  assertEquals(await laptop.run("muster call notes 4"), '"sesame:1,2,3,4"');
  lab.passed("a rehearsal keeps the current login, and needs no forwarding if its port is open");

  async function recover(repository: string): Promise<void> {
    await laptop.run(`${muster} backups setup ${repository}; muster backups run`);
    await lab.destroyAllBut(nas);
    [ada, laptop] = await Promise.all([newServer("ada"), newLaptop()]);
    await laptop.run(`${muster} machine init ada --from ${repository} ${await packageFor(laptop)}`);
    await laptop.run("muster resume");
    await ada.run("systemctl is-enabled redis-server");
  }

  function newServer(name: string): Promise<Machine> {
    return lab.server(name, {
      beforeBoot: ({ root }) =>
        sh(`echo ${nas.address} nas >> ${root}/etc/hosts
        mount --mkdir --bind ${nas.root}/srv/shared ${root}/mnt/nas`),
    });
  }

  async function newLaptop(): Promise<Laptop> {
    const laptop = await lab.laptop();
    await laptop.skipNpx();
    return laptop;
  }
}
