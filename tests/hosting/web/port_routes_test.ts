/** The proxy's side of `ports`: draining, waiting for a replacement, and published ports. */
import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import { portRoute, randomBelow, SeededRandom } from "../../../lib/base/core/mod.ts";
import {
  PUBLIC_ADDRESS_CONNECTIONS,
  PUBLIC_CONNECTIONS,
  PUBLIC_PORT_CONNECTIONS,
  RELAY_OUTAGE_MS,
  RELAY_SESSION_MS,
} from "../../../lib/hosting/web/limits.ts";
import { PeerNetwork } from "../../../lib/hosting/web/peers/mod.ts";
import { HttpTurns } from "../../../lib/hosting/web/proxy/http_turns.ts";
import { PublicClients } from "../../../lib/hosting/web/proxy/public_clients.ts";
import { RelayServer } from "../../../lib/hosting/web/proxy/relay_server.ts";
import { WorkerConnections } from "../../../lib/hosting/web/proxy/worker_connections.ts";
import { dial, exchange } from "../../support/echo_server.ts";
import { eventually } from "../../support/eventually.ts";
import { freePort } from "../../support/free_ports.ts";
import { linkPeers } from "./linked_peers.ts";

const host = "127.0.0.1";
const program = portRoute("app/web", "shop", 80);
const GET = "GET / HTTP/1.1\r\n\r\n";
const OK = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
/** The bodies look like responses, and must pass unchanged. */
const SIZED = `content-length: ${OK.length}\r\n\r\n${OK}`;
const CHUNKED = `Transfer-Encoding: chunked\r\n\r\n${OK.length.toString(16)};a=b\r\n${OK}\r\n0\r\n`;
const EXCHANGES = [
  { request: GET, response: `HTTP/1.1 200 OK\r\n${SIZED}` },
  { request: GET, response: `HTTP/1.1 200 OK\r\n${CHUNKED}Sum: 1\r\n\r\n` },
  { request: GET, response: "HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n" },
  { request: GET + GET, response: OK + OK },
  { request: "HEAD / HTTP/1.1\r\n\r\n", response: "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n" },
  { request: `PUT / HTTP/1.1\r\n${SIZED}`, response: `HTTP/1.1 100 Continue\r\n\r\n${OK}` },
  { request: `PUT / HTTP/1.1\r\n${CHUNKED}\r\n`, response: "HTTP/1.1 204\r\n\r\n" },
];

Deno.test("an HTTP connection is idle exactly between exchanges, however they are split", () => {
  const random = new SeededRandom(1);
  function* piecesOf(text: string): Generator<Uint8Array> {
    const most = 1 + randomBelow(random, text.length);
    for (let at = 0; at < text.length;) {
      yield Buffer.from(text.slice(at, at += 1 + randomBelow(random, most)));
    }
  }
  const turns = new HttpTurns();
  for (let round = 0; round < 2_000; round++) {
    const { request, response } = EXCHANGES[randomBelow(random, EXCHANGES.length)]!;
    for (const piece of piecesOf(request)) turns.fromClient(piece);
    let passed = "";
    for (const piece of piecesOf(response)) {
      assertEquals(turns.state, "busy");
      passed += Buffer.from(turns.fromServer(piece, true));
    }
    assertEquals(turns.state, "idle");
    assertEquals(passed.replace("\r\nConnection: close", ""), response);
    assert(passed.includes(OK) || !response.startsWith("HTTP/1.1 200") || !response.includes(OK));
  }
});

Deno.test("only the head of an HTTP response is told to close its connection", () => {
  const answer = (...texts: string[]) => {
    const turns = new HttpTurns();
    return texts.map((text, at) =>
      at % 2 === 0
        ? turns.fromClient(Buffer.from(text))
        : String(turns.fromServer(Buffer.from(text), true))
    ).at(-1);
  };
  assertEquals(
    answer(GET, `HTTP/1.1 200 OK\r\nconnection: keep-alive\r\nKeep-Alive: timeout=5\r\n${SIZED}`),
    `HTTP/1.1 200 OK\r\n${SIZED.replace("\r\n", "\r\nConnection: close\r\n")}`,
  );
  assertEquals(answer("GET key\r\n", OK), OK);
  assertEquals(answer(GET, "HTTP/1.1 101 Switching Protocols\r\n\r\n", GET, OK), OK);
  assertEquals(answer("CONNECT db:80 HTTP/1.1\r\n\r\n", OK, GET, OK), OK);
});

