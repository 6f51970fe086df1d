import { assertEquals, assertStringIncludes } from "@std/assert";
import fc from "fast-check";
import { jsonLinesOf } from "../../../lib/console_api/request_body.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { securedPorts } from "../../../lib/base/io/tls/mod.ts";
import { startNode, startSecuredNode } from "../../../lib/node/mod.ts";
import { httpOfNode } from "../../support/http_node.ts";
import { ManualClock } from "../../support/manual_clock.ts";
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
  const mirrored = `{"chunk":"${"x".repeat(50_000)}"}\n`.repeat(40);
  assertEquals(await answerTo("mirror?input=true", large), `200 ${mirrored}{"result":null}\n`);

  await (await post("endless?stream=true", "")).body?.cancel();
  await progressWhen(node, ({ running }) => !running);
});

Deno.test("streams and events over HTTP in a secured cluster", async (test) => {
  const http = httpOfNode();
  const options = { port: 0, join: [], makeMasterOnError: true };
  const start = { secured: securedPorts(), founds: true, token: undefined, founded: () => {} };
  await using node = await startSecuredNode(
    start,
    systemPorts(),
    options,
    undefined,
    undefined,
    http,
  );
  handleAll(node);
  const secure = (request: object) => node.call<{ token: string }>("muster.security", request);
  const setRole = (...rules: string[]) => secure({ op: "role-put", name: "user", rules });
  await setRole("call:tail", "call:upload", "subscribe:news.>");
  const { token } = await secure({ op: "token-create", kind: "client", roles: ["user"] });
  const headers = { "authorization": `Bearer ${token}`, "content-type": "application/json" };
  const request = (method: string, path: string) =>
    fetch(`${http.url}/api/v1/${path}`, { method, headers });

  await test.step("an upload that breaks off is an error for its handler", async () => {
    const { host, port } = new URL(http.url);
    const head = Object.entries({ host, ...headers }).map((each) => each.join(": ")).join("\r\n");
    const framings = [
      "content-length: 99\r\n\r\n0\n1\n",
      "transfer-encoding: chunked\r\n\r\n4\r\n0\n1\n\r\n",
    ];
    for (const framing of framings) {
      const outcome = Promise.withResolvers<string>();
      const socket = await Deno.connect({ hostname: "127.0.0.1", port: Number(port) });
      const withdraw = node.handle(
        "upload",
        (_, { incoming }) =>
          Array.fromAsync(incoming, () => socket.close())
            .then(() => outcome.resolve("complete"), ({ code }) => outcome.resolve(code)),
      );
      const text = `POST /api/v1/call/upload?input=true HTTP/1.1\r\n${head}\r\n${framing}`;
      await socket.write(new TextEncoder().encode(text));
      assertEquals(await outcome.promise, "CANCELLED");
      withdraw();
    }
  });

  await test.step("they need their rights, and end with them", async () => {
    node.handle("tail", async function* (_, { signal }) {
      yield 1;
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    });
    const responses = await Promise.all([
      request("POST", "call/tail?stream=true"),
      request("GET", "subscribe/news.*"),
      request("POST", "call/count?stream=true"),
      request("GET", "subscribe/*.eu"),
      request("POST", "publish/news.eu"),
    ]);
    assertEquals(responses.map(({ status }) => status), [200, 200, 403, 403, 403]);
    await setRole("see");
    for (const each of responses) assertStringIncludes(await each.text(), '"code":"FORBIDDEN"');
  });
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
