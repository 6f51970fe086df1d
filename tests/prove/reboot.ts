/**
 * Proves `muster machine reboot` on three Debian 13 servers with systemd, reached only through SSH.
 * Clients send requests straight to each server, and write to replicated PostgreSQL and to a volume
 * with a standby. Backups and alerts are on. No request may fail, no write may be lost, and no
 * alert may be sent. A server may only refuse connections, once it has been told to reboot.
 *
 *     deno run -A tests/prove/reboot.ts [--verbose] [--slow-boot-seconds 330]
 *
 * The volume's first holder is the one that boots slowly. Then a server does not boot at all.
 * The proof also tries the history, `muster disk` and `undeploy --purge` under the real unit.
 * It needs root and `debootstrap`. A reboot ends only the pid namespace of a server.
 *
 * @module
 */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { DiskReport, VolumeView } from "../../lib/hosting/apps/protocol/mod.ts";
import type { StoredMarks } from "../../lib/monitoring/history/reading/mod.ts";
import { Webhook } from "../support/alerts/webhook.ts";
import { buildBundle } from "./machines/images.ts";
import { enterLab, Lab } from "./machines/lab.ts";
import type { Machine } from "./machines/machine.ts";
import { deployNotes, NoteClients } from "./machines/notes.ts";
import { ALERT_MS, startTimesOf } from "./machines/observe.ts";
import { packageFor } from "./machines/packages.ts";
import { until } from "./machines/shell.ts";
import { CLIENT_HOST, isInLab } from "./support/network_lab.ts";
import { flagNumber } from "./support/table.ts";

const BOOT_MS = 5_000;
const SLOW_BOOT_MS = flagNumber("slow-boot-seconds", 330) * 1_000;
/** The command's output, on the laptop. */
const PROGRESS = "/tmp/progress";

// The build cannot download its tools from inside the lab's isolated network.
if (!isInLab()) await buildBundle();
await using lab = new Lab(await enterLab(), "reboot", 1);
const [[nas, ...servers], laptop] = await Promise.all([
  lab.boot("nas", "ada", "grace", "alan"),
  lab.laptop(),
]);
await using webhook = new Webhook(CLIENT_HOST);

try {
  await setUp();
  await updateKernels();
  const startedAt = Date.now();
  await rebootAll();
  await checkMarks(startedAt);
  await checkDisks();
  await refuseOwnHost();
  await loseOne();
  await purge();
} catch (error) {
  const diagnosis = `set +e; cat ${PROGRESS}; muster status; muster logs db -n 400`;
  console.error((await laptop.attempt(diagnosis)).text);
  await lab.printJournals();
  throw error;
}
console.log("Passed");

async function setUp(): Promise<void> {
  await laptop.skipNpx();
  const django = "python3-django,python3-dj-database-url,gunicorn";
  const software = `--install postgresql,patroni,python3-etcd,${django} ${await packageFor(
    laptop,
  )}`;
  await laptop.run(`touch ${PROGRESS}; muster machine init ada grace alan ${software}`);
  await laptop.run("muster postgres create db");
  await deployNotes(laptop);
  await laptop.run(`export RESTIC_PASSWORD=${crypto.randomUUID()}
    muster backups setup sftp:guest@${nas.address}:backups --sftp-key ~/.ssh/id_ed25519`);
  await laptop.backUp();
  await laptop.run(`echo ${webhook.url("team")} | muster alerts add team`);
  lab.passed("four applications run, with backups and alerts");
}

async function updateKernels(): Promise<void> {
  assertNotMatch(await status(), /REBOOT_REQUIRED/);
  for (const server of servers) await server.run("touch /boot/vmlinuz-9.9");
  for (const { name } of servers) {
    await until(async () => assert((await status()).includes(`REBOOT_REQUIRED:${name}`)));
  }
  lab.passed("the status names the hosts that need a reboot");
}

async function rebootAll(): Promise<void> {
  const before = await volumeMembers();
  await servers[0].run("systemctl disable muster");
  await using clients = new NoteClients(servers, isRebooting);
  await Promise.all([
    laptop.run(`muster machine reboot > ${PROGRESS} 2>&1; cat ${PROGRESS}`),
    ...servers.map((server) =>
      powerCycle(server, clients, server.name === before[0] ? SLOW_BOOT_MS : BOOT_MS)
    ),
  ]);
  await delay(ALERT_MS);
  await clients[Symbol.asyncDispose]();
  lab.passed(`${clients.reused} of ${clients.served} requests reused a connection`);
  assert(clients.reused > 0);
  assertEquals({ failures: clients.failures, alerts: webhook.messages("team") }, {
    failures: [],
    alerts: [],
  });
  const seconds = (clients.slowestMs / 1_000).toFixed(1);
  lab.passed(
    `no alert, and none of ${clients.served} requests failed; the slowest took ${seconds} s`,
  );
  assertNotMatch(await status(), /REBOOT_REQUIRED|MEMBER_DRAINED/);
  assertEquals((await volumeMembers()).sort(), before.sort());
  assertNotMatch(await laptop.run("muster logs db -n 5000"), /cloned again/);
  lab.passed("no host is drained or needs a reboot, and no data was copied in full");
}

