/**
 * Sets up a test certificate authority and DNS records for sites with automatic HTTPS
 * (`"tls": "auto"`). All scenarios share one ACME and DNS server, so each needs its own names.
 *
 * @module
 */
import { TestCa } from "../support/test_ca.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

const DIRECTORY = "/run/acme";

let started: Promise<TestCa> | undefined;

/**
 * Points the DNS records of `hosts` at a server. Returns the site to visit, and the arguments of
 * the `muster` command that makes the cluster order its certificates from the test CA.
 */
export async function httpsSite(
  laptop: Laptop,
  server: Machine,
  hosts: readonly string[],
): Promise<{ site: Site; certsSetup: string }> {
  started ??= startCa();
  const ca = await started;
  for (const host of hosts) await ca.pointName(host, server.address);
  laptop.machine.write("/srv/ca.pem", Deno.readTextFileSync(ca.rootFile));
  return {
    site: { port: 443, hosts, rootFile: `${DIRECTORY}/trusted.pem` },
    certsSetup:
      `certs setup --email ops@example.com --directory ${ca.directory} --directory-ca /srv/ca.pem`,
  };
}

async function startCa(): Promise<TestCa> {
  Deno.mkdirSync(DIRECTORY);
  const ca = new TestCa(DIRECTORY);
  await ca.start(86_400);
  return ca;
}
