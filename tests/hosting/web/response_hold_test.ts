/** Responses that wait for a standby. The test plays the node, and writes the worker's bytes. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import * as http2 from "node:http2";
import * as net from "node:net";
import { gunzipSync } from "node:zlib";
import { deferDestroy } from "../../../lib/base/io/etcd/connection.ts";
import { portRoute } from "../../../lib/hosting/routes/mod.ts";
import {
  HOP_GRACE_MS,
  PACED_BODY_BYTES,
  STANDBY_WAIT_MS,
} from "../../../lib/hosting/web/limits.ts";
import type { HttpOptions } from "../../../lib/hosting/web/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { freePort } from "../../support/free_ports.ts";
import { ask, head, RawClient } from "../../support/web/http_peers.ts";
import { Http2Client } from "../../support/web/http2_peers.ts";
import { RELEASE, startMembers, WEB } from "../../support/web/linked_members.ts";
import { Proxy, test } from "../../support/web/local_proxy.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const WHOLE = `${OK}Content-Length: 6\r\n\r\nstored`;
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n4\r\npart\r\n`;
const POST = head("POST /", "Content-Length: 0");

/** The node's side of a proxy. */
class Node {
  /** The ids of the unanswered queries. */
  readonly queries: number[];
  readonly #proxy: Proxy;

  constructor(proxy: Proxy) {
    this.#proxy = proxy;
    this.queries = proxy.queries;
  }

  static async of(proxy: Proxy): Promise<Node> {
    const awaitedStandbys = [{ app: RELEASE.owner, confirm: () => Promise.resolve() }];
    await proxy.server.execute({ type: "member", facts: { awaitedStandbys } });
    return new Node(proxy);
  }

  async asked(count = 1): Promise<void> {
    await eventually(`${count} queries`, () => this.queries.length >= count);
  }

  async answer(isConfirmed = true): Promise<void> {
    await this.asked();
    this.#proxy.server.standbys.settle(this.queries.shift() as number, isConfirmed);
  }
}

/** A worker that answers `GET /ping` by itself, and leaves other requests to the test. */
class ScriptedWorker implements Disposable {
  readonly #server = net.createServer((socket) => this.#serve(socket));
  readonly #sockets: net.Socket[] = [];
  readonly #requests: net.Socket[] = [];

  async listen(): Promise<number> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return (this.#server.address() as net.AddressInfo).port;
  }

  /** Begins the response to the next request. */
  async respond(text: string): Promise<net.Socket> {
    await eventually("a request arrives", () => this.#requests.length > 0);
    const socket = this.#requests.shift() as net.Socket;
    socket.write(text);
    return socket;
  }

  #serve(socket: net.Socket): void {
    this.#sockets.push(socket);
    socket.setNoDelay(true).on("error", () => {}).on("data", (bytes) => {
      const line = /^[A-Z]+ (\S+) HTTP/.exec(bytes.toString("latin1"));
      if (line?.[1] === "/ping") socket.end(`${OK}Connection: close\r\nContent-Length: 0\r\n\r\n`);
      else if (line) this.#requests.push(socket);
    });
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
  }
}

interface Site extends AsyncDisposable {
  readonly port: number;
  readonly workerPort: number;
  readonly proxy: Proxy;
  readonly node: Node;
  readonly worker: ScriptedWorker;
  /** What a client has, after a GET has made the same trip. */
  seenBy(client: RawClient): Promise<string>;
}

type Way = "public port" | "other member" | "private port";

async function startSite(way: Way = "public port", options?: Partial<HttpOptions>): Promise<Site> {
  const cleanups = new AsyncDisposableStack();
  const worker = cleanups.use(new ScriptedWorker());
  const workerPort = await worker.listen();
  const [proxy, other] = cleanups.use(await startMembers([[workerPort], []], options));
  const node = await Node.of(proxy);
  const otherNode = await Node.of(other);
  cleanups.defer(() => assertEquals(otherNode.queries, []));
  let port = way === "other member" ? other.port : proxy.port;
  if (way === "private port") {
    port = freePort();
    const program = portRoute(WEB, "shop", 80);
    const relays = [{ host: "127.0.0.1", port, program }];
    const workers = [{ program, port: workerPort }];
    await proxy.server.execute({ type: "relays", relays, workers });
    cleanups.defer(async () => {
      await proxy.server.execute({ type: "relays", relays: [], workers: [] });
    });
  }
  return {
    port,
    workerPort,
    proxy,
    node,
    worker,
    async seenBy(client) {
      assertEquals(await ask(port, "GET /ping"), "200");
      return client.received;
    },
    [Symbol.asyncDispose]: () => cleanups.disposeAsync(),
  };
}

