import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { type Browser, chromium, type Page } from "playwright-core";
import { parseAddress } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { connect, join } from "../../lib/mod.ts";
import { startNode } from "../../lib/node/mod.ts";
import { NOBODY, run, startProgram } from "../support/cli_harness.ts";
import { BROWSER, picture } from "../support/browser.ts";
import { eventually } from "../support/eventually.ts";
import { httpOfNode } from "../support/http_node.ts";
import { inFolder } from "../support/in_folder.ts";
import { KillablePorts } from "../support/killable_ports.ts";
import { APP_SCENARIOS } from "./console_app_scenarios.ts";
import { showsDatabases } from "./console_database_scenario.ts";
import { showsPastOutage } from "./console_history_scenario.ts";
import { OPERATION_SCENARIOS } from "./console_operation_scenarios.ts";
import { follow, proxyTo, SCENARIOS } from "./console_scenarios.ts";
import { MARKUP, withReleases } from "./deployed_app.ts";

/** Milliseconds that anything on the page may take: the machine may be busy. */
const PATIENCE_MS = 60_000;
/** A name that would run a script wherever it is taken for HTML. */
const NASTY = "<img/src=x/onerror=document.title='broken'>";

/** A text with what ends a line for patterns, and neither for JSON nor for a stream of events. */
const NASTY_TAG = "one\u2028line";

const IS_CI = Deno.env.get("CI") === "true";

/** One browser for all: its start takes seconds. */
Deno.test({
  name: "the console, in a real browser",
  ignore: BROWSER === undefined && !IS_CI,
  // The browser's process and connection are its library's.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn(t) {
    const browser = await chromium.launch({ executablePath: BROWSER as string });
    try {
      await t.step("behind a proxy, under a path", (t) => solvesProblems(t, browser));
      await t.step("another origin can trigger no action", () => refusesOtherOrigins(browser));
      await t.step("a member that dies is seen without a reload", () => seesDeath(browser));
      await t.step(
        "an outage of an hour ago is seen without a click",
        () => inFolder((folder) => showsPastOutage(folder, (...page) => open(browser, ...page))),
      );
      await t.step("tabs that nobody sees leave room for others", () => sharesLinks(browser));
      await t.step("a link that is silent is replaced", () => replacesLink(browser));
      await t.step("a node of another version has another page", () => followsUpgrade(browser));
      await t.step("keys are seen without a majority", () => readsWithoutMajority(browser));
      await t.step("a secured cluster is shown to who has a token", () => logsIn(browser));
      await t.step("an admin sees a failed deploy, and rolls back", (t) => rollsBack(t, browser));
    } finally {
      await browser.close();
    }
  },
});

/** Opens a page that fails the test with the first error of its scripts. */
async function open(browser: Browser, url: string, errors: string[]): Promise<Page> {
  const context = await browser.newContext({ viewport: { width: 1_200, height: 800 } });
  const page = await context.newPage();
  page.setDefaultTimeout(PATIENCE_MS);
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("console", (message) => {
    if (message.type() === "error") errors.push(message.text());
  });
  await page.goto(url);
  return page;
}

