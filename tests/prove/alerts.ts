/**
 * Proves that each fault gives exactly one "firing" and one "resolved" message, by mail and by
 * webhook, with default timings. Each scenario has three hosts of its own, and takes about five
 * minutes.
 *
 *     deno run -A tests/prove/alerts.ts [SCENARIO...]
 *
 * It needs root, PostgreSQL, restic, etcd and `python3-aiosmtpd`. `database_machines.ts`
 * proves that planned work, such as a deploy, sends no alert.
 *
 * @module
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { cpSync, statfsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { Semaphore } from "../../lib/base/core/mod.ts";
import { MailServer } from "../support/alerts/mail_server.ts";
import { SECRET, Webhook } from "../support/alerts/webhook.ts";
import { createCheapRepository } from "../support/cheap_repository.ts";
import { EtcdServer } from "../support/etcd_server.ts";
import { eventually } from "../support/eventually.ts";
import { onSmallDisk } from "../support/full_disk.ts";
import { SecuredCluster } from "../support/secured_cluster.ts";
import { installedMain } from "../../scripts/package/installed.ts";
import { CLIENT_HOST, NetworkLab } from "./support/network_lab.ts";

const NAMES = ["ada", "grace", "alan"];
const DISK_BYTES = 512 * 2 ** 20;
/** PostgreSQL refuses to run as root. */
const AS_USER = ["unshare", "--map-user=65534", "--map-group=65534"];
const WAIT_MS = 240_000;
/** Longer than the delay before a problem is sent, so that a surplus message would arrive. */
const LINGER_MS = 70_000;

/** A cluster whose master is `ada`. */
interface Fixture {
  readonly cluster: SecuredCluster;
  readonly etcd: EtcdServer | undefined;
  /** The disk that only `grace` uses. */
  readonly disk: string;
  /** Drops a host's packets, and kills its node. Returns a function that restarts the node. */
  powerOff(name: string): () => Promise<void>;
}

interface Scenario {
  readonly usesEtcd?: true;
  /** The deadline for the alert, counted from the fault. */
  readonly withinSeconds: number;
  /** What the text of the alert must match. */
  readonly says: RegExp;
  prepare?(fixture: Fixture): Promise<unknown>;
  /** Causes the fault, and returns a function that repairs it. */
  fail(fixture: Fixture): Promise<() => unknown> | (() => unknown);
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "dead-host": {
    withinSeconds: 90,
    says: /^Critical: .*grace(?=[^]*\bdb\b)(?=[^]*\bshop\b)/,
    prepare: deployShop,
    fail: (fixture) => fixture.powerOff("grace"),
  },
  "dead-master": {
    withinSeconds: 90,
    says: /^.*\bada\b/,
    fail: (fixture) => fixture.powerOff("ada"),
  },
  "lost-majority": {
    withinSeconds: 90,
    says: /ada cannot reach a majority.*alan, grace/,
    fail(fixture) {
      const repairs = ["grace", "alan"].map(fixture.powerOff);
      return async () => {
        // Restart ada too: it sent the alert, and must still send "resolved" after a restart.
        repairs.push(fixture.powerOff("ada"));
        await fixture.cluster.first.status;
        await Promise.all(repairs.map((repair) => repair()));
      };
    },
  },
  "lost-etcd": {
    usesEtcd: true,
    withinSeconds: 90,
    says: /cannot reach etcd/,
    fail({ etcd }) {
      etcd?.signal(0, "SIGSTOP");
      return () => etcd?.signal(0, "SIGCONT");
    },
  },
  "crash-loop": {
    withinSeconds: 150,
    says: /^.*shop\/worker/,
    prepare({ cluster }) {
      const command = `until [ -e ${cluster.folder}/bug ]; do sleep 1; done; ` +
        "echo program output >&2; exit 1";
      return deploy(cluster, "shop", { programs: { worker: { command, protocol: "none" } } });
    },
    fail({ cluster: { folder } }) {
      Deno.writeTextFileSync(`${folder}/bug`, "");
      return () => Deno.removeSync(`${folder}/bug`);
    },
  },
  "failed-backup": {
    withinSeconds: 90,
    says: /^.*backup/i,
    async prepare({ cluster }) {
      cluster.environment["RESTIC_PASSWORD"] = SECRET;
      createCheapRepository(`${cluster.folder}/repository`, SECRET);
      await cluster.ok(`backups setup ${cluster.folder}/repository`);
      await cluster.ok("backups run");
    },
    async fail({ cluster }) {
      Deno.renameSync(`${cluster.folder}/repository`, `${cluster.folder}/unmounted`);
      assertEquals((await cluster.run("backups run")).code, 1);
      return () => {
        Deno.renameSync(`${cluster.folder}/unmounted`, `${cluster.folder}/repository`);
        return cluster.ok("backups run");
      };
    },
  },
  "filling-disk": {
    withinSeconds: 120,
    says: /^(?=.*disk)(?=.*grace)/i,
    fail({ disk }) {
      const { bavail, bsize } = statfsSync(disk);
      Deno.writeFileSync(`${disk}/filling`, new Uint8Array(bavail * bsize - DISK_BYTES / 16));
      return () => Deno.removeSync(`${disk}/filling`);
    },
  },
};

const chosen = Deno.args.length > 0 ? Deno.args : Object.keys(SCENARIOS);
assert(chosen.every((name) => name in SCENARIOS), `Choose from: ${Object.keys(SCENARIOS)}`);
const lab = await NetworkLab.enter();
const main = await installedMain();
/** Clusters start one at a time, but the scenarios, which mostly wait, then run concurrently. */
const starting = new Semaphore(1);
await Promise.all(
  chosen.map((name, index) =>
    onSmallDisk(
      DISK_BYTES,
      (folder) =>
        onSmallDisk(DISK_BYTES, (disk) => prove(name, `10.77.${index + 1}`, folder, disk)),
    ).catch((error) => {
      console.log(`FAILED ${name}:`, error);
      Deno.exitCode = 1;
    })
  ),
);

