/** Chromium as the proxy's client. */
import { assert, assertEquals } from "@std/assert";
import { chromium } from "playwright-core";
import { BROWSER } from "../../support/browser.ts";
import { HTTP, HTTPS } from "./ports.ts";
import { type Site, untilWorkerIsIdle } from "./site.ts";

export async function browse({ checksum }: Site): Promise<void> {
  assert(BROWSER, "Chromium is not installed");
  const args = ["--no-proxy-server", "--ignore-certificate-errors"];
  await using browser = await chromium.launch({ executablePath: BROWSER, args });
  // `evaluate` has no timeout of its own.
  using stack = new DisposableStack();
  stack.adopt(setTimeout(() => browser.close(), 120_000), clearTimeout);
  for (const [origin, protocol] of [[HTTP, "http/1.1"], [HTTPS, "h2"]] as const) {
    const page = await browser.newPage();
    await page.goto(origin);
    const used = await page.evaluate(
      "performance.getEntriesByType('navigation')[0].nextHopProtocol",
    );
    assertEquals(used, protocol);
    assertEquals(await page.evaluate(downloadAndUpload), [checksum, checksum]);
    assertEquals(await page.evaluate(countEchoes, 150), 150);
    assertEquals(await page.evaluate(readEvents), ["café", "café", "café"]);
    assertEquals(await page.evaluate(useWebSocket), { isEchoed: true, wasClean: true, code: 4000 });
    assertEquals(await page.evaluate(cancelDownloads), "ok");
    await untilWorkerIsIdle();
  }
}

// These functions run in the page.

async function downloadAndUpload(): Promise<string[]> {
  const body = await (await fetch("/blob")).arrayBuffer();
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", body));
  const response = await fetch("/checksum", { method: "POST", body: new Blob([body]) });
  const digits = Array.from(digest, (byte) => byte.toString(16).padStart(2, "0"));
  return [digits.join(""), await response.text()];
}

async function countEchoes(length: number): Promise<number> {
  const results = await Promise.all(Array.from({ length }, async (_, index) => {
    const body = `${index},`.repeat(50 * index);
    return await (await fetch("/echo", { method: "POST", body })).text() === body;
  }));
  return results.filter(Boolean).length;
}

function readEvents(): Promise<string[]> {
  const source = new EventSource("/events");
  const events: string[] = [];
  return new Promise<string[]>((resolve) => {
    source.onerror = () => resolve([...events, "error"]);
    source.onmessage = ({ data }) => {
      events.push(data);
      if (events.length === 3) resolve(events);
    };
  }).finally(() => source.close());
}

function useWebSocket(): Promise<object> {
  const socket = new WebSocket(`${location.origin.replace("http", "ws")}/socket`);
  const message = Array.from({ length: 200_000 }, (_, index) => index).join("é");
  let isEchoed = false;
  socket.onopen = () => socket.send(message);
  socket.onmessage = ({ data }) => {
    isEchoed = data === message;
    socket.close(4000);
  };
  return new Promise((resolve) => {
    socket.onclose = ({ wasClean, code }) => resolve({ isEchoed, wasClean, code });
  });
}

async function cancelDownloads(): Promise<string> {
  await Promise.all(Array.from({ length: 10 }, async () => {
    const controller = new AbortController();
    const { body } = await fetch("/endless", { signal: controller.signal, cache: "no-store" });
    await body?.getReader().read();
    controller.abort();
  }));
  return await (await fetch("/")).text();
}
