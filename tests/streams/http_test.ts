import { assertEquals, assertStringIncludes } from "@std/assert";
import fc from "fast-check";
import { jsonLinesOf } from "../../lib/http/request_body.ts";
import { systemPorts } from "../../lib/io/mod.ts";
import { startNode } from "../../lib/node/mod.ts";
import { httpOfNode } from "../support/http_node.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { handleAll, progressWhen } from "./stream_cases.ts";

Deno.test("streams over HTTP", async () => {
  const http = httpOfNode();
  await using node = await startNode(
    systemPorts(),
    { port: 0, join: [], makeMasterOnError: true },
    undefined,
    undefined,
    http,
  );
  handleAll(node);
  const post = (path: string, body: BodyInit, accept = "*/*") =>
    fetch(`${http.url}/api/v1/call/${path}`, {
      method: "POST",
      body,
      headers: { "content-type": "application/json", accept },
    });
  const answerTo = async (...request: Parameters<typeof post>) => {
    const response = await post(...request);
    return `${response.status} ${await response.text()}`;
  };
  assertEquals(await answerTo("count?stream=true", "1"), '200 {"chunk":0}\n{"result":"done"}\n');
  assertEquals(
    await answerTo("mirror?input=true", 'null\r\n\n"a\\nb"', "text/event-stream"),
    '200 event: chunk\ndata: "a\\nb"\n\nevent: result\ndata: null\n\n',
  );
  assertStringIncludes(await answerTo("broken?stream=true", ""), '1}\n{"error":{"code":"SOLD_OUT"');
  assertStringIncludes(await answerTo("absent?stream=true", ""), '404 {"code":"UNKNOWN_SERVICE"');
  assertStringIncludes(await answerTo("mirror?input=true", "null\n1\n{\n"), "Invalid line 3");
  const large = `null\n${`"${"x".repeat(50_000)}"\n`.repeat(40)}`;
  assertEquals((await answerTo("mirror?input=true", large)).split("\n")[40], '{"result":null}');

  await (await post("endless?stream=true", "")).body?.cancel();
  await progressWhen(node, ({ running }) => !running);
});

Deno.test("NDJSON is read the same wherever it is split", async () => {
  const texts = fc.array(fc.string({ unit: "grapheme" }));
  for (const [values, at] of fc.sample(fc.tuple(texts, fc.nat(60)), { seed: 1, numRuns: 100 })) {
    const bytes = new TextEncoder().encode(values.map((each) => JSON.stringify(each)).join("\n"));
    const body = ReadableStream.from([bytes.slice(0, at), bytes.slice(at)]);
    assertEquals(
      await Array.fromAsync(jsonLinesOf({ body } as Request, new ManualClock())),
      values,
    );
  }
});
