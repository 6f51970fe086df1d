/**
 * Express, gunicorn, uvicorn and Go's `net/http` on three secured hosts, under keep-alive load
 * through the load balancers of docs/reference/web.md. Exits with 1 if a request fails that must
 * not, or if a POST is executed twice or confirmed without having been executed. It needs root,
 * npm, Go, gunicorn, uvicorn, HAProxy, Caddy, nginx and wrk.
 *
 *     deno run -A tests/prove/web.ts [--short] [--only SCENARIO,...]
 *
 * `--short` leaves out Caddy and nginx, and shortens the trials and the health checks. The
 * scenarios are reload, scale, bad, restart, health, crash, proxy, saturate, silent and consumer.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ClusterError, connect, type ProgramView } from "../../lib/mod.ts";
import { run } from "../support/cli_harness.ts";
import { outputOf } from "../support/output_of.ts";
import { poll, whenReady } from "../support/polling.ts";
import { ProcessCluster } from "../support/process_cluster.ts";
import { CLIENT_HOST, MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { SecuredVoters, VOTER_NAMES } from "./support/secured_voters.ts";
import { Balancer } from "./support/web_sites/balancer.ts";
import { Load } from "../support/web_load.ts";
import { installExpress, Site } from "./support/web_sites/sites.ts";

const SCENARIOS = { reload, scale, bad, restart, health, crash, proxy, saturate, silent, consumer };
const isShort = Deno.args.includes("--short");
const only = Deno.args.includes("--only")
  ? (Deno.args[Deno.args.indexOf("--only") + 1] ?? "").split(",")
  : Object.keys(SCENARIOS);
if (!only.every((name) => Object.hasOwn(SCENARIOS, name))) {
  console.error(`--only takes some of: ${Object.keys(SCENARIOS).join()}`);
  Deno.exit(2);
}
const WORKERS = isShort ? 1 : 2;
const WAIT_MS = 120_000;
/** Between the requests of a connection. The short form shares its cores with other tests. */
const PAUSE_MS = isShort ? 40 : 0;
/** How long a fault lasts. */
const FAULT_MS = isShort ? 5_000 : 15_000;

await installExpress();
const lab = await NetworkLab.enter();
await using stack = new AsyncDisposableStack();
const directory = await Deno.makeTempDir({ prefix: "muster-web-" });
stack.defer(() => Deno.remove(directory, { recursive: true }));
const sites = await Site.all(directory);
const [express, , , go] = sites;
const options = {
  workers: WORKERS,
  startTimeoutMs: WAIT_MS,
  ...isShort && { minHealthyMs: only.includes("bad") ? 3_000 : 200 },
};
const http = isShort ? { shutdownDelayMs: 4_000 } : {};
const programs = Object.fromEntries(sites.map((site) => [site.name, site.program(options, http)]));
await Deno.writeTextFile(`${directory}/services.json`, JSON.stringify({ programs }));
const flags = ["--services", `${directory}/services.json`];
const voters = stack.use(new SecuredVoters(directory, flags, lab));
await voters.startAll();
for (const index of VOTER_NAMES.keys()) await healthy(index);

const balancers = [
  ...sites.map((site) => new Balancer("haproxy", site, directory, isShort ? 200 : undefined)),
  ...(isShort ? [] : ["caddy", "nginx"] as const).map((kind) =>
    new Balancer(kind, express, directory)
  ),
].map((balancer) => stack.use(balancer));
for (const balancer of balancers) await balancer.listening();

for (const name of only) {
  const startedAt = performance.now();
  console.log(name);
  await SCENARIOS[name as keyof typeof SCENARIOS]().catch((error) => {
    voters.printEvents();
    throw error;
  });
  console.log(`  passed in ${secondsSince(startedAt)}`);
}
console.log("Passed");

async function reload(): Promise<void> {
  const loads = await underLoad(["POST", "GET"], async () => {
    for (const site of sites) {
      site.release("v2");
      await muster(`reload ${site.name}`);
      assertEquals(site.hostsThatRan("v2").size, 3);
    }
  });
  for (const { versions } of loads) assertEquals(versions, new Set(["v1", "v2"]));
}

async function scale(): Promise<void> {
  await underLoad(["POST", "GET"], async () => {
    for (const count of [WORKERS + 1, WORKERS]) {
      for (const { name } of sites) await muster(`scale ${name} ${count}`);
      await until(
        `${count} workers`,
        async () =>
          (await allPrograms()).every(({ workers }) =>
            workers.length === count && workers.every(({ state }) => state === "ready")
          ),
      );
    }
  });
}

