/**
 * Operates unchanged Django, Redmine and Gitea on three isolating hosts, with the recipes in
 * the manual. It creates an admin in each with `muster exec`, then deploys, rolls back,
 * changes a secret, reboots every host, moves the volumes and runs cron programs. After each step
 * it uploads a file and causes an error. Exits with 1 unless every earlier file can still be
 * downloaded, and `muster logs` finds every earlier error.
 *
 * Before that, applications outlive their hosts: see `real_apps/host_loss.ts`. `--hosts` runs only
 * that part, and `--short` only its drain and its kill.
 *
 * Then Celery, Sidekiq and BullMQ finish a job during a deploy. `--workers` runs only that part.
 *
 * The last part visits Next.js and Socket.IO in Chromium: see `real_apps/public_sites.ts`.
 * `--browser` runs only that part. `--control` runs it without the features that it proves, and
 * exits with 1 unless its checks then fail.
 *
 * Throughout, failing TLS handshakes arrive at each host's cluster port, and at its proxy port and
 * port 443 while those are open. No proxy may restart or log an exception.
 *
 *     deno run -A tests/prove/real_apps.ts [--hosts | --short | --workers | --browser | --control]
 *
 * It needs root on Debian 12, current package lists, micromamba, and Node.js 20.9 or later with
 * npm. It installs Debian's packages on this machine and leaves them there. The applications and
 * the browser cannot reach any outside network.
 *
 * @module
 */
