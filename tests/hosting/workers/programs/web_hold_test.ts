import { assertEquals } from "@std/assert";
import { SystemClock } from "../../../../lib/base/io/mod.ts";
import { WebHost } from "../../../../lib/hosting/workers/programs/web_host.ts";
import { WebWorkers } from "../../../../lib/hosting/workers/programs/web_workers.ts";
import { FakeWeb } from "./fake_web.ts";

Deno.test("a port stays open while it is held or has a worker, and no longer", async () => {
  const told: string[] = [];
  const host = new WebHost(() => Promise.resolve(new FakeWeb(told)));
  const program = { name: "web", http: { port: 80 }, drainTimeoutMs: 0, isScaling: () => false };
  const web = new WebWorkers(
    host,
    new SystemClock(),
    { ...program, input() {}, warn() {}, reject: () => false },
    "active",
  );
  await web.prepare(1);
  const release = web.hold(1_000);
  web.ended(1);
  // A revert starts the next worker before the stop of the last one has been handled.
  await Promise.all([web.prepare(2), web.close()]);
  await release();
  const releaseAgain = web.hold(1_000);
  web.ended(2);
  await web.close();
  assertEquals(told, ["open web"]);
  await releaseAgain();
  assertEquals(told.splice(0), ["open web", "close web"]);
  await Promise.all([web.open(), web.close()]);
  assertEquals(told, ["open web", "close web"]);
});