async function bad(): Promise<void> {
  const pids = async () =>
    (await allPrograms()).map(({ workers }) => workers.map(({ pid }) => pid)).join(" ");
  const before = await pids();
  await underLoad(["GET"], async () => {
    for (const site of sites) {
      for (const [version, output] of [["broken", "cannot start"], ["dies", "out of luck"]]) {
        site.release(version as string);
        assertMatch(await muster(`reload ${site.name}`, 1), new RegExp(`${output}[^]*Not touched`));
        assertEquals(site.hostsThatRan(version as string).size, 1);
      }
      site.release("v2");
    }
  });
  await until("only the old workers run", async () => await pids() === before);
  for (const index of VOTER_NAMES.keys()) await healthy(index);
}

async function restart(): Promise<void> {
  await underLoad(["POST", "GET"], async () => {
    for (const index of VOTER_NAMES.keys()) {
      const startedAt = performance.now();
      assertEquals(await voters.stop(index), 0);
      const stopped = secondsSince(startedAt);
      await voters.start(index);
      await healthy(index);
      console.log(
        `  ${VOTER_NAMES[index]}: stopped in ${stopped}, back in ${secondsSince(startedAt)}`,
      );
    }
  });
}

/** A host restarts with a version that keeps crashing. */
async function health(): Promise<void> {
  const node = `--clusterip ${voters.addresses[0]}`;
  go.release("dies");
  await voters.stop(0);
  await voters.start(0);
  const load = new Load({ hostname: MEMBER_HOSTS[0], port: go.port }, ["GET"]);
  try {
    await until(
      "a worker has crashed",
      async () =>
        (await programsOn(0)).some(({ workers }) => workers.some(({ restarts }) => restarts > 0)),
    );
    assertMatch(await muster(`health --wait --timeout 15s ${node}`, 1), /its program go /);
    await muster(`health ${node}`);
    go.release("v2");
    await healthy(0);
  } finally {
    await load.stop();
  }
}

/** The POSTs in flight on a killed worker fail, and are not repeated. */
async function crash(): Promise<void> {
  await underLoad(["POST"], async () => {
    for (const { workers: [first] } of await allPrograms()) {
      // The whole process group, for gunicorn's child.
      Deno.kill(-(first?.pid as number), "SIGKILL");
    }
    await delay(1_000);
  }, { mayFail: true });
  for (const index of VOTER_NAMES.keys()) await healthy(index);
}

/** Requests in flight on a killed proxy are lost, but no POST is executed twice. */
async function proxy(): Promise<void> {
  for (const index of VOTER_NAMES.keys()) {
    await underLoad(["POST"], async () => {
      const pid = (await programsOn(index))[0]?.http?.traffic?.proxy.pid;
      assert(typeof pid === "number");
      const killedAt = performance.now();
      Deno.kill(pid, "SIGKILL");
      await delay(20);
      const url = `http://${MEMBER_HOSTS[index]}:${go.port}/`;
      await until("the proxy is back", () =>
        fetch(url).then((response) => response.text()).then(
          (text) => text.startsWith("v"),
          () => false,
        ));
      const ms = Math.round(performance.now() - killedAt);
      console.log(`  the proxy of ${VOTER_NAMES[index]} was back in ${ms} ms`);
      assert(isShort || ms < 1_000, "That is over a second");
    }, { mayFail: true });
    // nginx avoids a failed host for its `fail_timeout`, and would soon have none left.
    await delay(3_000);
  }
  await underLoad(["POST", "GET"], () => delay(1_000));
}

async function saturate(): Promise<void> {
  const master = await voters.master();
  const term = async () => JSON.parse(await muster("health --json")).term;
  const before = await term();
  // The proxy answers this path itself, so nothing else limits the rate.
  const url = `http://${MEMBER_HOSTS[master]}:${go.port}/.muster/up`;
  const report = await outputOf(["wrk", "-t1", "-c1000", `-d${FAULT_MS / 1_000}`, url], directory);
  console.log(`  ${/\d+ requests in [^,]*/.exec(report)} to the master's proxy`);
  assertEquals([await voters.master(), await term()], [master, before]);
}

async function silent(): Promise<void> {
  const host = MEMBER_HOSTS[await voters.master()] as string;
  console.log("  the master loses the other members, and serves on");
  await underLoad(["POST", "GET"], async () => {
    const heal = lab.cut(host, MEMBER_HOSTS.filter((other) => other !== host));
    await delay(FAULT_MS);
    const up = await fetch(`http://${host}:${go.port}/.muster/up`);
    assertEquals(await up.text(), "Ready\n");
    heal();
    await voters.master();
  });
  console.log("  its host vanishes: the requests that were sent there are lost");
  let heal = () => {};
  await underLoad(["POST"], async () => {
    heal = lab.cut(host);
    await delay(FAULT_MS);
  }, { mayFail: true });
  console.log("  later requests are not, also when it returns");
  await underLoad(["POST", "GET"], async () => {
    await delay(FAULT_MS);
    heal();
    await voters.master();
  });
}

