/** Tests the field `compress`. */
import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { createHash, randomBytes } from "node:crypto";
import * as http from "node:http";
import { constants, gunzipSync, inflateRawSync } from "node:zlib";
import fc from "fast-check";
import { acceptsCoding } from "../../../lib/hosting/web/proxy/accept_encoding.ts";
import { Compression } from "../../../lib/hosting/web/proxy/compression/mod.ts";
import { GzipThreads } from "../../../lib/hosting/web/proxy/compression/gzip_threads.ts";
import {
  GZIP_LONG_SLOTS,
  GZIP_PIECE_BYTES,
  GZIP_SLOT_BYTES,
  GZIP_SLOTS,
} from "../../../lib/hosting/web/proxy/compression/limits.ts";
import { Turns } from "../../../lib/hosting/web/proxy/compression/turns.ts";
import type { ProxyRequest, ProxyResponse } from "../../../lib/hosting/web/proxy/message_types.ts";
import { eventually } from "../../support/eventually.ts";
import { inFolder } from "../../support/in_folder.ts";
import { Http2Client } from "../../support/web/http2_peers.ts";
import { head, RawClient, startWorker, type Worker } from "../../support/web/http_peers.ts";
import { startMembers } from "../../support/web/linked_members.ts";
import { Proxy, test } from "../../support/web/local_proxy.ts";

const COMPRESS = { compress: true };
const GZIP = { "accept-encoding": "gzip, deflate, br" };
const PAGE = Array.from({ length: 500 }, (_, at) => `<li>Item ${at}</li>`).join("");
const UNFINISHED = { finishFlush: constants.Z_SYNC_FLUSH };

type Fields = Record<string, string>;

/** An HTTP/1.1 response, as far as it has arrived. */
class Visit {
  readonly response: http.IncomingMessage;
  readonly #chunks: Buffer[] = [];
  #isClosed = false;

