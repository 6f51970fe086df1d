import { assert, assertEquals, assertMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { createServer } from "node:http2";
import { connect } from "node:net";
import { deferDestroy } from "../../../lib/base/io/etcd/connection.ts";
import { HTTP2_LOANS_BYTES } from "../../../lib/hosting/web/limits.ts";
import { UploadWindow, WindowLoans } from "../../../lib/hosting/web/proxy/upload_window.ts";
import { eventually } from "../../support/eventually.ts";
import { Dice } from "../../support/web/http2/dice.ts";
import { data, FRAME, GET, headers, reset } from "../../support/web/http2/wire.ts";
import { PREFACE } from "../../support/web/http2_peers.ts";
import { Proxy, test } from "../../support/web/local_proxy.ts";
import { FrameSplitter } from "../../support/web/http2/frame_splitter.ts";

const POST = GET.with(1, "POST");
const FULL = "a".repeat(16_384);
const MIB = 2 ** 20;

/** An HTTP/2 client without TLS, which counts the credit for its streams. */
class Uploader implements Disposable {
  readonly credit = new Map<number, number>();
  readonly answers = new Map<number, string>();
  readonly #socket;

  constructor(port: number) {
    const splitter = new FrameSplitter();
    this.#socket = connect(port, "127.0.0.1").on("data", (bytes: Buffer) => {
      for (const { type, stream, payload } of splitter.split(bytes)) {
        if (type === FRAME.data) this.answers.set(stream, String(payload));
        if (type !== FRAME.windowUpdate) continue;
        this.credit.set(stream, (this.credit.get(stream) ?? 0) + payload.readUInt32BE(0));
      }
    });
    this.send(PREFACE);
  }

  send(...frames: Buffer[]): void {
    this.#socket.write(Buffer.concat(frames));
  }

  /** Begins an upload, and fills its first window. */
  upload(stream: number, host = "a", visitor = "192.0.2.1"): void {
    const fields = [...POST.with(5, host), "x-forwarded-for", visitor];
    this.send(headers(stream, fields), ...Array(4).fill(data(stream, FULL)));
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}

/** A port with the program `a`, which reads bodies, and `stalled`, which has no worker. */
async function openSites(proxy: Proxy, stack: AsyncDisposableStack): Promise<number> {
  const server = createServer((request, response) =>
    request.resume().on("end", () => response.end("ok"))
  );
  server.on("session", deferDestroy);
  server.on("session", (session) => stack.defer(() => session.destroy()));
  stack.defer(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port: workerPort } = server.address() as { port: number };
  const port = await proxy.open([workerPort], { hosts: ["a"], upstream: "h2c" }, "a");
  const stalled = { port, hosts: ["stalled"], trustedProxies: ["127.0.0.1"] };
  return await proxy.open([], stalled, "stalled");
}

test("an upload that is read gets a large window, also beside stalled ones", async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(new Proxy());
  proxy.isSweeping = false;
  using client = new Uploader(await openSites(proxy, stack));
  for (let stream = 1; stream < 100; stream += 2) client.upload(stream, "stalled");
  // Each returns its loan, or the last ones would get too little.
  for (let stream = 101; stream < 141; stream += 2) {
    client.upload(stream);
    await eventually("its window grows", () => (client.credit.get(stream) ?? 0) >= 2 * MIB);
    if (stream % 4 === 1) client.send(reset(stream, 8));
    else {
      client.send(data(stream, "", true));
      await eventually("it is answered", () => client.answers.get(stream) === "ok");
    }
  }
  assertEquals([...client.credit.keys()].filter((stream) => stream > 0 && stream < 100), []);
});