/** Boots a server after it has shut itself down. In between, its address is silent. */
async function powerCycle(server: Machine, clients: NoteClients, offMs: number): Promise<void> {
  await server.halted();
  assertEquals(servers.filter(isRebooting).map(({ name }) => name), [server.name]);
  lab.passed(`${server.name} has shut down`);
  clients.off.add(server);
  const heal = lab.network.cut(server.address);
  await delay(offMs);
  heal();
  clients.off.delete(server);
  await server.boot();
}

async function checkMarks(since: number): Promise<void> {
  const read = `const link = new URL(Deno.args[0]);
    const ask = (method, path, token) => fetch(link.origin + "/api/v1/" + path, {
      method,
      headers: { authorization: "Bearer " + token, "content-type": "application/json" },
    }).then((reply) => reply.json());
    const { credential } = await ask("POST", "sign-in", link.hash.split("/")[1]);
    console.log(JSON.stringify(await ask("GET", "marks", credential)))`;
  const { marks, recorded }: StoredMarks = JSON.parse(
    await laptop.run(`muster console --print > /tmp/link 2>&1 & trap "kill $!" EXIT
      until grep -q 'http:.*#' /tmp/link; do kill -0 $!; sleep 1; done
      deno eval '${read}' "$(grep -o 'http:.*#[^ ]*' /tmp/link)"`),
  );
  assertEquals(recorded.length, servers.length);
  const recent = marks.filter(({ time }) => time >= since);
  assertEquals(recent.filter(({ tone }) => tone === "bad"), []);
  for (const { name } of servers) assert(recent.some(({ text }) => text === `${name} was stopped`));
  lab.passed("the history shows each reboot, and no incident");
}

async function checkDisks(): Promise<void> {
  assertMatch(await laptop.run("muster disk"), /WAL/);
  const { members }: { members: DiskReport[] } = JSON.parse(await laptop.run("muster disk --json"));
  assertEquals(members.map(({ isPartial }) => isPartial), [false, false, false]);
  const rows = members.flatMap(({ disks }) => disks).flatMap(({ rows }) => rows);
  for (const wanted of ["wal", "volume", "standby", "backups"]) {
    assert(rows.some(({ kind, bytes }) => kind === wanted && bytes > 0), `No row for ${wanted}`);
  }
  lab.passed("every host measures all of its data directory");
}

async function purge(): Promise<void> {
  for (const app of ["files", "django"]) await laptop.run(`muster undeploy ${app} --purge --yes`);
  const query = "SELECT datname FROM pg_database";
  const databases = await laptop.run(`muster postgres shell db direct -- -c '${query}'`);
  assertMatch(databases, /forwarded/);
  assertNotMatch(databases, /django/);
  for (const server of servers) {
    await until(async () =>
      assertEquals(await server.run("find /var/lib -name notes -type f"), "")
    );
  }
  lab.passed("a purge deletes a database, and a volume with its standby copy");
}

async function refuseOwnHost(): Promise<void> {
  const [ada] = servers;
  ada.write("/srv/key", await laptop.machine.run("cat ~admin/.ssh/id_ed25519") + "\n", 0o600);
  const hosts = servers.map(({ name, address }) => `${address} ${name}`).join("\n");
  await ada.run(`mkdir -p ~/.ssh; mv /srv/key ~/.ssh/id_ed25519; echo '${hosts}' >> /etc/hosts
    echo '${await laptop.run("cat ~/.ssh/known_hosts")}' > ~/.ssh/known_hosts
    muster login root@ada`);
  const { text } = await ada.attempt("muster machine reboot");
  assertMatch(text, /checks failed:\s+\S*ada: this command runs there/);
  lab.passed("the command refuses to reboot the host that it runs on");
}

async function loseOne(): Promise<void> {
  const before = await startTimesOf(servers);
  const halted = Promise.race(servers.map((server) => server.halted().then(() => server)));
  await laptop.refused("muster machine reboot --timeout 90s", /did not come back/);
  const lost = await halted;
  await laptop.refused("muster machine reboot", new RegExp(`wait until ${lost.name} is up`));
  await lost.boot();
  await laptop.run("muster health --wait --copies --may-fail 1 --timeout 2m");
  const after = await startTimesOf(servers);
  assertEquals(servers.filter((_, at) => before[at] !== after[at]).map(({ name }) => name), [
    lost.name,
  ]);
  assertNotMatch(await status(), /MEMBER_DRAINED/);
  lab.passed("a host that does not come back stops the command, and needs none when it does");
}

function isRebooting({ name }: Machine): boolean {
  const lines = Deno.readTextFileSync(laptop.machine.root + PROGRESS).split("\n");
  return lines.includes(`${name}: rebooting`) && !lines.includes(`${name}: ready`);
}

function status(): Promise<string> {
  return laptop.run("muster status --json");
}

/** The names of the volume's holder and standby. */
async function volumeMembers(): Promise<(string | undefined)[]> {
  const list = await laptop.run("muster volume list files --json");
  const [{ copies, standby }]: [VolumeView] = JSON.parse(list).volumes;
  return [copies.find(({ state }) => state === "current")?.member.name, standby?.member?.name];
}
