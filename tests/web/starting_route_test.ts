import { assertEquals } from "@std/assert";
import { FIRST_WORKER_MS } from "../../lib/web/limits.ts";
import { PROXY_LIMITS } from "../../lib/web/proxy/proxy_limits.ts";
import { ProxyServer } from "../../lib/web/proxy/proxy_server.ts";
import { eventually } from "../support/eventually.ts";
import { ask, startWorker } from "./http_peers.ts";
import { Proxy, test } from "./local_proxy.ts";

// A load balancer without active health checks sends requests as soon as the port is open.
Deno.test({
  name: "requests wait longer for a program's first worker than for a replacement",
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  await using worker = await startWorker("ok");
  const server = new ProxyServer({ ...PROXY_LIMITS, waitMs: 0 }, () => {});
  const route = (active: number[]) =>
    server.execute({ type: "upstreams", route: 0, active, standby: [] });
  const place = { host: "127.0.0.1", port: 0, options: { port: 0 }, certificate: undefined };
  const state = { route: 0, program: "web", active: [], standby: [], ...place };
  const { port = 0 } = await server.execute({ type: "open", state });
  try {
    const first = ask(port, "POST /");
    await eventually("it has arrived", () => {
      const [traffic] = server.takeReport().traffic;
      return traffic?.inFlight === 1;
    });
    server.sweep();
    await route([worker.port]);
    assertEquals(await first, "200 ok");
    await route([]);
    assertEquals(await ask(port), "503 No worker is ready");
  } finally {
    await server.execute({ type: "close", route: 0, timeoutMs: 0 });
  }
});

test("requests for a starting site reach no other program, and wait for a limited time", async () => {
  await using other = await startWorker("other"), own = await startWorker("own");
  await using proxy = new Proxy();
  const port = await proxy.open([other.port], {}, "any");
  const hosts = ["late.test"];
  const site = { program: "late", port, bind: undefined, hosts, prefix: "", isSecure: false };
  await proxy.server.execute({ type: "member", facts: { startingSites: [site] } });
  const get = (path: string) => ask(port, `GET ${path}`, "Host: late.test");
  const expired = get("/");
  assertEquals(await get("/.muster/up"), "503 The program is starting");
  assertEquals(await ask(port), "200 other");
  proxy.server.sweep(performance.now() + FIRST_WORKER_MS);
  assertEquals(await expired, "503 The program is starting");
  const waiting = get("/");
  assertEquals(await ask(port), "200 other");
  await proxy.open([own.port], { port, hosts }, "late");
  assertEquals(await waiting, "200 own");
});
