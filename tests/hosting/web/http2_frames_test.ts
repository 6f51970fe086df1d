/** The proxy between a client and an h2c worker, whose frames the tests write themselves. */
import { assert, assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { HTTP2_BACKLOG_BYTES, PROXY_SEND_MS } from "../../../lib/hosting/web/limits.ts";
import { Http2Transport } from "../../../lib/hosting/web/transport/mod.ts";
import { checkHttp2Worker } from "../../../lib/hosting/workers/programs/http2_check.ts";
import { eventually } from "../../support/eventually.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import {
  credit,
  data,
  describeFrame,
  FRAME,
  frame,
  GET,
  goAway,
  headers,
  OK,
  reset,
  setting,
} from "../../support/web/http2/wire.ts";
import { PREFACE } from "../../support/web/http2_peers.ts";
import { Proxy, test } from "../../support/web/local_proxy.ts";
import { FrameSplitter } from "../../support/web/http2/frame_splitter.ts";

const POST = GET.with(1, "POST");
const FULL_FRAME = data(1, "a".repeat(16_384));
const PING = frame(FRAME.ping, 0, 0, "12345678");
const PINGS = Buffer.concat(Array(4_096).fill(PING));

/** One end of a connection to the proxy. */
class Peer {
  readonly socket: Socket;
  /** The frames that have arrived on streams. */
  readonly frames: string[] = [];
  #pongs = 0;

  constructor(socket: Socket, preface: Buffer) {
    const splitter = new FrameSplitter();
    this.socket = socket.setNoDelay().on("error", () => {}).on("data", (bytes: Buffer) => {
      for (const each of splitter.split(bytes)) {
        if (each.type === FRAME.ping) this.#pongs++;
        else if (each.stream !== 0) this.frames.push(describeFrame(each));
      }
    });
    this.send(preface);
  }

  send(...frames: Buffer[]): void {
    this.socket.write(Buffer.concat(frames));
  }

