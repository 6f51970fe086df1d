import { assert, assertEquals, assertMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { connect } from "node:net";
import { Duplex } from "node:stream";
import * as tls from "node:tls";
import { HTTP2_STREAMS } from "../../../lib/hosting/web/limits.ts";
import type { HttpOptions } from "../../../lib/hosting/web/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { head, startWorker, type Worker, writeCertificate } from "../../support/web/http_peers.ts";
import {
  connectTls,
  FRAME,
  frame,
  FrameClient,
  headersFrame,
  Http2Client,
  PREFACE,
} from "../../support/web/http2_peers.ts";
import { Proxy, test } from "../../support/web/local_proxy.ts";

const folder = Deno.makeTempDirSync();
await writeCertificate(folder, "app", "app.test");
const certificate = {
  cert: Deno.readTextFileSync(`${folder}/app.crt`),
  key: Deno.readTextFileSync(`${folder}/app.key`),
};
Deno.removeSync(folder, { recursive: true });

function open(proxy: Proxy, worker: Worker, options: Partial<HttpOptions> = {}): Promise<number> {
  const tls = { cert: "app.crt", key: "app.key" };
  return proxy.open([worker.port], { ...options, tls }, options.hosts?.[0], { certificate });
}

/** Answers `/ok`, and leaves other requests to the test. */
function holdingWorker(held: ServerResponse[] = []): Promise<Worker> {
  return startWorker(({ url }, response) =>
    url === "/ok" ? response.end("ok") : held.push(response)
  );
}

function cancel(stream: number): Buffer {
  return frame(FRAME.reset, 0, stream, "\0\0\0\x08");
}

function streams(count: number, framesOf: (id: number) => Buffer[]): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, index) => framesOf(2 * index + 1)).flat());
}

test("HTTP/2 reaches the worker as HTTP/1.1, and its response returns unchanged", async () => {
  await using worker = await startWorker((request, response) => {
    response.writeHead(Number(request.headers["x-status"] ?? 200), {
      "Set-Cookie": ["a=1", "b=2"],
      "ETag": ["1", "2"],
      "X-Name": "\xc3\xa9\xff",
    });
    response.addTrailers({ "X-Sum": "7" });
    request.pipe(response);
  });
  await using proxy = new Proxy();
  const port = await open(proxy, worker);
  using client = new Http2Client(port);
  const path = "//a/../%2e?q=|";
  const call = client.send(`POST ${path}`, {
    cookie: ["a=1", "b=2"],
    "x-real-ip": "10.1.1.1",
    expect: "100-continue",
  });
  const body = "0123456789".repeat(200_000);
  call.stream.on("continue", () => call.stream.end(body));
  assert(await call.result() === `200 ${body}`);
  assertEquals(["set-cookie", "x-name", "x-sum"].map((name) => call.headers[name]), [
    ["a=1", "b=2"],
    "\xc3\xa9\xff",
    "7",
  ]);
  assertEquals([worker.seen[0]?.url, worker.seen[0]?.httpVersion], [path, "1.1"]);
  assertEquals(
    worker.seen[0]?.rawHeaders,
    ["Host: app.test:443", "expect: 100-continue", "cookie: a=1; b=2", "X-Forwarded-For: 127.0.0.1"]
      .concat("X-Forwarded-Proto: https", "X-Forwarded-Host: app.test:443")
      .concat(`X-Forwarded-Port: ${port}`, "Transfer-Encoding: chunked", "Connection: keep-alive")
      .flatMap((line) => line.split(": ")),
  );
  for (const status of ["200", "204", "205", "304", "999"]) {
    for (const line of ["GET /", "HEAD /"]) {
      assertEquals(await client.send(line, { "x-status": status }).result(), status);
    }
  }
  assertEquals(await client.send("HEAD /.muster/up").result(), "200");
  using raw = new FrameClient(port, headersFrame(1, { a: "\xc3\xa9", b: "\xff", c: "" }));
  await eventually("it is answered", () => raw.ended.has(1));
  assertEquals(worker.seen.at(-1)?.rawHeaders.slice(2, 8), ["a", "\xc3\xa9", "b", "\xff", "c", ""]);
  await proxy.inFlight(0);

  // Without this setting, browsers open WebSockets over HTTP/1.1.
  assertEquals(client.session.remoteSettings.enableConnectProtocol, false);
  worker.server.on(
    "upgrade",
    (_, socket) =>
      socket.end("HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"),
  );
  const socket = connectTls(port, "http/1.1");
  socket.write(head("GET /", "Connection: Upgrade", "Upgrade: websocket"));
  assertMatch(String(await once(socket, "data")), /^HTTP\/1.1 101/);
});

