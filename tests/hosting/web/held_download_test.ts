import { assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { createServer, type Http2ServerResponse } from "node:http2";
import { connect } from "node:net";
import { deferDestroy } from "../../../lib/base/io/etcd/connection.ts";
import {
  HTTP2_PRIORITY_BYTES,
  HTTP2_PROBE_PATIENCE_MS,
} from "../../../lib/hosting/web/http2/limits.ts";
import { eventually } from "../../support/eventually.ts";
import { credit, FRAME, frame, GET, headers, setting } from "../../support/web/http2/wire.ts";
import { PREFACE } from "../../support/web/http2_peers.ts";
import { Proxy, test } from "../../support/web/local_proxy.ts";
import { FrameSplitter } from "../../support/web/http2/frame_splitter.ts";

const FIRST_BYTES = 3 * HTTP2_PRIORITY_BYTES;
const WIDE_WINDOWS = Buffer.concat([setting(4, 2 ** 30), credit(0, 2 ** 30)]);

/** Starts a worker that keeps its first response open, and ends the others at once. */
async function startWorker(stack: AsyncDisposableStack) {
  const responses: Http2ServerResponse[] = [];
  const server = createServer((_, response) => {
    if (responses.push(response) === 1) response.write(Buffer.alloc(FIRST_BYTES));
    else response.end("ok");
  });
  server.on("session", deferDestroy);
  server.on("session", (session) => stack.defer(() => session.destroy()));
  stack.defer(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return { port: (server.address() as { port: number }).port, responses };
}

test("a download that waits for an overdue PING goes on in the next sweep", async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(new Proxy());
  proxy.isSweeping = false;
  const worker = await startWorker(stack);
  const port = await proxy.open([worker.port], { upstream: "h2c" });
  const realNow = performance.now;
  let now = performance.now();
  performance.now = () => now;
  stack.defer(() => void (performance.now = realNow));

  const receivedBytes = new Map<number, number>();
  const splitter = new FrameSplitter();
  const client = stack.adopt(connect(port, "127.0.0.1"), (socket) => void socket.destroy());
  client.on("data", (bytes: Buffer) => {
    for (const { type, stream, payload } of splitter.split(bytes)) {
      if (type !== FRAME.data) continue;
      receivedBytes.set(stream, (receivedBytes.get(stream) ?? 0) + payload.length);
    }
  });
  const send = (...frames: Buffer[]) => client.write(Buffer.concat(frames));
  const fetchShort = (stream: number) => {
    send(headers(stream, GET, true));
    return eventually("a short response arrives", () => receivedBytes.get(stream) === 2);
  };
  send(PREFACE, WIDE_WINDOWS, frame(FRAME.settings, 1, 0), headers(1, GET, true));
  await eventually("the first part arrives", () => receivedBytes.get(1) === FIRST_BYTES);

  // One late answer starts the limit. The client answers no other PING.
  now += HTTP2_PROBE_PATIENCE_MS / 2;
  send(frame(FRAME.ping, 1, 0, "\0".repeat(8)));
  await fetchShort(3);
  worker.responses[0]?.write("!");
  await fetchShort(5);
  proxy.server.sweep();
  await fetchShort(7);
  assertEquals(receivedBytes.get(1), FIRST_BYTES);

  now += HTTP2_PROBE_PATIENCE_MS;
  proxy.server.sweep();
  await eventually("the rest arrives", () => receivedBytes.get(1) === FIRST_BYTES + 1);
});
