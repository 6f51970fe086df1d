/**
 * Tests the HTTP proxy from outside, in a network that has only loopback. Exits with 1 if a check
 * fails.
 *
 *     deno run -A tests/prove/proxy.ts [--short] [--seed N] [--only REGEX] [SCENARIO…]
 *
 * - `clients`: curl, nghttp, h2load, Go, Chromium and grpc-js, against a proxy process.
 * - `java`, `subversion`: Java's `HttpClient`, and `svn` with Apache as the worker.
 * - `caddy`: the table of unusual messages of the quick tests, through two versions of Caddy.
 * - `compression`: curl and Chromium decode what `compress` sends.
 * - `visitors`: Firefox on a slow line, maps that cancel their tiles, also behind Caddy, and an
 *   upload from far away.
 * - `haproxy`: HAProxy in front, with both versions of the PROXY protocol and in HTTP mode.
 * - `login`: a whole login with oauth2-proxy as the service of `forwardAuth`.
 * - `floods`: floods of small frames, chunks and requests, and peers that never read. The proxy
 *   process must stay within a bound on its memory, and serve another client.
 * - `uploads`: thousands of uploads that wait for a worker, against the bound on their memory.
 * - `fuzz`: the fuzzers of the quick tests for longer, in this process, from `--seed` on.
 *
 * All run by default. `--only` selects checks by name. `--short` takes a few minutes: it shortens
 * the floods, and leaves out those over h2c. It needs root, openssl, npm and those clients.
 *
 * @module
 */
import { parseArgs } from "@std/cli/parse-args";
import { caddy } from "./proxy/caddy.ts";
import { clients, installGrpc } from "./proxy/clients.ts";
import { compression } from "./proxy/compression.ts";
import { floods } from "./proxy/floods.ts";
import { fuzz } from "./proxy/fuzz.ts";
import { haproxy } from "./proxy/haproxy.ts";
import { java } from "./proxy/java.ts";
import { login } from "./proxy/login.ts";
import { Site } from "./proxy/site.ts";
import { subversion } from "./proxy/subversion.ts";
import { uploadFloods } from "./proxy/upload_flood.ts";
import { visitors } from "./proxy/visitors.ts";
import { enterLoopbackNetwork } from "./support/network_lab.ts";

const SCENARIOS = {
  clients,
  compression,
  java,
  subversion,
  caddy,
  visitors,
  haproxy,
  login,
  floods,
  uploads: uploadFloods,
  fuzz,
};

const { _: given, ...flags } = parseArgs(Deno.args, { boolean: ["short"], string: ["only"] });
const { short, only = "" } = flags as { short?: boolean; only?: string };
const names = given.length > 0 ? given.map(String) : Object.keys(SCENARIOS);
if (!names.every((name) => Object.hasOwn(SCENARIOS, name))) {
  console.error(`The scenarios are: ${Object.keys(SCENARIOS).join(", ")}`);
  Deno.exit(2);
}
const checks = names.flatMap((name) => SCENARIOS[name as keyof typeof SCENARIOS](short === true))
  .filter(({ name }) => new RegExp(only).test(name));
if (checks.length === 0) {
  console.error(`No check matches ${only}`);
  Deno.exit(2);
}
if (names.includes("clients")) await installGrpc();
await enterLoopbackNetwork();
for (const name of ["NO_PROXY", "no_proxy"]) Deno.env.set(name, "*");

await using site = await Site.start();
for (const { name, run } of checks) {
  const startedAt = performance.now();
  try {
    const figures = await run(site);
    const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1);
    console.log(`${name}: ${figures ?? "ok"} (${seconds} s)`);
  } catch (error) {
    console.log(`${name}: FAILED`, error);
    Deno.exitCode = 1;
  }
}
console.log(Deno.exitCode === 0 ? "Passed" : "Failed");
