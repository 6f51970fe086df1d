import { assertEquals, assertMatch } from "@std/assert";
import { startProgram } from "../../support/cli_harness.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";

Deno.test("queue work settles each job by how its program ends", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const queue = node.queue("q");
  await queue.create({ attempts: 2, backoffMs: 0 });
  const script = `read body; case $body in
    1) printf '{"attempt":\n%s}' $MUSTER_JOB_ATTEMPT; test $MUSTER_JOB_ATTEMPT = 2;;
    2) echo 12345678901234567890;;
    3) seq 30000;;
    4) echo no such user >&2; exit 65;;
    5) kill -9 $$;;
    6) exec sleep 1000;;
    7) printf '%02000000d' 0;;
  esac`;
  const flags = ["-e", node.address, "--concurrency", "2", "--drain-timeout", "0"];
  const worker = startProgram(["queue", "work", "q", ...flags, "--", "sh", "-c", script]);
  const endless = await queue.put(6);
  const result = async (body: number) => await queue.result((await queue.put(body)).id);
  try {
    assertEquals(await result(1), { attempt: 2 });
    assertEquals(await result(2), "12345678901234567890");
    for (const body of [3, 7]) {
      assertMatch((await failureOf(result(body))).message, /rejected.*succeeded.*65536 bytes/);
    }
    assertMatch((await failureOf(result(4))).message, /rejected.*exit code 65: no such user/);
    assertMatch((await failureOf(result(5))).message, /crashes.*SIGKILL/);
  } finally {
    worker.signal("SIGTERM");
  }
  assertEquals((await worker.done).code, 0);
  const { state, failures, crashes } = await queue.job(endless.id);
  assertEquals([state, failures, crashes], ["ready", 0, 0]);
});
