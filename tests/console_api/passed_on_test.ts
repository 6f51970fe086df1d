import { assertEquals } from "@std/assert";
import { Gateway } from "../../lib/console_api/gateway.ts";
import { ManualClock } from "../support/manual_clock.ts";

Deno.test("request parameters are passed on to the node", async () => {
  const asked: Record<string, unknown>[] = [];
  const client = {
    node: { id: "n1" },
    call: ({ signal: _, traceparent: __, carried: ___, ...request }: Record<string, unknown>) => {
      const said = Object.entries(request).filter(([, value]) => value !== undefined);
      asked.push(Object.fromEntries(said));
      return Promise.resolve({ ok: true, revision: 1, result: { entry: null, entries: [] } });
    },
  };
  const gateway = new Gateway({
    ...{ clock: new ManualClock(), isSecured: false, metricsOf: () => "" },
    guard: { hostFault: () => undefined, siteFault: () => undefined },
    clients: { use: (_: unknown, run: (each: object) => unknown) => run(client) },
  } as never);
  const kv = (body: object) => ({ service: "muster.kv", body, timeoutMs: 5_000 });
  const call = (more: object) => ({ service: "s", body: 1, ...more });
  const table: [method: string, path: string, asks: object][] = [
    ["POST", "call/s", call({})],
    ["POST", "call/s?idempotent", call({ idempotent: true })],
    ["POST", "call/s?idempotent=true", call({ idempotent: true })],
    ["POST", "call/s?idempotent=false", call({})],
    ["POST", "call/s?timeout=2s&key=k&node=bob", call({ timeoutMs: 2_000, key: "k", node: "bob" })],
    ["GET", "kv/a", kv({ op: "get", key: "a" })],
    ["GET", "kv/a?stale", kv({ op: "get", key: "a", stale: true })],
    ["GET", "kv/a?stale=false&revision=7", kv({ op: "get", key: "a", revision: 7 })],
    ["DELETE", "kv/a", kv({ op: "apply", command: { type: "delete", key: "a" } })],
    ["GET", "kv", kv({ op: "list", prefix: "" })],
    [
      "GET",
      "kv?prefix=a&after=ab&limit=0",
      kv({ op: "list", prefix: "a", after: "ab", limit: 0 }),
    ],
  ];
  for (const [method, path, asks] of table) {
    const body = method === "POST" ? { body: "1" } : {};
    const request = new Request(`http://127.0.0.1/api/v1/${path}`, { method, ...body });
    await (await gateway.handle(request)).body?.cancel();
    assertEquals<object>(asked.splice(0), [asks], path);
  }
});