  /** Sends frames, and waits until the proxy has handled them. */
  async deliver(...frames: Buffer[]): Promise<void> {
    const before = this.#pongs;
    this.send(...frames, PING);
    await eventually("the ping returns", () => this.#pongs > before);
  }

  /** Waits for the end or the reset of a stream, and returns all frames so far. */
  async untilEnd(): Promise<string> {
    await eventually("a stream ends", () => /end|reset/.test(this.frames.join()));
    return this.frames.join(", ");
  }
}

interface Site extends AsyncDisposable {
  readonly proxy: Proxy;
  readonly client: Peer;
  readonly workerPort: number;
  /** The worker's next connection, once it has a request. */
  accept(): Promise<Peer>;
}

/** Its proxy sweeps only when a test says so. */
async function startSite(): Promise<Site> {
  const stack = new AsyncDisposableStack();
  const peerOn = (socket: Socket, preface: Buffer) =>
    stack.adopt(new Peer(socket, preface), () => void socket.destroy());
  const workers: Peer[] = [];
  const server = createServer((socket) => workers.push(peerOn(socket, setting(0))));
  stack.defer(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const workerPort = (server.address() as AddressInfo).port;
  const proxy = stack.use(new Proxy());
  proxy.isSweeping = false;
  const port = await proxy.open([workerPort], { upstream: "h2c" });
  return {
    proxy,
    client: peerOn(connect(port, "127.0.0.1"), PREFACE),
    workerPort,
    async accept(): Promise<Peer> {
      await eventually("a request arrives", () => workers[0]?.frames[0] !== undefined);
      return workers.shift()!;
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

test("a path without a slash gets a 400 without the error code that would hide it in curl", async () => {
  await using site = await startSite();
  site.client.send(headers(1, GET.with(7, "a")));
  await eventually("it is reset", () => site.client.frames.length === 2);
  assertEquals(site.client.frames, ["headers 1 end", "reset 1 0"]);
});

test("what a worker sent before it failed precedes the reset", async () => {
  await using site = await startSite();
  site.client.send(headers(1, POST));
  (await site.accept()).send(headers(1, OK), data(1, "last"), reset(1, 2));
  assertEquals(await site.client.untilEnd(), "headers 1, data 1 4, reset 1 2");
});

test("a response with all of its declared length may end with a reset without an error", async () => {
  await using site = await startSite();
  const response = [headers(1, [...OK, "content-length", "2"]), data(1, "ok"), reset(1, 0)];
  site.client.send(headers(1, POST));
  (await site.accept()).send(...response);
  assertEquals(await site.client.untilEnd(), "headers 1, data 1 2 end");
  const check = checkHttp2Worker(new ManualClock(), site.workerPort, { port: 0, health: "/" });
  (await site.accept()).send(...response);
  assertEquals(await check, undefined);
});

test("a client with all of the declared length does not wait for a late END_STREAM", async () => {
  await using site = await startSite();
  site.client.send(headers(1, GET, true));
  await (await site.accept()).deliver(headers(1, [...OK, "content-length", "2"]), data(1, "ok"));
  site.proxy.server.sweep();
  assertEquals(await site.client.untilEnd(), "headers 1, data 1 2, data 1 0 end");
});

test("a response may wait behind others for as long as its connection advances", async () => {
  await using site = await startSite();
  const { client, proxy } = site;
  client.send(setting(4, 1 << 30), headers(1, [...GET, "priority", "u=0"], true));
  await (await site.accept()).deliver(headers(1, OK), ...Array(12).fill(FULL_FRAME));
  client.send(headers(3, GET, true));
  await (await site.accept()).deliver(headers(1, OK), data(1, "waits"), FULL_FRAME, FULL_FRAME);
  let now = performance.now();
  const resetsAfterCredit = async (bytes: number) => {
    await client.deliver(credit(0, bytes));
    now += PROXY_SEND_MS + 1_000;
    proxy.server.sweep(now);
    await client.deliver();
    return client.frames.filter((each) => each.startsWith("reset"));
  };
  for (let round = 0; round < 4; round++) assertEquals(await resetsAfterCredit(16_384), []);
  assertEquals(await resetsAfterCredit(1), ["reset 1 2", "reset 3 2"]);
});

test("a request that crosses the worker's GOAWAY is repeated, by the client if it has a body", async () => {
  for (const hasBody of [false, true]) {
    await using site = await startSite();
    site.client.send(headers(1, POST, !hasBody));
    (await site.accept()).send(goAway(0, 0));
    site.proxy.isSweeping = true;
    if (!hasBody) (await site.accept()).send(headers(1, OK, true));
    assertEquals(await site.client.untilEnd(), hasBody ? "reset 1 7" : "headers 1 end");
  }
});

test("a worker that sends pings and never reads loses its connection at the timeout", async () => {
  await using site = await startSite();
  site.client.send(headers(1, GET, true));
  const { socket } = await site.accept();
  socket.pause();
  let bytes = 0;
  const flood = (error?: Error | null) => {
    bytes += PINGS.length;
    if (!error) socket.write(PINGS, flood);
  };
  flood();
  await eventually("the flood has begun", () => bytes > 1 << 20);
  site.proxy.server.sweep(performance.now() + 61_000);
  await eventually("the connection ends", () => socket.destroyed);
  assert((await site.client.untilEnd()).endsWith("end"));
});

test("a transport stops reading from a peer that reads nothing, until it does", async () => {
  let isPeerReading = false;
  let finishWrite = () => {};
  let writtenBytes = 0;
  const socket = new Duplex({
    read(): void {},
    write(bytes: Buffer, _encoding, done): void {
      writtenBytes += bytes.length;
      if (isPeerReading) done();
      else finishWrite = done;
    },
  });
  const listener = { onEvents(): void {}, onFinished(): void {} };
  const { machine, channel } = new Http2Transport(socket as Socket, "client", listener);
  const input = Buffer.concat([setting(0), ...Array(5).fill(PINGS)]);
  assertEquals(socket.push(input), false);
  await eventually("the backlog fills", () => machine.backlogBytes >= HTTP2_BACKLOG_BYTES);
  // Each turn would take another 256 frames.
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setTimeout(resolve));
  assert(machine.backlogBytes < HTTP2_BACKLOG_BYTES + 8_192 && !channel.isAwaitingInput);
  isPeerReading = true;
  finishWrite();
  await eventually("every ping is answered", () => writtenBytes >= input.length);
});