import { existsSync } from "node:fs";
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { HostNodes, untilHealthy } from "./support/host_nodes.ts";
import { IsolatedHost } from "./support/isolated_host.ts";
import { isInLab, MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { proveBackgroundWorkers } from "./real_apps/background_workers.ts";
import { django } from "./real_apps/django.ts";
import { gitea } from "./real_apps/gitea.ts";
import { proveHostLoss } from "./real_apps/host_loss.ts";
import {
  installBrowserPackages,
  installPackages,
  installWorkerPackages,
  PACKAGES_PATH,
  TOOLCHAIN,
} from "./real_apps/packages.ts";
import { provePublicSites } from "./real_apps/public_sites.ts";
import { redmine } from "./real_apps/redmine.ts";
import { Scanner } from "./real_apps/scanner.ts";
import { Site } from "./real_apps/site.ts";

const [mode] = Deno.args;
const losesHosts = [undefined, "--hosts", "--short"].includes(mode);
const usesBrowser = [undefined, "--browser", "--control"].includes(mode);
const runsWorkers = [undefined, "--workers"].includes(mode);
assert(losesHosts || runsWorkers || usesBrowser, `Unknown option ${mode}`);
if (!isInLab()) {
  // The nodes cannot download it.
  await import("npm:acme-client@5.4.0");
  if (losesHosts) await installPackages();
  if (runsWorkers) await installWorkerPackages();
  if (usesBrowser) await installBrowserPackages();
}
const lab = await NetworkLab.enter();
Deno.env.set("PATH", `${PACKAGES_PATH}:${Deno.env.get("PATH")}`);
await using stack = new AsyncDisposableStack();
const directory = await Deno.makeTempDir({ prefix: "muster-real-apps-" });
stack.defer(() => Deno.remove(directory, { recursive: true }));
const hosts = ["ada", "grace", "alan"].map((name, index) =>
  new IsolatedHost(lab, directory, name, MEMBER_HOSTS[index] as string)
);
const [ada, grace, alan] = hosts as [IsolatedHost, IsolatedHost, IsolatedHost];
/** The operator's machine shares an address with `ada`, but no files. */
const laptop = new IsolatedHost(lab, directory, "laptop", ada.address);
const nodes = stack.use(new HostNodes());
// Background workers alone open no site.
const scannedPorts = mode === "--workers" ? [8001] : [8001, 9001, 443];
const scanner = stack.use(new Scanner(MEMBER_HOSTS, scannedPorts));
const sites = [
  new Site(django, laptop, ada),
  new Site(redmine, laptop, grace),
  new Site(gitea, laptop, alan),
];

await nodes.scenario(cluster);
if (losesHosts) await proveHostLoss(lab, nodes, laptop, [ada, grace, alan], mode === "--short");
if (runsWorkers) await proveBackgroundWorkers(nodes, laptop);
if (mode === undefined) {
  for (const step of [firstDeploy, deploy, rollback, secret, reboot, move, reboot, maintain]) {
    await nodes.scenario(step);
  }
}
if (usesBrowser) await provePublicSites(nodes, laptop, hosts, mode === "--control");
await nodes.scenario(handshakes);
console.log("Passed");

function cluster(): Promise<void> {
  return nodes.found(
    laptop,
    [ada, grace, alan],
    (command) => IsolatedHost.unprivileged(`${command} --isolate --isolate-path '${TOOLCHAIN}'`),
  );
}

function firstDeploy(): Promise<void> {
  return onEachSite(1, async (site) => {
    await site.create();
    site.edit(1);
    await site.project.type(`${site.application.firstDeploy.trim()} --volume-on ${site.host.name}`);
    await site.application.createAdmin(site.project, site.browser);
  });
}

function deploy(): Promise<void> {
  return onEachSite(2, (site) => {
    site.edit(2);
    return site.project.type("muster deploy .");
  });
}

function rollback(): Promise<void> {
  return onEachSite(1, ({ name, project }) => project.type(`muster rollback ${name}`));
}

/** Unlike a deploy, this starts the new workers in the directory of the old ones. */
function secret(): Promise<void> {
  return onEachSite(1, async ({ name, project }) => {
    const value = crypto.randomUUID();
    await project.type(`echo ${value} | muster secret set ${name} SMTP_PASSWORD`);
    assertStringIncludes(
      await project.type(`muster exec ${name} -- printenv SMTP_PASSWORD`),
      value,
    );
  });
}

async function reboot(): Promise<void> {
  await powerCycle();
  await onEachSite(1, (site) => site.up());
}

async function move(): Promise<void> {
  await onEachSite(1, async (site) => {
    const { host: from, project, volume } = site;
    await site.up();
    site.host = hosts[(hosts.indexOf(from) + 1) % hosts.length] as IsolatedHost;
    await assertRejects(() => site.browser.send("/"), Error, "ECONNREFUSED");
    await project.type(`muster volume move ${volume} ${site.host.name}`);
    await site.up();
    const oldCopy = `${from.disk}/muster/volumes/${volume}/data`;
    assert(existsSync(oldCopy), `The move has deleted ${oldCopy}`);
    const output = await project.type(`muster volume delete ${volume} --node ${from.name}`);
    assert(!existsSync(oldCopy), `${oldCopy} still exists after: ${output}`);
  });
}

function maintain(): Promise<void> {
  return onEachSite(1, (site) => {
    site.edit(1);
    return site.application.maintain(site.project, site.browser);
  });
}

async function handshakes(): Promise<void> {
  await untilHealthy(laptop);
  assertEquals(
    nodes.lines.filter((line) => /HTTP proxy(: continuing|.*restarting)/.test(line)),
    [],
  );
  console.log(`  no proxy restarted during ${scanner.count()} failing handshakes`);
}

/** Kills all hosts at once, and starts them again. */
async function powerCycle(): Promise<void> {
  await nodes.powerOff(...hosts);
  for (const { browser } of sites) await assertRejects(() => browser.send("/"));
  await Promise.all(hosts.map((host) => nodes.powerOn(host)));
  await untilHealthy(laptop);
}

/** Does the work for all sites at once. Each must then serve this edition, with nothing lost. */
async function onEachSite(edition: number, work: (site: Site) => Promise<unknown>): Promise<void> {
  const results = await Promise.allSettled(sites.map(async (site) => {
    await work(site);
    await site.use(edition);
  }));
  const errors = results.flatMap((result) => result.status === "rejected" ? [result.reason] : []);
  if (errors.length > 0) throw new AggregateError(errors);
}
