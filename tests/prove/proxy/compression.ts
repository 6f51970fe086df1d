/** curl and Chromium decode what `compress` sends. Its floods are in `flood_shapes.ts`. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { createHash } from "node:crypto";
import { chromium } from "playwright-core";
import { BROWSER } from "../../support/browser.ts";
import { PORTS } from "./ports.ts";
import { type Check, type Site, untilWorkerIsIdle } from "./site.ts";

const ORIGIN = `https://127.0.0.1:${PORTS.compressed}`;

export function compression(): Check[] {
  return Object.entries({ curl, chromium: browse }).map(([name, check]) => ({
    name: `compress, ${name}`,
    run: (site) => site.withProxy<string | void>(() => check(site)),
  }));
}

/** The SHA-256 of the worker's `/text`, in hexadecimal. */
function checksumOfText({ directory }: Site): string {
  const text = Deno.readFileSync(`${directory}/blob`).subarray(0, 4 << 20).toHex();
  return createHash("sha256").update(text).digest("hex");
}

async function curl(site: Site): Promise<string> {
  for (const version of ["--http1.0 --no-alpn", "--http1.1", "--http2"]) {
    const curl = `curl -sSf --compressed ${version} ${ORIGIN}`;
    const checksum = await site.shell(`${curl}/text -D head --etag-save tag | sha256sum`);
    assertEquals(checksum.slice(0, 64), checksumOfText(site));
    const head = await site.shell("cat head");
    assertMatch(head, /^content-encoding: gzip/im);
    assertMatch(head, /^strict-transport-security: max-age=60/im);
    assertEquals(await site.shell(`${curl}/text --etag-compare tag -w '%{http_code}'`), "304");
    // The worker never ends this response, so curl gives up.
    assertEquals(await site.shell(`${curl}/lines -m 2 2>/dev/null || true`), '{"café":1}');
    await untilWorkerIsIdle();
  }
  // Unlike curl, gzip checks the length and the checksum at the end.
  const sizes = await site.shell(
    `curl -sSf -H 'Accept-Encoding: gzip' ${ORIGIN}/text -o text.gz; wc -c <text.gz;
    gzip -dc text.gz | wc -c`,
  );
  return sizes.replace("\n", " bytes for ");
}

async function browse(site: Site): Promise<void> {
  assert(BROWSER, "Chromium is not installed");
  const args = ["--no-proxy-server", "--ignore-certificate-errors"];
  await using browser = await chromium.launch({ executablePath: BROWSER, args });
  // `evaluate` has no timeout of its own.
  using stack = new DisposableStack();
  stack.adopt(setTimeout(() => browser.close(), 120_000), clearTimeout);
  const page = await browser.newPage();
  await page.goto(ORIGIN);
  assertEquals(await page.evaluate(readText), ["gzip", checksumOfText(site)]);
  assertEquals(await page.evaluate(readLine), ["gzip", '{"café":1}\n']);
  await untilWorkerIsIdle();
}

// These functions run in the page.

async function readText(): Promise<unknown[]> {
  const response = await fetch("/text");
  const digest = new Uint8Array(
    await crypto.subtle.digest("SHA-256", await response.arrayBuffer()),
  );
  const digits = Array.from(digest, (byte) => byte.toString(16).padStart(2, "0"));
  return [response.headers.get("content-encoding"), digits.join("")];
}

/** The worker sends one line, and then keeps the response open. */
async function readLine(): Promise<unknown[]> {
  const { headers, body } = await fetch("/lines");
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  const line = (await reader?.read())?.value;
  await reader?.cancel();
  return [headers.get("content-encoding"), line];
}
