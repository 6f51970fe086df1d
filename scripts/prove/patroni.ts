/**
 * Runs unchanged Patroni on the store of `"etcd": true`, on three secured, isolated hosts, while a
 * client inserts numbered rows. Exits with 1 if an acknowledged row is lost, if three copies do not
 * return by themselves, or if an election, a lost quorum or one cut link moves the primary.
 *
 *     deno run -A scripts/prove/patroni.ts
 *
 * It needs root, bubblewrap, Debian's PostgreSQL, and Patroni 4.0.7 or later under `/usr`.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { HostNodes, typeOn, until, untilHealthy } from "./host_nodes.ts";
import { IsolatedHost } from "./isolated_host.ts";
import { MEMBER_HOSTS, NetworkLab } from "./network_lab.ts";
import { RowWriter } from "./patroni/row_writer.ts";

/** Longer than Patroni's TTL and its retries together. */
const FAULT_MS = 35_000;
const NODE_PORT = 8001;
const LAPTOP = "10.77.0.9";
const APPLICATION = {
  name: "db",
  volumes: { data: { path: "data", perMember: true } },
  programs: {
    patroni: {
      command: ["sh", "start.sh"],
      protocol: "none",
      etcd: true,
      minHealthyMs: 1_000,
      stopTimeoutMs: 30_000,
    },
  },
};

const lab = await NetworkLab.enter();
for (const name of ["NO_PROXY", "no_proxy"]) Deno.env.set(name, "*");
await using stack = new AsyncDisposableStack();
const directory = await Deno.makeTempDir({ prefix: "muster-patroni-" });
stack.defer(() => Deno.remove(directory, { recursive: true }));
lab.add(LAPTOP);
const laptop = new IsolatedHost(lab, directory, "laptop", LAPTOP);
const hosts = MEMBER_HOSTS.map((address, at) =>
  new IsolatedHost(lab, directory, `n${at}`, address)
) as [IsolatedHost, ...IsolatedHost[]];
const nodes = stack.use(new HostNodes());
const writer = stack.use(new RowWriter(MEMBER_HOSTS));

await nodes.scenario(deploy);
for (const fault of [moveMaster, loseQuorum, cutLink, killPrimary, cutOffPrimary, restartAll]) {
  await nodes.scenario(async () => {
    await fault(await settled());
    await settled();
    console.log(`  ${await writer.verify()}`);
  }, fault.name);
}
console.log("Passed");

async function deploy(): Promise<void> {
  await nodes.found(laptop, hosts, (node) => IsolatedHost.unprivileged(`${node} --isolate`));
  laptop.write("db", {
    "services.json": JSON.stringify(APPLICATION),
    "start.sh": Deno.readTextFileSync(new URL("patroni/start.sh", import.meta.url)),
  });
  await typeOn(laptop, "muster deploy db");
  await settled();
  await writer.start();
}

async function moveMaster(primary: IsolatedHost): Promise<void> {
  await keepingPrimary(primary, async () => {
    for (const { name } of hosts.toReversed()) await typeOn(laptop, `muster transfer ${name}`);
  });
}

async function loseQuorum(primary: IsolatedHost): Promise<void> {
  await keepingPrimary(primary, async () => {
    const heals = MEMBER_HOSTS.map((host) => lab.block(host, NODE_PORT));
    await delay(FAULT_MS);
    await writer.progress();
    for (const heal of heals) heal();
  });
}

/** This also hides a standby, so `failsafe_mode` cannot keep the primary. */
async function cutLink(primary: IsolatedHost): Promise<void> {
  const master = hosts.find((host) => host !== primary) as IsolatedHost;
  await typeOn(laptop, `muster transfer ${master.name}`);
  await keepingPrimary(primary, async () => {
    const heal = lab.cut(primary.address, [master.address]);
    await delay(FAULT_MS);
    heal();
  });
}

/** Its node is the master too, so the next master starts the lease again. */
async function killPrimary(primary: IsolatedHost): Promise<void> {
  await typeOn(laptop, `muster transfer ${primary.name}`);
  await nodes.powerOff(primary);
  await writer.progress();
  await nodes.powerOn(primary);
}

/** The client can still reach it. */
async function cutOffPrimary({ address }: IsolatedHost): Promise<void> {
  const heal = lab.cut(address, MEMBER_HOSTS.filter((other) => other !== address));
  await writer.progress();
  heal();
}

/** The primary comes back last. */
async function restartAll(primary: IsolatedHost): Promise<void> {
  await nodes.powerOff(...hosts);
  await Promise.all(hosts.filter((host) => host !== primary).map((host) => nodes.powerOn(host)));
  await writer.progress();
  await nodes.powerOn(primary);
}

/** Checks that the primary's PostgreSQL runs on through a fault. */
async function keepingPrimary(primary: IsolatedHost, fault: () => Promise<void>): Promise<void> {
  const startedAt = async (): Promise<unknown> =>
    (await (await ask(primary, "patroni")).json()).postmaster_start_time;
  const before = await startedAt();
  await fault();
  assertEquals([(await settled()).name, await startedAt()], [primary.name, before]);
}

/** Waits for a primary and two streaming standbys, one of them synchronous. Returns the primary. */
async function settled(): Promise<IsolatedHost> {
  await untilHealthy(laptop);
  let members: { name: string; role: string; state: string }[] = [];
  await until("three copies run", async () => {
    const cluster = await ask(hosts[0], "cluster").then((reply) => reply.json()).catch(() => ({}));
    members = cluster.members ?? [];
    return members.map(({ role, state }) => `${role} ${state}`).sort().join() ===
      "leader running,replica streaming,sync_standby streaming";
  }, 500);
  const leader = members.find(({ role }) => role === "leader");
  return hosts.find(({ address }) => address === leader?.name) as IsolatedHost;
}

function ask({ address }: IsolatedHost, path: string): Promise<Response> {
  return fetch(`http://${address}:8008/${path}`, { signal: AbortSignal.timeout(10_000) });
}