async function prove(name: string, subnet: string, folder: string, disk: string): Promise<void> {
  const scenario = SCENARIOS[name] as Scenario;
  await using hook = new Webhook(CLIENT_HOST);
  await using mail = new MailServer(folder, CLIENT_HOST);
  await using etcd = scenario.usesEtcd && await EtcdServer.start();
  const backend = etcd ? ["--state", `etcd://${etcd.addresses.join()}/alerts`] : [];
  await using cluster = new SecuredCluster(folder, "--deploys", ...backend);
  const fixture = await starting.run(async () => {
    const started = await start(cluster, etcd, subnet, disk);
    await scenario.prepare?.(started);
    await cluster.ok("alerts add hook", hook.url("hook"));
    await cluster.ok(`alerts add mail --ca ${mail.caFile}`, await mail.url("starttls"));
    await cluster.ok("transfer ada");
    return started;
  });
  const texts = () => hook.messages("hook").map(({ description }) => description);
  /** Waits until both channels have `count` alerts, and returns the seconds that took. */
  const arrival = async (count: number) => {
    // There is one extra mail: the test message that `alerts add` sends.
    const hasArrived = () => texts().length >= count && mail.mails.length > count;
    return Math.round(await eventually(`message ${count}`, hasArrived, [], WAIT_MS) / 1_000);
  };

  const repair = await scenario.fail(fixture);
  const reportSeconds = await arrival(1);
  console.log(`${name}:\n${texts()[0]?.replace(/^/gm, "    ")}`);
  await delay(LINGER_MS);
  await repair();
  const endSeconds = await arrival(2);
  await delay(LINGER_MS);

  const states = hook.messages("hook").map(({ items }) => items.map(({ state }) => state));
  assertEquals(states, [["firing"], ["resolved"]], texts().join("\n"));
  assertMatch(String(texts()[0]), scenario.says);
  assertMatch(String(texts()[0]), /^Next: muster /m);
  assertEquals(mail.mails.slice(1).map(({ text }) => text.replaceAll("\r", "").trim()), texts());
  assert(!texts().join().includes("program output"));
  const logs = cluster.started.map(({ events, errors }) => ({ events, errors }));
  assert(!JSON.stringify([texts(), cluster.shown, logs]).includes(SECRET));
  assert(reportSeconds <= scenario.withinSeconds, `Reported only after ${reportSeconds} s`);
  console.log(`Passed ${name}: reported in ${reportSeconds} s, and its end in ${endSeconds} s`);
}

/**
 * Starts three members, each in its own network namespace. With the etcd backend they stay in this
 * process's namespace instead, because etcd listens only on its loopback address.
 */
async function start(
  cluster: SecuredCluster,
  etcd: EtcdServer | undefined,
  subnet: string,
  disk: string,
): Promise<Fixture> {
  const hostOf = (name: string) => `${subnet}.${NAMES.indexOf(name) + 1}`;
  const flagsOf = (name: string) =>
    etcd ? [] : ["--host", hostOf(name), "--myport", "8001", "--tag", `host=${name}`];
  Deno.mkdirSync(`${disk}/data`);
  Deno.symlinkSync(`${disk}/data`, `${cluster.folder}/grace`);
  for (const name of NAMES) {
    lab.add(hostOf(name));
    cluster.cluster.mains.set(name, main);
    if (!etcd) cluster.cluster.prefixes.set(name, [...lab.on(hostOf(name)), ...AS_USER]);
    if (name === "ada") await cluster.found(...flagsOf(name));
    else await cluster.join(name, "--voter", ...flagsOf(name));
  }
  if (!etcd) await cluster.first.voters(NAMES.length);
  const powerOff = (name: string) => {
    const heal = lab.cut(hostOf(name));
    cluster.nodes.get(name)?.signal("SIGKILL");
    return () => {
      heal();
      return cluster.start(
        name,
        cluster.nodes.get(name === "ada" ? "alan" : "ada"),
        ...flagsOf(name),
      );
    };
  };
  return { cluster, etcd, disk, powerOff };
}

/**
 * Deploys the example PostgreSQL on `grace`, and on `alan` a program that exits when that database
 * is down.
 */
async function deployShop({ cluster }: Fixture): Promise<void> {
  cpSync(`${import.meta.dirname}/../../scripts/examples/postgres`, `${cluster.folder}/db`, {
    recursive: true,
  });
  const database = JSON.parse(Deno.readTextFileSync(`${cluster.folder}/db/services.json`));
  database.programs.postgres.on = { host: "grace" };
  await cluster.ok("secret set db PGPASSWORD", SECRET);
  await deploy(cluster, "db", database);
  const command = "while pg_isready -q -h 127.0.0.1 -p 15432; do sleep 2; done; exit 1";
  const web = { command, protocol: "none", on: { host: "alan" } };
  await deploy(cluster, "shop", { uses: ["db/postgres"], programs: { web } });
}

async function deploy(cluster: SecuredCluster, name: string, fields: object): Promise<void> {
  const project = `${cluster.folder}/${name}`;
  Deno.mkdirSync(project, { recursive: true });
  Deno.writeTextFileSync(`${project}/services.json`, JSON.stringify({ name, ...fields }));
  await cluster.ok(`deploy ${project}`);
}
