/**
 * Deploys the example shop to three secured hosts that share no directory, through faults and under
 * keep-alive load through HAProxy. Exits with 1 if a request fails while all hosts are up, if the
 * hosts end on different releases, or if a command misreports which release is live. It needs root,
 * bubblewrap, Node.js and HAProxy.
 *
 *     deno run -A tests/prove/deploy.ts [--short] [--only SCENARIO,...]
 *
 * The scenarios are update, bad, off, reboot, cut and master. `--short` tries one bad version
 * instead of three, and strikes only while the hosts switch, not also while they install.
 *
 * @module
 */
import { cpSync } from "node:fs";
import { dirname } from "node:path";
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import type { AppView } from "../../lib/hosting/apps/protocol/mod.ts";
import { installedCommand, installedMain } from "../../scripts/package/installed.ts";
import { HostNodes, typeOn, until, WAIT_MS } from "./support/host_nodes.ts";
import { EXAMPLES, HOME, IsolatedHost } from "./support/isolated_host.ts";
import { MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { Balancer } from "./support/web_sites/balancer.ts";
import { Load } from "../support/web_load.ts";

const SCENARIOS = { update, bad, off, reboot, cut, master };
const isShort = Deno.args.includes("--short");
const only = Deno.args.includes("--only")
  ? (Deno.args[Deno.args.indexOf("--only") + 1] ?? "").split(",")
  : Object.keys(SCENARIOS);
if (!only.every((name) => Object.hasOwn(SCENARIOS, name))) {
  console.error(`--only takes some of: ${Object.keys(SCENARIOS).join()}`);
  Deno.exit(2);
}
const ROOT = new URL("../../", import.meta.url).pathname;
const SHOP = { name: "shop", port: 3000 };
const DEPLOY = `muster deploy ${EXAMPLES}/shop`;
const REQUEST_PAUSE_MS = 25;

const lab = await NetworkLab.enter();
await using stack = new AsyncDisposableStack();
const directory = await Deno.makeTempDir({ prefix: "muster-deploy-" });
stack.defer(() => Deno.remove(directory, { recursive: true }));
const examples = `${directory}/examples`;
cpSync(ROOT + EXAMPLES, examples, { recursive: true });
const original = Deno.readTextFileSync(`${examples}/shop/web.mjs`);
const hosts = ["ada", "grace", "alan"].map((name, index) =>
  new IsolatedHost(lab, directory, name, MEMBER_HOSTS[index] as string)
);
const [ada, grace, alan] = hosts as [IsolatedHost, IsolatedHost, IsolatedHost];
const nodes = stack.use(new HostNodes());
/** The live release, and the latest one. The page of release N says "Edition N". */
let live = 1;
let latest = 1;

await nodes.scenario(firstDeploy);
await nodes.scenario(isolation);
const balancer = stack.use(new Balancer("haproxy", SHOP, directory));
await balancer.listening();
for (const name of only) await nodes.scenario(SCENARIOS[name as keyof typeof SCENARIOS]);
console.log("Passed");

async function firstDeploy(): Promise<void> {
  edit(1);
  const installation = await install();
  await nodes.found(ada, [ada, grace, alan], (command) => `${installation} ${command} --isolate`);
  await type(DEPLOY);
  assertEquals(await served(), [1, 1, 1]);
  await order();
}

/** Stands in for a binary under `/usr`, which the isolated shop can run. Returns its variables. */
async function install(): Promise<string> {
  const main = await installedMain();
  const bin = dirname(main);
  const script = `#!/bin/sh\nexec '${installedCommand(main).join("' '")}' "$@"\n`;
  Deno.writeTextFileSync(`${bin}/muster`, script, { mode: 0o755 });
  return `env PATH="${bin}:$PATH" MUSTER_ISOLATE_PATH='${bin},${Deno.execPath()}'`;
}

/** Searches all that a node can see for the hosts' files, and for the application's source. */
async function isolation(): Promise<void> {
  const mark = `mark-${crypto.randomUUID()}`;
  Deno.writeTextFileSync(`${examples}/${mark}.source`, "");
  for (const { name, disk } of hosts) Deno.writeTextFileSync(`${disk}/muster/${mark}.${name}`, "");
  // As root, a process could reach another's files through /proc.
  const places = `/var/lib ${directory} /proc/[0-9]*/root${directory}`;
  const search = `find ${places} -name '${mark}.*'; find ${ROOT}${EXAMPLES} -type f`;
  const own = ({ name }: IsolatedHost) => `/var/lib/muster/${mark}.${name}`;
  for (const host of hosts) {
    const found = host.start(`{ ${search}; } 2>/dev/null || true`);
    await found.ended;
    assertEquals(found.lines, [own(host)]);
  }
  const seenByCli = await type(`find /var/lib -name '${mark}.*' | sort`);
  assertEquals(seenByCli.split("\n"), [`${HOME}/${EXAMPLES}/${mark}.source`, own(ada)]);
}

async function update(): Promise<void> {
  const before = live;
  const { versions } = await underLoad(async () => {
    await deploy();
    assertEquals(await served(), [live, live, live]);
    assertEquals(lastLine(await type("muster rollback shop")), `shop: release ${before} is live`);
    live = before;
    assertEquals(await served(), [live, live, live]);
  });
  assertEquals(new Set([...versions].map(releaseOf)), new Set([before, latest]));
  await order();
}

async function bad(): Promise<void> {
  const isLast = `JSON.stringify((await import("node:os")).networkInterfaces())
    .includes('"${alan.address}"')`;
  const versions = [
    // The other two have switched by then, and must go back.
    [`if (${isLast}) throw new Error("out of luck");`, /: switched[^]*out of luck/],
    ["not JavaScript", /install failed[^]*SyntaxError/],
    ['throw new Error("cannot start");', /cannot start/],
  ] as const;
  await underLoad(async () => {
    for (const [code, output] of some(versions)) {
      edit(++latest, code);
      const report = await type(DEPLOY, 1);
      assertMatch(report, output);
      const expected = `shop: the deploy of release ${latest} failed; release ${live} is live`;
      assertEquals(lastLine(report), expected);
      assertEquals(await served(), [live, live, live]);
    }
  });
}

async function off(): Promise<void> {
  const heal = lab.cut(grace.address);
  await nodes.powerOff(grace);
  for (const _ of [1, 2]) {
    assertMatch(await deploy(), new RegExp(`^${grace.name} was away`, "m"));
    assertEquals(await served([ada, alan]), [live, live]);
  }
  heal();
  await nodes.powerOn(grace);
  await converged();
}

async function reboot(): Promise<void> {
  await nodes.powerOff(...hosts);
  assertEquals(await served(), [null, null, null]);
  const first = nodes.powerOn(alan);
  await until("one host serves without a quorum", async () => (await served([alan]))[0] === live);
  await Promise.all([first, nodes.powerOn(ada), nodes.powerOn(grace)]);
  await converged();
}

/** The master and one other host lose each other's packets. The command runs on `ada`. */
async function cut(): Promise<void> {
  const cases = [[grace, ada, "switching"], [ada, alan, "installing"]] as const;
  for (const [leader, other, moment] of some(cases)) {
    await makeMaster(leader);
    await underLoad(async () => {
      let heal = () => {};
      await deployThrough(other, moment, () => {
        heal = lab.cut(leader.address, [other.address]);
      });
      heal();
      await converged();
    });
  }
}

async function master(): Promise<void> {
  for (const [leader, moment] of some([[ada, "switching"], [grace, "installing"]] as const)) {
    await makeMaster(leader);
    await deployThrough(grace, moment, () => nodes.powerOff(leader), leader);
    await nodes.powerOn(leader);
    await converged();
  }
}

/** Deploys, strikes when `host` is at `moment`, and compares the report with what is served. */
async function deployThrough(
  host: IsolatedHost,
  moment: string,
  strike: () => void | Promise<void>,
  killed?: IsolatedHost,
): Promise<void> {
  edit(++latest);
  const command = ada.start(DEPLOY, examples);
  const line = `  ${host.name}: ${moment}`;
  await until(line, () => command.lines.includes(line) || command.code !== undefined, 5);
  assertEquals(command.code, undefined, command.lines.join("\n"));
  await strike();
  await until("the deploy ends", () => command.code !== undefined).finally(() => {
    console.log(`  with ${host.name} ${moment}:`);
    for (const line of command.lines.slice(-3)) console.log(`    ${line}`);
  });
  if (command.code === 0) live = latest;
  const outcome = command.code === 0 ? "" : `the deploy of release ${latest} failed; `;
  assertEquals(command.lines.at(-1), `shop: ${outcome}release ${live} is live`);
  const present = hosts.filter((each) =>
    each !== killed && !command.lines.some((line) => line.startsWith(`${each.name} was away`))
  );
  assert(present.length >= 2, command.lines.join("\n"));
  assertEquals(await served(present), present.map(() => live), command.lines.join("\n"));
}

/** Deploys a new version, which must succeed. Returns the output. */
async function deploy(): Promise<string> {
  edit(live = ++latest);
  const report = await type(DEPLOY);
  assertEquals(lastLine(report), `shop: release ${live} is live`);
  return report;
}

function edit(edition: number, firstLine = ""): void {
  const source = original.replace("Tea costs", `Edition ${edition}. $&`);
  Deno.writeTextFileSync(`${examples}/shop/web.mjs`, `${firstLine}\n${source}`);
}

/** Waits until every host serves the live release, and `muster releases` says so. */
async function converged(): Promise<void> {
  await until(`all serve release ${live}`, async () => (await served()).every((n) => n === live));
  await until("all are current", async () => {
    const view: AppView = JSON.parse(await type("muster releases shop --json"));
    assertEquals(view.live, live);
    return view.members.filter(({ state, release }) => state === "current" && release === live)
      .length === hosts.length;
  });
  await type(`muster health --wait --may-fail 1 --timeout ${WAIT_MS}ms`);
  await order();
}

/** The release that each host serves, or `null`. */
function served(chosen: readonly IsolatedHost[] = hosts): Promise<(number | null)[]> {
  return Promise.all(chosen.map((host) => page(host).then(releaseOf, () => null)));
}

/** The release of a page, which must have come from that release's files. */
function releaseOf(html: string): number | null {
  const [, release, edition] = /release (\d+)<[^]*Edition (\d+)/.exec(html) ?? [];
  assertEquals(edition, release);
  return release === undefined ? null : Number(release);
}

/** Sends the order form to every host. */
async function order(): Promise<void> {
  const body = new URLSearchParams({ customer: "ada", quantity: "2" });
  for (const host of hosts) {
    assertStringIncludes(await page(host, { method: "POST", body }), "ada would cost 10");
  }
}

async function page({ address }: IsolatedHost, init: RequestInit = {}): Promise<string> {
  const options = {
    ...init,
    headers: { connection: "close" },
    signal: AbortSignal.timeout(30_000),
  };
  return await (await fetch(`http://${address}:${SHOP.port}/`, options)).text();
}

async function underLoad(work: () => Promise<void>): Promise<Load> {
  const load = new Load(balancer.address, ["GET"], REQUEST_PAUSE_MS);
  const progress = () => {
    const before = load.requests;
    return until("requests flow", () => load.requests > before + 20);
  };
  try {
    await progress();
    await work();
    await progress();
  } finally {
    await load.stop();
  }
  console.log(`  ${load.requests} requests, ${load.failures.length} failed`);
  assertEquals(load.failures.slice(0, 5), []);
  return load;
}

/** Runs a command in the user's clone on `ada`, checks its exit code, and returns its output. */
function type(typed: string, expectedCode = 0): Promise<string> {
  return typeOn(ada, typed, expectedCode, examples);
}

async function makeMaster(host: IsolatedHost): Promise<void> {
  await type(`muster transfer ${host.name}`);
}

/** All cases, or with `--short` the first. */
function some<Case>(cases: readonly Case[]): readonly Case[] {
  return isShort ? cases.slice(0, 1) : cases;
}

function lastLine(output: string): string | undefined {
  return output.split("\n").at(-1);
}
