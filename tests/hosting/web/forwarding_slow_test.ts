import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import * as http from "node:http";
import type { Readable, Writable } from "node:stream";
import { PEER_DIALS } from "../../../lib/hosting/web/peers/limits.ts";
import { RemoteUpstream } from "../../../lib/hosting/web/proxy/remote_upstream.ts";
import { eventually } from "../../support/eventually.ts";
import { freePort } from "../../support/free_ports.ts";
import { ask, head, RawClient, startWorker } from "../../support/web/http_peers.ts";
import { RELEASE, sees, startMembers, WEB } from "../../support/web/linked_members.ts";
import { linkPeers } from "../../support/web/linked_peers.ts";
import { Proxy, test } from "../../support/web/local_proxy.ts";

async function post(port: number, body: string, ...headers: string[]): Promise<string> {
  const start = head("POST /", "Connection: close", `Content-Length: ${body.length}`, ...headers);
  const text = (await new RawClient(port, start + body).closed()).replace(/^.* 100 .*\s+/, "");
  return `${text.slice(9, 12)} ${text.slice(text.indexOf("\r\n\r\n") + 4)}`.trim();
}

function announceMove(
  { server }: Proxy,
  stage: "stopping" | "starting",
  programs = [WEB],
): Promise<unknown> {
  const moves = [{ app: "shop", id: 1, stage, holdMs: 600_000, programs, services: [] }];
  return server.execute({ type: "member", facts: { moves } });
}

const countBytes: http.RequestListener = (request, response) => {
  let bytes = 0;
  request.on("data", (chunk) => bytes += chunk.length).on("end", () => response.end(`${bytes}`));
};

test("a local worker is preferred, and a forwarded request counts once", async () => {
  await using near = await startWorker("near");
  await using far = await startWorker("far");
  await using members = await startMembers([[near.port], [far.port]], { accessLog: true });
  const [a, b] = members;
  const { peers } = a.server;
  const connect = peers.connect.bind(peers);
  let dials = 0;
  peers.connect = (...wanted) => (dials++, connect(...wanted));
  for (let count = 0; count < 2; count++) assertEquals(await ask(a.port), "200 near");
  await a.route([]);
  assertEquals([await post(a.port, "x"), await ask(a.port), dials], ["200 far", "200 far", 1]);
  assertEquals(await ask(a.port, "HEAD /"), "200");
  assertEquals(await ask(a.port, "GET /.muster/up"), "200 Ready");
  await a.server.execute({ type: "member", facts: { isDrained: true } });
  assertEquals(await ask(a.port, "GET /.muster/up"), "503 The node is drained");
  assertEquals(await ask(a.port), "200 far");
  await b.route([]);
  assertEquals(await ask(a.port), "503 No worker is ready");
  assertEquals(await ask(b.port, "GET /.muster/up"), "503 No worker is ready");
  const reports = members.map(({ server }) => server.takeReport());
  assertEquals(
    reports.map(({ traffic: [each] }) => [each?.statuses, each?.forwarded, each?.inFlight]),
    [[[0, 2, 0, 0, 1, 0], 4, 0], [[0, 4, 0, 0, 0, 0], 0, 0]],
  );
  assertEquals(reports.map(({ log }) => log.length), [3, 4]);
  assertMatch(`${reports[1]?.log[0]?.[1]}`, /^client=127.0.0.1 via=m0 host=app.test method=POST/);
});

test("a worker sees the same request through a hop as without", async () => {
  await using worker = await startWorker((_, response) =>
    response.writeHead(503, { "Proxy-Connection": "refused", "Content-Length": 3 }).end("own")
  );
  const sent = ["X-Forwarded-For: 192.0.2.1", "X-Forwarded-Proto: https", "X_Real_IP: 192.0.2.1"];
  sent.push("X-Name: caf\xe9", `Cookie: ${"c".repeat(32_560)}`);
  for (const trustedProxies of [["10.0.0.0/8"], ["127.0.0.1"]]) {
    await using members = await startMembers([[], [worker.port]], { trustedProxies });
    const seen: string[] = [];
    for (const { port } of members) {
      assertEquals(await ask(port, "GET //a/../%2e?q", ...sent), "503 own");
      assertEquals(await post(port, "x", ...sent), "503 own");
      const requests = worker.seen.splice(0).map(({ url, rawHeaders }) => [url, rawHeaders]);
      seen.push(requests.join().replaceAll(`${port}`, "PORT"));
    }
    assertEquals(seen[0], seen[1]);
    assertEquals(seen[0]?.includes("192.0.2.1"), trustedProxies[0] === "127.0.0.1");
  }
});

