/**
 * Shows that a console which is opened long after an outage displays it. Three secured members
 * serve an application. Its workers fail, the master is killed until an alert is sent, and then
 * every member is restarted. After the wait, Chromium opens a new `muster console`. Screenshots go
 * to `dist/page`. It needs root, and runs in network namespaces of its own.
 *
 *     deno run -A tests/prove/history.ts [--wait SECONDS]
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import { parseArgs } from "@std/cli/parse-args";
import { chromium, type Page } from "playwright-core";
import type { StoredPoints } from "../../lib/monitoring/history/reading/mod.ts";
import { Child, PROGRAM } from "../support/child.ts";
import { Webhook } from "../support/alerts/webhook.ts";
import { BROWSER, picture } from "../support/browser.ts";
import { secondsUntil } from "../support/polling.ts";
import { DeployedShop } from "./support/deployed_shop.ts";
import { CLIENT_HOST, MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { VOTER_NAMES } from "./support/secured_voters.ts";

const WAIT_SECONDS = Number(parseArgs(Deno.args, { string: ["wait"] })["wait"] ?? 3_600);
const PORT = 8_080;
/** Answers with the status that the path names. */
const SERVER = `require("http").createServer((request, response) => {
  response.writeHead(Number(request.url.slice(1)) || 200).end();
}).listen(process.env.PORT, "127.0.0.1")`;

const lab = await NetworkLab.enter();
await using hook = new Webhook(CLIENT_HOST);
await using shop = await DeployedShop.prepare(lab);
const { voters } = shop;
await shop.deploy({
  web: { command: ["node", "-e", SERVER], http: { port: PORT } },
});
await addChannel();

const master = await voters.master();
const survivor = (master + 1) % 3;
await request(200, 20);
const failures = await request(500, 20);
await request(200, 10);
await loseMaster();
for (const index of [0, 1, 2]) {
  await voters.stop(index);
  await voters.start(index);
  await voters.master();
}
console.log(`The outage is over, and every member has restarted; waiting for ${WAIT_SECONDS} s`);
const laterFailures = await request(200, WAIT_SECONDS);
await openConsole();
for (const name of VOTER_NAMES) {
  const { size, blocks } = Deno.statSync(`${shop.directory}/${name}/muster.history`);
  assert(size < 20e6);
  console.log(`${name}: the history takes ${Math.round(Number(blocks) * 0.512)} kB`);
}

async function addChannel(): Promise<void> {
  const child = shop.command(["alerts", "add", "team"], { stdin: "piped" }).spawn();
  await new Blob([hook.url("team")]).stream().pipeTo(child.stdin);
  assert((await child.status).success);
}

/** Asks for a status twice a second, and returns the number of 5xx responses. */
async function request(status: number, seconds: number): Promise<number> {
  const url = `http://${MEMBER_HOSTS[survivor]}:${PORT}/${status}`;
  let count = 0;
  for (const end = performance.now() + seconds * 1_000; performance.now() < end; await delay(500)) {
    const response = await fetch(url).catch(() => null);
    await response?.body?.cancel();
    if (response !== null && response.status >= 500) count++;
  }
  return count;
}

async function loseMaster(): Promise<void> {
  const wasSent = (wanted: string) => (): boolean =>
    hook.messages("team").flatMap(({ items }) => items)
      .some(({ code, state }) => code === "MEMBER_DOWN" && state === wanted);
  await voters.kill(master);
  await secondsUntil("the alert", wasSent("firing"), 600);
  await voters.start(master);
  await secondsUntil("its resolution", wasSent("resolved"), 600);
}

async function openConsole(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const token = await voters.token("client", "read-only");
  const args = ["console", "--print", "--clusterip", voters.addresses.join(), "--token", token];
  const command = stack.adopt(new Child([...PROGRAM, ...args]), (child) => child.kill());
  const [link = "", base] = await command.printed(/(http:\S+)#\S+/);
  await using browser = await chromium.launch({ executablePath: BROWSER as string });
  const page = await browser.newPage({ viewport: { width: 1_280, height: 1_900 } });
  page.setDefaultTimeout(120_000);
  const errors: Error[] = [];
  page.on("pageerror", (error) => errors.push(error));
  await checkOverview(page, link);
  await picture(page, "history-overview");
  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize({ width: 400, height: 2_400 });
  await page.goto(`${base}#apps/shop`);
  await page.getByLabel("Timeline").waitFor();
  await page.getByLabel("Memory", { exact: true }).waitFor();
  await page.getByText(/^5xx in the last \d+[hm]/).waitFor();
  await picture(page, "history-application");
  assertEquals(errors, []);
}

async function checkOverview(page: Page, link: string): Promise<void> {
  const reply = page.waitForResponse(/history\?range=/);
  await page.goto(link);
  console.log(await page.getByText(/^Last incident/).innerText());
  await page.getByLabel("Outages").waitFor();
  const { points }: StoredPoints = await (await reply).json();
  const sum = (field: string): number => points.reduce((all, each) => all + (each[field] ?? 0), 0);
  assertEquals(sum("serverErrors"), failures + laterFailures);
  assert(sum("membersDown") > 0 && sum("programsDown") > 0);

  await page.getByRole("button", { name: /^Show all/ }).click();
  const rows = await page.getByLabel("Timeline").locator("tbody tr").allInnerTexts();
  console.log(rows.join("\n"));
  const once = [
    /Deploy of shop release 1/,
    /shop\/web went down/,
    /shop\/web recovered after/,
    new RegExp(`n${master} went down`),
    new RegExp(`alert\\s+n${master} .*n\\d, n\\d`),
    new RegExp(`Resolved: n${master} `),
  ];
  for (const text of once) assertEquals(rows.filter((row) => text.test(row)).length, 1, `${text}`);
  assert(rows.some((row) => row.includes("became the master")));
}
