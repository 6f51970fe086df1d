/**
 * Runs two demo clusters, one with applications and one with services, and saves every view of the
 * console to `dist/console`: light, dark and at phone width. The manual has the top of
 * `recovered-now-light.png`, `recovered-apps-shop-light.png` and `queues-mail-dead-dark.png`.
 *
 *     deno run -A scripts/dev/screenshots.ts PATH_TO_CHROMIUM [SECONDS_OF_TRAFFIC] [apps|services]
 *
 * The applications need PostgreSQL, Patroni and restic, and a user other than root.
 *
 * @module
 */
import { chromium } from "playwright-core";
import { join, type Node } from "../../lib/mod.ts";
import { DemoApps } from "./demo_apps.ts";

const VARIANTS = [["light", "light", 1_280], ["dark", "dark", 1_280], [
  "phone",
  "light",
  390,
]] as const;

/** Starts services, queues and traffic, and returns the routes that show them. */
async function populate(ada: Node, grace: Node): Promise<string[]> {
  await grace.serve("thumbnail", { command: ["cat"], protocol: "plain", workers: 2 });
  await grace.serve("invoice", { command: ["python3", "-c", "import os; os.environ['TAX_RATE']"] });
  const server = 'Deno.serve({ hostname: "127.0.0.1", port: Number(Deno.env.get("PORT")) }, ' +
    '({ url }) => new Response("", { status: Number(url.slice(-3)) }))';
  const command = [Deno.execPath(), "eval", server];
  const shop = await grace.serve("shop", { command, http: { port: 0 }, workers: 2 });
  const visit = (status: number) =>
    fetch(`http://127.0.0.1:${shop.status().http?.port}/${status}`).then((page) => page.text());
  grace.handle("checkout", async () => {
    await new Promise((resolve) => setTimeout(resolve, 5 + Math.random() * 20));
    if (Math.random() < 0.03) throw new Error("The card was declined");
  });
  const commit = (): Promise<void> => Promise.reject(new Error("The ledger is offline"));
  grace.handle("ledger", () => null, {
    transactional: { prepare() {}, commit, abort() {}, recover: () => [] },
  });
  const mail = ada.queue<{ to: string; template: string }>("mail");
  await mail.create({ attempts: 1 });
  mail.work(({ body: { to } }) => {
    if (to.endsWith(".invalid")) throw new Error(`SMTP 550: no mailbox for ${to}`);
  });
  const job = await mail.put({ to: "kim@shop.invalid", template: "receipt" });
  await mail.put({ to: "lee@shop.invalid", template: "welcome" });
  const orders = ada.queue<{ items: string[] }>("orders");
  await Promise.all([orders.create(), ada.queue("pack").create({ attempts: 1 })]);
  ada.queue<string>("pack").work(({ body }) => {
    if (body === "lamp") throw new Error("Out of stock");
    return { shelf: 12 };
  });
  let charges = 0;
  orders.work(async (job) => {
    await job.step("charge", () => {
      if (charges++ === 0) throw new Error("The card issuer timed out");
      return { payment: "pay_8141" };
    }, { attempts: 3 });
    job.log("Packing 3 items");
    await job.children("pack", job.body.items.map((body) => ({ queue: "pack", body })));
    await job.sleep("cool-off", 2_000);
    await job.waitFor("approval", { timeoutMs: 86_400_000 });
  });
  await orders.put({ items: ["desk", "lamp", "chair"] }, { id: "order-17", group: "acme" });
  await ada.queue("reports").create();
  await ada.queue("reports").pause();
  await ada.queue("reports").putMany(
    Array.from({ length: 140 }, (_, shop) => ({ body: { shop } })),
  );
  await ada.schedule("nightly").set({ queue: "reports", cron: "0 3 * * *" });
  await ada.schedule("rollup").set({ queue: "reports", everyMs: 10_000 });
  await ada.kv.put("config/checkout", { currency: "EUR", retries: 3 });
  await grace.lock("payroll");
  ada.lock("payroll").catch(console.error);
  const transaction = await grace.transact((tx) => tx.call("ledger").then(() => tx.id));
  setInterval(() => {
    const calls = 8 + 3 * Math.sin(Date.now() / 30_000) + 4 * Math.random();
    void Promise.allSettled([
      ...Array.from({ length: calls }, () => ada.call("checkout")),
      ada.call("thumbnail", 1),
      ...[200, 200, 200, calls > 11 ? 500 : 404].map(visit),
      ada.publish("orders.paid", { items: Math.floor(calls), currency: "EUR" }),
      calls > 9 && mail.put({ to: "ada@example.com", template: "receipt" }),
    ]);
  }, 250);
  return [
    ...["now", "members", "members/grace", "services", "services/checkout", "services/invoice"],
    ...["services/shop", "queues/orders/waiting", "queues/orders/jobs/order-17"],
    ...["queues", "queues/mail/dead", `queues/mail/jobs/${job.id}`, "schedules", "transactions"],
    ...[
      `transactions/${transaction.value}`,
      "topics/orders.*",
      "state",
      "locks",
      "events",
      "security",
      "backups",
      "alerts",
    ],
  ];
}