async function seesDeath(browser: Browser): Promise<void> {
  const http = httpOfNode();
  const ada = await startNode(
    systemPorts(),
    { port: 0, join: [NOBODY], makeMasterOnError: true, name: "ada" },
    undefined,
    undefined,
    http,
  );
  const seeds = [parseAddress(ada.address)];
  const mortal = new KillablePorts();
  const bob = await startNode(mortal, { port: 0, join: seeds, name: "bob" });
  const nasty = await startNode(systemPorts(), {
    port: 0,
    join: seeds,
    name: NASTY,
    tags: { NASTY_TAG },
  });
  bob.handle("greet", () => "hello");
  nasty.handle("greet", () => "hello");
  await ada.kv.put("colour", "<b>blue</b>");
  for (let calls = 0; calls < 50; calls++) await ada.call("greet", null, { node: bob.id });

  const errors: string[] = [];
  const page = await open(browser, http.url, errors);
  const rowOf = (name: string) => page.getByLabel("All members").locator("tr", { hasText: name });
  await page.getByRole("heading", { name: /^All 3 members are alive; ada has been the master/ })
    .waitFor();
  assertEquals(await page.locator(".topology a").count(), 3);
  await page.getByLabel("Needs attention").getByText("Loading…").waitFor({ state: "detached" });
  await picture(page, "now");

  // What a reload would take away.
  await page.evaluate("window.isSame = true");
  for (let stop = 0; stop < 4; stop++) await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "Members", exact: true }).waitFor();
  await rowOf("bob").locator('[data-state="alive"]').waitFor();
  await rowOf(NASTY).waitFor();
  // Voters are added one at a time, and with only two, the death of one would cost the quorum.
  const voters = () => nasty.members.filter(({ role }) => role === "voter").length;
  await eventually("two voters beside the master", () => voters() === 2, [nasty]);
  await mortal.die();
  await rowOf("bob").locator('[data-state="dead"]').waitFor();
  await page.locator('#health[data-level="doubtful"]', { hasText: "bob is dead" }).waitFor();
  assertEquals(await page.evaluate("window.isSame"), true);
  await picture(page, "members");

  // The focus and the selection survive live updates.
  await rowOf("ada").getByRole("link").focus();
  await page.evaluate("getSelection().selectAllChildren(document.activeElement)");
  const since = await rowOf("ada").innerText();
  while (await rowOf("ada").innerText() === since);
  assertEquals(await page.evaluate("String(getSelection())"), "ada");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "ada", exact: true }).waitFor();

  await page.getByRole("link", { name: "Activity" }).click();
  await page.getByRole("link", { name: /^bob is dead/ }).click();
  await page.getByLabel("State history").locator('[data-state="dead"]').waitFor();

  const views: [name: string, text: string][] = [
    ["Services", "greet"],
    ["Keys", "<b>blue</b>"],
    ["Security", "This cluster is open"],
  ];
  for (const [name, text] of views) {
    await follow(page, name);
    await page.locator("main", { hasText: text }).waitFor();
  }

  await page.setViewportSize({ width: 1_200, height: 300 });
  await page.goto(`${http.url}#events`);
  await page.getByRole("heading", { name: "Activity", exact: true }).waitFor();
  assertEquals(await page.evaluate("scrollY"), 0);
  await page.setViewportSize({ width: 1_200, height: 800 });

  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize({ width: 400, height: 800 });
  await page.getByRole("link", { name: "Members", exact: true }).click();
  await rowOf("bob").waitFor();
  await picture(page, "narrow");
  const width = await page.evaluate("document.documentElement.scrollWidth");
  assertEquals(width, 400, "nothing is cut off on a narrow screen");
  assertMatch(await page.title(), /^⚠ Members/);
  // While members join or die, the API may ask for a retry. The browser logs that as an error.
  assertEquals(errors.filter((error) => !error.includes("a status of 503")), []);

  const plain = await browser.newContext({ javaScriptEnabled: false });
  const still = await plain.newPage();
  await still.goto(http.url);
  assertMatch(await still.locator("#member-rows").innerText(), /ada[^]*bob/);
  assert((await still.locator("#member-rows").innerText()).includes(NASTY));

  await nasty.leave();
  await ada.leave();
  await page.getByText(/: showing data from \d/).waitFor();
  await page.close();
}

/** A node that is a cluster of its own, with its page. */
async function alone() {
  const http = { url: "" };
  const ada = await join({
    port: 0,
    clusterip: [],
    makeMasterOnError: true,
    name: "ada",
    volatileTransactions: true,
    http: 0,
    onEvent(event) {
      if (event.event === "page") http.url = event.url.slice(0, -1);
    },
  });
  return {
    ada,
    http,
    [Symbol.asyncDispose]: () => ada.leave("the test is over", { isForced: true }),
  };
}

/** A browser has six links for all tabs of one address: a seventh would stay empty. */
async function sharesLinks(browser: Browser): Promise<void> {
  await using node = await alone();
  const context = await browser.newContext();
  // The browser takes all tabs for visible that it is remotely driven with.
  await context.addInitScript("Object.defineProperty(document, 'hidden', { get: () => isHidden })");
  await context.addInitScript("window.isHidden = true");
  const page = await context.newPage();
  const isStream = (request: { url(): string }) => request.url().includes("/stream");
  const ended = page.waitForEvent("requestfailed", isStream);
  await page.goto(node.http.url);
  await ended;
  assertEquals(await page.locator("#loss").innerText(), "", "nobody is told of a loss");
  const again = page.waitForRequest(isStream);
  await page.evaluate("isHidden = false; document.dispatchEvent(new Event('visibilitychange'))");
  await again;
  await context.close();
}