  private constructor(response: http.IncomingMessage) {
    this.response = response.on("data", (chunk) => this.#chunks.push(chunk))
      .on("error", () => {}).on("close", () => this.#isClosed = true);
  }

  static begin(port: number, line: string, headers: Fields = GZIP): Promise<Visit> {
    const [method, path] = line.split(" ");
    const options = { host: "127.0.0.1", port, method, path, headers, agent: false };
    return new Promise((resolve, reject) =>
      http.request(options, (response) => resolve(new Visit(response))).on("error", reject).end()
    );
  }

  get bytes(): Buffer {
    return Buffer.concat(this.#chunks);
  }

  /** Throws if a compressed body is incomplete. */
  get text(): string {
    const isCompressed = this.response.headers["content-encoding"] === "gzip";
    return (isCompressed ? gunzipSync(this.bytes) : this.bytes).toString("latin1");
  }

  /** The status, and the values of these headers. */
  summary(...names: string[]): unknown[] {
    return [this.response.statusCode, ...names.map((name) => this.response.headers[name])];
  }

  async until(text: string): Promise<void> {
    await eventually(
      `${text} arrives`,
      () => this.bytes.length > 0 && `${gunzipSync(this.bytes, UNFINISHED)}` === text,
    );
  }

  async closed(): Promise<this> {
    await eventually("the response ends", () => this.#isClosed);
    return this;
  }
}

async function visit(port: number, line = "GET /", headers: Fields = GZIP): Promise<Visit> {
  return await (await Visit.begin(port, line, headers)).closed();
}

/** Sends the page. The query has other headers, or another status or length. */
function startPages(): Promise<Worker> {
  return startWorker(({ url = "" }, response) => {
    const { status = 200, length = PAGE.length, chunked, ...given } = Object.fromEntries(
      new URLSearchParams(url.slice(1)),
    );
    const body = PAGE.slice(0, Number(length));
    const framing = chunked ? {} : { "content-length": body.length };
    const headers = { "content-type": "text/html", ...framing, ...given };
    response.writeHead(Number(status), headers).end(body);
  });
}

/** Sends the head of a stream, and leaves the body to the test. */
async function startStreams(): Promise<Worker & { responses: http.ServerResponse[] }> {
  const responses: http.ServerResponse[] = [];
  const worker = await startWorker((_, response) => {
    responses.push(response);
    response.writeHead(200, { "content-type": "application/x-ndjson" }).flushHeaders();
  });
  return Object.assign(worker, { responses });
}

/** Compresses a body for a client that records what it gets, and after each write is blocked. */
function respond(compression: Compression, bytes: Uint8Array, more: string[] = []) {
  const client = { written: [] as Uint8Array[], isEnded: false };
  const response = {
    writeHead: () => {},
    write: (part: Uint8Array) => client.written.push(part) < 0,
    end: () => client.isEnded = true,
  } as unknown as ProxyResponse;
  const request = { method: "GET", headers: GZIP } as unknown as ProxyRequest;
  const headers = ["Content-Type", "text/html", ...more];
  const head = { status: 200, reason: "OK", headers, isLast: false };
  const body = compression.begin(request, response, head, () => {});
  body?.write(bytes);
  body?.end();
  return Object.assign(client, { body });
}

Deno.test("Accept-Encoding is read with its weights, its wildcard and identity", () => {
  const accepting = ["gzip", "br, GZIP", "x-gzip", "*", "gzip ; Q=0.001", "*;q=0, gzip"];
  accepting.push("identity;q=0.5, gzip;q=0.5", "identity;q=0, *;q=0.1", ",gzip,");
  const refusing = [undefined, "", "identity", "br", "gzip;q=0", "gzip;q=0.000, *", "*;q=0"];
  refusing.push("gzip;q=0.5, identity", "gzip;q=0.5, *", "gzip;q=x", "gzipped", "gzip;q=");
  assertEquals(accepting.filter((header) => !acceptsCoding(header, "gzip")), []);
  assertEquals(refusing.filter((header) => acceptsCoding(header, "gzip")), []);
  const others = fc.array(fc.stringMatching(/^[a-f;=.\d ]*$/));
  const property = fc.property(others, fc.nat(1_000), fc.nat(), (items, weight, at) => {
    const header = items.toSpliced(at % (items.length + 1), 0, ` gzip;q=${weight / 1_000}`).join();
    return acceptsCoding(header, "gzip") === weight > 0;
  });
  fc.assert(property, { seed: 1 });
});

test("text is compressed for the clients that accept it, and all else is left alone", async () => {
  await using worker = await startPages();
  await using proxy = new Proxy();
  const port = await proxy.open([worker.port], COMPRESS);
  const vary = "Accept-Encoding";
  const compressed = { coding: "gzip", vary };
  const table: { given: Fields; coding?: string; vary?: string; sent?: Fields }[] = [
    { given: {}, ...compressed },
    { given: { status: "404", chunked: "yes" }, ...compressed },
    { given: { "content-type": "Application/Problem+JSON; charset=utf-8" }, ...compressed },
    { given: { "content-type": "image/svg+xml" }, ...compressed },
    { given: { "content-type": "application/javascript" }, ...compressed },
    { given: { vary: "Cookie" }, coding: "gzip", vary: "Cookie, Accept-Encoding" },
    { given: { vary: "accept-encoding, Origin" }, coding: "gzip", vary: "accept-encoding, Origin" },
    { given: { vary: "*" }, coding: "gzip", vary: "*" },
    { given: {}, sent: {}, vary },
    { given: {}, sent: { "accept-encoding": "gzip;q=0" }, vary },
    { given: {}, sent: { ...GZIP, "cache-control": "no-transform" }, vary },
    { given: { length: "511" }, vary },
    { given: { length: "0" }, vary },
    { given: { status: "206", "content-range": `bytes 0-${PAGE.length - 1}/99999` }, vary },
    { given: { status: "204", length: "0" } },
    { given: { "content-type": "image/png" } },
    { given: { "content-type": "text/event-stream; charset=utf-8" } },
    { given: { "content-type": "application/grpc+json" } },
    { given: { "cache-control": "public, No-Transform" } },
    { given: { "content-digest": "sha-256=:AAAA:" } },
    { given: { "content-encoding": "br" }, coding: "br" },
  ];
  for (const { given, sent, coding, vary } of table) {
    const query = `/?${new URLSearchParams(given)}`;
    const expected = [Number(given["status"] ?? 200), coding, vary];
    const got = await visit(port, `GET ${query}`, sent);
    assertEquals(got.summary("content-encoding", "vary"), expected, query);
    assertEquals(got.text, PAGE.slice(0, Number(given["length"] ?? Infinity)));
    assert(coding !== "gzip" || got.bytes.length < PAGE.length / 4);
    const probed = await visit(port, `HEAD ${query}`, sent);
    assertEquals(probed.summary("content-encoding", "vary"), expected, `HEAD ${query}`);
    assert(coding !== "gzip" || !("content-length" in probed.response.headers));
  }
  const off = await proxy.open([worker.port], { compress: false }, "off");
  assertEquals((await visit(off)).summary("content-encoding", "vary"), [200, undefined, undefined]);
});

test("a tiny body without a length stays plain, also behind a repaired head", async () => {
  const start = "Content-Type: text/plain\r\nTransfer-Encoding: chunked\r\n\r\n";
  await using worker = await startWorker(({ socket, url }) => {
    const reason = url === "/" ? "OK" : "O\x01K";
    socket.end(`HTTP/1.1 200 ${reason}\r\n${start}2\r\nok\r\n0\r\n\r\n`);
  });
  await using proxy = new Proxy();
  const port = await proxy.open([worker.port], COMPRESS);
  const tiny = await visit(port);
  assertEquals(tiny.summary("content-encoding", "vary"), [200, undefined, "Accept-Encoding"]);
  assertEquals(tiny.text, "ok");
  assertEquals((await visit(port, "GET /bad")).text, "ok");
});

test("the compressed variant has its own ETag, with which conditions still work", async () => {
  await using worker = await startWorker(({ headers, url = "" }, response) => {
    const etag = decodeURIComponent(url.slice(1));
    if ((headers["if-match"] ?? etag) !== etag) return response.writeHead(412).end();
    if (headers["if-none-match"]?.split(", ").includes(etag)) {
      return response.writeHead(304, { etag, vary: "Origin" }).end();
    }
    const all = { etag, "content-type": "text/html", "accept-ranges": "bytes", vary: "Origin" };
    if (headers.range === undefined || (headers["if-range"] ?? etag) !== etag) {
      return response.writeHead(200, all).end(PAGE);
    }
    response.writeHead(206, { ...all, "content-range": `bytes 0-999/${PAGE.length}` });
    return response.end(PAGE.slice(0, 1_000));
  });
  await using proxy = new Proxy();
  const port = await proxy.open([worker.port], COMPRESS);
  const vary = "Origin, Accept-Encoding";
  const range = "bytes=0-999";
  for (const plain of ['"v1"', 'W/"v1"', "v1", '"v1-gzip"']) {
    const path = `/${encodeURIComponent(plain)}`;
    const ask = async (headers: Fields, method = "GET") =>
      (await visit(port, `${method} ${path}`, headers)).summary("etag", "vary", "accept-ranges");
    const own = plain.replace(/"?$/, "-muster-gzip$&");
    assertEquals(await ask(GZIP), [200, own, vary, undefined]);
    assertEquals(await ask(GZIP, "HEAD"), [200, own, vary, undefined]);
    assertEquals(await ask({}), [200, plain, vary, "bytes"]);
    const notModified = (etag: string) => [304, etag, vary, undefined];
    assertEquals(await ask({ ...GZIP, "if-none-match": `"v0", ${own}` }), notModified(own));
    assertEquals(await ask({ ...GZIP, "if-none-match": plain }), notModified(plain));
    // A cache has only the compressed variant, and its client cannot use that.
    assertEquals(await ask({ "if-none-match": own }), [200, plain, vary, "bytes"]);
    assertEquals((await ask({ "if-match": own }, "PUT"))[0], 200);
    assertEquals((await ask({ "if-match": '"v0-muster-gzip"' }, "PUT"))[0], 412);
    assertEquals(await ask({ ...GZIP, range, "if-range": plain }), [206, plain, vary, "bytes"]);
    assertEquals(await ask({ ...GZIP, range, "if-range": own }), [200, own, vary, undefined]);
    assertEquals((await ask({ ...GZIP, range, "if-match": own }))[0], 412);
  }
});

test("a stream arrives as it is produced, with its trailers, also through a hop", async () => {
  await using worker = await startStreams();
  await using members = await startMembers([[], [worker.port]], { ...COMPRESS, accessLog: true });
  for (const [at, { port }] of members.entries()) {
    const stream = await Visit.begin(port, "GET /");
    assertEquals(stream.summary("content-encoding", "vary"), [200, "gzip", "Accept-Encoding"]);
    const response = worker.responses[at] as http.ServerResponse;
    let text = "";
    for (const line of ["1\n", PAGE.repeat(30), "2\n"]) {
      response.write(line);
      await stream.until(text += line);
    }
    response.addTrailers({ "x-rows": "3", "content-digest": "sha-256=:AAAA:" });
    response.end();
    await stream.closed();
    assertEquals([stream.text, { ...stream.response.trailers }], [text, { "x-rows": "3" }]);
    const lines: string[] = [];
    await eventually("it is logged", () => {
      lines.push(...members[1].server.takeReport().log.map(([, line]) => line));
      return lines.length > 0;
    });
    assertMatch(`${lines}`, new RegExp(` bytes=${stream.bytes.length} `));
  }
});

test("a response whose worker dies fails for every client", async () => {
  await using worker = await startStreams();
  await using members = await startMembers([[], [worker.port]], COMPRESS);
  for (const { port } of members) {
    const stream = await Visit.begin(port, "GET /");
    const old = new RawClient(port, "GET / HTTP/1.0\r\nAccept-Encoding: gzip\r\n\r\n");
    await old.until("Content-Encoding: gzip");
    for (const response of worker.responses) response.write(PAGE);
    await stream.until(PAGE);
    for (const response of worker.responses.splice(0)) response.destroy();
    await Promise.all([stream.closed(), old.closed()]);
    assertEquals([stream.response.complete, old.hasFailed], [false, true]);
    assertThrows(() => stream.text);
  }
});

test("HTTP/1.0 and HTTP/2 clients decode a long body from either kind of worker", async () => {
  const text = PAGE.repeat(100) + randomBytes(200_000).toString("base64");
  const type = { "content-type": "text/plain" };
  await using worker = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    () => new Response(text, { headers: type }),
  );
  await using proxy = new Proxy();
  const ports = [worker.addr.port];
  const port = await proxy.open(ports, { ...COMPRESS, hosts: ["app.test"], upstream: "h2c" });
  await proxy.open(ports, { ...COMPRESS, port }, "http1");
  const decode = (body: string) => `${gunzipSync(Buffer.from(body, "latin1"))}`;
  using client = new Http2Client(port, false);
  for (const host of ["app.test", "other.test"]) {
    const request = head("GET /", `Host: ${host}`, "Accept-Encoding: gzip").replace("1.1", "1.0");
    const old = await new RawClient(port, request).closed();
    assert(decode(old.slice(old.indexOf("\r\n\r\n") + 4)) === text);
    const call = client.send("GET /", { ...GZIP, ":authority": host });
    await call.result();
    assert(decode(call.body) === text);
  }
});

test("a client that stops reading stops its worker, and later gets every byte", async () => {
  await using worker = await startStreams();
  await using proxy = new Proxy();
  const port = await proxy.open([worker.port], COMPRESS);
  const stream = await Visit.begin(port, "GET /");
  stream.response.pause();
  const response = worker.responses[0] as http.ServerResponse;
  const piece = randomBytes(1 << 20);
  const digest = createHash("sha256");
  let pieces = 0;
  let isStalled = false;
  // The worker counts as stopped once others have been served many times during one of its writes.
  while (!isStalled) {
    assert(pieces++ < 128, "The proxy reads on");
    digest.update(piece);
    isStalled = true;
    response.write(piece, () => isStalled = false);
    for (let others = 0; isStalled && others < 100; others++) await visit(port, "GET /.muster/up");
  }
  response.end();
  stream.response.resume();
  await stream.closed();
  const received = createHash("sha256").update(gunzipSync(stream.bytes));
  assertEquals(received.digest("hex"), digest.digest("hex"));
});

test("static files and assets are compressed, unless there is a precompressed copy", () =>
  inFolder(async (directory) => {
    const files = { "a.js": PAGE, "big.css": PAGE.repeat(20), "b.js": PAGE, "b.js.br": "brotli" };
    Deno.mkdirSync(`${directory}/objects`);
    const entries = Object.entries(files).map(([name, text]) => {
      const hash = createHash("sha256").update(text).digest("hex");
      Deno.writeTextFileSync(`${directory}/objects/${hash}`, text);
      return `${JSON.stringify([`dist/${name}`, hash, text.length, [1]])}\n`;
    });
    Deno.writeTextFileSync(`${directory}/assets`, entries.join(""));
    await using worker = await startWorker((_, response) => response.writeHead(404).end());
    await using proxy = new Proxy();
    const site = await proxy.open([1], COMPRESS, "site", {
      static: { directory: "dist", index: "assets" },
      store: { directory, release: 1 },
    });
    const assets = await proxy.open([worker.port], { ...COMPRESS, assets: { "/": "dist" } }, "b", {
      store: { directory, release: 2 },
    });
    for (const port of [site, assets]) {
      // The second request finds the file in memory.
      for (const name of ["a.js", "a.js", "big.css", "big.css"] as const) {
        const got = await visit(port, `GET /${name}`);
        assertEquals([...got.summary("content-encoding"), got.text], [200, "gzip", files[name]]);
        const etag = got.response.headers.etag as string;
        const again = await visit(port, `GET /${name}`, { ...GZIP, "if-none-match": etag });
        assertEquals(again.summary("etag", "vary"), [304, etag, "Accept-Encoding"]);
      }
      assertEquals((await visit(port, "GET /a.js", { ...GZIP, range: "bytes=0-3" })).text, "<li>");
    }
    assertEquals((await visit(site, "GET /b.js")).text, "brotli");
  }));

test("without a free slot or after a failure, pieces are stored in the same stream", async () => {
  const warnings: string[] = [];
  const threads = new GzipThreads((warning) => warnings.push(warning), 2);
  const deflate = (piece: Uint8Array = Buffer.from(PAGE)) =>
    new Promise<Uint8Array>((resolve, reject) =>
      threads.deflate([piece], (blocks) => blocks ? resolve(blocks) : reject(new Error("lost")))
    );
  const first = [deflate(), deflate(), deflate()];
  threads.stop();
  const blocks = await Promise.all(first);
  threads.stop();
  blocks.push(await deflate());
  // Even bytes that cannot be compressed fit their slot.
  const noise = randomBytes(GZIP_PIECE_BYTES);
  assertEquals(inflateRawSync(await deflate(noise), UNFINISHED), noise);
  await assertRejects(() => deflate(randomBytes(GZIP_SLOT_BYTES)), Error, "lost");
  assertMatch(`${warnings}`, /^a thread failed/);
  blocks.push(await deflate());
  assertEquals(blocks.map(({ length }) => length < PAGE.length), [true, true, false, true, false]);
  assertEquals(`${inflateRawSync(Buffer.concat(blocks), UNFINISHED)}`, PAGE.repeat(5));
});

test("new responses stay plain while too many wait for the threads, and only then", async () => {
  const compression = new Compression(() => {});
  const long = Buffer.from(PAGE.repeat(20));
  const burst = () => Array.from({ length: GZIP_SLOTS + 1 }, () => respond(compression, long));
  const plainAt = (clients: ReturnType<typeof burst>) => clients.findIndex(({ body }) => !body);
  const aborted = burst();
  assertEquals(plainAt(aborted), GZIP_LONG_SLOTS);
  assertEquals(respond(compression, long, ["Content-Length", `${long.length}`]).body, undefined);
  // Long bodies leave the other places to pages that declare a short length.
  const short = ["Content-Length", `${PAGE.length}`];
  const pages = aborted.map(() => respond(compression, Buffer.from(PAGE), short));
  assertEquals(plainAt(pages), GZIP_SLOTS - GZIP_LONG_SLOTS);
  aborted.push(...pages);
  for (const { body } of aborted) body?.close();
  // Clients that have left or do not read hold no place.
  for (let round = 0; round < 2; round++) {
    const stalled = burst();
    assertEquals(plainAt(stalled), GZIP_LONG_SLOTS);
    await eventually("all stall", () => stalled.every((each) => !each.body || each.written[0]));
  }
  compression.stop();
});

test("a file in memory is compressed no faster than its client reads", async () => {
  const compression = new Compression(() => {});
  const file = randomBytes(4 * GZIP_PIECE_BYTES);
  const stalled = respond(compression, file);
  await eventually("the first piece is written", () => stalled.written.length > 0);
  const reading = respond(compression, file);
  await eventually("one has read all", () => {
    reading.body?.onClientDrained();
    return reading.isEnded;
  });
  assertEquals(gunzipSync(Buffer.concat(reading.written)), file);
  assertEquals(stalled.written.length, 1);
  compression.stop();
});

test("the threads start with the route, since Deno aborts if it has no descriptor for one", async () => {
  await using worker = await startPages();
  await using proxy = new Proxy();
  const port = await proxy.open([worker.port], COMPRESS);
  using stack = new DisposableStack();
  stack.adopt(globalThis.Worker, (real) => globalThis.Worker = real);
  let started = 0;
  globalThis.Worker = new globalThis.Proxy(globalThis.Worker, {
    construct: (real, args) => (started++, Reflect.construct(real, args)),
  });
  const visits = await Promise.all(Array.from({ length: 32 }, () => visit(port)));
  assert(visits.every(({ bytes, text }) => bytes.length < PAGE.length && text === PAGE));
  assertEquals(started, 0);
});

test("long bodies take turns, and give way while the threads are busy", async () => {
  const log: string[] = [];
  let turn = 0;
  const turns = new Turns(() => ++turn > 1);
  const tasks = Array.from({ length: 7 }, (_, at) => () => void log.push(`${turn}:${at}`));
  for (const task of [...tasks, ...tasks]) turns.add(task);
  turns.delete(tasks[5] as () => void);
  await eventually("all have run", () => log.length === 6);
  assertEquals(log, ["1:0", "1:1", "1:2", "1:3", "2:4", "3:6"]);
});