test("a malformed HTTP/2 request ends only its stream, and no worker takes it for complete", async () => {
  await using worker = await startWorker("ok");
  await using proxy = new Proxy();
  const port = await open(proxy, worker);
  // This upload outlasts all the other streams of its connection.
  using client = new FrameClient(port, headersFrame(1, {}, false), frame(FRAME.data, 0, 1, "a"));
  await eventually("the upload arrives", () => worker.seen.length > 0);
  const upload = worker.seen.pop();
  let id = 3;
  const send = (...frames: Buffer[]) => client.socket.write(Buffer.concat(frames));
  const refused = async (what: string, ...frames: Buffer[]) => {
    send(...frames);
    await eventually(what, () => client.ended.has(id) || client.socket.destroyed);
    assert(!client.socket.destroyed, what);
    assertEquals(worker.seen.splice(0).length, 0, what);
    id += 2;
  };
  const bad = {
    ":path": ["/ HTTP/1.1\r\nX: 1", "/a b", "/\x7f", "http://other.test/", "*", "", [], ["/", "/"]],
    ":method": ["GET /x", "connect", "CONNECT", "", [], ["GET", "HEAD"]],
    ":authority": ["a@b", "a/b", "a\r\nX: 1", "a\n", "", [], ["a", "a"]],
    ":scheme": ["1", "", []],
    ":status": ["200"],
    ":protocol": ["websocket"],
    "host": ["other.test", "", ["app.test", "app.test"]],
    "content-length": ["5", "+0", "-1", "", "0, 0", ["0", "1"], "9".repeat(30)],
    "transfer-encoding": ["chunked"],
    "Transfer-Encoding": ["chunked"],
    "connection": ["upgrade"],
    "proxy-connection": ["close"],
    "keep-alive": ["1"],
    "upgrade": ["websocket"],
    "te": ["gzip"],
    "expect": ["more"],
    "x": ["1\r\nhidden: 1", "\0", Array(300).fill("1")],
    "x: 1\r\nhidden": ["1"],
    "": ["1"],
  };
  const data = (text: string) => frame(FRAME.data, 1, id, text);
  for (const [name, values] of Object.entries(bad)) {
    for (const value of values) {
      await refused(`${name} ${value}`, headersFrame(id, { [name]: value }));
      await refused(`${name} ${value}`, headersFrame(id, { [name]: value }, false), data("abcdef"));
    }
  }
  await refused("no fields", frame(FRAME.headers, 5, id));
  await refused("a late :path", frame(FRAME.headers, 5, id, "\x82\x87\x01\x01a\x90\x84"));
  await refused("a body", headersFrame(id, { "content-length": "0" }, false), data("a"));
  await refused("no body", headersFrame(id, { "content-length": "1" }, false), data(""));
  await refused("trailers", headersFrame(id, {}, false), headersFrame(id));
  const endings: [Record<string, string>, () => Buffer][] = [
    [{ "content-length": "3" }, () => data(`bc${head("GET /hidden")}`)],
    [{ "content-length": "3" }, () => data("b")],
    [{ "content-length": "3" }, () => frame(FRAME.headers, 5, id, "\x90")],
    [{}, () => frame(FRAME.headers, 5, id, "\x84")],
    [{}, () => frame(FRAME.headers, 4, id, "\x90")],
    [{}, () => frame(FRAME.reset, 0, id, "\0\0\0\x08")],
    [{}, () => frame(FRAME.reset, 0, id, "\0\0\0\0")],
    [{ ":method": "HEAD" }, () => frame(FRAME.reset, 0, id, "\0\0\0\0")],
  ];
  const brokenOff = async (fields: Record<string, string>, ending: Buffer) => {
    send(headersFrame(id, fields, false), frame(FRAME.data, 0, id, "a"));
    await eventually(`request ${id} arrives`, () => worker.seen.length > 0);
    send(ending);
    await eventually(`request ${id} ends`, () => worker.seen[0]?.destroyed === true);
    assertEquals(worker.seen.splice(0).map(({ complete }) => complete), [false], `${id}`);
    id += 2;
  };
  for (const [fields, ending] of endings) await brokenOff(fields, ending());
  await proxy.inFlight(1);
  send(frame(FRAME.headers, 5, 1, "\x90"));
  await eventually("the upload succeeds", () => client.ended.has(1) && upload?.complete === true);
  await brokenOff({}, frame(FRAME.goaway, 0, 0, "\0\0\0\0\0\0\0\x02"));
  await proxy.inFlight(0);
});