async function replacesLink(browser: Browser): Promise<void> {
  await using node = await alone();
  const context = await browser.newContext();
  const page = await context.newPage();
  await page.clock.install();
  await page.goto(node.http.url);
  await page.getByRole("heading", { name: /^The only member is alive/ }).waitFor();
  const again = page.waitForRequest(/stream/);
  // As when a laptop was asleep.
  await page.clock.fastForward(60_000);
  await again;
  await context.close();
}

async function followsUpgrade(browser: Browser): Promise<void> {
  await using node = await alone();
  const context = await browser.newContext();
  const page = await context.newPage();
  const headers = { "Muster-Version": "0.0.1" };
  await page.route(/stream/, (route) => route.fulfill({ headers, body: "" }), { times: 1 });
  await page.goto(node.http.url);
  await page.waitForEvent("load");
  await page.getByRole("heading", { name: /^The only member is alive/ }).waitFor();
  await context.close();
}

async function readsWithoutMajority(browser: Browser): Promise<void> {
  await using node = await alone();
  const { ada, http } = node;
  const ports = new KillablePorts();
  await startNode(ports, { port: 0, join: [parseAddress(ada.address)], name: "bob" });
  await startNode(ports, { port: 0, join: [parseAddress(ada.address)], name: "eve" });
  await ada.kv.put("colour", "blue");
  const voters = () => ada.statusView()["voters"] as string[];
  await eventually("three vote", () => voters().length === 3, [ada], PATIENCE_MS);
  await ports.die();
  const page = await open(browser, `${http.url}#state`, []);
  await page.getByRole("heading", { name: /there is no master/ }).waitFor();
  await page.locator("td", { hasText: "blue" }).waitFor();
  await page.close();
}

