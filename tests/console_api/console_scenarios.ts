// What an operator does in the console. page_slow_test.ts runs these in its browser.
import { assert, assertEquals } from "@std/assert";
import type { Page } from "playwright-core";
import { connect, type Node } from "../../lib/mod.ts";
import { run } from "../support/cli_harness.ts";

/** Would create an element wherever it is taken for HTML. */
const MARKUP = "<img/src=x>";

export const click = (page: Page, name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true }).click();

/** Follows a link, which may be folded away under "More". */
export async function follow(page: Page, name: string): Promise<void> {
  await page.evaluate(`document.querySelector('nav [aria-expanded="false"]')?.click()`);
  await page.getByRole("link", { name }).first().click();
}

export async function shows(page: Page, card: string, text: string): Promise<void> {
  await page.getByRole("region", { name: card, exact: true }).filter({ hasText: text }).waitFor();
  assertEquals(await page.locator("main img").count(), 0);
}

/** Serves a node's HTTP port under `/muster/`, and nothing outside that path. */
export function proxyTo(url: string): Deno.HttpServer<Deno.NetAddr> {
  return Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
    const [, path] = request.url.split("/muster/");
    if (path === undefined) return new Response(null, { status: 404 });
    const headers = new Headers(request.headers);
    // `fetch` cannot pass the Host header on, as a real proxy does, so the origin has to follow it.
    if (headers.has("origin")) headers.set("origin", url);
    const { method, body, signal } = request;
    return await fetch(`${url}/${path}`, { method, headers, body, signal })
      .catch(() => new Response(null, { status: 502 }));
  });
}