/** A consumer with a bare `connect()`, on a machine that joined with a `--join` token. */
async function consumer(): Promise<void> {
  const path = (relative: string) => new URL(`../../${relative}`, import.meta.url).pathname;
  const script = [path("tests/process/identity_consumer.ts"), path("lib/mod.ts")];
  const command = [Deno.execPath(), "run", "-qA", ...script];
  const mailer = { command, protocol: "none", allow: ["consume:mail", "read:mail/*"] };
  const file = `${directory}/consumer.json`;
  await Deno.writeTextFile(file, JSON.stringify({ programs: { mailer } }));
  await whenReady(() => voters.admin.queue("mail").create());
  await using machine = new ProcessCluster();
  const flags = ["--host", CLIENT_HOST, "--token", await muster("token create --join")];
  const through = { address: voters.addresses.join() };
  const { address } = await machine.start("joined", through, ...flags, "--services", file);
  const job = async (body: string) =>
    JSON.parse(await muster(`queue put mail "${body}" --wait --json --timeout 60s`)).result;
  assertEquals([await job("mail/a"), await job("billing/a")], ["read", "FORBIDDEN"]);
  const token = await job("token");
  await muster("stop mailer");
  const refusal = await assertRejects(() => connect({ clusterip: address, token }), ClusterError);
  assertEquals(refusal.code, "TOKEN_INVALID");
}

/** Runs `work` under load through every balancer, and compares the responses with the ledgers. */
async function underLoad(
  methods: readonly string[],
  work: () => Promise<unknown>,
  { mayFail = false } = {},
): Promise<Load[]> {
  const loads = balancers.map(({ address }) => new Load(address, methods, PAUSE_MS));
  const progress = () => {
    const counts = loads.map(({ requests }) => requests);
    return until(
      "requests flow",
      () => loads.every((load, at) => load.requests > (counts[at] ?? 0) + 8),
    );
  };
  try {
    await progress();
    await work();
    if (!mayFail) await progress();
  } finally {
    await Promise.all(loads.map((load) => load.stop()));
  }
  const problems: string[] = [];
  for (const [index, { name, site }] of balancers.entries()) {
    const { requests, failures, confirmed } = loads[index] as Load;
    const executed = site.executed();
    const distinct = new Set(executed);
    console.log(`  ${name}: ${requests} requests, ${failures.length} failed`);
    if (!mayFail) problems.push(...failures.slice(0, 5).map((failure) => `${name}: ${failure}`));
    if (distinct.size < executed.length) problems.push(`${name}: a POST was executed twice`);
    if (!confirmed.every((id) => distinct.has(id))) problems.push(`${name}: a POST was lost`);
  }
  assertEquals(problems, []);
  return loads;
}

/** Runs a command as the admin, checks its exit code, and returns its output. */
async function muster(typed: string, expectedCode = 0): Promise<string> {
  const token = (await Deno.readTextFile(`${directory}/n0/admin.token`)).trim();
  const environment = { MUSTER_CLUSTERIP: voters.addresses.join(), MUSTER_TOKEN: token };
  const { code, out, err } = await run(typed.split(" "), { environment });
  assertEquals(code, expectedCode, `muster ${typed}\n${out}\n${err}`);
  return code === 0 ? out.trim() : `${out}\n${err}`;
}

function healthy(index: number): Promise<string> {
  const node = voters.addresses[index];
  return muster(`health --wait --may-fail 1 --timeout ${WAIT_MS}ms --clusterip ${node}`);
}

async function programsOn(index: number): Promise<ProgramView[]> {
  const node = VOTER_NAMES[index] as string;
  const reply = await voters.admin.call("muster.serving", { op: "ps" }, { node });
  return (reply as unknown as { programs: ProgramView[] }).programs;
}

async function allPrograms(): Promise<ProgramView[]> {
  return (await Promise.all([...VOTER_NAMES.keys()].map(programsOn))).flat();
}

async function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  await poll(what, condition, { timeoutMs: WAIT_MS, pollMs: 50 });
}

function secondsSince(time: number): string {
  return `${((performance.now() - time) / 1_000).toFixed(1)} s`;
}
