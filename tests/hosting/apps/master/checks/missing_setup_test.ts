import { assertEquals, assertMatch } from "@std/assert";
import type { JsonObject } from "../../../../../lib/base/core/mod.ts";
import { Certificates } from "../../../../../lib/hosting/certificates/mod.ts";
import { assertRun, DeployWorld } from "../../deploy_world.ts";

const VOLUMES = { volumes: { files: { path: "storage" } } };

Deno.test("a standby of Redis is refused until its command says how it saves", async () => {
  const flags = ["--deploys", "--isolate"];
  using world = await DeployWorld.of([flags]);
  async function isRefused(command: string): Promise<boolean> {
    const programs = { app: { command, protocol: "none" } };
    const file = { ...VOLUMES, standby: true, programs };
    const { code, err } = await world.deploy({ version: "v0" }, file, "--dry-run");
    assertEquals(
      code !== 0,
      /shop\/app .*once an hour.*--appendonly yes.*starts empty/.test(err),
      err,
    );
    return code !== 0;
  }
  assertEquals(await isRefused("valkey-server --dir storage"), true);
  assertEquals(await isRefused("redis-server --dir storage --appendonly yes"), false);
  assertEquals(await isRefused("redis-server --appendonly no"), false);
  assertEquals(await isRefused("redis-server redis.conf"), false);
});

Deno.test("a domain is refused before certs setup, and beyond the limit of names", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  async function isRefused(http: JsonObject): Promise<boolean> {
    const programs = { app: { command: "web", http } };
    const { code, err } = await world.deploy({ version: "v0" }, { programs }, "--dry-run");
    assertEquals(code !== 0, /shop\.test would get no certificate.* certs setup/.test(err), err);
    return code !== 0;
  }
  assertEquals(await isRefused({ domain: "shop.test" }), true);
  assertEquals(await isRefused({ port: 3000, hosts: ["shop.test"] }), false);

  // This CA never answers, so its settings are stored unverified.
  using ca = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const directory = `https://127.0.0.1:${ca.addr.port}/`;
  await world.succeed("certs", "setup", "--email", "a@shop.test", "--directory", directory);
  assertEquals(await isRefused({ domain: "shop.test" }), false);

  const plan = (count: number) => {
    const domain = Array.from({ length: count }, (_, at) => `${at}.shop.test`);
    const programs = { app: { command: "web", http: { domain } } };
    return world.deploy({ version: "v0" }, { programs }, "--dry-run");
  };
  assertRun(await plan(1_000), 0);
  assertRun(await plan(1_001), 1, "A cluster can have certificates for 1000 names");

  // A project is refused as a whole, before its first application is deployed.
  const projectHosts = Array.from({ length: 1_000 }, (_, at) => `${at}.blog.test`);
  const programs = { app: { command: "web", http: { domain: "shop.test" } } };
  const request = { op: "plan", application: { name: "shop", programs }, projectHosts };
  const call = ["call", `node${world.founder}`, "muster.apps", JSON.stringify(request)];
  assertRun(await world.run(...call), 1, "certificates for 1000 names");
});

// No test may set up Let's Encrypt itself, so its limit is simulated.
Deno.test("a plan warns of the CA's limit for the names that need certificates", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  using ca = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const directory = `https://127.0.0.1:${ca.addr.port}/`;
  await world.succeed("certs", "setup", "--email", "a@shop.test", "--directory", directory);
  const { limitWarnings } = Certificates.prototype;
  using restore = new DisposableStack();
  restore.defer(() => Certificates.prototype.limitWarnings = limitWarnings);
  Certificates.prototype.limitWarnings = (hosts) => [`Too many: ${hosts.join(" ")}`];
  const http = { domain: "shop.test", redirectFrom: ["www.shop.test"] };
  const programs = { app: { command: "web", http } };
  const { out, err } = await world.deploy({ version: "v0" }, { programs }, "--dry-run");
  assertMatch(out + err, /Too many: shop\.test www\.shop\.test/);
});
