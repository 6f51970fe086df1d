/**
 * Deploys and rolls back Socket.IO and the manual's Next.js recipe, with two workers on each host,
 * while Chromium uses them over HTTPS. A page, its assets and its form go to different hosts.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { type BrowserContext, chromium } from "playwright-core";
import { type HostNodes, typeOn, until } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { recipe } from "./application.ts";
import { nextFiles, Tab } from "./next.ts";
import { NPM } from "./packages.ts";
import { Relay } from "./relay.ts";
import { chatFiles, type SocketRecord } from "./socket_io.ts";

const RECONNECT_MS = 5_000;
/** The pause between page views while hooks run, which need the processor. */
const PAUSE_MS = 5_000;

interface Scene {
  readonly laptop: IsolatedHost;
  readonly hosts: readonly IsolatedHost[];
  readonly context: BrowserContext;
  readonly relay: Relay;
  readonly isControl: boolean;
}

/** @param isControl leaves out `affinity`, `outputs`, `assets` and the key of Server Actions. */
export async function provePublicSites(
  nodes: HostNodes,
  laptop: IsolatedHost,
  hosts: readonly IsolatedHost[],
  isControl: boolean,
): Promise<void> {
  const npmrc = `cache=${NPM}/cache\noffline=true\naudit=false\nupdate-notifier=false\n`;
  for (const app of ["site", "chat"]) laptop.write(app, { ".npmrc": npmrc });
  await typeOn(
    laptop,
    `openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=proof \
      -addext 'subjectAltName=DNS:*.example.com'
    for app in site chat; do cp '${NPM}'/$app/package*.json $app; done`,
  );
  using relay = new Relay();
  const rules = hosts.map((host) => `MAP ${chatName(host)} ${host.address}`);
  rules.push(`MAP site.example.com ${await relay.listen()}`, "MAP * ~NOTFOUND");
  await using browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: [`--host-resolver-rules=${rules}`, "--no-proxy-server"],
  });
  const context = await browser.newContext({ ignoreHTTPSErrors: true });
  const scene = { laptop, hosts, context, relay, isControl };
  const socketIo = () => proveSockets(scene);
  const nextJs = () => proveNext(scene);
  for (const step of [socketIo, nextJs]) await nodes.scenario(step);
}

async function proveSockets(scene: Scene): Promise<void> {
  const { laptop, hosts, context, isControl } = scene;
  const edit = (edition: number) =>
    laptop.write("chat", chatFiles(edition, hosts.map(chatName), !isControl));
  edit(1);
  await typeOn(
    laptop,
    `muster secret set chat TLS_CERT < cert.pem
    muster secret set chat TLS_KEY < key.pem
    muster deploy chat`,
  );
  await using stack = new AsyncDisposableStack();
  const pages = await Promise.all(hosts.map(async (host) => {
    const page = stack.use(await context.newPage());
    await page.goto(`https://${chatName(host)}/`);
    return page;
  }));
  let sockets: SocketRecord[] = [];
  const untilAll = (what: string, holds: (socket: SocketRecord) => boolean) =>
    until(what, async () => {
      const all = pages.map((page) => page.evaluate<SocketRecord[]>("sockets"));
      return (sockets = (await Promise.all(all)).flat()).every(holds);
    });
  const workers = () => new Set(sockets.map(({ server }) => server?.worker)).size;

  await untilAll("the sockets have tried", ({ server, drops }) => !!server || drops > 0);
  const dropped = sockets.filter(({ drops }) => drops > 0).map(({ drops }) => `drops: ${drops}`);
  check(scene, `${sockets.length} sockets connect at the first attempt`, dropped);
  if (isControl) return;
  assertEquals(workers(), hosts.length, "One worker on each host must have all its sockets");
  edit(2);
  for (const [command, edition] of [["deploy", 2], ["rollback", 1]] as const) {
    await typeOn(laptop, `muster ${command} chat`);
    await untilAll(
      `the sockets reach edition ${edition}`,
      ({ server, hasTransport }) => server?.edition === edition && hasTransport,
    );
    assertEquals(workers(), hosts.length, "One worker on each host must have all its sockets");
    const gapMs = Math.round(Math.max(...sockets.map(({ longestGapMs }) => longestGapMs)));
    assert(gapMs > 0 && gapMs < RECONNECT_MS, `A socket reconnected after ${gapMs} ms`);
    console.log(`  ${command}: all reconnect within ${gapMs} ms, to one worker on each host`);
  }
}