test("limits, timeouts and a worker's failure end one stream, not its connection", async () => {
  const held: ServerResponse[] = [];
  await using worker = await holdingWorker(held);
  await using proxy = new Proxy();
  const port = await open(proxy, worker, { maxBodyBytes: 4 });
  using client = new Http2Client(port);
  const broken = client.send("GET /");
  await eventually("it arrives", () => held.length === 1);
  held[0]?.write("part");
  await eventually("its response begins", () => broken.body === "part");
  held[0]?.destroy();
  assertEquals(await broken.result(), "reset 2");
  assertMatch(await client.send("POST /", { "content-length": 5 }).result(), /^413/);
  const large = client.send("POST /");
  large.stream.write("abcde");
  assertMatch(await large.result(), /^413/);
  await proxy.inFlight(0);
  const [unanswered, slow] = [client.send("GET /"), client.send("POST /")];
  await proxy.inFlight(2);
  proxy.server.sweep(performance.now() + 61_000);
  assertMatch(await unanswered.result(), /^504/);
  assertMatch(await slow.result(), /^408/);
  assertEquals(await client.send("GET /ok").result(), "200 ok");
  using silent = new FrameClient(port, frame(FRAME.headers, 0, 1));
  await eventually("idle connections close", () => {
    proxy.server.sweep(performance.now() + 76_000);
    return client.session.destroyed && silent.socket.destroyed;
  });
});

test("programs share a connection, and each holds and drains only its own streams", async () => {
  const held: ServerResponse[] = [];
  await using worker = await holdingWorker(held);
  await using proxy = new Proxy();
  const port = await open(proxy, worker, { hosts: ["app.test"] });
  await open(proxy, worker, { port, hosts: ["other.test"] });
  using client = new Http2Client(port);
  assertMatch(await client.send("GET /", { ":authority": "third.test" }).result(), /^421/);
  await proxy.stand(0, { role: "active", holdMs: 60_000 });
  const [kept, other] = [
    client.send("GET /kept"),
    client.send("GET /", { ":authority": "other.test" }),
  ];
  const waiting = client.send("GET /ok");
  await proxy.inFlight(3);
  await proxy.route([worker.port]);
  assertEquals(await waiting.result(), "200 ok");
  await eventually("both arrive", () => held.length === 2);
  await proxy.server.execute({ type: "close", route: 1, timeoutMs: 0 });
  assertEquals(await other.result(), "reset 2");
  const closed = proxy.server.execute({ type: "phase", phase: "closed", timeoutMs: 60_000 });
  await eventually("GOAWAY arrives", () => client.session.closed);
  held.find(({ req }) => req.url === "/kept")?.end("a".repeat(1_000_000));
  assertEquals((await kept.result()).length, 1_000_004);
  await closed;
});