for (const way of ["public port", "other member", "private port"] as const) {
  test(`${way}: a whole response waits once, and only after an unsafe method`, async () => {
    await using site = await startSite(way);
    for (const method of ["POST", "PUT", "PATCH", "DELETE", "MKCOL", "GET", "OPTIONS", "TRACE"]) {
      using client = new RawClient(site.port, head(`${method} /`));
      await site.worker.respond(WHOLE);
      if (!["GET", "OPTIONS", "TRACE"].includes(method)) {
        await site.node.asked();
        assertEquals(await site.seenBy(client), "");
        await site.node.answer();
      }
      await client.until("stored");
      assertEquals(site.node.queries, []);
    }
  });

  test(`${way}: the head and the end of a stream wait, and the middle does not`, async () => {
    const rows = [
      { start: CHUNKED, middle: "4\r\nmore\r\n", end: "0\r\n\r\n", last: "0\r\n\r\n" },
      { start: `${OK}Content-Length: 11\r\n\r\npart`, middle: "more", end: "end", last: "end" },
    ];
    await using site = await startSite(way);
    for (const { start, middle, end, last } of rows) {
      for (const isConfirmed of [true, false]) {
        using client = new RawClient(site.port, POST);
        const socket = await site.worker.respond(start);
        await site.node.asked();
        assertEquals(await site.seenBy(client), "");
        await site.node.answer();
        await client.until("part");
        socket.write(middle);
        await client.until("more");
        socket.write(end);
        await site.node.asked();
        assert(!(await site.seenBy(client)).endsWith(last));
        await site.node.answer(isConfirmed);
        await eventually("it ends", () => client.isClosed || client.received.endsWith(last));
        assertEquals(client.received.endsWith(last), isConfirmed);
      }
    }
  });

  test(`${way}: a client never gets a response that is not confirmed`, async () => {
    await using site = await startSite(way);
    using client = new RawClient(site.port, head("POST /", "Connection: close"));
    await site.worker.respond(WHOLE);
    await site.node.answer(false);
    const expected = way === "private port" ? /^$/ : /^HTTP\/1.1 503 [^]*may be lost\n$/;
    assertMatch(await client.closed(), expected);
  });

  test(`${way}: a body that ends with its connection waits at its end`, async () => {
    await using site = await startSite(way);
    using client = new RawClient(site.port, "POST / HTTP/1.0\r\nHost: app.test\r\n\r\n");
    const socket = await site.worker.respond(`${OK}\r\npart`);
    await site.node.answer();
    await client.until("part");
    socket.end();
    await site.node.asked();
    await site.seenBy(client);
    assert(!client.isClosed);
    await site.node.answer();
    await client.closed();
    assert(!client.hasFailed);
  });

  test(`${way}: a 100 does not wait, and a 101 does`, async () => {
    await using site = await startSite(way);
    const upgrade = ["Connection: Upgrade", "Upgrade: tcp"];
    const request = head("POST /", "Expect: 100-continue", "Content-Length: 1", ...upgrade);
    using client = new RawClient(site.port, request);
    const socket = await site.worker.respond("HTTP/1.1 100 Continue\r\n\r\n");
    const continued = await client.until("100 Continue\r\n\r\n");
    client.write("x");
    await once(socket, "data");
    socket.write(`HTTP/1.1 101 Switching Protocols\r\n${upgrade.join("\r\n")}\r\n\r\nhello`);
    await site.node.asked();
    assertEquals(await site.seenBy(client), continued);
    await site.node.answer();
    await client.until("hello");
    client.write("back");
    assertEquals(String((await once(socket, "data"))[0]), "back");
  });
}

