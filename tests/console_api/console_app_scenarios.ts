// What an operator does on an application's page. page_slow_test.ts runs these in order, as an admin.
import { assertEquals } from "@std/assert";
import type { Page } from "playwright-core";
import { join } from "../../lib/mod.ts";
import { click, follow, shows } from "./console_scenarios.ts";
import { type Access, MARKUP } from "./deployed_app.ts";

const SERVER = `Deno.serve({ hostname: "127.0.0.1", port: Number(Deno.env.get("PORT")) }, () => {
  console.error("\\x1b[31mERROR\\x1b[0m \\x1b]0;title\\x07${MARKUP}\\b & more");
  return new Response("", { status: 500 });
})`;

const WIKI = {
  name: "wiki",
  install: "seq -f 'line %g.' 400",
  volumes: { uploads: { path: "uploads" } },
  programs: {
    web: {
      command: [Deno.execPath(), "eval", SERVER],
      http: { port: 0, hosts: ["127.0.0.1", "*.wiki.example"] },
      minHealthyMs: 1,
    },
    report: {
      command:
        `[ -e uploads/ran ] && echo fine && exit; touch uploads/ran; echo '${MARKUP}'; exit 3`,
      cron: "0 0 29 2 *",
    },
  },
};

export const APP_SCENARIOS: Record<string, (page: Page, access: Access) => Promise<void>> = {
  async "open its URL, see the error, and search the logs"(page, { deploy }) {
    await deploy(WIKI);
    await follow(page, "Overview");
    await follow(page, "wiki");
    await shows(page, "URLs", "http://*.wiki.example:");
    // The wildcard is no link, or this would match two.
    const site = await page.getByLabel("URLs").locator("a[href^=http]").getAttribute("href");
    assertEquals(await (await fetch(String(site))).text(), "");
    await page.getByLabel("Web requests").locator("td .bad", { hasText: "1" }).waitFor();
    await page.reload();
    await shows(page, "Recent errors", `ERROR ${MARKUP}\ufffd & more`);

    await follow(page, "Search the logs");
    await shows(page, "Logs", MARKUP);
    assertEquals(await page.locator(".log > div > div").count(), 1);
    await page.getByLabel("Search for text").fill("& MORE");
    await page.getByLabel("Program").selectOption("install");
    await shows(page, "Logs", "No line matches");
    await page.getByLabel("Search for text").fill("");
    await click(page, "Search");
    await shows(page, "Logs", "line 400.");
    const numbers = async () =>
      (await page.locator(".log").innerText()).match(/(?<=line )\d+/g)!.map(Number);
    const newer = await numbers();
    await click(page, "Older");
    await shows(page, "Logs", "line 1.");
    // The two pages meet exactly, although many lines share a millisecond.
    assertEquals([...await numbers(), ...newer], Array.from({ length: 400 }, (_, at) => at + 1));
    await page.getByLabel("Time range").selectOption("custom");
    await page.getByLabel("To", { exact: true }).fill("2020-01-01T00:00");
    await page.getByLabel("Search for text").fill("line 7");
    await click(page, "Search");
    await shows(page, "Logs", "No line matches");

    // The URL has the whole search.
    await page.reload();
    await shows(page, "Logs", "No line matches");
    const fields = ["Search for text", "Program", "To"]
      .map((label) => page.getByLabel(label, { exact: true }).inputValue());
    assertEquals(await Promise.all(fields), ["line 7", "install", "2020-01-01T00:00"]);
    await page.goto(page.url().replace(/\?[^#]*$/, "?grep=line+400"));
    await shows(page, "Logs", "line 400.");
    assertEquals(await page.getByLabel("Search for text").inputValue(), "line 400");
  },

  async "a failed cron run shows its output, and needs attention"(page, { url }) {
    await page.goto(`${url}#apps/wiki/cron`);
    const searched = page.waitForRequest(/logs\?.*run=.*since=\d+&until=\d+/);
    await click(page, "Run now");
    await page.locator(".log", { hasText: MARKUP }).waitFor();
    await shows(page, "report", "exited with status 3");
    await searched;
    await page.goto(`${url}#now`);
    await shows(page, "Needs attention", "The last run of wiki/report");
  },

  async "see which member holds a volume"(page, { url }) {
    await page.goto(`${url}#apps/wiki/volumes`);
    await shows(page, "uploads", "ada");
    await page.goto(`${url}#apps/wiki/placement`);
    await shows(page, "web", "holds its volume");
  },

  async "see a standby's age and its last failover"(page, { url }) {
    const failover = { at: Date.now(), from: MARKUP, to: "ada", lostSince: Date.now() };
    const standby = { member: null, state: "behind", ageMs: 420_000, pausedMs: 90, failover };
    await page.route("**/v1/apps/wiki", async (route) => {
      const json = await (await route.fetch()).json();
      json.volumes[0].standby = standby;
      await route.fulfill({ json });
    });
    await page.goto(`${url}#apps/wiki/volumes`);
    await shows(page, "Asynchronous standby", "7m");
    await shows(page, "Asynchronous standby", `From ${MARKUP} to ada`);
    await page.unrouteAll({ behavior: "ignoreErrors" });
  },

  async "see a project, with its names, ports and once programs"(page, { url }) {
    const fields = {
      project: "docs",
      names: ["db", MARKUP].map((name) => ({ name, program: "docs-db/db", ports: [5432] })),
      ports: [{ program: "web", listen: 22, published: [{ bind: "::", port: 2222 }] }],
      once: ["install"],
    };
    await page.route(/\/v1\/apps(\/wiki)?$/, async (route) => {
      const json = await (await route.fetch()).json();
      const wiki = json.apps?.find(({ name }: { name: string }) => name === "wiki") ?? json;
      Object.assign(wiki, fields);
      await route.fulfill({ json });
    });
    await page.goto(`${url}#apps`);
    await page.getByLabel("Project docs").getByRole("link", { name: "wiki" }).click();
    await shows(page, "Host names", `db, ${MARKUP}`);
    await shows(page, "Ports", "[::]:2222");
    await page.getByLabel("Programs that run once").getByRole("link").click();
    await shows(page, "Logs", "line 400.");
    assertEquals(await page.getByLabel("Program").inputValue(), "install");
    await page.unrouteAll({ behavior: "ignoreErrors" });
  },

  async "see the age of a volume's backup"(page, { url }) {
    const volumes = [{ app: "wiki", name: "uploads", backedUpAt: Date.now() - 3.5 * 3_600_000 }];
    const json = { volumes };
    await page.route("**/call/muster.backups", (route) => route.fulfill({ json }));
    await page.goto(`${url}#apps/wiki/volumes`);
    await page.getByLabel("uploads").locator("time", { hasText: /^3.* ago/ }).waitFor();
    await page.unrouteAll();
  },

  async "its page names a cause outside of it, as text"(page, { url }) {
    const common = { severity: "critical", since: null, next: MARKUP };
    const problems = [
      { ...common, id: "a", subject: { kind: "member", name: "bob" }, message: MARKUP },
      { ...common, id: "b", cause: "a", subject: { app: "wiki" }, message: "wiki uses db/main" },
      { ...common, id: "c", subject: { app: "shop" }, message: "shop is failing" },
    ];
    const apps = [{ name: "wiki", state: { text: "failing", tone: "bad" } }];
    await page.route("**/v1/problems", (route) => route.fulfill({ json: { problems, apps } }));
    await page.goto(`${url}#apps/wiki`);
    await shows(page, "Needs attention", "wiki uses db/main");
    await page.locator(".badge.bad", { hasText: "failing" }).waitFor();
    assertEquals(await page.locator("main :is(img, .problem)").count(), 1);
    await page.unrouteAll();
  },

  async "see a drain and what a failure would stop, but no replicas missing on one host"(
    page,
    access,
  ) {
    const { url, deploy, muster } = access;
    const idle = { command: ["sleep", "600"], protocol: "none", minHealthyMs: 1, replicas: 2 };
    await deploy({ name: "pair", programs: { idle } });
    const token = (await muster("token", "create", "--join")).out.trim();
    const [{ address }] = JSON.parse((await muster("members", "--json")).out).members;
    await using _second = await join({ port: 0, clusterip: [address], token, profile: "local" });
    await muster("drain", "ada");
    await page.goto(`${url}#now`);
    await shows(page, "Needs attention", "ada is drained");
    await muster("drain", "ada", "--undo");
    const attention = page.getByLabel("Needs attention");
    await attention.getByText("ada is drained").waitFor({ state: "detached" });
    assertEquals(await attention.getByText("replicas").count(), 0);
    await shows(page, "If a member fails", "wiki");
  },

  async "a viewer is told which right logs and output need"(page, { url, reader }) {
    await click(page, "Sign out");
    await page.getByLabel(/This cluster is secured/).fill(reader);
    await page.keyboard.press("Enter");
    const refused: string[] = [];
    page.on("response", (response) => response.status() === 403 && refused.push(response.url()));
    for (const name of ["summary", "logs", "cron"]) {
      await page.goto(`${url}#apps/wiki/${name}`);
      await page.locator('.tabs [aria-current="true"]', { hasText: name }).waitFor();
      await page.getByText("the operate right").waitFor();
      const withheld = page.locator(
        ".view :is(button, pre, .log, .notice):not(.ranges *, .pager *, [aria-disabled=true])",
      );
      assertEquals(await withheld.count(), 0, name);
    }
    await page.goto(`${url}#apps/wiki/variables`);
    await page.getByText("need the right deploy:wiki").waitFor();
    assertEquals(refused, []);
  },

  async "an environment is listed with its application"(page, { url, deploy }) {
    const programs = { report: WIKI.programs.report };
    await deploy({ name: "wiki-staging", environmentOf: "wiki", programs });
    await page.goto(`${url}#apps`);
    await shows(page, "All applications", "staging of wiki");
    await follow(page, "wiki-staging");
    await page.locator('.heading a[href="#apps/wiki"]').click();
    await page.locator('.heading a[href="#apps/wiki-staging"]').waitFor();
  },
};