test("HTTP/2 bodies advance only as fast as the other side reads", async () => {
  const held: ServerResponse[] = [];
  await using worker = await holdingWorker(held);
  await using proxy = new Proxy();
  const port = await open(proxy, worker);
  using client = new Http2Client(port);
  // One client grants no window. Another grants 2 GB, but stops reading its socket.
  client.send("GET /").stream.pause();
  const tcp = connect(port, "127.0.0.1").on("error", () => {});
  const socket = new Duplex({ read() {}, write: (chunk, _, done) => void tcp.write(chunk, done) });
  tcp.on("data", (chunk) => socket.push(chunk));
  tls.connect({ socket, servername: "app.test", ALPNProtocols: ["h2"], rejectUnauthorized: false })
    .on("error", () => {})
    .write(
      Buffer.concat([
        PREFACE,
        frame(FRAME.settings, 0, 0, "\0\x04\x7f\0\0\0"),
        frame(FRAME.window, 0, 0, "\x7f\0\0\0"),
        headersFrame(1),
      ]),
    );
  await eventually("both arrive", () => held.length === 2);
  tcp.pause();
  const downloads = [...held];
  const chunk = Buffer.alloc(1 << 16);
  for (const [index, sink] of [...downloads, client.send("POST /").stream].entries()) {
    let bytes = 0;
    const write = () => sink.write(chunk, (error) => error || (bytes += chunk.length, write()));
    write();
    // It has stalled once several other requests pass without progress.
    for (let before = -1; bytes !== before;) {
      before = bytes;
      for (let turn = 0; turn < 5; turn++) {
        assertEquals(await client.send("GET /ok").result(), "200 ok");
      }
      assert(bytes < 64 << 20, `body ${index} is buffered`);
    }
  }
  await eventually("the downloads time out", () => {
    proxy.server.sweep(performance.now() + 61_000);
    return downloads.every(({ destroyed }) => destroyed);
  });
  tcp.destroy();
});

test("a flood of streams, resets or headers leaves other clients served", async () => {
  await using worker = await holdingWorker();
  await using proxy = new Proxy({ connections: 2 * (HTTP2_STREAMS + 20), headersMs: 600_000 });
  const port = await open(proxy, worker);
  using good = new Http2Client(port);
  const many = streams(HTTP2_STREAMS + 10, (id) => [headersFrame(id)]);
  using greedy = new DisposableStack();
  for (const total of [0, 20, 26].map((more) => HTTP2_STREAMS + more)) {
    greedy.use(new FrameClient(port, many));
    await proxy.inFlight(total);
  }
  const floods = {
    resets: streams(5_000, (id) => [headersFrame(id), cancel(id)]),
    streams: streams(5_000, (id) => [headersFrame(id)]),
    malformed: streams(5_000, (id) => [headersFrame(id, { connection: "x" })]),
    // Each byte repeats a field of HPACK's static table.
    fields: streams(
      1_500,
      (id) => [frame(FRAME.headers, 5, id, `\x82\x87\x84\x01\x01a${"\x90".repeat(300)}`)],
    ),
  };
  const fatal = {
    continuations: Buffer.concat([
      frame(FRAME.headers, 0, 1),
      streams(5_000, () => [frame(FRAME.continuation, 0, 1)]),
    ]),
    goaway: frame(FRAME.goaway, 0, 0, "\0".repeat(8)),
  };
  for (const [name, frames] of Object.entries({ ...floods, ...fatal })) {
    using flood = new FrameClient(port, frames, headersFrame(20_001, { ":path": "/ok" }));
    const calls = Array.from({ length: 3 }, () => good.send("GET /ok").result());
    assertEquals(new Set(await Promise.all(calls)), new Set(["200 ok"]));
    if (name in fatal) await eventually(`${name} ends it`, () => flood.socket.destroyed);
    else await eventually(`it goes on after ${name}`, () => flood.ended.has(20_001));
  }
  assertEquals(await good.send("GET /", { x: Array(300).fill("a") }).result(), "431");
  assertEquals(await good.send("GET /ok").result(), "200 ok");
  greedy.dispose();
  await proxy.inFlight(0);
  using _again = new FrameClient(port, many);
  await proxy.inFlight(HTTP2_STREAMS);
});

test("a client that keeps cancelling keeps its connection and its upload", async () => {
  await using worker = await startWorker(({ url }, response) =>
    url === "/ok" && response.end("ok")
  );
  await using proxy = new Proxy();
  const upload = headersFrame(1, { ":path": "/ok" }, false);
  using client = new FrameClient(await open(proxy, worker), upload);
  for (let round = 0; round < 8; round++) {
    const first = 2 + 160 * round;
    client.socket.write(streams(80, (id) => [headersFrame(first + id, {}, false)]));
    await proxy.inFlight(81);
    client.socket.write(streams(80, (id) => [cancel(first + id)]));
    await proxy.inFlight(1);
  }
  client.socket.write(frame(FRAME.data, 1, 1, "saved"));
  await eventually("the upload is answered", () => client.ended.has(1));
  assertEquals(worker.seen.length, 1);
});

