import { assertEquals, assertRejects } from "@std/assert";
import fc from "fast-check";
import { ClusterError, encodeJson } from "../../lib/base/core/mod.ts";
import { HTTP_BODY_BYTES, HTTP_BODY_MS } from "../../lib/console_api/limits.ts";
import { jsonOf } from "../../lib/console_api/request_body.ts";
import { ManualClock } from "../support/manual_clock.ts";

Deno.test("a body that never ends is given up", async () => {
  const clock = new ManualClock();
  let isCancelled = false;
  const body = new ReadableStream<Uint8Array<ArrayBuffer>>({
    start: (controller) => controller.enqueue(new TextEncoder().encode("[1,")),
    cancel: () => void (isCancelled = true),
  });
  const request = new Request("http://127.0.0.1/", { method: "POST", body });
  const read = assertRejects(() => jsonOf(request, clock), ClusterError, "within 10 s");
  await Promise.resolve();
  clock.advance(HTTP_BODY_MS);
  assertEquals((await read).code, "TIMEOUT");
  assertEquals(isCancelled, true);
});

Deno.test("a body is read up to its bound, also when it does not say how long it is", async () => {
  const clock = new ManualClock();
  /** A text that comes in two parts. */
  const read = (text: string) => {
    const bytes = new TextEncoder().encode(text);
    const body = new ReadableStream<Uint8Array<ArrayBuffer>>({
      start: (controller) => {
        for (const part of [bytes.subarray(0, 9), bytes.subarray(9)]) controller.enqueue(part);
        controller.close();
      },
    });
    return jsonOf(new Request("http://127.0.0.1/", { method: "POST", body }), clock);
  };
  const most = "x".repeat(HTTP_BODY_BYTES - 2);
  assertEquals(await read(JSON.stringify(most)), most);
  const failure = async (text: string) =>
    (await assertRejects(() => read(text), ClusterError)).code;
  assertEquals(await failure(JSON.stringify(`${most}x`)), "TOO_LARGE");
  assertEquals(await failure("{not JSON at all}"), "BAD_REQUEST");
  assertEquals(await failure("[12345678901234567890]"), "BAD_REQUEST");
  assertEquals(clock.due, []);
});

Deno.test("a body that says that it is too long is not read, and an empty one is undefined", async () => {
  const clock = new ManualClock();
  const headers = { "content-length": String(HTTP_BODY_BYTES + 1) };
  const long = new Request("http://127.0.0.1/", { method: "POST", headers, body: "1" });
  assertEquals((await assertRejects(() => jsonOf(long, clock), ClusterError)).code, "TOO_LARGE");
  assertEquals(long.bodyUsed, false);
  for (const body of [null, ""]) {
    const request = new Request("http://127.0.0.1/", { method: "POST", body });
    assertEquals(await jsonOf(request, clock), undefined);
  }
});

Deno.test("a damaged body has the same value or error, whether it may be carried or not", async () => {
  const clock = new ManualClock();
  const outcome = (body: Uint8Array<ArrayBuffer>, paths: string[]) =>
    jsonOf(new Request("http://127.0.0.1/", { method: "POST", body }), clock, paths)
      .then(encodeJson, (error) => error.message);
  const bytes = fc.constantFrom(...new TextEncoder().encode('"\\,:[]{}0.e- \né'));
  const damage = fc.array(fc.tuple(fc.nat(80), bytes), { maxLength: 2 });
  await fc.assert(
    fc.asyncProperty(fc.jsonValue(), damage, async (value, changes) => {
      const text = JSON.stringify({ id: 1, jobs: [{ body: [value, "é".repeat(600)] }] });
      const body = new TextEncoder().encode(text);
      for (const [at, byte] of changes) body[at] = byte;
      const expected = await outcome(body, []);
      assertEquals(await outcome(body, ["body"]), expected);
      assertEquals(await outcome(body, ["body.jobs[].body"]), expected);
    }),
    { seed: 131, numRuns: 500 },
  );
});
