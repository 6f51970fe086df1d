/** Gives a site's workers other rules while a request is at each of its stages in the proxy. */
import { assertEquals } from "@std/assert";
import type { RequestListener } from "node:http";
import type { HttpOptions } from "../../../lib/hosting/web/mod.ts";
import { ask, head, RawClient, startWorker } from "../../support/web/http_peers.ts";
import { Proxy, test } from "../../support/web/local_proxy.ts";

/** The worker sees the first in its path, and the visitor the second in a header. */
const OLD = { path: "/app", stripPath: true, headers: { "X-Rules": "old" } };
const NEW = { path: "/app", headers: { "X-Rules": "new" } };
const CLOSED = { ...NEW, allowFrom: ["192.0.2.1"] };
const AS_OLD = "200 old /page";
const AS_NEW = "200 new /app/page";
const REFUSED = "403 new";

/** Where a request is held, and what it gets from open new rules and from closed ones. */
const STAGES = [
  { heldBy: "its own body", open: AS_NEW, closed: REFUSED },
  { heldBy: "the login service", open: AS_NEW, closed: REFUSED },
  { heldBy: "the worker", open: AS_OLD, closed: AS_OLD },
  { heldBy: "the response's body", open: AS_OLD, closed: AS_OLD },
] as const;

/** The response to a request that is held there while `rules` take over, as in `WebWorkers`. */
async function responseAcross(
  heldBy: typeof STAGES[number]["heldBy"],
  rules: Partial<HttpOptions>,
): Promise<string> {
  const arrived = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  const holdAt = (stage: typeof heldBy) =>
    stage === heldBy ? (arrived.resolve(), released.promise) : undefined;
  const serve: RequestListener = async (request, response) => {
    await holdAt("the worker");
    response.writeHead(200, { "X-Path": request.url, "Content-Length": 2 }).write("o");
    await holdAt("the response's body");
    response.end("k");
  };
  await using worker = await startWorker(serve);
  await using service = await startWorker(async (_request, response) => {
    await holdAt("the login service");
    response.end();
  });
  await using proxy = new Proxy();
  const forwardAuth = { url: `http://127.0.0.1:${service.port}/` };
  const guard = heldBy === "the login service" && { forwardAuth };
  const port = await proxy.open([worker.port], { ...OLD, ...guard });
  await proxy.open([], { ...rules, ...guard, port }, "web", { standing: { role: "unused" } });

  const start = head("PUT /app/page", "Connection: close", "Content-Length: 1");
  using client = new RawClient(port, heldBy === "its own body" ? start : `${start}x`);
  await (heldBy === "its own body" ? proxy.inFlight(1) : arrived.promise);
  await proxy.stand(1, { role: "active" }, worker.port);
  await proxy.stand(0, { role: "standby" });
  const closed = proxy.server.execute({ type: "close", route: 0, timeoutMs: 60_000 });
  // This takes its turn after the command before, and so finds the old route removed.
  await proxy.stand(1, { role: "active" }, worker.port);
  if (rules.allowFrom) assertEquals((await ask(port, "GET /app")).slice(0, 3), "403");
  if (heldBy === "its own body") client.write("x");
  released.resolve();

  const text = await client.closed();
  await closed;
  const status = text.slice(9, 12);
  assertEquals(text.endsWith("\r\n\r\nok"), status === "200", text);
  const marks = [/x-rules: (\S+)/i, /x-path: (\S+)/i].flatMap((each) => each.exec(text)?.[1] ?? []);
  return [status, ...marks].join(" ");
}

for (const { heldBy, open, closed } of STAGES) {
  test(`a request that waits for ${heldBy} gets only the old rules, or only the new`, async () => {
    assertEquals(await responseAcross(heldBy, NEW), open);
    assertEquals(await responseAcross(heldBy, CLOSED), closed);
  });
}
