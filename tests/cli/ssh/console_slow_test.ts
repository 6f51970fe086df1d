/**
 * An end-to-end test of `muster console` with Chromium and real SSH. The laptop and three nodes are
 * in separate network namespaces, so all traffic must go through SSH.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { chromium, type Page } from "playwright-core";
import { installedCommand, installedMain } from "../../../scripts/package/installed.ts";
import { BROWSER, picture } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { inFolder } from "../../support/in_folder.ts";
import { Namespace } from "../../support/namespace.ts";
import { Child } from "../../support/child.ts";
import { canRun, HOSTS, setUp, sh } from "./servers.ts";

const reason = canRun() && BROWSER ? "" : " (ignored: it needs Chromium, sshd and namespaces)";
Deno.test(
  `muster console works in a browser on a laptop that reaches only SSH${reason}`,
  // Playwright owns the browser's process and connection, which Deno would report as leaks.
  { ignore: reason !== "", sanitizeOps: false, sanitizeResources: false },
  (t) =>
    inFolder(async (folder) => {
      await using children = new AsyncDisposableStack();
      using servers = Namespace.make(HOSTS)!;
      using laptop = Namespace.make([])!;
      await setUp(folder, servers, laptop);
      const runInFolder = (script: string) => sh(`cd "$1"; ${script}`, folder);
      const read = (name: string) => Deno.readTextFileSync(`${folder}/${name}`);
      const install = (name: string, script: string) =>
        Deno.writeTextFileSync(`${folder}/bin/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
      install("xdg-open", 'printf %s "$*" > opening; mv opening opened');
      install("browser", `exec ${laptop.command([BROWSER!]).join(" ")} "$@"`);
      await runInFolder("echo ServerAliveInterval 2 >> ssh_config");
      const program = [
        "env",
        "-C",
        folder,
        `HOME=${folder}`,
        `XDG_CONFIG_HOME=${folder}`,
        "DISPLAY=none",
        "BROWSER=",
        `PATH=${folder}/bin:${Deno.env.get("PATH")}`,
        ...installedCommand(await installedMain()),
      ];
      const start = (where: Namespace, ...args: string[]) =>
        children.adopt(new Child(where.command([...program, ...args])), (child) => child.kill());
      const muster = async (...args: string[]) => {
        const { code, out, err } = await start(laptop, ...args).ended();
        assertEquals(code, 0, out + err);
        return out.trim();
      };
      const nodes = new Map<string, Child>();
      const startNode = async (at: number, ...flags: string[]) => {
        const child = start(
          servers,
          "--host",
          HOSTS[at]!,
          "--name",
          `h${at}`,
          "--deploys",
          "--isolate=false",
          ...flags,
        );
        nodes.set(`h${at}`, child);
        await child.printed(/^ready/m);
      };
      await startNode(0, "--data=lib/muster", "--secure", "--makeMasterOnError");
      await muster("login", "root@h0");
      const voter = await muster("token", "create", "--voter", "--uses", "2");
      await Promise.all(
        [1, 2].map((at) =>
          startNode(at, `--data=d${at}`, "--clusterip", HOSTS[0]!, "--token", voter)
        ),
      );
      await muster("health", "--wait", "--may-fail", "1");
      await muster("login", "root@h0");
      const consoleProcess = start(laptop, "console");
      await muster("deploy", "app");

      await using browser = await chromium.launch({ executablePath: `${folder}/bin/browser` });
      const context = await browser.newContext({ viewport: { width: 1_200, height: 1_000 } });
      context.setDefaultTimeout(60_000);
      const page = await context.newPage();
      const errors: string[] = [];
      page.on("pageerror", (error) => errors.push(String(error)));
      const [link, base] = await consoleProcess.printed(/(http:\S+)#\S+/);
      const shows = (text: string | RegExp, where: Page = page) =>
        where.getByText(text).first().waitFor();
      // Once signed in, the page shows "via NAME": the member that the console is connected to.
      const currentMember = async () => (await page.getByText(/ via h\d/).innerText()).slice(-2);
      let usedLink = "";

      await t.step("it opens signed in, with no secret in the browser's arguments", async () => {
        await eventually("the browser is started", () => existsSync(`${folder}/opened`));
        const file = read("opened");
        assertEquals(Deno.statSync(file).mode! & 0o077, 0);
        usedLink = /http:[^"]+/.exec(Deno.readTextFileSync(file))![0];
        await page.goto(`file://${file}`, { waitUntil: "commit" });
        await shows(/ via h/);
        assertEquals(page.url(), `${base}#now`);
        assert(!existsSync(file));
        assertEquals(await context.cookies(), []);
        await page.reload();
        await shows(/ via h/);
        await using tab = await context.newPage();
        await tab.goto(usedLink);
        await shows(/ via h/, tab);
      });

      await t.step("another browser needs a link of its own", async () => {
        await using other = await browser.newPage();
        await other.goto(usedLink);
        await shows("Each link works once", other);
        await picture(other, "local-used-link");
        await other.goto(link);
        await shows(/ via h/, other);
      });

      await t.step("every page loads, with logs and charts", async () => {
        await page.getByRole("button", { name: "More" }).click();
        for (const section of await page.locator("nav a").all()) {
          await section.click();
          await page.locator("main .card").first().waitFor();
        }
        await page.goto(`${base}#security`);
        await shows("muster login by root");
        await page.goto(`${base}#apps/app/logs`);
        await shows("before");
        await page.goto(`${base}#members`);
        await shows(/\d+% of [\d.]+ core/);
        await picture(page, "local-members");
        await page.goto(`${base}#apps/app`);
        await shows(/All members [\d.]+ [KM]iB/);
      });

      await t.step("a log search and a refused form work through the tunnel", async () => {
        await page.goto(`${base}#apps/app/logs`);
        await page.getByLabel("Search for text").fill("no such line");
        await page.keyboard.press("Enter");
        await shows("No line matches");
        await using tab = await context.newPage();
        await tab.goto(page.url());
        await shows("No line matches", tab);
        await page.goto(`${base}#services/app%2Ftail`);
        await page.getByRole("button", { name: "Scale" }).click();
        await page.getByLabel("Workers per member").fill("many");
        await page.keyboard.press("Enter");
        await page.getByRole("dialog").getByText("Scale failed").waitFor();
        assertEquals(await page.getByLabel("Workers per member").inputValue(), "many");
        await page.keyboard.press("Escape");
      });

      for (const signal of ["SIGSTOP", "SIGKILL"] as const) {
        await t.step(`the console fails over when its member and sshd get ${signal}`, async () => {
          await muster("health", "--wait", "--may-fail", "1");
          const lost = await currentMember();
          await page.goto(`${base}#events`);
          await runInFolder(`rm -f *.down; touch ${lost}.down
            for pid in ${servers.pids().join(" ")}; do
              grep -qs ^sshd /proc/$pid/comm && kill -${signal.slice(3)} $pid || true
            done`);
          nodes.get(lost)!.signal(signal);
          await shows(new RegExp(` via (?!${lost})`));
          await shows(`${lost} is dead: `);
          await picture(page, `local-${signal}`);
          if (signal === "SIGSTOP") nodes.get(lost)!.signal("SIGCONT");
        });
      }

      await t.step(
        "charts still work after the failovers, and the page says when the command has ended",
        async () => {
          await page.goto(`${base}#members/${await currentMember()}`);
          await shows(/In use \d+%/);
          await picture(page, "local-member");
          await page.goto(`${base}#apps/app`);
          await shows(/All members \d+%/);
          await picture(page, "local-app");
          assertMatch(await muster("top", "--once"), /HOST OF[^]*app\/tail +h\d +\d+% +\d/);
          consoleProcess.signal("SIGINT");
          assertEquals((await consoleProcess.ended()).code, 0);
          await shows("muster console has ended");
          assertEquals(errors, []);
        },
      );
    }),
);
