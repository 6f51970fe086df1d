/**
 * Proves `muster postgres` under Django, on Debian 13 servers with systemd and Debian's packages.
 * The primary's host loses power and is replaced, and all hosts are upgraded. Then all are
 * destroyed, and a backup is restored: on one host as a rehearsal, and on three. Exits with 1 if an
 * acknowledged row is lost.
 *
 *     deno run -A scripts/prove/database_machines.ts [--verbose] [--alerts]
 *
 * With `--alerts` it proves instead that ten deploys, a drain and an upgrade send no alert, and
 * that the loss of the primary's host then sends one.
 *
 * It needs root and `debootstrap`, and shares its images with `machines.ts`.
 *
 * @module
 */
import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { primaryOf } from "../../lib/apps/copies/mod.ts";
import type { CopyView } from "../../lib/apps/protocol/mod.ts";
import { MailServer } from "../../tests/alerts/mail_server.ts";
import { Webhook } from "../../tests/alerts/webhook.ts";
import { cachedServerBundle } from "../package/server_bundle.ts";
import { DJANGO_PACKAGES, Rows, writeProject } from "./machines/django.ts";
import { enterLab, Lab } from "./machines/lab.ts";
import type { Laptop } from "./machines/laptop.ts";
import type { Machine } from "./machines/machine.ts";
import { executableOf } from "./machines/observe.ts";
import { packageFor, type Variant } from "./machines/packages.ts";
import { until } from "./machines/shell.ts";
import { CLIENT_HOST, isInLab } from "./network_lab.ts";

const INSTALL = "upgrade --install postgresql,patroni,python3-etcd";
/** Longer than a problem takes to be sent. */
const ALERT_MS = 90_000;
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

const stages = Deno.args.includes("--alerts")
  ? [create, watchAlerts]
  : [create, losePrimary, upgrade, backUp, rehearse, recover];
for (const stage of stages) await stage();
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

async function watchAlerts(): Promise<void> {
  await using hook = new Webhook(CLIENT_HOST);
  await using mail = new MailServer("/run", CLIENT_HOST);
  const texts = () => hook.messages("team").map(({ description }) => description);
  await settledPrimary();
  await laptop.run(`echo ${hook.url("team")} | muster alerts add team`);
  await laptop.run(`echo '${await mail.url("plain")}' | muster alerts add mail`);
  for (let version = 1; version <= 10; version++) {
    laptop.machine.write("/srv/shop/version", String(version));
    await laptop.run("muster deploy /srv/shop");
  }
  const { name } = await settledPrimary();
  await laptop.run(`muster drain ${name}`);
  await delay(ALERT_MS);
  await laptop.run(`muster drain ${name} --undo`);
  await upgrade();
  await delay(ALERT_MS);
  assertEquals(texts(), []);
  lab.passed("ten deploys, a drain and an upgrade send no alert");

  const primary = await settledPrimary();
  lab.network.cut(primary.address);
  await primary.powerOff();
  await delay(2 * ALERT_MS);
  assertEquals(texts().length, 1, texts().join("\n"));
  assertEquals(mail.mails.length, 2, "the test and the alert");
  lab.passed(`the loss of the primary's host sends one:\n${texts()[0]}`);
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
