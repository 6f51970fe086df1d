/** Ordinary visitors who are slow, far away, or quick to change their minds. */
import { assert, assertEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { Http2Client } from "../../support/web/http2_peers.ts";
import { Firefox } from "./firefox.ts";
import { HTTPS, PEER_PORTS, PORTS, WORKER_PORTS } from "./ports.ts";
import type { Check, Site } from "./site.ts";
import { distantUploadRate, startCaddy, throttle, waitsBesideDownloads } from "./slow_line.ts";

/** Milliseconds for a small request. The download beside it takes 25 s. */
const WAIT_MS = 2_000;
/** Visitors behind Caddy. Together they cancel faster than the rate of one address. */
const MAP_VISITORS = 10;
const CANCEL = 8;

export function visitors(): Check[] {
  const checks = {
    "Firefox beside downloads": browseBesideDownloads,
    "Firefox with a map": panMapInFirefox,
    "maps behind Caddy": panMapsBehindCaddy,
    "distant upload": uploadFromAfar,
  };
  return Object.entries(checks).map(([name, check]) => ({
    name,
    run: (site) => site.withProxy(() => check(site)),
  }));
}

async function browseBesideDownloads(site: Site): Promise<string> {
  const waits = await waitsBesideDownloads(site, PORTS.secure);
  const figures = `slowest request in ms ${JSON.stringify(waits)}`;
  assert(Object.values(waits).every((ms) => ms <= WAIT_MS), figures);
  return figures;
}

async function panMapInFirefox(site: Site): Promise<string> {
  await using _line = await throttle(site, PORTS.secure);
  await using firefox = await Firefox.start();
  const answers = await firefox.run(HTTPS, panMap);
  assertEquals(new Set(answers), new Set(["ok"]));
  return `${answers.length} POSTs`;
}

/** This runs in the page. */
async function panMap(): Promise<string[]> {
  const posts: Promise<string>[] = [];
  for (let round = 0; round < 40; round++) {
    const controller = new AbortController();
    for (let tile = 0; tile < 24; tile++) {
      fetch(`/slow?${round}-${tile}`, { signal: controller.signal }).catch(() => {});
    }
    const post = fetch("/slow", { method: "POST", body: "save" });
    posts.push(post.then((response) => response.text(), String));
    await new Promise((resolve) => setTimeout(resolve, 300));
    controller.abort();
  }
  return await Promise.all(posts);
}

async function panMapsBehindCaddy(site: Site): Promise<string> {
  await using _caddy = await startCaddy(site, HTTPS);
  const visits = Array.from({ length: MAP_VISITORS }, (_, index) => visitMap(30 * index));
  const posts = (await Promise.all(visits)).flat();
  assertEquals(posts.filter(({ result }) => result !== "200 ok"), []);
  return `${posts.length} POSTs, slowest ${Math.round(Math.max(...posts.map(({ ms }) => ms)))} ms`;
}

/** Does what `panMap` does. */
async function visitMap(startMs: number): Promise<{ result: string; ms: number }[]> {
  await delay(startMs);
  using client = new Http2Client(PEER_PORTS.caddy);
  const save = async () => {
    const startedAt = performance.now();
    const call = client.send("POST /slow");
    call.stream.end("save");
    return { result: await call.result(), ms: performance.now() - startedAt };
  };
  const posts = [];
  for (let round = 0; round < 40; round++) {
    const tiles = Array.from({ length: 24 }, () => client.send("GET /slow"));
    posts.push(save());
    await delay(300);
    for (const { stream } of tiles) stream.close(CANCEL);
  }
  return await Promise.all(posts);
}

async function uploadFromAfar(site: Site): Promise<string> {
  await using _caddy = await startCaddy(site, `http://127.0.0.1:${WORKER_PORTS.web}`);
  const caddy = await distantUploadRate(site, PEER_PORTS.caddy);
  const http1 = await distantUploadRate(site, PORTS.secure);
  const h2c = await distantUploadRate(site, PORTS.secureH2c);
  const figures = `${http1.toFixed(1)} MB/s, to an h2c worker ${h2c.toFixed(1)}, ` +
    `Caddy ${caddy.toFixed(1)}`;
  assert(Math.min(http1, h2c) >= caddy, figures);
  return figures;
}