test("an end that arrives during the wait of its head needs a later confirmation", async () => {
  await using site = await startSite();
  using client = new RawClient(site.port, POST);
  const socket = await site.worker.respond(CHUNKED);
  await site.node.asked();
  socket.write("0\r\n\r\n");
  await site.node.asked(2);
  await site.node.answer();
  assertEquals(await site.seenBy(client), "");
  await site.node.answer();
  await client.until("part\r\n0\r\n\r\n");
});

test("pipelined requests wait in turn, and a compressed response waits too", async () => {
  await using site = await startSite("public port", { compress: true });
  const second = "POST / HTTP/1.0\r\nHost: app.test\r\nAccept-Encoding: gzip\r\n\r\n";
  using client = new RawClient(site.port, POST + second);
  await site.worker.respond(WHOLE);
  await site.node.answer();
  const first = await client.until("stored");
  const text = "text ".repeat(1_000);
  await site.worker.respond(`${OK}Content-Type: text/plain\r\nContent-Length: 5000\r\n\r\n${text}`);
  await site.node.asked();
  assertEquals(await site.seenBy(client), first);
  await site.node.answer();
  const rest = (await client.closed()).slice(first.length);
  const body = Buffer.from(rest.slice(rest.indexOf("\r\n\r\n") + 4), "latin1");
  assertEquals(String(gunzipSync(body)), text);
});

test("an early response waits while the rest of its upload is discarded", async () => {
  await using site = await startSite();
  const body = Buffer.alloc(32 << 20, ".");
  using client = new RawClient(site.port, head("POST /", `Content-Length: ${body.length + 1}`));
  client.write(".");
  await site.worker.respond(WHOLE);
  await site.node.asked();
  await new Promise((written) => client.socket.write(body, written));
  assertEquals(await site.seenBy(client), "");
  await site.node.answer();
  await client.until("stored");
});

test("a large upload advances by one step for each query that responses wait for", async () => {
  await using site = await startSite();
  const body = Buffer.alloc(3 * PACED_BODY_BYTES, ".");
  using uploader = new RawClient(site.port, head("PUT /", `Content-Length: ${body.length + 1}`));
  uploader.write(".");
  const upload = await site.worker.respond("");
  using first = new RawClient(site.port, POST);
  await site.worker.respond(WHOLE);
  await site.node.asked();
  using _second = new RawClient(site.port, POST);
  await site.worker.respond(WHOLE);
  await site.node.asked(2);
  uploader.socket.write(body);
  for (const steps of [1, 2]) {
    await eventually("a step arrives", () => upload.bytesRead >= steps * PACED_BODY_BYTES);
    for (let trip = 0; trip < 20; trip++) await site.seenBy(first);
    assert(upload.bytesRead < (steps + 0.5) * PACED_BODY_BYTES, `${upload.bytesRead} bytes`);
    await site.node.answer();
  }
  await eventually("the rest arrives", () => upload.bytesRead > body.length);
});

test("an upload that waits for others does not time out, and gets an early response", async () => {
  await using site = await startSite("public port", { responseTimeoutMs: 5_000 });
  const body = Buffer.alloc(2 * PACED_BODY_BYTES, ".");
  using uploader = new RawClient(site.port, head("PUT /", `Content-Length: ${body.length + 1}`));
  uploader.write(".");
  const upload = await site.worker.respond("");
  using other = new RawClient(site.port, POST);
  await site.worker.respond(WHOLE);
  await site.node.asked();
  const written = new Promise((done) => uploader.socket.write(body, done));
  await eventually("a step arrives", () => upload.bytesRead >= PACED_BODY_BYTES);
  const clients = [...site.proxy.server.ports].flatMap(({ connections }) => [...connections]);
  const later = performance.now() + 6_000;
  for (const request of clients.flatMap(({ requests }) => requests)) request.sweep(later);
  upload.write(WHOLE);
  await site.node.asked(2);
  await written;
  for (let trip = 0; trip < 20; trip++) await site.seenBy(other);
  await site.node.answer();
  await site.node.answer();
  assertMatch(await uploader.until("\r\n"), /^HTTP\/1.1 200/);
});