test("beyond the bound on waiting uploads, the oldest get a 503, in either version", async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(new Proxy({ uploadsBytes: 4 * 65_536 + 32_768 }));
  proxy.isSweeping = false;
  const port = await openSites(proxy, stack);
  const old = stack.adopt(connect(port, "127.0.0.1"), (socket) => void socket.destroy());
  let oldAnswer = "";
  old.on("data", (bytes) => oldAnswer += bytes);
  old.write(`PUT / HTTP/1.1\r\nHost: stalled\r\nContent-Length: ${MIB}\r\n\r\n${FULL}`);
  await proxy.inFlight(1);
  using client = new Uploader(port);
  for (const stream of [1, 3, 5, 7]) client.upload(stream, "stalled");
  await eventually("the HTTP/1 upload is refused", () => oldAnswer.includes("Too many uploads"));
  assertMatch(oldAnswer, /^HTTP\/1.1 503 .*Retry-After/s);
  client.upload(9);
  client.send(data(9, "", true));
  await eventually("a new upload passes", () => client.answers.get(9) === "ok");
  assertEquals([...client.answers.keys()], [1, 9]);
  // Uploads that have left hold nothing.
  client.send(reset(5, 8), reset(7, 8));
  for (const stream of [11, 13, 15]) client.upload(stream, "stalled");
  client.send(headers(17, GET, true));
  await eventually("all have arrived", () => client.answers.has(17));
  assertEquals([...client.answers.keys()], [1, 9, 17]);
});

test("a visitor with many waiting uploads loses its own, also behind a trusted proxy", async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(new Proxy({ uploadsBytes: 10 * 65_536 }));
  proxy.isSweeping = false;
  using client = new Uploader(await openSites(proxy, stack));
  client.upload(1, "stalled", "192.0.2.1");
  for (let stream = 3; stream <= 23; stream += 2) client.upload(stream, "stalled", "192.0.2.2");
  await eventually("two are refused", () => client.answers.size === 2);
  assertEquals([...client.answers.keys()], [3, 5]);
});

test("streams that were fast and are now idle leave their loans to others", async () => {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(new Proxy());
  proxy.isSweeping = false;
  using client = new Uploader(await openSites(proxy, stack));
  for (let stream = 1; stream < 40; stream += 2) {
    client.upload(stream);
    await eventually("its window grows", () => (client.credit.get(stream) ?? 0) >= 2 * MIB);
    for (let sweep = 0; sweep < 20; sweep++) proxy.server.sweep();
  }
});

Deno.test("an idle stream's loan counts again once it has bytes, and returns only once", () => {
  const loans = new WindowLoans();
  const firstOffer = loans.offer("b", 0);
  const window = new UploadWindow(loans, "a");
  const idle = (isHolding: boolean) => {
    for (let sweep = 0; sweep < 20; sweep++) window.sweep(isHolding);
    return loans.offer("b", 0);
  };
  window.renew(65_536);
  const busyOffer = loans.offer("b", 0);
  assert(busyOffer < firstOffer);
  assertEquals([true, false, true, false].map(idle), [
    busyOffer,
    firstOffer,
    busyOffer,
    firstOffer,
  ]);
  assertEquals([window.renew(65_536), loans.offer("b", 0)], [65_536, busyOffer]);
  idle(false);
  window.close();
  assertEquals([idle(true), loans.offer("a", 0)], [firstOffer, firstOffer]);
});

Deno.test("loans stay within their bound, an address gets a part, and all return", () => {
  for (let seed = 0; seed < 20; seed++) {
    const dice = new Dice(seed);
    const loans = new WindowLoans();
    const firstOffer = loans.offer("new", 0);
    const addresses = dice.pick([1, 2, 50]);
    const uploads = Array.from({ length: 300 }, () => ({
      window: new UploadWindow(loans, `${dice.below(addresses)}`),
      loanBytes: 0,
    }));
    for (let step = 0; step < 3_000; step++) {
      const upload = dice.pick(uploads);
      const bytes = dice.size(16);
      const credit = upload.window.renew(bytes);
      upload.loanBytes += credit - bytes;
      assert(Number.isInteger(credit) && credit >= 0 && upload.loanBytes >= 0, `seed ${seed}`);
      if (dice.oneIn(3)) upload.window.sweep(true);
    }
    const lent = uploads.reduce((sum, { loanBytes }) => sum + loanBytes, 0);
    assert(lent <= HTTP2_LOANS_BYTES / (addresses === 1 ? 4 : 1), `seed ${seed}`);
    for (const { window } of uploads) window.close();
    assertEquals([loans.offer("new", 0), loans.offer("0", 0)], [firstOffer, firstOffer]);
  }
});

Deno.test("a stream that only trickles borrows little, however long it lasts", () => {
  const window = new UploadWindow(new WindowLoans(), "a");
  let loanBytes = 0;
  for (let sweep = 0; sweep < 10_000; sweep++) {
    loanBytes += window.renew(100) - 100;
    window.sweep(false);
  }
  assert(loanBytes < 10_000);
});
