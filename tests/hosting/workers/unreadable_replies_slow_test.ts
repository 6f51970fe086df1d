import { assertEquals } from "@std/assert";
import fc from "fast-check";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import { envelopeOf } from "../../../lib/hosting/workers/programs/envelope.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { WireClient } from "../../base/wire/wire_client.ts";
import { onceAvailable } from "../../support/polling.ts";

/** Longer than any test: a call that is left to its deadline shows as a failure. */
const PATIENT = { timeoutMs: 20_000 };
const DEEP = `${"[".repeat(20_000)}${"]".repeat(20_000)}`;

/** Replies with ID for the call's id. LARGE stands for 2 MB, and `ÿ` for the byte 0xff. */
const UNREADABLE: Record<string, string> = {
  "sorted keys": '{"body": {"id": 99, "mean": NaN}, "id": ID, "type": "reply"}',
  "id first": '{"id":ID,"type":"reply","body":undefined}',
  "an error": '{"type":"error","id":ID,"message":\'quoted\'}',
  "an unescaped quote": '{"body":"5" tall","type":"reply","id":ID}',
  "a raw line break": '{"body":"one\ntwo","id":ID,"type":"reply"}',
  "no id": '{"type":"reply","body":1}',
  "an id in quotes": '{"type":"reply","id":"ID","body":1}',
  "a second id": '{"type":"reply","id":ID,"name":"Ada","id":4711}',
  "invalid UTF-8": '{"body":"ÿ","id":ID,"type":"reply"}',
  "deep body": `{"body":${DEEP},"id":ID,"type":"reply"}`,
  "deep details": `{"details":{"a":${DEEP}},"id":ID,"type":"error"}`,
  "too large": '{"body":"LARGE","id":ID,"type":"reply"}',
  "behind other output": 'working...{"type":"reply","id":ID,"body":1}',
};

const WORKER = `
  import { createInterface } from "node:readline";
  console.log('{"type":"ready"}');
  for await (const line of createInterface({ input: process.stdin })) {
    const { type, id, body } = JSON.parse(line);
    if (type !== "call") continue;
    const text = body.replaceAll("ID", id).replace("LARGE", "x".repeat(2e6));
    process.stdout.write(Buffer.from(text + "\\n", "latin1"));
  }`;

Deno.test("a worker's unreadable reply fails its call, and the next caller is served", async (t) => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  await node.serve("odd", { command: [Deno.execPath(), "eval", "--no-config", WORKER] });
  const good = '{"type":"reply","id":ID,"body":"good"}';
  const cases = { ...UNREADABLE, "a second type": '{"type":"reply","id":ID,"type":"user"}' };
  for (const [name, reply] of Object.entries(cases)) {
    await t.step(name, async () => {
      const { code } = await failureOf(node.call("odd", reply, PATIENT));
      assertEquals(code, name === "too large" ? "WORKER_LOST" : "HANDLER_FAILED");
      const next = () => node.call("odd", good, PATIENT);
      assertEquals(await (code === "WORKER_LOST" ? onceAvailable(next) : next()), "good");
    });
  }
  assertEquals(await node.call("odd", `about to send ${good}\n${good}`, PATIENT), "good");
});

Deno.test("an offering client's unreadable reply fails its call", async (t) => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  for (const mode of ["frames", "lines"] as const) {
    await t.step(mode, async () => {
      await Promise.all(
        Object.entries(UNREADABLE).map(async ([name, reply], index) => {
          using client = await WireClient.connect(parseAddress(node.address).port, mode);
          const service = `${mode}${index}`;
          await client.ask({ type: "hello", protocol: 1, role: "client" });
          await client.ask({ type: "offer", id: 1, services: [service] });
          const failure = failureOf(node.call(service, null, PATIENT));
          const id = String((await client.receive())?.["id"]);
          const text = `${reply.replaceAll("ID", id).replace("LARGE", "x".repeat(2e6))}\n`;
          const bytes = Uint8Array.from(`....${text}`, (character) => character.charCodeAt(0));
          new DataView(bytes.buffer).setUint32(0, text.length);
          await client.write(bytes.subarray(mode === "lines" ? 4 : 0)).catch(() => {});
          const { code } = await failure;
          assertEquals(code, name.startsWith("deep") ? "HANDLER_FAILED" : "WORKER_LOST", name);
        }),
      );
    });
  }
});

Deno.test("the type and id of a message are found in any order, and never in its body", () => {
  const decoy = fc.record({ type: fc.constant("log"), id: fc.nat(), more: fc.jsonValue() });
  const order = fc.shuffledSubarray([0, 1, 2, 3], { minLength: 4 });
  fc.assert(
    fc.property(fc.nat(), decoy, order, (id, body, places) => {
      const fields = [
        '"type": "reply"',
        `"id": ${id}`,
        `"body":${JSON.stringify(body)}`,
        '"n":NaN',
      ];
      const found = envelopeOf(`{${places.map((at) => fields[at]).join(", ")}}`);
      assertEquals(found, { type: "reply", id });
    }),
    { seed: 1 },
  );
});
