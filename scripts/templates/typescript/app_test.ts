import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "@muster/muster/testing";

test("a new user is welcomed", async (t) => {
  const cluster = await startCluster({ services: "services.json" });
  t.after(() => cluster.close());

  assert.equal(await cluster.call("greet", { name: "Ada" }), "Hello Ada");

  const welcome = cluster.queue("welcome");
  const job = await welcome.put({ name: "Ada" });
  assert.equal(await welcome.result(job.id, { timeoutMs: 30_000 }), "Sent: Hello Ada");
});
