import { assertEquals } from "@std/assert";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { startNode } from "../../lib/node/mod.ts";
import { failureOf } from "../support/local_cluster.ts";

Deno.test("a cancelled join stops the node with the reason", async () => {
  // It takes the connection, and says nothing.
  using silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const host = "127.0.0.1";
  const options = { port: 0, join: [{ host, port: (silent.addr as Deno.NetAddr).port }] };
  for (const isLate of [false, true]) {
    const giving = new AbortController();
    if (!isLate) giving.abort("enough");
    const starting = failureOf(startNode(systemPorts(), options, undefined, giving.signal));
    if (isLate) giving.abort("enough");
    const { code, message, retryable } = await starting;
    assertEquals([code, retryable], ["SHUTTING_DOWN", false]);
    assertEquals(message, "Stopped while joining: enough");
  }
  // The dial in progress outlasts the node. It closes its end once we have closed ours.
  const dialled = await silent.accept();
  await dialled.closeWrite();
  await Array.fromAsync(dialled.readable);
});
