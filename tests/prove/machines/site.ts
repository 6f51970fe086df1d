/**
 * A web application that needs only the system package `busybox`, and its visitors.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { Balancer } from "../support/web_sites/balancer.ts";
import { Load } from "../../support/web_load.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { sh, until } from "./shell.ts";

/** Answers GET and POST alike. */
const PAGE = `#!/bin/sh
head -c "\${CONTENT_LENGTH:-0}" > /dev/null
printf 'Content-Length: 5\\r\\n\\r\\nhello'
`;
const PAUSE_MS = 150;
/** The pause between direct requests. It is longer, because each server has its own clients. */
const DIRECT_PAUSE_MS = 600;
/** Three of HAProxy's checks, after which the proxies know that they are being polled. */
const WARM_UP_MS = 6_000;

/** Where visitors find an application. */
export interface Site {
  readonly port: number;
  readonly hosts: readonly string[];
  /** The file with the root certificate, for HTTPS. */
  readonly rootFile?: string;
}

/** A web program for `services.json`. */
export function webProgram(http: object): object {
  const command = "exec busybox httpd -f -p 127.0.0.1:$PORT";
  return { command, minHealthyMs: 0, http: { bind: "0.0.0.0", ...http } };
}

/** Writes the application into /srv/shop of a machine. */
export async function writeShop(machine: Machine, fields: object): Promise<void> {
  await machine.run("mkdir -p /srv/shop/cgi-bin");
  machine.write("/srv/shop/cgi-bin/index.cgi", PAGE, 0o755);
  machine.write("/srv/shop/services.json", JSON.stringify({ name: "shop", ...fields }));
}

/** Waits until a laptop gets each of the site's names from each server. */
export function visit(laptop: Laptop, site: Site, servers: readonly Machine[]): Promise<void> {
  return until(() => visitOnce(laptop, site, servers));
}

/** Like `visit`, but the first request must succeed. */
export async function visitOnce(
  laptop: Laptop,
  { port, hosts, rootFile }: Site,
  servers: readonly Machine[],
): Promise<void> {
  const curl = `ip netns exec ${laptop.machine.address} curl -sSf -m 10 --noproxy '*'`;
  const scheme = rootFile === undefined ? "http" : `--cacert ${rootFile} https`;
  for (const { address } of servers) {
    for (const host of hosts) {
      const get = `${curl} --connect-to ::${address}:${port} ${scheme}://${host}/`;
      assertEquals(await sh(get), "hello");
    }
  }
}

/**
 * Runs an action under load, behind HAProxy as the manual configures it. No request may fail.
 *
 * @returns the number of requests.
 */
export async function underLoad(
  { port, hosts, rootFile }: Site,
  servers: readonly Machine[],
  action: () => Promise<unknown>,
): Promise<number> {
  const tls = rootFile && `ssl ca-file ${rootFile} sni req.hdr(host) check-sni ${hosts[0]}`;
  const lines = servers.map(({ name, address }) => `${name} ${address}:${port} ${tls ?? ""}`);
  const backend = { name: `shop-${port}`, port, haproxyServers: lines };
  await using balancer = new Balancer("haproxy", backend, "/run");
  await balancer.listening();
  const loads = hosts.map((host) =>
    new Load(balancer.address, ["GET", "POST"], PAUSE_MS, { host, reconnects: true })
  );
  return await withoutFailures(loads, async () => {
    await delay(WARM_UP_MS);
    await action();
  });
}

/**
 * Runs an action under requests that go straight to each server, and are never repeated. A server
 * may refuse connections, since a browser then tries the next address, but must answer all others.
 *
 * @returns the number of requests.
 */
export function underDirectLoad(
  { port, hosts, rootFile }: Site,
  servers: readonly Machine[],
  action: () => Promise<unknown>,
): Promise<number> {
  const tls = rootFile === undefined ? {} : { caCerts: [Deno.readTextFileSync(rootFile)] };
  const loads = servers.flatMap(({ address }) =>
    hosts.map((host) => {
      const options = { host, reconnects: true, mayBeRefused: true, ...tls };
      return new Load({ hostname: address, port }, ["GET", "POST"], DIRECT_PAUSE_MS, options);
    })
  );
  return withoutFailures(loads, action);
}

/** Runs an action, then stops the loads. No request may have failed. Returns their number. */
export async function withoutFailures(
  loads: readonly Load[],
  action: () => Promise<unknown>,
): Promise<number> {
  try {
    await action();
    await Promise.all(loads.map((load) => load.progress()));
  } finally {
    await Promise.all(loads.map((load) => load.stop()));
  }
  assertEquals(loads.flatMap(({ failures }) => failures.slice(0, 10)), []);
  return loads.reduce((sum, { requests }) => sum + requests, 0);
}