async function logsIn(browser: Browser): Promise<void> {
  await inFolder(async (folder) => {
    const found = ["--secure", "--makeMasterOnError", "--clusterip", "127.0.0.1:1"];
    const own = ["--myport", "0", "--profile", "local", "--data", `${folder}/ada`, "--http", "0"];
    const programs = { copy: { command: ["cat"], protocol: "plain", minHealthyMs: 0 } };
    Deno.writeTextFileSync(`${folder}/services.json`, JSON.stringify({ programs }));
    const node = startProgram([...found, ...own, "--services", `${folder}/services.json`]);
    const url = (await node.line(/status page: /)).split(" ").at(-1) as string;
    await node.line(/admin\.token grants full access/);
    const token = Deno.readTextFileSync(`${folder}/ada/admin.token`).trim();
    const page = await open(browser, url, []);
    await page.getByLabel(/This cluster is secured/).fill(`${token.slice(0, -4)}0000`);
    await page.keyboard.press("Enter");
    await page.getByRole("alert").filter({ hasText: /./ }).waitFor();
    assertMatch(await page.getByLabel(/This cluster is secured/).inputValue(), /0000$/);
    await page.getByLabel(/This cluster is secured/).fill(token);
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: /^The only member is alive/ }).waitFor();
    await page.getByRole("link", { name: "Security" }).click();
    await page.locator("td", { hasText: /^yes$/ }).waitFor();

    const send = async (bearer: string, method: string, path: string, fields?: object) => {
      const headers = { Authorization: `Bearer ${bearer}`, "Content-Type": "application/json" };
      const response = await fetch(`${url}api/v1/${path}`, {
        method,
        headers,
        body: JSON.stringify(fields),
      });
      return { ...await response.json(), status: response.status };
    };
    await send(token, "PUT", "queues/mail");
    await send(token, "PUT", "schedules/daily", { queue: "mail", everyMs: 86_400_000 });
    const { id } = await send(token, "POST", "queues/mail/jobs", {});
    const address = (await node.line(/^ready /)).split(" ")[2] as string;
    const admin = ["--clusterip", address, "--token", token];
    const reader = (await run(["token", "create", "--role", "read-only", ...admin])).out;
    await page.getByRole("button", { name: "Sign out" }).click();
    await page.getByLabel(/This cluster is secured/).fill(reader);
    await page.keyboard.press("Enter");
    const refusals = [
      { route: "queues/mail", button: "Add job", right: "enqueue:mail" },
      { route: "queues/mail", button: "Purge", right: "operate" },
      { route: "schedules", button: "Run now", right: "operate" },
      { route: "services/copy", button: "Restart", right: "operate" },
    ];
    for (const { route, button, right } of refusals) {
      await page.goto(`${url}#${route}`);
      await page.getByRole("button", { name: button, disabled: true }).click({ force: true });
      await page.getByRole("status").getByText(`${button} needs the right ${right}`).waitFor();
      const usable = page.locator("dialog, main button:not(.ranges *, [aria-disabled=true])");
      assertEquals(await usable.count(), 0, route);
      await page.getByRole("button", { name: "Dismiss" }).click();
    }
    await page.getByText("needs the right call:copy").waitFor();
    await page.goto(`${url}#security`);
    await page.getByText("need the admin right").waitFor();

    await using client = await connect({ clusterip: [address], token });
    await client.queue("cards").create({ attempts: 1 });
    await using worker = client.queue("cards").work(() => Promise.reject(new Error("declined")));
    await client.queue("cards").put("4111-1111");
    await page.getByRole("button", { name: "Sign out" }).click();
    const operator = (await run(["token", "create", "--role", "operator", ...admin])).out;
    await page.getByLabel(/This cluster is secured/).fill(operator);
    await page.keyboard.press("Enter");
    await page.goto(`${url}#queues/cards/dead`);
    const dead = page.getByRole("row").filter({ hasText: "declined" });
    await dead.getByRole("button", { name: "Delete", disabled: false }).waitFor();
    assertEquals(await dead.getByRole("link").count(), 0, "the job's page would be refused");
    assert(!(await page.content()).includes("4111-1111"));
    await worker[Symbol.asyncDispose]();
    await page.close();

    const requests: [string, string, object?][] = [
      ["GET", "programs/copy/logs"],
      ["GET", "errors/copy"],
      ["GET", `queues/mail/jobs/${id}`],
      ["GET", `queues/mail/jobs/${id}/report`],
      ["POST", "call/copy", {}],
      ["POST", "programs/copy/reload"],
      ["POST", "programs/copy/restart"],
      ["POST", "programs/copy/scale", { workers: 2 }],
      ["POST", "schedules/daily/run"],
      ["POST", "schedules/daily/pause"],
      ["POST", "queues/mail/pause"],
      ["POST", "queues/mail/retry", { state: "dead" }],
      ["DELETE", `queues/mail/jobs/${id}`],
      ["POST", "queues/mail/purge", { state: "ready" }],
    ];
    for (const request of requests) {
      const statuses = [
        (await send(reader, ...request)).status,
        (await send(token, ...request)).status,
      ];
      assertEquals(statuses, [403, 200], request[1]);
    }
    for (const fields of [{}, { workers: 0 }, { workers: 2, op: "stop" }]) {
      assertEquals((await send(token, "POST", "programs/copy/scale", fields)).status, 400);
    }
    assertEquals((await send(token, "POST", "programs/none/reload")).status, 404);
    const logged = await node.line(/purge \{"state":"ready"\} \(200\)/);
    assert(logged.includes(`client:${token.split("-")[3]}: POST`), logged);
    const { events } = await send(reader, "GET", "events");
    assertEquals(events.filter(({ event }: { event: string }) => event === "action").length, 11);

    assert((await send(reader, "GET", "history")).points.length > 0);
    await run(["role", "writer", "write:*", ...admin]);
    const writer = (await run(["token", "create", "--role", "writer", ...admin])).out;
    for (const path of ["history", "history?range=3h", "marks", "holders", "problems"]) {
      assertEquals((await send(writer, "GET", path)).status, 403, path);
    }
    node.signal();
    await node.done;
  });
}