test("with affinity, all members send a client to the same worker", async () => {
  await using stack = new AsyncDisposableStack();
  const start = async (name: string) => stack.use(await startWorker(name)).port;
  await using members = await startMembers(
    [[], [await start("b")], [await start("c1"), await start("c2")]],
    { affinity: "address", trustedProxies: ["127.0.0.1"] },
  );
  const all = new Set<string>();
  for (let client = 0; all.size < 3 || client < 10; client++) {
    assert(client < 200, "some worker gets no client");
    const answers = await Promise.all(
      members.map(({ port }) => ask(port, "GET /", `X-Forwarded-For: 192.0.2.${client}`)),
    );
    assertEquals(new Set(answers).size, 1);
    all.add(`${answers[0]}`);
  }
  assertEquals([...all].sort(), ["200 b", "200 c1", "200 c2"]);
});

test("a request that expects 100 gets it although its body is empty, on any member", async () => {
  await using worker = await startWorker("stored");
  await using members = await startMembers([[worker.port], []]);
  for (const { port } of members) {
    using client = new RawClient(port, head("PUT /", "Expect: 100-continue", "Content-Length: 0"));
    const text = await client.until("stored");
    assertMatch(text, /^HTTP\/1.1 100 Continue\r\n\r\nHTTP\/1.1 200 (?![^]*close)/);
  }
});

test("a POST goes to another member after a refusal, and never once it was sent", async () => {
  await using good = await startWorker(countBytes);
  await using dying = await startWorker((request) => request.socket.destroy());
  await using members = await startMembers([[], [freePort()], [good.port]]);
  const [a, b, c] = members;
  for (const [bytes, ...headers] of [[0], [300_000], [5, "Expect: 100-continue"]] as const) {
    for (let turn = 0; turn < 2; turn++) {
      assertEquals(await post(a.port, "x".repeat(bytes), ...headers), `200 ${bytes}`);
    }
  }
  assertEquals(good.seen.splice(0).length, 6);
  assertEquals(b.server.takeReport().traffic[0]?.statuses, [0, 0, 0, 0, 0, 0]);
  await b.route([dying.port]);
  const answers = [await post(a.port, "x"), await post(a.port, "x")];
  assertEquals(answers.sort(), ["200 1", "502 The worker failed"]);
  assertEquals([good.seen.length, dying.seen.length], [1, 1]);
  assertEquals([await ask(a.port), await ask(a.port)], ["200 0", "200 0"]);

  await using hung = await startWorker(() => {});
  await Promise.all([b.route([hung.port]), c.route([])]);
  await sees(a, 1);
  const lost = [post(a.port, "x"), ask(a.port, "DELETE /"), ask(a.port)];
  await eventually("the worker has them", () => hung.seen.length === 3);
  await c.route([good.port]);
  await sees(a, 2);
  await b.server.peers.follow(null);
  assertEquals((await Promise.all(lost)).map((each) => each.slice(0, 3)), ["502", "502", "200"]);
});

test("a worker gets nothing of a forwarded POST before its body", async () => {
  await using worker = await startWorker("ok");
  await using members = await startMembers([[], [worker.port]]);
  const stream = await members[0].server.peers.connect("m1", "http", WEB);
  const connected = once(worker.server, "connection");
  stream.resume().write(head("POST /", "Content-Length: 1"));
  assertMatch(`${await once(stream, "data")}`, /^HTTP\/1.1 102 /);
  const [socket] = await connected;
  stream.destroy();
  await once(socket, "close");
  assertEquals(worker.seen.length, 0);
});

test("requests whose clients have left cost no handshakes", async () => {
  await using members = await startMembers([[], [1]]);
  const [{ server: { peers } }, b] = members;
  let handshakes = 0;
  b.server.peers.serve("http", {
    ready: () => [[WEB, {}]],
    receive: ({ accept }) => void (handshakes++, accept()),
  });
  const upstream = new RemoteUpstream(peers, { id: "m1", name: "m1" }, WEB);
  for (let count = 0; count < 4 * PEER_DIALS; count++) {
    upstream.connect(() => {}, () => {}).destroy();
  }
  await new Promise((resolve, reject) => upstream.connect(resolve, reject));
  assert(handshakes <= PEER_DIALS + 1, `${handshakes} handshakes`);
});

test("a member's malformed announcement harms no other", async () => {
  await using worker = await startWorker("ok");
  await using members = await startMembers([[], [], [worker.port]]);
  const [a, b] = members;
  a.isSweeping = false;
  b.server.peers.serve("http", {
    ready: () => [[WEB, { listener: { toString: 1 }, release: [] }]],
    receive: ({ refuse }) => refuse("no"),
  });
  await sees(a, 2);
  a.server.sweep();
  a.isSweeping = true;
  assertEquals([await ask(a.port), await ask(a.port)], ["200 ok", "200 ok"]);
});