test("a held response slows its worker down, and then arrives whole", async () => {
  await using site = await startSite();
  const body = Buffer.alloc(32 << 20, ".");
  using client = new RawClient(site.port, head("POST /", "Connection: close"));
  const socket = await site.worker.respond(`${OK}Content-Length: ${body.length}\r\n\r\n`);
  let isWritten = false;
  socket.write(body, () => isWritten = true);
  await site.node.asked();
  for (let trip = 0; trip < 200; trip++) await site.seenBy(client);
  assertEquals([isWritten, site.node.queries.length], [false, 1]);
  await site.node.answer();
  await site.node.answer();
  const received = await client.closed();
  assertEquals(received.length - received.indexOf("\r\n\r\n") - 4, body.length);
});

test("a wait counts toward no timeout but its own", async () => {
  using worker = new ScriptedWorker();
  await using members = await startMembers([[await worker.listen()], []], {
    responseTimeoutMs: 5_000,
  });
  const [node] = await Promise.all(members.map(Node.of));
  for (
    const { waitMs, status } of [
      { waitMs: 6_000 + HOP_GRACE_MS, status: "200" },
      { waitMs: STANDBY_WAIT_MS + 1, status: "503" },
    ]
  ) {
    const answer = ask(members[1].port, "POST /");
    await worker.respond(WHOLE);
    await node!.asked();
    // Only the requests are swept at that time, since the link between the members would time out.
    const now = performance.now() + waitMs;
    for (const { server } of members) {
      const clients = [...server.ports].flatMap(({ connections }) => [...connections]);
      for (const request of clients.flatMap(({ requests }) => requests)) request.sweep(now);
      server.standbys.sweep(now);
    }
    await node!.answer();
    assertEquals((await answer).slice(0, 3), status);
  }
});

test("a drain waits for a held response, until its client leaves", async () => {
  await using site = await startSite();
  using client = new RawClient(site.port, POST);
  await site.worker.respond(WHOLE);
  await site.node.asked();
  let isDrained = false;
  const drained = site.proxy.server
    .execute({ type: "drained", route: 0, upstream: site.workerPort })
    .then(() => isDrained = true);
  await site.seenBy(client);
  assert(!isDrained);
  client.socket.destroy();
  await drained;
  await site.node.answer();
  await site.proxy.inFlight(0);
});

test("responses of other applications do not wait", async () => {
  await using site = await startSite();
  const port = await site.proxy.open([site.workerPort], {}, "blog/web", { owner: "blog" });
  const answer = ask(port, "POST /");
  await site.worker.respond(WHOLE);
  assertEquals(await answer, "200 stored");
});

test("the waits of one turn share a query, and later ones do not join it", async () => {
  await using proxy = new Proxy();
  const node = await Node.of(proxy);
  const { standbys } = proxy.server;
  const together = Promise.all([standbys.confirm("shop"), standbys.confirm("shop")]);
  await node.asked();
  const later = standbys.confirm("shop");
  await node.answer();
  await node.answer(false);
  assertEquals([await together, await later, node.queries], [[true, true], false, []]);
});

test("the head and the trailers of a gRPC call wait, and its messages do not", async () => {
  const server = http2.createServer().on("session", (session) => deferDestroy(session));
  server.on("stream", (stream: http2.ServerHttp2Stream, { ":path": path }) => {
    stream.on("error", () => {});
    if (path === "/ping") return stream.respond({}, { endStream: true });
    stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 })).pipe(stream);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  using _ = { [Symbol.dispose]: () => void server.close() };
  const { port } = server.address() as net.AddressInfo;
  await using proxy = new Proxy();
  const node = await Node.of(proxy);
  using client = new Http2Client(
    await proxy.open([port], { upstream: "h2c" }, WEB, RELEASE),
    false,
  );
  for (const isConfirmed of [true, false]) {
    const call = client.send("POST /echo");
    await node.asked();
    await client.send("GET /ping").result();
    assertEquals(call.headers[":status"], undefined);
    await node.answer();
    call.stream.write("one");
    await eventually("the echo arrives", () => call.body === "one");
    call.stream.end();
    await node.asked();
    await client.send("GET /ping").result();
    assertEquals(call.headers["grpc-status"], undefined);
    await node.answer(isConfirmed);
    assertEquals(await call.result(), isConfirmed ? "200 one" : "reset 2");
    assertEquals(call.headers["grpc-status"], isConfirmed ? "0" : undefined);
  }
});