async function proveNext(scene: Scene): Promise<void> {
  const { laptop, isControl } = scene;
  const [services = "", commands = ""] = recipe("Next.js");
  const file = JSON.parse(services);
  if (isControl) {
    file.build = file.build.command;
    delete file.programs.web.http.assets;
  }
  laptop.write("site", { ...nextFiles(1), "services.json": JSON.stringify(file) });
  const typed = isControl ? commands.replace(/.*ENCRYPTION_KEY.*/, "") : commands;
  // Hooks have their own time limit, which is longer than that of `typeOn`.
  const first = laptop.start(`cd site\n${typed}`);
  await first.ended;
  assertEquals(first.code, 0, first.lines.join("\n"));
  await useRelease(scene, 1);
  laptop.write("site", nextFiles(2));
  for (const [command, edition] of [["deploy", 2], ["rollback", 1]] as const) {
    await useAcross(scene, command);
    await useRelease(scene, edition);
  }
}

/** Submits a form from each host to the next. */
async function useRelease(scene: Scene, edition: number): Promise<void> {
  const builds = new Set<string>();
  const failures: string[] = [];
  let protocol = "";
  for (const [from, to] of pairsOf(scene)) {
    await using tab = await Tab.open(scene.context, scene.relay, from);
    assertEquals([tab.edition, tab.failures, tab.borrowed], [edition, [], 0]);
    builds.add(tab.build);
    protocol = tab.protocol;
    failures.push(...await tab.submit(to));
  }
  check(scene, `edition ${edition}: all hosts run one build`, [...builds].slice(1));
  check(scene, `edition ${edition}: forms work on every host, over ${protocol}`, failures);
}

/** Views pages throughout a rollout, and then uses those that were loaded before it. */
async function useAcross(scene: Scene, command: string): Promise<void> {
  const { laptop, hosts, context, relay } = scene;
  await using stack = new AsyncDisposableStack();
  const earlier = new Map<string, Tab>();
  for (const { address } of hosts) {
    earlier.set(address, stack.use(await Tab.open(context, relay, address)));
  }
  const rollout = laptop.start(`muster ${command} site`);
  const views: Tab[] = [];
  const pairs = pairsOf(scene);
  while (rollout.code === undefined) {
    const [from, to] = pairs[views.length % pairs.length] as [string, string];
    await using tab = await Tab.open(context, relay, from, to);
    views.push(tab);
    const dueAt = performance.now() + PAUSE_MS;
    const isSwitching = () => rollout.lines.some((line) => line.includes("switching"));
    await until("the next view is due", () => isSwitching() || performance.now() > dueAt);
  }
  assertEquals(rollout.code, 0, rollout.lines.join("\n"));
  const mixed = views.filter(({ borrowed }) => borrowed > 0);
  const counts = `${views.length} page views, ${mixed.length} of them across releases`;
  check(scene, `${command}: no asset fails in ${counts}`, views.flatMap((tab) => tab.failures));
  const directions = new Set(mixed.map(({ edition }) => edition)).size;
  assert(scene.isControl || directions === 2, "Pages of each release must have met the other");

  const scripts: string[] = [];
  const forms: string[] = [];
  for (const [address, tab] of earlier) {
    scripts.push(...await tab.loadMore(address));
    forms.push(...await tab.submit(address));
  }
  check(scene, `${command}: earlier pages load another script`, scripts);
  check(scene, `${command}: earlier pages submit their form`, forms);
}

/** A claim must have no failures, or in the control run at least one. */
function check({ isControl }: Scene, claim: string, failures: readonly string[]): void {
  if (isControl) assert(failures.length > 0, `This holds even without the feature: ${claim}`);
  else assertEquals(failures, [], claim);
  console.log(isControl ? `  fails as expected: ${claim} (${failures[0]})` : `  ${claim}`);
}

/** Each host's address, with that of the next. */
function pairsOf({ hosts }: Scene): [string, string][] {
  const addresses = hosts.map(({ address }) => address);
  return addresses.map((from, at) => [from, addresses[(at + 1) % hosts.length] as string]);
}

function chatName({ name }: IsolatedHost): string {
  return `chat-${name}.example.com`;
}
