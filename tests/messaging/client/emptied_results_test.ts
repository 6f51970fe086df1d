// Patches the console of `globalThis`, so it runs in an isolate of its own.
import { assertEquals, assertMatch } from "@std/assert";
import { connect } from "../../../lib/mod.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";

const result = () => ({ id: 7, response: new Response(), list: [new Map([[1, 2]])] }) as never;
const KEPT = { id: 7, response: {}, list: [{}] };

Deno.test("a result that JSON would empty fails no job or call, and is reported once", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  await using client = await connect({ clusterip: [node.address] });
  const warnings: string[] = [];
  const { error } = console;
  console.error = (line) => warnings.push(line);
  using _restore = { [Symbol.dispose]: () => void (console.error = error) };

  node.handle("handled", result);
  node.handle("cached", result, { cache: { ttlMs: 60_000 } });
  await using _offer = await client.offer({ offered: result });
  for (const api of [node, client]) {
    for (const name of ["handled", "cached", "offered"]) assertEquals(await api.call(name), KEPT);
  }

  const queue = client.queue("mail");
  await queue.create({ attempts: 1 });
  await using _worker = queue.work(async (job) => {
    if (job.body === "return") return result();
    if (job.body === "done") return await job.done(result());
    if (job.body === "then") return await job.done(result(), { then: {} });
    if (job.body === "step") return await job.step("charge", result);
    return job.body === "bare" ? new Response() as never : [new Set(), NaN] as never;
  });
  const run = async (body: string) => await queue.result((await queue.put(body)).id);
  for (const body of ["return", "done", "then", "step"]) assertEquals(await run(body), KEPT, body);
  assertEquals(await run("bare"), {});

  assertEquals(warnings.map((line) => line.split(" is not JSON: it has a Response at ")[0]), [
    'muster: The reply of "handled"',
    'muster: The reply of "cached"',
    'muster: The reply of "offered"',
    'muster: The result of a job of queue "mail"',
    'muster: The result of a step of queue "mail"',
  ]);

  // No version has sent NaN as null.
  assertMatch((await failureOf(run("NaN"))).message, /cannot be stored/);
  node.handle("nan", () => [NaN]);
  assertEquals((await failureOf(client.call("nan"))).code, "BAD_REQUEST");
});