export const SCENARIOS: Record<string, (page: Page, node: Node) => Promise<void>> = {
  async "find a dead job, read its error, retry it and see it finish"(page, node) {
    const mail = node.queue("mail");
    await mail.create({ attempts: 1 });
    let runs = 0;
    await using _worker = mail.work(() => {
      if (runs++ === 0) throw new Error(`no mailbox ${MARKUP}`);
      return "delivered";
    });
    const { id } = await mail.put({ to: MARKUP });
    await follow(page, "mail has 1 dead job");
    await shows(page, "Jobs", MARKUP);
    await follow(page, id);
    await shows(page, "Last error", `no mailbox ${MARKUP}`);
    await shows(page, "Body", MARKUP);
    await click(page, "Retry");
    await page.getByText(`muster queue retry mail ${id}`).waitFor();
    await shows(page, "Result", "delivered");
  },

  async "add a workflow, find it, see why it waits, signal it and run it again"(page, node) {
    const orders = node.queue("orders");
    await orders.create();
    const submit = (name: string) => page.getByRole("dialog").getByRole("button", { name }).click();
    await follow(page, "Queues");
    await follow(page, "orders");
    await click(page, "Add job");
    await page.getByLabel("Body (JSON)").fill("{oops");
    await submit("Add job");
    await page.locator("dialog textarea:invalid").fill(`"two words"`);
    await page.getByLabel("ID (optional)").fill(MARKUP);
    await submit("Add job");
    await shows(page, "Why it is not running", "no consumers");
    let runs = 0;
    await using _worker = orders.work(async (job) => {
      await job.step(MARKUP, () => MARKUP);
      job.log(`log ${MARKUP}`);
      const approval = await job.waitFor(`ok ${MARKUP}`);
      return [job.body, approval, await job.step("ship", () => `parcel ${++runs}`)];
    });
    await follow(page, "orders");
    await page.getByLabel("Find a job by ID").fill(MARKUP);
    await page.keyboard.press("Enter");
    await shows(page, "Why it is not running", `the signal "ok ${MARKUP}"`);
    await shows(page, "Timeline", `log ${MARKUP}`);
    await click(page, "Signal");
    await page.getByLabel("Value (JSON)").fill("17");
    await submit("Signal");
    assertEquals(await orders.result(MARKUP), ["two words", { value: 17 }, "parcel 1"]);
    await shows(page, "Result", "parcel 1");
    await click(page, "Run again");
    await page.getByLabel("From step").fill("ship");
    await submit("Run again");
    await shows(page, "Result", "parcel 2");
  },

  async "watch a large workflow without rereading it, and kill it"(page, node) {
    const imports = node.queue("imports");
    await imports.create();
    let isCompensated = false;
    await using _worker = imports.work(async (job) => {
      for (let n = 0; n < 12; n++) await job.step("part", () => "x".repeat(500_000));
      try {
        await job.waitFor("first");
        await job.waitFor("second");
      } catch {
        isCompensated = true;
      }
    });
    await imports.put(null, { id: "large" });
    await follow(page, "Queues");
    await follow(page, "imports");
    await page.getByLabel("Find a job by ID").fill("large");
    await page.keyboard.press("Enter");
    await shows(page, "Why it is not running", `the signal "first"`);
    // The page learns of the state from its polls of the job, so it may reload once more.
    const poll = () => page.waitForResponse(/jobs\/large$/);
    let reports = 0;
    page.on("request", (request) => reports += Number(request.url().endsWith("/report")));
    await poll();
    await poll();
    assert(reports <= 1, `${reports} reloads`);
    await imports.signal("large", "first");
    await shows(page, "Why it is not running", `the signal "second"`);
    await click(page, "Kill");
    await page.getByRole("dialog").getByRole("button", { name: "Kill" }).click();
    await shows(page, "Timeline", "cancelled");
    assertEquals([(await imports.job("large")).state, isCompensated], ["cancelled", false]);
  },

  async "kill a cancelled job that has no worker to compensate"(page, node) {
    const refunds = node.queue("refunds");
    await refunds.create();
    {
      const options = { attempts: 2, backoffMs: 3_600_000 };
      await using _ = refunds.work((job) => job.step("pay", () => Promise.reject("no"), options));
      await refunds.put(null, { id: "retrying" });
      await follow(page, "Queues");
      await follow(page, "refunds");
      await page.getByLabel("Find a job by ID").fill("retrying");
      await page.keyboard.press("Enter");
      await shows(page, "Why it is not running", `the backoff of step "pay"`);
    }
    assertEquals(await refunds.cancel("retrying"), "ready");
    await click(page, "Kill");
    await page.getByRole("dialog").getByRole("button", { name: "Kill" }).click();
    await shows(page, "Timeline", "cancelled");
  },

  async "find a crash-looping worker and read its traceback"(page, node) {
    const script = `printf 'Traceback:\n  ${MARKUP}\nKeyError: 7\n' >&2; exit 1`;
    const program = await node.serve("broken", { command: ["sh", "-c", script] });
    await follow(page, "Overview");
    await follow(page, "broken is crash-looping on ada");
    await shows(page, "Logs", MARKUP);
    await shows(page, "Logs", "KeyError: 7");
    await program.stop();
  },

  async "call, scale and reload a service, and read its errors"(page, node) {
    const program = await node.serve("copy", { command: ["cat"], protocol: "plain" });
    node.handle(MARKUP, () => Promise.reject(new Error("out of stock")));
    await node.call(MARKUP).catch(() => {});
    await follow(page, "Services");
    await follow(page, MARKUP);
    await shows(page, "Recent errors", "out of stock");
    await shows(page, "Routes", "No routes");
    await page.goBack();
    const route = '{"by":"/count","rules":[{"range":[100,null],"to":"bulk"}],"else":""}';
    await run(["route", "set", "copy", route, "--clusterip", node.address]);
    await follow(page, "copy");
    await page.getByRole("row", { name: "100 ≤ /count copy@bulk" }).waitFor();
    await page.getByLabel("Request body").fill(`{"it's":1}`);
    await click(page, "Send");
    await shows(page, "Try a call", `"it's": 1`);
    await shows(page, "Try a call", `muster call copy '{"it'\\''s":1}'`);
    await click(page, "Scale");
    await page.getByLabel("Workers per member").fill("2");
    await page.keyboard.press("Enter");
    await shows(page, "Workers", "copy#2");
    const old = program.status().workers[0]?.pid;
    await click(page, "Reload");
    await page.getByText("Reloaded copy on 1 member").waitFor();
    assert(program.status().workers.every(({ pid, state }) => pid !== old || state !== "ready"));
  },

  async "run a schedule, then page through, pause and purge its queue"(page, node) {
    const queue = node.queue("bulk");
    await queue.create();
    await queue.putMany(Array.from({ length: 1_000 }, (_, index) => ({ body: `job ${index}.` })));
    await queue.put("last");
    await node.schedule("daily").set({ queue: "bulk", everyMs: 86_400_000 });
    await follow(page, "Schedules");
    await shows(page, "All schedules", "in 23h");
    await click(page, "Run now");
    await page.getByText("Enqueued job").waitFor();
    await follow(page, "bulk");
    await click(page, "Next");
    const row = page.getByRole("row").filter({ hasText: "job 25." });
    await row.getByRole("button", { name: "Cancel job" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Cancel job" }).click();
    await shows(page, "Jobs", "ready 1,001");
    await click(page, "Pause");
    await page.locator('[data-state="paused"]').waitFor();
    await click(page, "Purge");
    await page.getByText("muster queue purge bulk --state ready").waitFor();
    await page.keyboard.press("Enter");
    await page.locator("dialog").waitFor({ state: "detached" });
    assertEquals((await queue.show()).counts.ready, 1_001, "Enter alone destroys nothing");
    await page.keyboard.press("Enter");
    await page.getByRole("dialog").getByRole("button", { name: "Purge" }).click();
    await page.getByText("Deleted 1,001 jobs").waitFor();
    assertEquals((await queue.show()).counts.ready, 0);
  },

  async "a refused form stays open, with what was typed and the reason"(page, node) {
    await node.queue("tiny").create();
    await follow(page, "Queues");
    await follow(page, "tiny");
    await click(page, "Add job");
    const dialog = page.getByRole("dialog");
    const body = '{"typed":"with care"}';
    await page.getByLabel("Body (JSON)").fill(body);
    await page.getByLabel("Ordering key").fill("k".repeat(2_000));
    await dialog.getByRole("button", { name: "Add job" }).click();
    await dialog.getByRole("alert").getByText(/Add job failed.*key/).waitFor();
    assertEquals(await page.getByLabel("Body (JSON)").inputValue(), body);
    await page.getByLabel("Ordering key").fill("k");
    await page.keyboard.press("Enter");
    await shows(page, "Body", "with care");
  },

  async "a long name leaves room for the other columns"(page, node) {
    const name = "long".repeat(60);
    await node.kv.put(name, "its value");
    await using _lock = await node.lock(name);
    for (const [section, text] of [["#state", "its value"], ["#locks", "ada"]] as const) {
      await page.goto(new URL(section, page.url()).href);
      for (const width of [390, 1_200]) {
        await page.setViewportSize({ width, height: 800 });
        const cell = page.getByRole("row", { name }).getByText(text).first();
        const box = await cell.boundingBox();
        assert(box !== null && box.x + box.width <= width, `${section}: ${JSON.stringify(box)}`);
      }
    }
  },

  async "every filter is in the URL"(page) {
    const text = "a/b? &c=#%";
    for (const section of ["Members", "Services", "Queues", "Keys", "Activity"]) {
      await follow(page, section);
      await page.getByRole("heading", { name: section, exact: true }).first().waitFor();
      assertEquals(await page.getByRole("searchbox").inputValue(), "", section);
      await page.getByRole("searchbox").pressSequentially(text);
      await page.reload();
      assertEquals(await page.getByRole("searchbox").inputValue(), text, section);
    }
  },

  async "tail a topic"(page, node) {
    await follow(page, "Topics");
    await page.getByLabel("Topic or pattern").fill("orders.>");
    await page.keyboard.press("Enter");
    await page.locator('[data-state="live"]').waitFor();
    await node.publish("orders.eu.paid", { note: MARKUP });
    await shows(page, "Live tail", MARKUP);
  },

  async "see who holds a lock"(page, node) {
    await using client = await connect({ clusterip: [node.address] });
    await using _own = await node.lock("payroll");
    const other = await client.lock("deploy");
    const waiting = node.lock("deploy");
    await follow(page, "Locks");
    await page.getByRole("row", { name: "payroll ada" }).waitFor();
    await page.getByRole("row", { name: /deploy client at 127.0.0.1:\d+ ada/ }).waitFor();
    await other.release();
    await (await waiting).release();
  },

  async "see the branch that a transaction waits for"(page, node) {
    const { promise, resolve } = Promise.withResolvers<void>();
    const transactional = { prepare() {}, commit: () => promise, abort() {}, recover: () => [] };
    node.handle("debit", (_, { branch }) => branch, { transactional });
    const { value: branch } = await node.transact((tx) => tx.call("debit"));
    await follow(page, "Transactions");
    await page.getByRole("row", { name: "committing" }).getByRole("link").click();
    await shows(page, "Branches", String(branch));
    await shows(page, "Participants", "debit");
    resolve();
  },
};
