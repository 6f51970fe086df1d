import { assertEquals, assertFalse, assertMatch } from "@std/assert";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import type { HttpOptions } from "../../../lib/hosting/web/mod.ts";
import { checkWorker, isExposed } from "../../../lib/hosting/workers/programs/loopback.ts";
import { WorkerPorts } from "../../../lib/hosting/workers/programs/worker_ports.ts";
import { startWorker } from "../../support/web/http_peers.ts";

Deno.test("a program that redirects to HTTPS is checked as over HTTPS", {
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  await using worker = await startWorker(({ url, headers }, response) => {
    if (headers["x-forwarded-proto"] !== "https" || url === "/always") {
      response.writeHead(301, { Location: `https://shop.test${url}` });
    } else response.writeHead(url === "/up" ? 200 : 500);
    response.end();
  });
  const check = (health: string, more: Partial<HttpOptions> = {}) =>
    checkWorker(new SystemClock(), worker.port, { port: 0, health, ...more });
  assertEquals([await check("/up", { tls: { cert: "", key: "" } }), worker.seen.length], [
    undefined,
    1,
  ]);
  assertEquals(await check("/up"), undefined);
  assertEquals(await check("/broken"), "GET /broken answered 500");
  assertMatch(await check("/always") ?? "", /answered 301, a redirect, .*trust that header/);
});

const ON_LINUX = { ignore: Deno.build.os !== "linux" };

Deno.test(
  "no other listener or node gets the port that a worker is about to bind",
  ON_LINUX,
  async () => {
    const hostname = "127.0.0.1";
    // With this many nodes, some begin among the same ports.
    const nodes = Array.from({ length: 50 }, () => new WorkerPorts());
    const ports = await Promise.all(nodes.flatMap((node) => [node.reserve(), node.reserve()]));
    assertEquals(new Set(ports).size, ports.length);
    // Of ports that the system had chosen, these listeners would get about 40.
    for (let count = 0; count < 3_000; count++) {
      using listener = Deno.listen({ hostname, port: 0 });
      assertFalse(ports.includes(listener.addr.port));
    }
    for (const port of ports) Deno.listen({ hostname, port }).close();
    for (const node of nodes) for (const port of ports) node.release(port);
  },
);

Deno.test(
  "a loopback listener is not exposed, but one that covers other addresses is",
  ON_LINUX,
  async () => {
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const { port } = listener.addr;
    assertEquals(await isExposed(new SystemClock(), port, "0.0.0.0"), false);
    // It stands in for 0.0.0.0, since tests stay on loopback.
    using _other = Deno.listen({ hostname: "127.0.0.2", port });
    assertEquals(await isExposed(new SystemClock(), port, "0.0.0.0"), true);
  },
);
