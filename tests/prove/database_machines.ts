/**
 * Proves that the setup in `docs/machines.md` works, on Debian 13 servers with systemd. It runs the
 * guide's commands, and adds a Django application that writes rows. Ten deploys, a drain and an
 * upgrade must send no alert. The host of PostgreSQL's primary loses power, which must send one
 * alert, and is replaced. Then all hosts are destroyed, and a backup is restored: first on one host
 * as a rehearsal, then on three. Exits with 1 if an acknowledged row is lost.
 *
 *     deno run -A tests/prove/database_machines.ts [--verbose] [--short]
 *
 * `--short` runs only the setup and the loss of power.
 *
 * It needs root, `debootstrap`, `pebble` and `python3-aiosmtpd`, and shares its cached server
 * images with `machines.ts`.
 *
 * @module
 */
import { assert, assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { RunReport } from "../../lib/hosting/backups/protocol/mod.ts";
import { MailServer } from "../support/alerts/mail_server.ts";
import { Webhook } from "../support/alerts/webhook.ts";
import { DJANGO_PACKAGES, Rows, writeProject } from "./machines/django.ts";
import { followGuide, placeOrders } from "./machines/guide.ts";
import { buildBundle } from "./machines/images.ts";
import { enterLab, Lab } from "./machines/lab.ts";
import type { Laptop } from "./machines/laptop.ts";
import type { Machine } from "./machines/machine.ts";
import { ALERT_MS, executableOf, settledPrimary } from "./machines/observe.ts";
import { packageFor, type Variant } from "./machines/packages.ts";
import { until } from "./machines/shell.ts";
import type { Site } from "./machines/site.ts";
import { CLIENT_HOST, isInLab } from "./support/network_lab.ts";

/** The password of the backup repository. */
const PASSWORD = crypto.randomUUID();

const isShort = Deno.args.includes("--short");

// The build cannot download its tools from inside the lab's isolated network.
if (!isInLab() && !isShort) await buildBundle();
await using lab = new Lab(await enterLab(), "database", 1);
const nas = await lab.server("nas");
const repository = `sftp:guest@${nas.address}:backups --sftp-key ~/.ssh/id_ed25519`;
await using webhook = new Webhook(CLIENT_HOST);
await using mail = new MailServer("/run", CLIENT_HOST);
const rows = new Rows();
let servers: Machine[] = [];
let laptop: Laptop;
let shop: Site;
let backedUpNames: string[] = [];

try {
  await goToProduction();
  await checkFirstBackup();
  await addDjango();
  if (!isShort) await doPlannedWork();
  const lostHost = await losePrimary();
  if (!isShort) {
    await replace(lostHost);
    await backUp();
    await rehearse();
    await recover();
    await deployExample();
  }
} catch (error) {
  await lab.printJournals();
  throw error;
}
console.log("Passed");

async function goToProduction(): Promise<void> {
  await startOver("ada", "grace", "alan");
  const standIns = { repository, password: PASSWORD, webhookUrl: webhook.url("team") };
  shop = await followGuide(laptop, servers[0] as Machine, standIns);
  await laptop.run(`echo '${await mail.url("plain")}' | muster alerts add mail`);
  await until(() => placeOrders(shop, servers));
  lab.passed("after the guide's commands, each server takes orders over HTTPS");
}

/**
 * Waits for the first backup, and repeats it if an election interrupted it, as can happen on a busy
 * machine. A backup that stayed failed would send an alert, which later steps forbid.
 */
async function checkFirstBackup(): Promise<void> {
  const first = await until(async (): Promise<RunReport> => {
    const { backups } = JSON.parse(await laptop.run("muster status --json"));
    assert(backups.last, "The first backup has not ended");
    return backups.last;
  });
  if (first.error === "the master changed") await laptop.backUp();
  else assertEquals(first.state, "complete", JSON.stringify(first));
  lab.passed(`a backup is complete${first.error ? `, after ${first.error}` : ""}`);
}

async function addDjango(): Promise<void> {
  await Promise.all([
    laptop.run(`muster machine upgrade --install ${DJANGO_PACKAGES}`),
    writeProject(laptop.machine),
  ]);
  await laptop.run("muster postgres link db ledger; muster deploy /srv/ledger");
  await rows.verify(servers);
  const version = await laptop.run("muster postgres shell db -- -Atc 'SHOW server_version'");
  lab.passed(`Django writes to PostgreSQL ${version}`);
}

async function doPlannedWork(): Promise<void> {
  for (let version = 1; version <= 10; version++) {
    laptop.machine.write("/srv/ledger/version", String(version));
    await laptop.run("muster deploy /srv/ledger");
  }
  const { name } = await settledPrimary(laptop, servers);
  await laptop.run(`muster drain ${name}`);
  await delay(ALERT_MS);
  await laptop.run(`muster drain ${name} --undo`);
  await upgrade();
  await delay(ALERT_MS);
  assertEquals(alerts(), []);
  lab.passed("ten deploys, a drain and an upgrade send no alert");
}

async function upgrade(): Promise<void> {
  const before = await executableOf(await settledPrimary(laptop, servers));
  const summary = await rows.during(servers, () => machine("upgrade", "next"));
  for (const server of servers) assertNotEquals(await executableOf(server), before);
  await settledPrimary(laptop, servers);
  lab.passed(`all hosts are upgraded: ${summary}`);
}

/** Returns the host that has lost power. */
async function losePrimary(): Promise<Machine> {
  const primary = await settledPrimary(laptop, servers);
  servers = servers.filter((each) => each !== primary);
  const failover = await rows.during(servers, () => {
    // Cut the network first, or the kernel would send TCP resets, unlike in a real power failure.
    lab.network.cut(primary.address);
    return primary.powerOff();
  });
  await until(() => placeOrders(shop, servers));
  lab.passed(`both applications serve after the primary's host loses power: ${failover}`);

  // The first mail is the test message that `alerts add` has sent.
  await until(() => assert(alerts().length > 0 && mail.mails.length > 1, "No alert has arrived"));
  if (!isShort) await delay(2 * ALERT_MS);
  const text = alerts().join("\n");
  assertEquals(alerts().length, 1, text);
  assertMatch(text, new RegExp(`${primary.name} is down`));
  assertEquals(mail.mails.length, 2, "the test and the alert");
  lab.passed(`one alert arrives:\n${text}`);
  return primary;
}

async function replace({ name }: Machine): Promise<void> {
  const summary = await rows.during(servers, async () => {
    await laptop.run(`muster machine remove ${name}`);
    servers.push(await lab.server("edsger"));
    await machine("add edsger", "next");
    await settledPrimary(laptop, servers);
  });
  lab.passed(`a new host gets the third copy: ${summary}`);
}

async function backUp(): Promise<void> {
  await laptop.backUp();
  backedUpNames = servers.map(({ name }) => name);
}

async function rehearse(): Promise<void> {
  await startOver("spare");
  const map = backedUpNames.map((name) => `${name}=spare`).join();
  await machine(`init spare --from ${repository} --map ${map}`);
  await laptop.run("muster resume db; muster resume ledger");
  await rows.clone().verify(servers);
  lab.passed("a rehearsal on one host has every row, and accepts writes");
}

async function recover(): Promise<void> {
  await startOver(...backedUpNames);
  await machine(`init ${backedUpNames.join(" ")} --from ${repository}`);
  await laptop.run("muster resume");
  await settledPrimary(laptop, servers);
  await rows.verify(servers);
  lab.passed("three new hosts have three copies, with every row");
}

/** Deploys the example with its own `services.json`, not the guide's. */
async function deployExample(): Promise<void> {
  await laptop.run("muster deploy scripts/examples/shop");
  await placeOrders({ port: 3000, hosts: [] }, servers);
  lab.passed("the unchanged example takes orders on each member's address");
}

/** The alerts that the webhook has received, without test messages. */
function alerts(): string[] {
  return webhook.messages("team").map(({ description }) => description);
}

/** Destroys everything but the backups, and starts empty servers and a laptop. */
async function startOver(...names: string[]): Promise<void> {
  await lab.destroyAllBut(nas);
  [servers, laptop] = await Promise.all([lab.boot(...names), lab.laptop()]);
  await laptop.skipNpx();
}

/**
 * Runs `muster machine WORDS` on the laptop. It installs this tree's build, or with the variant
 * `next`, the same code under another build id.
 */
async function machine(words: string, variant?: Variant): Promise<void> {
  const flag = await packageFor(laptop, variant);
  await laptop.run(`RESTIC_PASSWORD=${PASSWORD} muster machine ${words} ${flag}`);
}