test("neither one connection nor many new ones evade the rate of resets", async () => {
  for (const reconnects of [false, true]) {
    await using worker = await holdingWorker();
    await using proxy = new Proxy();
    const port = await open(proxy, worker);
    using clients = new DisposableStack();
    let client = clients.use(new FrameClient(port));
    const startedAt = performance.now();
    for (let round = 0; round < 11; round++) {
      if (reconnects) client = clients.use(new FrameClient(port));
      client.socket.write(streams(100, (id) => [headersFrame(200 * round + id, {}, false)]));
      await proxy.inFlight(100);
      client.socket.write(streams(100, (id) => [cancel(200 * round + id)]));
      await proxy.inFlight(0);
    }
    // Two seconds' worth, of which one was saved up. A slow machine only takes longer.
    assert(performance.now() - startedAt > 950);
  }
});

test("a request that ends with an empty DATA frame has no body", async () => {
  await using worker = await startWorker("ok");
  await using proxy = new Proxy();
  const port = await open(proxy, worker);
  using client = new FrameClient(port, headersFrame(1, {}, false), frame(FRAME.data, 1, 1));
  await eventually("it is answered", () => client.ended.has(1));
  assertEquals(worker.seen[0]?.headers["content-length"], "0");
});

test("an upload may finish after an early success", async () => {
  await using worker = await startWorker((_, response) => response.end("ok"));
  await using proxy = new Proxy();
  using client = new Http2Client(await open(proxy, worker));
  const upload = client.send("POST /");
  upload.stream.write("a");
  await eventually("it is answered", () => upload.body === "ok");
  for (let turn = 0; turn < 3; turn++) {
    proxy.server.sweep();
    await client.send("GET /").result();
  }
  assert(!upload.stream.closed);
  upload.stream.end("b".repeat(1_000_000));
  assertEquals(await upload.result(), "200 ok");
  await proxy.inFlight(0);
});

test("http2: false keeps a port on HTTP/1.1, and drains its HTTP/2 connections", async () => {
  const held: ServerResponse[] = [];
  await using worker = await holdingWorker(held);
  await using proxy = new Proxy();
  const port = await open(proxy, worker, { hosts: ["app.test"] });
  using client = new Http2Client(port);
  const call = client.send("GET /");
  await eventually("it arrives", () => held.length === 1);
  await open(proxy, worker, { port, hosts: ["other.test"], http2: false });
  const options = { ALPNProtocols: ["h2", "http/1.1"], rejectUnauthorized: false };
  const socket = tls.connect(port, "127.0.0.1", options).on("error", () => {});
  await once(socket, "secureConnect");
  assertEquals(socket.alpnProtocol, "http/1.1");
  await eventually("GOAWAY arrives", () => client.session.closed);
  held[0]?.end("ok");
  assertEquals(await call.result(), "200 ok");
});

test("a closing port waits for an HTTP/2 client that has yet to read its response", async () => {
  const held: ServerResponse[] = [];
  await using worker = await holdingWorker(held);
  await using proxy = new Proxy({ closingIdleMs: 0, lingerMs: 600_000 });
  const tcp = connect(await open(proxy, worker), "127.0.0.1").on("error", () => {});
  const socket = new Duplex({ read() {}, write: (chunk, _, done) => void tcp.write(chunk, done) });
  tcp.on("data", (chunk) => socket.push(chunk));
  tls.connect({ socket, ALPNProtocols: ["h2"], rejectUnauthorized: false }).on("error", () => {})
    .on("end", () => tcp.end()).resume()
    .write(Buffer.concat([PREFACE, headersFrame(1)]));
  await eventually("it arrives", () => held.length === 1);
  tcp.pause();
  let isClosed = false;
  const closed = proxy.server.execute({ type: "close", route: 0, timeoutMs: 600_000 })
    .then(() => isClosed = true);
  held[0]?.end("ok");
  await proxy.inFlight(0);
  using other = new Http2Client(await open(proxy, worker, { hosts: ["app.test"] }));
  for (let turn = 0; turn < 5; turn++) {
    proxy.server.sweep();
    await other.send("GET /ok").result();
  }
  assert(!isClosed);
  tcp.resume();
  await closed;
});
