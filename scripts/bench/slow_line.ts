/**
 * HTTP/2 on slow and long lines, beside Caddy: small requests of Firefox beside a download, and an
 * upload. It uses the site and the measurements of the proxy's proof. Linux only.
 *
 * @module
 */
import { Namespace } from "../../tests/support/namespace.ts";
import { outputOf } from "../../tests/support/output_of.ts";
import { PEER_PORTS, PORTS, WORKER_PORTS } from "../../tests/prove/proxy/ports.ts";
import { Site } from "../../tests/prove/proxy/site.ts";
import {
  distantUploadRate,
  startCaddy,
  type Waits,
  waitsBesideDownloads,
} from "../../tests/prove/proxy/slow_line.ts";
import { inTurns, programPath } from "./peers.ts";
import { layOut, whole } from "./table.ts";

/** The medians of each proxy. */
export type SlowLineReport = Record<string, Waits & { readonly uploadMbPerSecond: number }>;

/** Runs this module in a namespace. Returns null without root or a program that it needs. */
export async function measureSlowLine(rounds: number): Promise<SlowLineReport | null> {
  if (!["firefox-esr", "caddy", "tc", "curl", "openssl"].every(programPath)) return null;
  using namespace = Namespace.make([]);
  if (namespace === undefined) return null;
  const command = [Deno.execPath(), "run", "-A", import.meta.url, `${rounds}`];
  return JSON.parse(await outputOf(namespace.command(command), Deno.cwd()));
}

/** The results as text. */
export function slowLineTable(report: SlowLineReport | null): string {
  if (report === null) {
    return "The slow-line benchmark needs root, and: apt-get install firefox-esr caddy iproute2 curl openssl";
  }
  return layOut([
    ["", "ms beside a link", "an urgent fetch", "three fetches", "upload MB/s"],
    ...Object.entries(report).map(([name, figures]) => [
      name,
      ...[figures.link, figures.urgentFetch, figures.threeFetches].map(whole),
      figures.uploadMbPerSecond.toFixed(1),
    ]),
  ]);
}

async function measure(rounds: number): Promise<SlowLineReport> {
  await using site = await Site.start();
  return await site.withProxy(async () => {
    await using _caddy = await startCaddy(site, `http://127.0.0.1:${WORKER_PORTS.web}`);
    const proxies = [
      { name: "muster", port: PORTS.secure },
      { name: "caddy", port: PEER_PORTS.caddy },
    ];
    return await inTurns(proxies, rounds, async ({ port }) => ({
      ...await waitsBesideDownloads(site, port),
      uploadMbPerSecond: await distantUploadRate(site, port),
    }));
  });
}

if (import.meta.main) {
  for (const name of ["NO_PROXY", "no_proxy"]) Deno.env.set(name, "*");
  console.log(JSON.stringify(await measure(Number(Deno.args[0]))));
}
