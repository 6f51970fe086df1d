import { assertEquals, assertMatch } from "@std/assert";
import type { Lab } from "./lab.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { packageFor } from "./packages.ts";
import { sh, until } from "./shell.ts";
import { writeWiki } from "./wiki.ts";

const PACKAGES = "postgresql,patroni,python3-etcd,redis-server";

/**
 * Proves that packages leave only the wanted servers running, and that `machine remove` recovers a
 * dead host's volumes from a backup and from an old copy, even if it is interrupted.
 */
export async function proveLostHost(lab: Lab): Promise<void> {
  const [laptop, [ada, grace, alan]] = await Promise.all([
    lab.laptop(),
    lab.boot("ada", "grace", "alan"),
  ]);
  await laptop.skipNpx();
  const flag = await packageFor(laptop);
  await laptop.run(`muster machine init ada grace --install ${PACKAGES} ${flag}`);
  await assertServers(ada, "");
  await laptop.run(`muster machine upgrade --enable redis-server ${flag}`);
  await laptop.run(`muster machine add alan --install apache2 ${flag}`);
  await assertServers(alan, "redis-server");
  await alan.reboot();
  await assertServers(alan, "redis-server");
  lab.passed("only the enabled server runs, also on an added host and after a reboot");

  for (const { root } of lab.servers) await sh(`echo ${grace.address} nas >> ${root}/etc/hosts`);
  await deployOnAda(laptop);
  await ada.run("systemctl stop muster");
  await until(() => laptop.refused("muster machine remove ada --yes", /answers and has the data/));
  await ada.powerOff();
  await laptop.refused("muster machine remove ada", /wiki\/data gets the backup/, /--yes/);
  await grace.run("mv ~guest/backups ~guest/away");
  await laptop.refused("muster machine remove ada --yes", /backups cannot be read/);
  await grace.run("mv ~guest/away ~guest/backups");
  lab.passed("a holder stays while its host answers, without consent, or without the backups");

  await laptop.run(`muster machine remove ada --yes >~/removal 2>&1 &
    until grep -q 'Running muster volume restore' ~/removal; do kill -0 $!; sleep 0.1; done
    sleep 1; kill $!; cat ~/removal`);
  await laptop.run("echo y | script -qec 'muster machine remove ada' /dev/null");
  assertEquals(await laptop.run("muster call notes 3"), '"sesame:1,3"');
  assertEquals(await laptop.run("muster exec cache -- cat data/file"), "old");
  await until(async () => assertMatch(await laptop.run("muster postgres status db"), /primary/));
  lab.passed("an interrupted removal is repeated, and all three applications run again");

  await ada.boot();
  await ada.reachable();
  assertMatch(await laptop.run("muster machine remove ada"), /the unit is disabled/);
  await ada.run("test -s /var/lib/muster/volumes/wiki/data/data/notes.db");
  assertEquals(await laptop.run("muster call notes 4"), '"sesame:1,3,4"');
  lab.passed("the host returns with its old files, which stay unused");
}

/** Gives ada a database and a volume with backups, and a volume with only an old copy. */
async function deployOnAda(laptop: Laptop): Promise<void> {
  await writeWiki(laptop.machine);
  await laptop.machine.run("mkdir /srv/cache");
  const cache = {
    name: "cache",
    volumes: { data: { path: "data", backup: false } },
    programs: { idle: { command: "exec sleep infinity", protocol: "none" } },
  };
  laptop.machine.write("/srv/cache/services.json", JSON.stringify(cache));
  await laptop.run(`muster health --wait --may-fail 1 --timeout 2m
    echo sesame | muster secret set wiki KEY; muster deploy /srv/wiki --volume-on ada
    muster deploy /srv/cache --volume-on alan; muster exec cache -- sh -c 'echo old >data/file'
    muster volume move cache/data ada
    muster postgres create db --copies 1; muster volume move db/data ada
    muster call notes 1; export RESTIC_PASSWORD=${crypto.randomUUID()}
    muster backups setup sftp:guest@nas:backups --sftp-key ~/.ssh/id_ed25519`);
  await laptop.backUp();
  await laptop.run("muster call notes 2");
}

/** Checks which of the packages' servers are running or have failed. */
async function assertServers(server: Machine, expected: string): Promise<void> {
  await server.attempt("systemctl is-system-running --wait");
  const units = await server.run(`systemctl list-units --plain --no-legend --type=service \
    'postgresql*' 'patroni*' 'redis*' 'apache*' 'rsync*' | cut -d . -f 1`);
  assertEquals(units, expected);
}
