/**
 * Proves `muster postgres` under Django, on Debian 13 servers with systemd and Debian's packages.
 * The primary's host loses power and is replaced, and all hosts are upgraded. Then all are
 * destroyed, and a backup is restored: on one host as a rehearsal, and on three. Exits with 1 if an
 * acknowledged row is lost.
 *
 *     deno run -A scripts/prove/database_machines.ts [--verbose]
 *
 * It needs root and `debootstrap`, and shares its images with `machines.ts`.
 *
 * @module
 */
import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { primaryOf } from "../../lib/apps/copies/mod.ts";
import type { CopyView } from "../../lib/apps/protocol/mod.ts";
import { cachedServerBundle } from "../package/server_bundle.ts";
import { DJANGO_PACKAGES, Rows, writeProject } from "./machines/django.ts";
import { enterLab, Lab } from "./machines/lab.ts";
import type { Laptop } from "./machines/laptop.ts";
import type { Machine } from "./machines/machine.ts";
import { executableOf } from "./machines/observe.ts";
import { packageFor, type Variant } from "./machines/packages.ts";
import { until } from "./machines/shell.ts";
import { isInLab } from "./network_lab.ts";

const INSTALL = "upgrade --install postgresql,patroni,python3-etcd";
const PASSWORD = `RESTIC_PASSWORD=${crypto.randomUUID()}`;

// The build cannot download its tools from inside the lab.
if (!isInLab()) await cachedServerBundle();
await using lab = new Lab(await enterLab(), "database", 1);
const nas = await lab.server("nas");
const repository = `sftp:guest@${nas.address}:backups --sftp-key ~/.ssh/id_ed25519`;
const rows = new Rows();
let servers: Machine[] = [];
let laptop: Laptop;
let backedUpNames: string[] = [];

for (const stage of [create, losePrimary, upgrade, backUp, rehearse, recover]) await stage();
console.log("Passed");

async function create(): Promise<void> {
  await startOver("ada", "grace", "alan");
  await Promise.all([machine("init ada grace alan"), writeProject(laptop.machine)]);
  await laptop.refused("muster postgres create db", new RegExp(`muster machine ${INSTALL}`));
  await machine(`${INSTALL},${DJANGO_PACKAGES}`);
  await laptop.run("muster postgres create db");
  await laptop.run("muster postgres link db shop; muster deploy /srv/shop");
  await rows.verify(servers);
  const version = await laptop.run("muster postgres shell db -- -Atc 'SHOW server_version'");
  lab.passed(`Django writes to PostgreSQL ${version}`);
}

async function losePrimary(): Promise<void> {
  const primary = await settledPrimary();
  servers = servers.filter((each) => each !== primary);
  const failover = await rows.during(servers, () => {
    // Otherwise the kernel would reset its connections.
    lab.network.cut(primary.address);
    return primary.powerOff();
  });
  lab.passed(`Django serves again after the primary's host loses power: ${failover}`);

  const replacement = await rows.during(servers, async () => {
    await laptop.run(`muster machine remove ${primary.name}`);
    servers.push(await lab.server("edsger"));
    await machine("add edsger");
    await settledPrimary();
  });
  lab.passed(`a new host gets the third copy: ${replacement}`);
}

async function upgrade(): Promise<void> {
  const before = await executableOf(await settledPrimary());
  const summary = await rows.during(servers, () => machine("upgrade", "next"));
  for (const server of servers) assertNotEquals(await executableOf(server), before);
  await settledPrimary();
  lab.passed(`all hosts are upgraded: ${summary}`);
}

async function backUp(): Promise<void> {
  await laptop.run(`${PASSWORD} muster backups setup ${repository}; muster backups run`);
  backedUpNames = servers.map(({ name }) => name);
}

async function rehearse(): Promise<void> {
  await startOver("spare");
  const map = backedUpNames.map((name) => `${name}=spare`).join();
  await machine(`init spare --from ${repository} --map ${map}`);
  await laptop.run("muster resume db; muster resume shop");
  await rows.clone().verify(servers);
  lab.passed("a rehearsal on one host has every row, and accepts writes");
}

async function recover(): Promise<void> {
  await startOver(...backedUpNames);
  await machine(`init ${backedUpNames.join(" ")} --from ${repository}`);
  await laptop.run("muster resume");
  await settledPrimary();
  await rows.verify(servers);
  lab.passed("three new hosts have three copies, with every row");
}

/** Destroys everything but the backups, and starts empty servers and a laptop. */
async function startOver(...names: string[]): Promise<void> {
  await lab.destroyAllBut(nas);
  [servers, laptop] = await Promise.all([lab.boot(...names), lab.laptop()]);
  await laptop.skipNpx();
}

async function machine(words: string, variant?: Variant): Promise<void> {
  await laptop.run(`${PASSWORD} muster machine ${words} ${await packageFor(laptop, variant)}`);
}

/** Waits for three ready copies with nothing to report, and returns the primary's host. */
function settledPrimary(): Promise<Machine> {
  return until(async () => {
    const status = await laptop.run("muster postgres status db --json");
    const [{ copies, problems }]: [{ copies: CopyView[]; problems: string[] }] =
      JSON.parse(status).databases;
    assertEquals(problems, []);
    assertEquals(copies.filter(({ isReady, note }) => isReady && !note).length, 3, status);
    const primary = servers.find(({ name }) => name === primaryOf(copies)?.member.name);
    assert(primary && copies.some(({ canTakeOver }) => canTakeOver), status);
    return primary;
  });
}