Deno.test("a drain waits for requests, and not for idle connections", async () => {
  // The client sends the first text, and the two sides then take turns.
  const cases = [
    { texts: [], outcome: "drained" },
    { texts: [GET], outcome: "waits" },
    { texts: [GET, OK], outcome: "closed" },
    { texts: [GET, OK, GET], outcome: "waits" },
    { texts: [GET, `HTTP/1.1 200 OK\r\n${CHUNKED}`], outcome: "waits" },
    { texts: ["query"], outcome: "waits" },
    { texts: ["query", "rows"], outcome: "drained" },
    { texts: ["query", "rows", "query"], isServed: true, outcome: "waits" },
    { texts: ["query", "rows", "query"], outcome: "drained" },
  ];
  for (const { texts, isServed = false, outcome } of cases) {
    const connections = new WorkerConnections();
    let reading = Promise.withResolvers<Uint8Array>();
    let found: string | undefined;
    const end = connections.watch({ program, port: 1 }, {
      read: () => (reading = Promise.withResolvers()).promise,
      write: () => Promise.resolve(),
      closeWrite: () => Promise.resolve(),
      close: () => found = "closed",
    });
    const readOn = (): Promise<void> => end.read().then(readOn);
    void readOn();
    for (const [at, text] of texts.entries()) {
      if (at % 2 === 0) await end.write(Buffer.from(text));
      else reading.resolve(Buffer.from(text));
      await setImmediate();
    }
    void connections.drain([1]).then(() => found ??= "drained");
    connections.sweep(performance.now() + RELAY_SESSION_MS, () => isServed);
    await setImmediate();
    assertEquals(found ?? "waits", outcome, JSON.stringify(texts));
  }
});

Deno.test("a client waits for as long as another member replaces its program", async () => {
  await using cleanups = new AsyncDisposableStack();
  const networks = [new PeerNetwork(), new PeerNetwork()];
  const [near, far] = networks.map((each) => new RelayServer(each)) as [RelayServer, RelayServer];
  const sweep = () => networks.forEach((each) => each.sweep(performance.now()));
  cleanups.adopt(setInterval(sweep, 10), clearInterval);
  for (const each of networks) cleanups.defer(() => each.follow(null));
  cleanups.defer(() => near.apply({ relays: [], workers: [] }));
  await linkPeers(networks, [{ kind: "tcp", program: "app/web" }]);
  await far.apply({ relays: [], workers: [], expected: ["app/web"] });
  await eventually("it is announced", () => [...networks[0]!.programs("tcp")].length > 0);
  const port = freePort();
  await near.apply({ relays: [{ host, port, program }], workers: [] });
  const reply = exchange(await dial(host, port), "early");
  for (let turn = 0; turn < 20; turn++) {
    await setImmediate();
    near.retry(performance.now() + turn * RELAY_OUTAGE_MS);
  }
  using server = Deno.listen({ hostname: host, port: 0 });
  using standby = Deno.listen({ hostname: host, port: 0 });
  const workers = [server, standby]
    .map((each) => ({ program, port: each.addr.port, isStandby: each === standby }));
  await far.apply({ relays: [], workers });
  const served = server.accept().then((accepted) => exchange(accepted, "late"));
  assertEquals(await reply, "late");
  assertEquals(await served, "early");
});

Deno.test("publishing a port keeps its private clients, and ending that closes the others", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  await using cleanups = new AsyncDisposableStack();
  const relays = new RelayServer(new PeerNetwork());
  cleanups.defer(() => relays.apply({ relays: [], workers: [] }));
  using server = Deno.listen({ hostname: host, port: 0 });
  const workers = [{ program, port: server.addr.port }];
  const relay = { host, port: freePort(), program };
  const bind = "127.0.0.2";
  await relays.apply({ relays: [relay], workers });
  const inner = await Promise.all([dial(host, relay.port), server.accept()]);
  await relays.apply({ relays: [relay, { ...relay, bind }], workers });
  const outer = await Promise.all([dial(bind, relay.port), server.accept()]);
  await relays.apply({ relays: [relay], workers });
  for (const { readable } of outer) assertEquals(await Array.fromAsync(readable), []);
  assertEquals(await Promise.all(inner.map((side) => exchange(side, "hi"))), ["hi", "hi"]);
});

Deno.test("outside clients are bounded by address, by port and in total", () => {
  const clients = new PublicClients();
  const admitted = (admit: (at: number) => Disposable | undefined): number => {
    const all = Array.from({ length: 2 * PUBLIC_CONNECTIONS }, (_, at) => admit(at));
    for (const each of all) each?.[Symbol.dispose]();
    return all.filter(Boolean).length;
  };
  assertEquals(admitted(() => clients.admit(25, "a")), PUBLIC_ADDRESS_CONNECTIONS);
  assertEquals(admitted((at) => clients.admit(25, `${at}`)), PUBLIC_PORT_CONNECTIONS);
  assertEquals(admitted((at) => clients.admit(at, "a")), PUBLIC_CONNECTIONS);
});
