import { assertEquals } from "@std/assert";
import { join } from "../../../lib/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";

Deno.test("a worker that dies in the middle of a message is lost, not at fault", async () => {
  await using node = await join({ port: 0, clusterip: [], makeMasterOnError: true });
  const script = `read hello; echo '{"type":"ready"}'; read call
    printf '{"type":"reply","id":1,"body":"unfini'; kill -9 $$`;
  await node.serve("cut", { command: ["sh", "-c", script] });
  const { code } = await failureOf(node.call("cut", null, { timeoutMs: 60_000 }));
  assertEquals(code, "WORKER_LOST");
});