test("requests wait for a remote copy that is replaced, also under another name", async () => {
  await using worker = await startWorker("ok");
  await using members = await startMembers([[], [worker.port]], { port: 3000 });
  const [a, b] = members;
  await b.stand(0, { role: "standby", holdMs: 60_000 });
  const isHeld = () => a.server.peers.instancesOf("http", WEB)[0]?.details["holdMs"] !== undefined;
  await eventually("the hold is known", isHeld);
  const answer = post(a.port, "x");
  await a.inFlight(1);
  a.server.sweep(performance.now() + 1_000);
  assertEquals(await ask(a.port, "GET /.muster/up"), "200 The program is being replaced");
  const next = { ...RELEASE, release: 2, port: b.port };
  await b.open([worker.port], { port: 3000, forward: true }, "shop/site", next);
  assertEquals(await answer, "200 ok");
});

test("in a rollout, a request never reaches the program of another port", async () => {
  await using web = await startWorker("web");
  await using other = await startWorker("other");
  await using members = await startMembers([[], [web.port]]);
  const [a, b] = members;
  await b.route([]);
  await b.open([other.port], { forward: true }, "shop/site", { ...RELEASE, release: 2 });
  await eventually("it is known", () => a.server.peers.instancesOf("http", "shop/site").length > 0);
  assertEquals(await post(a.port, "x"), "503 No worker is ready");
  assertEquals(await ask(a.port, "GET /.muster/up"), "503 No worker is ready");
});

test("pooled connections do not outlast a program's move to another port", async () => {
  await using web = await startWorker("web");
  await using other = await startWorker("other");
  await using members = await startMembers([[], [web.port]]);
  const [a, b] = members;
  assertEquals(await post(a.port, "x"), "200 web");
  const next = { ...RELEASE, release: 2 };
  await b.stand(0, { role: "standby" });
  await b.open([web.port], { port: freePort(), forward: true }, WEB, next);
  await b.open([other.port], { port: b.port, forward: true }, "shop/site", next);
  await eventually("it is known", () => a.server.peers.instancesOf("http", "shop/site").length > 0);
  assertEquals(await post(a.port, "x"), "200 web");
});

test("requests wait for a remote copy that starts, which is not up yet", async () => {
  await using worker = await startWorker("ok");
  await using members = await startMembers([[], [worker.port]]);
  const [a, b] = members;
  await b.route([]);
  await sees(a, 0);
  await b.open([], { forward: true }, WEB, RELEASE);
  await sees(a, 1);
  const answer = post(a.port, "x");
  await a.inFlight(1);
  a.server.sweep(performance.now() + 1_000);
  assertEquals(await ask(a.port, "GET /.muster/up"), "503 No worker is ready");
  await b.stand(2, { role: "active" }, worker.port);
  assertEquals(await answer, "200 ok");
});

test("during a move, requests wait on every member, although none has a copy", async () => {
  await using worker = await startWorker(countBytes);
  await using members = await startMembers([[], [worker.port], []]);
  const [, holder, standby] = members;
  for (const member of members) await announceMove(member, "stopping");
  await holder.server.execute({ type: "close", route: 0, timeoutMs: 0 });
  for (const member of members) await sees(member, 0);
  const answers = members.map(({ port }) => post(port, "abc"));
  for (const member of members) {
    await member.inFlight(1);
    // In the first sweep, a request may still be waiting for its body.
    for (let sweep = 0; sweep < 2; sweep++) {
      member.server.sweep(performance.now() + 5_000);
      assertEquals(await ask(member.port, "GET /.muster/up"), "200 The program is being replaced");
    }
  }
  await standby.route([worker.port]);
  assertEquals(await Promise.all(answers), ["200 3", "200 3", "200 3"]);
});

test("a move holds no request for a program that is stopped, or has served since", async () => {
  await using worker = await startWorker("ok");
  await using members = await startMembers([[], [worker.port]]);
  const [forwarder, holder] = members;
  for (const member of members) {
    await announceMove(member, "starting");
    member.server.sweep();
  }
  await holder.route([]);
  await sees(forwarder, 0);
  const assertFails = async (member: typeof holder) => {
    assertEquals(await ask(member.port, "GET /.muster/up"), "503 No worker is ready");
    const answer = ask(member.port);
    await member.inFlight(1);
    member.server.sweep(performance.now() + 60_000);
    assertEquals(await answer, "503 No worker is ready");
  };
  for (const member of members) await assertFails(member);

  await using stopped = await startMembers([[], []]);
  await announceMove(stopped[0], "starting", ["shop/other"]);
  await assertFails(stopped[0]);
});

