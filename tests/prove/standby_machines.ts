/**
 * Proves that an application with files outlives its host, on Debian 13 servers with systemd. It
 * deploys Debian's MediaWiki and the Redis recipe, each with a standby. Each host in turn loses
 * power right after an upload, and the wiki must serve again with no command, with every upload and
 * its user's session. An upgrade and the removal of the holder must lose no upload either.
 *
 *     deno run -A tests/prove/standby_machines.ts [--verbose] [--short]
 *
 * `--short` runs only the setup and the first loss of power.
 *
 * It needs root and `debootstrap`, and shares its cached server images with `machines.ts`. A server
 * that loses power keeps even its unsynced writes.
 *
 * @module
 */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { VolumeView } from "../../lib/hosting/apps/protocol/mod.ts";
import { buildBundle } from "./machines/images.ts";
import { enterLab, Lab } from "./machines/lab.ts";
import type { Machine } from "./machines/machine.ts";
import {
  logIn,
  MEDIAWIKI_PACKAGES,
  upload,
  verifyUploads,
  writeMediaWiki,
} from "./machines/mediawiki.ts";
import { packageFor } from "./machines/packages.ts";
import { until } from "./machines/shell.ts";
import { awaitRounds, holderOf, listVolumes } from "./machines/volumes.ts";
import { isInLab } from "./support/network_lab.ts";

/** The pause between the uploads that keep the volumes changing during rounds. */
const UPLOAD_PAUSE_MS = 1_000;

const isShort = Deno.args.includes("--short");

// The build cannot download its tools from inside the lab's isolated network.
if (!isInLab()) await buildBundle();
await using lab = new Lab(await enterLab(), "standby", 1);
const [servers, laptop] = await Promise.all([lab.boot("ada", "grace", "alan"), lab.laptop()]);
/** The uploads that must never be lost. */
const uploads: string[] = [];

try {
  await setUpServers();
  await deploy();
  await loseEachHost();
  if (!isShort) {
    await upgrade();
    await removeHolder();
  }
} catch (error) {
  await lab.printJournals();
  const diagnosis = "set +e; muster status; muster volume list; muster logs wiki; muster logs kv";
  console.error((await laptop.attempt(diagnosis)).text);
  throw error;
}
console.log("Passed");

async function setUpServers(): Promise<void> {
  await laptop.skipNpx();
  await machine(`init ada grace alan --install ${MEDIAWIKI_PACKAGES} ${await packageFor(laptop)}`);
  for (const server of servers) {
    await server.run("rsync --version");
    const daemon = await server.attempt("systemctl is-enabled rsync || systemctl is-active rsync");
    assertEquals(daemon.stdout, "disabled\ninactive");
  }
  lab.passed("each server has rsync, without its daemon");
}

async function deploy(): Promise<void> {
  await writeMediaWiki(laptop.machine);
  const password = crypto.randomUUID();
  await laptop.run(`echo ${password} | muster secret set kv REDISCLI_AUTH
    echo ${password} | muster secret set wiki REDIS_PASSWORD
    muster deploy scripts/examples/redis
    muster deploy /srv/wiki`);
  await until(() => logIn(servers[0]));
  await checkSite(servers);
  lab.passed("MediaWiki accepts uploads through each server");
}

/** Takes holders first, so that as many losses as possible need a failover. */
async function loseEachHost(): Promise<void> {
  let remaining: Machine[] = [...servers];
  do {
    const volumes = await awaitRoundsUnderWrites();
    const holders = [holderOf(servers, volumes, "wiki"), holderOf(servers, volumes, "kv")];
    const lost = holders.find((each) => remaining.includes(each)) ?? remaining[0] as Machine;
    await losePower(lost, volumes);
    remaining = remaining.filter((each) => each !== lost);
  } while (remaining.length > 0 && !isShort);
}

async function losePower(lost: Machine, volumes: readonly VolumeView[]): Promise<void> {
  const survivors = servers.filter((each) => each !== lost);
  const held = ["wiki", "kv"].filter((app) => holderOf(servers, volumes, app) === lost);
  uploads.push(await upload(lost));
  // Cut the network first, or the kernel would send TCP resets, unlike in a real power failure.
  const heal = lab.network.cut(lost.address);
  const lostAt = performance.now();
  await lost.powerOff();
  uploads.push(await until(() => upload(survivors[0] as Machine)));
  const seconds = ((performance.now() - lostAt) / 1_000).toFixed(0);
  await checkSite(survivors);
  lab.passed(
    `${lost.name} loses power while it holds ${held.join(" and ") || "no volume"}: the wiki ` +
      `accepts an upload after ${seconds} s, and has the earlier ones`,
  );

  heal();
  await lost.boot();
  await lost.reachable();
  await checkSite([lost]);
  await until(async () => {
    for (const { app, previousCopies = [] } of await listVolumes(laptop)) {
      const isKept = previousCopies.some(({ member }) => member.name === lost.name);
      assert(isKept || !held.includes(app), `${lost.name} has no previous copy for ${app}`);
    }
  });
  await laptop.run("muster health --wait --may-fail 1 --timeout 2m");
  lab.passed(`${lost.name} returns, serves the current wiki, and keeps any old files`);
}

async function upgrade(): Promise<void> {
  const holder = holderOf(servers, await awaitRounds(laptop), "wiki");
  const words = `upgrade ${await packageFor(laptop, "next")}`;
  uploads.push(await upload(holder));
  assertNotMatch(await machine(words), /not ready to take over/);
  await checkSite(servers);
  assertEquals(holderOf(servers, await awaitRounds(laptop), "wiki").name, holder.name);
  lab.passed("an upgrade causes no failover, and loses no upload");

  await holder.run("dpkg --purge rsync; mv /srv/packages/rsync.deb /srv");
  assertMatch(await machine(words), /install rsync yourself/);
  uploads.push(await upload(holder));
  await until(async () => assertMatch(await laptop.run("muster volume list 2>&1"), /rsync/));
  await holder.run("mv /srv/rsync.deb /srv/packages");
  assertMatch(await machine(words), /installing rsync/);
  await awaitRounds(laptop);
  lab.passed("an upgrade only warns if rsync is unavailable; the next one installs it");
}

async function removeHolder(): Promise<void> {
  const holder = holderOf(servers, await listVolumes(laptop), "wiki");
  await laptop.refused(`muster machine remove ${holder.name} --force`, /holds the volume/);
  uploads.push(await upload(holder));
  await machine(`remove ${holder.name}`);
  await checkSite(servers.filter((each) => each !== holder));
  await awaitRounds(laptop);
  lab.passed("removing the holder loses no upload, and the other two hosts have both copies");
}

/** Checks that each of these servers accepts an upload, and serves all the earlier ones. */
async function checkSite(entries: readonly Machine[]): Promise<void> {
  for (const server of entries) {
    uploads.push(await until(() => upload(server)));
    await verifyUploads(server, uploads);
  }
}

/** Like `awaitRounds`, during further uploads. */
async function awaitRoundsUnderWrites(): Promise<VolumeView[]> {
  let isWaiting = true;
  const write = async (): Promise<void> => {
    for (; isWaiting; await delay(UPLOAD_PAUSE_MS)) uploads.push(await upload(servers[0]));
  };
  const [volumes] = await Promise.all([
    awaitRounds(laptop).finally(() => isWaiting = false),
    write(),
  ]);
  return volumes;
}

/** Runs `muster machine WORDS` on the laptop, and returns its output and warnings. */
function machine(words: string): Promise<string> {
  return laptop.run(`muster machine ${words} 2>&1`);
}
