// The pages for variables, backups and alerts. page_slow_test.ts runs these in order, as an admin.
import { assert, assertEquals } from "@std/assert";
import type { Page } from "playwright-core";
import { assess, takeSnapshot } from "../../lib/monitoring/health/mod.ts";
import { accessTo, CLUSTERS } from "../monitoring/health/clusters.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { createCheapRepository } from "../support/cheap_repository.ts";
import { isInstalled } from "../support/is_installed.ts";
import { click, follow, shows } from "./console_scenarios.ts";
import { type Access, MARKUP } from "./deployed_app.ts";

const SECRET = "never-on-the-page";

if (!isInstalled("restic")) {
  Deno.test.ignore("the console lists stored backups (needs restic)", () => {});
}

export const OPERATION_SCENARIOS: Record<string, (page: Page, access: Access) => Promise<void>> = {
  async "the banner and the applications say what muster status says"(page, { url }) {
    for (const cluster of CLUSTERS) {
      const json = assess(await takeSnapshot(accessTo(cluster), new ManualClock()));
      await page.route("**/v1/problems", (route) => route.fulfill({ json }));
      await page.goto(`${url}#now`);
      await page.reload();
      const { verdict, tone, shop, causes } = cluster;
      await page.locator(`#health[data-level="${tone}"]`, { hasText: verdict }).waitFor();
      for (const cause of causes) await shows(page, "Needs attention", cause);
      if (shop === undefined) continue;
      const state = `[data-state="${shop.state}"]`;
      const row = page.getByLabel("Applications").locator("tr", { hasText: "shop" });
      await row.filter({ hasText: shop.running ?? "shop" }).locator(state).waitFor();
      await page.goto(`${url}#apps/shop`);
      // A member's problem leaves the application green.
      await page.locator(`.badge.${shop.state === "ok" ? "good" : tone}${state}`).waitFor();
    }
    await page.unrouteAll();
  },

  async "neither a missing report nor a failed request looks healthy"(page, { url }) {
    const json = { problems: [], apps: [], missing: ["backups"] };
    await page.route("**/v1/problems", (route) => route.fulfill({ json }));
    await page.goto(`${url}#now`);
    await shows(page, "Needs attention", "some reports are missing: backups");
    await page.route("**/v1/problems", (route) => route.abort());
    await page.reload();
    await page.locator("#health.doubtful", { hasText: "not known" }).waitFor();
    await page.unrouteAll();
  },

  async "see variables, and the names of secrets"(page, { url, reader, deploy, withSecret }) {
    await withSecret(SECRET, "secret", "set", "mailer", "SMTP_PASSWORD");
    const cron = { command: "true", cron: "0 0 29 2 *" };
    const programs = { send: cron, preview: { ...cron, env: { SMTP_PASSWORD: "none" } } };
    await deploy({ name: "mailer", env: { FOOTER: MARKUP }, secrets: "*", programs });
    await page.goto(`${url}#apps/mailer/variables`);
    await shows(page, "Variables", MARKUP);
    await shows(page, "Variables", "in preview");
    await page.getByRole("row", { name: /^SMTP_PASSWORD live 1 [^,]* send$/ }).waitFor();
    assert(!(await page.content()).includes(SECRET));
    const headers = { authorization: `Bearer ${reader}` };
    const refused = await fetch(`${url}api/v1/apps/mailer/variables`, { headers });
    assertEquals(refused.status, 403, await refused.text());
  },

  async "sections are folded until they are used, and cron is no use of queues"(page, { muster }) {
    await muster("kv", "put", "color", "blue");
    await page.reload();
    await page.getByRole("link", { name: "Keys" }).waitFor();
    assertEquals(
      (await page.locator("nav :is(a, button)").allInnerTexts()).join(" "),
      "Overview Members Applications Backups Alerts Keys Activity Security More",
    );
  },

  async "on a phone, More scrolls to the links that it unfolds"(page) {
    await page.setViewportSize({ width: 390, height: 800 });
    await click(page, "More");
    const box = await page.locator("nav button + a").boundingBox();
    await page.setViewportSize({ width: 1_200, height: 800 });
    assert(box !== null && box.x + box.width <= 390, JSON.stringify(box));
  },

  async "see channels without their URLs, and silences"(page, { muster, withSecret }) {
    const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
    await using hook = Deno.serve(options, () => new Response());
    await follow(page, "Alerts");
    await shows(page, "Channels", "muster alerts add");
    await withSecret(`http://127.0.0.1:${hook.addr.port}/${SECRET}`, "alerts", "add", "team");
    await muster("alerts", "silence", "1h", "ada");
    await shows(page, "Channels", "webhook");
    await shows(page, "Silences", "muster alerts silence 0 ada");
    assert(!(await page.content()).includes(SECRET));
    await muster("alerts", "remove", "team");
  },

  async "see the backups in the repository"(page, { data, muster, withSecret }) {
    await follow(page, "Backups");
    await page.getByText("muster backups setup").waitFor();
    if (!isInstalled("restic")) return;
    createCheapRepository(`${data}-backups`, SECRET);
    await withSecret(SECRET, "backups", "setup", `${data}-backups`);
    await shows(page, "Status", "Every 1h");
    await shows(page, "Stored backups", "complete");
    await muster("backups", "off");
  },
};