test("a handover waits for a request, but not for a WebSocket or an event stream", async () => {
  await using worker = await startWorker((request, response) => {
    response.writeHead(200, { "Content-Type": "text/event-stream" }).write("hello");
    if (request.method === "POST") request.pipe(response);
  });
  worker.server.on("upgrade", (_, socket) => {
    socket.write("HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhello");
    socket.on("error", () => {}).pipe(socket);
  });
  await using members = await startMembers([[], [worker.port]]);
  const [{ port }, holder] = members;
  using upload = new RawClient(port, head("POST /", "Content-Length: 5") + "x");
  using events = new RawClient(port, head("GET /"));
  using socket = new RawClient(port, head("GET /", "Connection: Upgrade", "Upgrade: websocket"));
  for (const client of [upload, events, socket]) await client.until("hello");
  await announceMove(holder, "stopping");
  await holder.route([]);
  holder.server.sweep(performance.now() + 2_000);
  await Promise.all([events.closed(), socket.closed()]);
  upload.write("last");
  await upload.until("last");
  await holder.server.execute({ type: "drained", route: 0, upstream: worker.port });
});

test("streams, trailers and WebSockets cross the hop, and outlast the forwarder's route", async () => {
  await using worker = await startWorker((request, response) => {
    request.on("end", () => response.addTrailers({ "grpc-status": "0" })).pipe(response);
  });
  worker.server.on("upgrade", (_, socket) => {
    socket.write("HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhello");
    socket.on("error", () => {}).pipe(socket);
  });
  await using members = await startMembers([[], [worker.port]]);
  const [a, b] = members;
  using duplex = new RawClient(a.port, head("POST /", "Transfer-Encoding: chunked"));
  using socket = new RawClient(a.port, head("GET /", "Connection: Upgrade", "Upgrade: websocket"));
  await socket.until("hello");
  for (const word of ["first", "again"]) {
    duplex.write(`5\r\n${word}\r\n`);
    socket.write(word);
    await Promise.all([duplex.until(word), socket.until(word)]);
    await a.server.execute({ type: "close", route: 1, timeoutMs: 0 });
  }
  duplex.write("0\r\n\r\n");
  await duplex.until("grpc-status: 0");
  socket.socket.end("last");
  assertStringIncludes(await socket.closed(), "againlast");
  await b.inFlight(0);
});

test("a slow reader holds back the writer across the hop, in both directions", async () => {
  const [piece, pieces] = [Buffer.alloc(1 << 16), 1_536];
  const transfer = async (writer: Writable, opened: Promise<Readable>) => {
    let [written, seen, quiet, bytes] = [0, 0, 0, 0];
    const pump = () => {
      while (written++ < pieces) if (!writer.write(piece)) return;
      writer.end();
    };
    writer.on("drain", pump);
    pump();
    const reader = await opened;
    await eventually("the writer stalls", () => {
      [quiet, seen] = [written === seen ? quiet + 1 : 0, written];
      return quiet > 20;
    });
    assert(written < pieces, "everything was buffered");
    await once(reader.on("data", (chunk) => bytes += chunk.length), "end");
    assertEquals(bytes, pieces * piece.length);
  };
  await using worker = await startWorker(() => {});
  await using members = await startMembers([[], [worker.port]]);
  const request = http.request({ host: "127.0.0.1", port: members[0].port, method: "POST" });
  const served = once(worker.server, "request");
  await transfer(request, served.then(([incoming]) => incoming));
  await transfer((await served)[1], once(request, "response").then(([incoming]) => incoming));
});

test("a hop keeps the bytes above 127 in a response", async () => {
  await using worker = await startWorker(({ url }, response) => {
    if (url === "/length") response.setHeader("Content-Length", 3);
    response.writeHead(200, { "X-Name": "caf\xe9" }).end(Buffer.of(0x80, 0xe9, 0xff));
  });
  await using members = await startMembers([[], [worker.port]]);
  for (const path of ["/chunked", "/length"]) {
    const client = new RawClient(members[0].port, head(`GET ${path}`, "Connection: close"));
    assertMatch(await client.closed(), /X-Name: caf\xe9\r\n.*\n\x80\xe9\xff/s);
  }
});

test("a request does not wait for a program whose hosts are down", async () => {
  await using proxy = new Proxy({ waitMs: 600_000 });
  const port = await proxy.open([], { forward: true }, WEB, {
    ...RELEASE,
    port: 0,
    isForwarder: true,
  });
  const { peers } = proxy.server;
  const down = { kind: "http", program: WEB, isDown: true } as const;
  await announceMove(proxy, "stopping");
  const answer = ask(port);
  await linkPeers([peers], [down]);
  assertEquals(await answer.finally(() => peers.follow(null)), "503 No worker is ready");
});