function rollsBack(t: Deno.TestContext, browser: Browser): Promise<void> {
  return withReleases(async (access) => {
    const { url, admin, reader, muster } = access;
    const failure = "shop: The deploy of release 3 failed; release 2 is live";
    const { backups } = JSON.parse((await muster("status", "--json")).out);
    assertStringIncludes((await muster("status")).out, failure);
    assertStringIncludes((await muster("status", "--cluster")).err, failure);
    await using page = await open(browser, `${url}#now`, []);
    const signIn = async (token: string) => {
      await page.getByLabel(/This cluster is secured/).fill(token);
      await page.keyboard.press("Enter");
    };
    const release = (message: string) =>
      page.getByLabel("Releases").locator("tr", { hasText: message });
    const rollout = page.getByLabel("Latest rollout");
    await signIn(reader);
    await page.getByRole("link", { name: failure }).click();
    await release(MARKUP).getByText("grace").waitFor();
    await rollout.getByText("needs the operate right").waitFor();
    await page.getByTitle("Roll back needs the right deploy:shop").waitFor();
    assertEquals(await page.locator("main :is(button, pre):not([aria-disabled=true])").count(), 0);

    await page.getByRole("button", { name: "Sign out" }).click();
    await signIn(admin);
    assertEquals(await rollout.locator("pre").innerText(), MARKUP);
    await rollout.locator("tr", { hasText: "ada" }).locator('[data-state="failed"]').waitFor();
    assertEquals(await page.locator("main img").count(), 0);
    await picture(page, "application");

    // Only the first release has a button: the second is live, and the third has failed.
    await page.setViewportSize({ width: 390, height: 800 });
    const button = await page.getByRole("button", { name: "Roll back" }).boundingBox();
    const card = await page.getByLabel("Releases").boundingBox();
    assert(button && card && button.x + button.width <= card.x + card.width, "it is cut off");
    await picture(page, "application-narrow");
    await page.getByRole("button", { name: "Roll back" }).click();
    await page.getByRole("dialog").getByText("muster rollback shop 1").waitFor();
    await page.getByRole("dialog").getByRole("button", { name: "Roll back" }).click();
    await release("First").locator('[data-state="live"]').waitFor();
    await rollout.locator('[data-state="switched"]').waitFor();
    assertEquals(await page.evaluate("document.documentElement.scrollWidth"), 390);
    await page.getByRole("link", { name: "Overview" }).click();
    const attention = page.getByLabel("Needs attention").locator(".item");
    await attention.getByText(backups.problems[0]).waitFor();
    await page.getByRole("link", { name: "shop", exact: true }).waitFor();
    await attention.getByText(failure).waitFor({ state: "detached" });
    assertEquals(await page.locator(".stats dt").allInnerTexts(), [
      "Members alive",
      "Applications",
    ]);
    assertEquals(JSON.parse((await muster("status", "--json")).out).problems, []);

    await page.setViewportSize({ width: 1_200, height: 800 });
    for (const [name, scenario] of Object.entries({ ...OPERATION_SCENARIOS, ...APP_SCENARIOS })) {
      await t.step(name, () => scenario(page, access));
    }
    await t.step("only an admin reads a database's queries", () => showsDatabases(page, access));
  });
}

async function solvesProblems(t: Deno.TestContext, browser: Browser): Promise<void> {
  await using node = await alone();
  await using proxy = proxyTo(node.http.url);
  const errors: string[] = [];
  await using page = await open(browser, `http://127.0.0.1:${proxy.addr.port}/muster/`, errors);
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    await t.step(name, () => scenario(page, node.ada));
  }
  // The browser reports a service without routes, a program without a service, and a refused job.
  assertEquals(errors.filter((error) => !/status of 40[04]/.test(error)), []);
}

async function refusesOtherOrigins(browser: Browser): Promise<void> {
  await using node = await alone();
  const queue = node.ada.queue("mail");
  await queue.create();
  const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
  await using site = Deno.serve(options, () => new Response("another site"));
  await using page = await open(browser, `http://127.0.0.1:${site.addr.port}/`, []);
  const isPausedByPage = async () => {
    await page.evaluate(async (url) => {
      const request = {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: "{}",
      };
      await Promise.allSettled([fetch(url, request), fetch(url, { ...request, mode: "no-cors" })]);
    }, `${node.http.url}/api/v1/queues/mail/pause`);
    return (await queue.show()).paused;
  };
  assertEquals(await isPausedByPage(), false);
  await page.goto(`${node.http.url}/livez`);
  assertEquals(await isPausedByPage(), true, "the same requests work from the node's own origin");
}
