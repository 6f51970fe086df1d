import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { TextLineStream } from "@std/streams/text-line-stream";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import { chunkOf, Pipe } from "../../../lib/base/streams/mod.ts";
import { RunningCalls } from "../../../lib/hosting/workers/supervision/running_calls.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { handleAll, outcomeOf } from "./stream_cases.ts";
import { ConnectionCalls, ServedCall } from "../../../lib/base/rpc/mod.ts";
import { Connection } from "../../../lib/base/transport/mod.ts";
import { OfferPool } from "../../../lib/hosting/workers/offers/offer_pool.ts";
import { FakeLink } from "../../support/fake_link.ts";

Deno.test("waiting for credit is not idleness", () => {
  const clock = new ManualClock();
  const runUntil = (ms: number) => {
    while (clock.now() < ms) clock.advance(clock.now() + 1);
  };
  const pipe = new Pipe(100);
  pipe.watchIdle(clock, "tail");
  while (pipe.output.hasCredit) pipe.output.push(chunkOf("x".repeat(60_000)));
  runUntil(1_000);
  pipe.output.credit(pipe.output.sent);
  runUntil(1_099);
  assertEquals(pipe.closedBy, undefined);
  runUntil(1_125);
  assertEquals(pipe.closedBy?.code, "TIMEOUT");
});

Deno.test("a worker that ignores a cancelled stream becomes hung", () => {
  const calls = new RunningCalls(1_000);
  calls.add(1, 1e11);
  calls.add(2, 60_000);
  calls.limitStream(2, 0);
  assertEquals(calls.hungAt, 61_000);
  calls.limitStream(1, 0);
  assertEquals(calls.hungAt, 31_000);
});

Deno.test("an invalid message from a client fails only its stream", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  handleAll(node);
  node.handle("stuck", async (_, { incoming, signal }) => {
    await incoming[Symbol.asyncIterator]().next();
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
  });
  const socket = await Deno.connect({
    hostname: "127.0.0.1",
    port: parseAddress(node.address).port,
  });
  const writer = socket.writable.getWriter();
  const lines = socket.readable.pipeThrough(new TextDecoderStream()).pipeThrough(
    new TextLineStream(),
  ).values();
  const ask = async (...messages: string[]) => {
    await writer.write(
      new TextEncoder().encode(messages.map((each) => `{"id":1,${each}}\n`).join("")),
    );
    return JSON.parse((await lines.next()).value ?? "");
  };
  const input = (length: number) => `"type":"input","body":"${"x".repeat(length)}"`;
  const call = '"type":"call","service":"stuck","stream":true';
  for (
    const [expected = "", ...messages] of [
      ["BAD_MESSAGE A chunk was sent without credit", ...Array(6).fill(input(60_000))],
      ["TOO_LARGE A chunk of 65537 bytes", input(65_535)],
      ['BAD_MESSAGE The "bytes" of a chunk', `${input(1_000)},"bytes":64`],
      ['BAD_MESSAGE The "bytes" of a credit', '"type":"credit","bytes":1'],
      ['BAD_MESSAGE A chunk was sent after "end"', '"type":"end"', input(1)],
      ["BAD_REQUEST A chunk was refused", '"type":"input","body":1e400'],
    ]
  ) {
    assertEquals(await ask(call), { type: "input-credit", id: 1, bytes: 0 });
    const { code, message } = await ask(...messages);
    assertStringIncludes(`${code} ${message}`, expected);
  }
  assertStringIncludes((await ask(`${call},"idleMs":-1`)).message, "idleMs");
  assertEquals((await ask('"type":"call","service":"count","body":1')).body, [0]);
  await lines.return?.();
});

Deno.test("a worker's unreadable chunk fails the stream, and an old worker is refused", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const script = `read hello; echo '{"type":"ready","capabilities":["'$0'"]}'; read call
    for body in 1 NaN 3; do echo '{"type":"chunk","id":1,"body":'$body'}'; done
    echo '{"type":"reply","id":1}'; cat >/dev/null`;
  await node.serve("new", { command: ["sh", "-c", script, "streams"] });
  assertEquals(await outcomeOf(node.stream("new")), [1, "BAD_REQUEST"]);
  await node.serve("old", { command: ["cat"], protocol: "plain" });
  const { message } = await failureOf(node.stream("old").result);
  assert(message.startsWith("Program old does not support streams"), message);
  assertEquals(await node.call("old", 7), 7);
});

Deno.test("an endless stream holds up a withdrawal for 30 s only", () => {
  const clock = new ManualClock();
  const peer = {
    role: "client",
    node: undefined,
    channel: "data",
    capabilities: ["streams"],
  } as const;
  const connection = new Connection(new FakeLink(), peer, { message() {}, closed() {} });
  const offerer = {
    connection,
    concurrency: 1,
    running: 0,
    settled: new Set<() => void>(),
    isPassedOver: false,
    isHeld: false,
  };
  const pool = new OfferPool("tail", clock, new ConnectionCalls(clock));
  const context = new ServedCall("tail", undefined, 1e11, null);
  const pipe = context.pipe = new Pipe();
  pool.add(offerer);
  void pool.serve(null, context, { isUnstarted: true });
  pool.remove(offerer);
  clock.advance(29_999);
  assertEquals(pipe.closedBy, undefined);
  clock.advance(30_000);
  assertEquals(pipe.closedBy?.code, "SHUTTING_DOWN");
});
