/**
 * Pages through a large queue, in Chromium and to its end over HTTP, and measures how long the node
 * takes to answer other calls meanwhile. It fails if a job is missed or a call takes a second.
 *
 *     deno run -A tests/prove/console_paging.ts PATH_TO_CHROMIUM [JOBS]
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { TextLineStream } from "@std/streams/text-line-stream";
import { chromium } from "playwright-core";
import { connect } from "../../lib/mod.ts";
import type { JobPage } from "../../lib/messaging/queues/protocol/mod.ts";

const BATCH = 1_000;
const STALL_MS = 1_000;

const [executablePath, count = "1000000"] = Deno.args;
const total = Number(count);
assert(
  executablePath && total > 0 && total % BATCH === 0,
  "Pass the path of Chromium, and a multiple of 1000",
);
await using cleanup = new AsyncDisposableStack();
const data = await Deno.makeTempDir();
cleanup.defer(() => Deno.remove(data, { recursive: true }));
const flags = "--makeMasterOnError --clusterip 127.0.0.1:1 --myport 0 --http 0 --log json";
const node = cleanup.use(new Deno.Command(Deno.execPath(), {
  args: ["run", "-A", import.meta.resolve("../../main.ts"), ...flags.split(" "), "--data", data],
  stdout: "piped",
}).spawn());
const started = { url: "", address: "" };
const lines = node.stdout.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream());
for await (const line of lines.values({ preventCancel: true })) {
  if (Object.assign(started, JSON.parse(line)).event === "ready") break;
}
const cluster = cleanup.use(await connect({ clusterip: [started.address] }));
const queue = cluster.queue("large");
await queue.create();
for (let first = 0; first < total; first += BATCH) {
  const jobs = Array.from({ length: BATCH }, (_, index) => ({ body: `job ${first + index}` }));
  await queue.putMany(jobs, { timeoutMs: 60_000 });
}

async function measure(name: string, work: () => Promise<void>): Promise<void> {
  const calls: Promise<number>[] = [];
  const timer = setInterval(() => {
    const sentAt = performance.now();
    calls.push(cluster.call("echo").then(() => Math.round(performance.now() - sentAt)));
  }, 20);
  await work().finally(() => clearInterval(timer));
  const times = (await Promise.all(calls)).sort((a, b) => b - a);
  const [worst = 0] = times;
  console.log(
    `${name}: other calls took ${times[times.length >> 1]} ms (median), ${worst} ms at most`,
  );
  assert(worst < STALL_MS, "The node stalled");
}

await measure("20 pages in Chromium", async () => {
  await using browser = await chromium.launch({ executablePath });
  const page = await browser.newPage();
  await page.goto(`${started.url}#queues/large`);
  for (let turned = 1; turned <= 20; turned++) {
    await page.getByRole("button", { name: "Next" }).click();
    await page.getByText(`job ${turned * 25}`, { exact: true }).waitFor();
  }
});
await measure(`${total} jobs over HTTP`, async () => {
  const url = new URL(`api/v1/queues/large/jobs?limit=${BATCH}`, started.url);
  let seen = 0;
  while (true) {
    const { jobs, next }: JobPage = await (await fetch(url)).json();
    for (const { body } of jobs) assertEquals(body, `job ${seen++}`);
    if (next === null) return assertEquals(seen, total);
    url.searchParams.set("after", next);
  }
});