/** Saves views of the console at `url`. The files' names start with `prefix`. */
async function capture(
  { url, token }: { url: string; token?: string },
  routes: readonly string[],
  prefix = "",
  range = "15m",
): Promise<void> {
  await using browser = await chromium.launch({ executablePath: executablePath as string });
  const page = await browser.newPage();
  page.on("pageerror", console.error);
  if (token !== undefined) {
    await page.goto(url);
    await page.getByLabel(/This cluster is secured/).fill(token);
    await page.keyboard.press("Enter");
  }
  for (const route of routes) {
    await page.goto(`${url}?range=${range}#${route}`);
    await page.waitForTimeout(1_000);
    await page.locator(".frame main:not(:has(.loading, #health.neutral)) > .view").waitFor();
    for (const [name, colorScheme, width] of VARIANTS) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 770 });
      const path = `dist/console/${prefix}${route.replace(/\W+/g, "-")}-${name}.png`;
      await page.screenshot({ path, fullPage: true });
    }
  }
}

const [executablePath, seconds = "30", only] = Deno.args;
if (executablePath === undefined) throw new TypeError("Pass the path of Chromium");
const traffic = () => new Promise((resolve) => setTimeout(resolve, Number(seconds) * 1_000));

if (only !== "services") {
  await using cluster = await DemoApps.start();
  await capture(cluster, ["now", "apps", "databases", "backups", "alerts"], "empty-");
  await cluster.deploy();
  await cluster.withOutage(async () => {
    await traffic();
    await capture(cluster, ["now", "databases", "backups", "alerts"], "outage-");
  });
  await traffic();
  await capture(cluster, ["now", "apps/shop"], "recovered-");
  for (const range of ["3h", "7d"]) await capture(cluster, ["now"], `${range}-`, range);
  const routes = await cluster.addProblems();
  await traffic();
  await capture(cluster, routes, "deployed-");
}
if (only === "apps") Deno.exit();

let url = "";
const ada = await join({
  port: 0,
  name: "ada",
  clusterip: [],
  makeMasterOnError: true,
  tags: { cluster: "shop-demo" },
  volatileTransactions: true,
  http: 0,
  onEvent(event) {
    if (event.event === "page") url = event.url;
  },
});
const grace = await join({ port: 0, name: "grace", clusterip: [ada.address] });
await join({ port: 0, name: "edsger", clusterip: [ada.address] });
const routes = await populate(ada, grace);
await traffic();
await capture({ url }, routes);
// A web server does not exit when its input closes.
await grace.call("muster.serving", { op: "stop", program: "shop" }, { node: grace.id });
Deno.exit();
