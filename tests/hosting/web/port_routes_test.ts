/** The proxy's side of `ports`: draining, waiting for a replacement, and published ports. */
import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import type { NodeId } from "../../../lib/base/core/mod.ts";
import { portRoute } from "../../../lib/hosting/routes/mod.ts";
import {
  PUBLIC_ADDRESS_CONNECTIONS,
  PUBLIC_CONNECTIONS,
  PUBLIC_DIALS,
  PUBLIC_LINGER_MS,
  PUBLIC_PORT_CONNECTIONS,
  RELAY_OUTAGE_MS,
  RELAY_SESSION_MS,
} from "../../../lib/hosting/web/limits.ts";
import { PeerNetwork } from "../../../lib/hosting/web/peers/mod.ts";
import { PublicClients } from "../../../lib/hosting/web/proxy/public_clients.ts";
import { RelayServer } from "../../../lib/hosting/web/proxy/relay_server.ts";
import { StandbyWaits } from "../../../lib/hosting/web/proxy/standby_waits.ts";
import { WorkerConnections } from "../../../lib/hosting/web/proxy/worker_connections.ts";
import { dial, exchange } from "../../support/echo_server.ts";
import { eventually } from "../../support/eventually.ts";
import { freePort } from "../../support/free_ports.ts";
import { linkPeers } from "../../support/web/linked_peers.ts";

const host = "127.0.0.1";
const program = portRoute("app/web", "shop", 80);
const GET = "GET / HTTP/1.1\r\n\r\n";
const OK = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
/** Stands in for a wildcard address. Only Linux has it. */
const bind = "127.0.0.2";

Deno.test("a drain waits for requests, and not for idle connections", async () => {
  // The client sends the first text, and the two sides then take turns.
  const cases = [
    { texts: [], outcome: "drained" },
    { texts: [GET], outcome: "waits" },
    { texts: [GET, OK], outcome: "closed" },
    { texts: [GET, OK, GET], outcome: "waits" },
    { texts: [GET, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n"], outcome: "waits" },
    { texts: ["query"], outcome: "waits" },
    { texts: ["query", "rows"], outcome: "drained" },
    { texts: ["query", "rows", "query"], isServed: true, outcome: "waits" },
    { texts: ["query", "rows", "query"], outcome: "drained" },
  ];
  for (const { texts, isServed = false, outcome } of cases) {
    const connections = new WorkerConnections(new StandbyWaits());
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
  const [near, far] = networks.map((each) => new RelayServer(each, new StandbyWaits())) as [
    RelayServer,
    RelayServer,
  ];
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
  const relays = new RelayServer(new PeerNetwork(), new StandbyWaits());
  cleanups.defer(() => relays.apply({ relays: [], workers: [] }));
  using server = Deno.listen({ hostname: host, port: 0 });
  const workers = [{ program, port: server.addr.port }];
  const relay = { host, port: freePort(), program };
  await relays.apply({ relays: [relay], workers });
  const inner = await Promise.all([dial(host, relay.port), server.accept()]);
  await relays.apply({ relays: [relay, { ...relay, bind }], workers });
  const outer = await Promise.all([dial(bind, relay.port), server.accept()]);
  await relays.apply({ relays: [relay], workers });
  for (const { readable } of outer) assertEquals(await Array.fromAsync(readable), []);
  assertEquals(await Promise.all(inner.map((side) => exchange(side, "hi"))), ["hi", "hi"]);
});

Deno.test("an outside client that ignores the program's close loses its place", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  await using cleanups = new AsyncDisposableStack();
  const relays = new RelayServer(new PeerNetwork(), new StandbyWaits());
  cleanups.defer(() => relays.apply({ relays: [], workers: [] }));
  using server = Deno.listen({ hostname: host, port: 0 });
  const relay = { host, port: freePort(), program, bind };
  await relays.apply({ relays: [relay], workers: [{ program, port: server.addr.port }] });
  using client = await dial(bind, relay.port);
  using accepted = await server.accept();
  const byte = new Uint8Array(1);
  relays.retry(performance.now() + PUBLIC_LINGER_MS);
  await accepted.closeWrite();
  assertEquals(await client.read(byte), null);
  await client.write(byte);
  assertEquals(await accepted.read(byte), 1);
  relays.retry(performance.now() + PUBLIC_LINGER_MS);
  assertEquals(await accepted.read(byte), null);
});

Deno.test("a silent peer delays only the outside clients of its own programs", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  await using cleanups = new AsyncDisposableStack();
  const peers = new PeerNetwork();
  let dials = 0;
  peers.instancesOf = () => [{ id: "silent" as NodeId, name: "silent", details: {} }];
  peers.connect = () => new Promise(() => dials++);
  const relays = new RelayServer(peers, new StandbyWaits());
  cleanups.defer(() => relays.apply({ relays: [], workers: [] }));
  using server = Deno.listen({ hostname: host, port: 0 });
  const near = { host, port: freePort(), program, bind };
  const far = { host, port: freePort(), program: "far/mail", bind };
  await relays.apply({ relays: [near, far], workers: [{ program, port: server.addr.port }] });
  for (let at = 0; at < 2 * PUBLIC_DIALS; at++) cleanups.use(await dial(bind, far.port));
  await eventually("the dials hang", () => dials >= PUBLIC_DIALS);
  cleanups.use(await dial(bind, near.port));
  cleanups.use(await server.accept());
  assertEquals(dials, PUBLIC_DIALS);
});

Deno.test("outside clients are bounded by address, by port and in total", () => {
  const clients = new PublicClients();
  const admitted = (admit: (at: number) => Disposable | undefined): number => {
    const all = Array.from({ length: 2 * PUBLIC_CONNECTIONS }, (_, at) => admit(at));
    for (const each of all) each?.[Symbol.dispose]();
    return all.filter(Boolean).length;
  };
  assertEquals(admitted(() => clients.admit(25, "a")), PUBLIC_ADDRESS_CONNECTIONS);
  for (const network of ["2001:db8::", "2001:db8:1:2:3:4:5:"]) {
    assertEquals(admitted((at) => clients.admit(25, network + at)), PUBLIC_ADDRESS_CONNECTIONS);
  }
  for (const form of ["10.0.0.N", "::ffff:10.0.0.N", "2001::N:1:2:3:4"]) {
    const admit = (at: number) => clients.admit(25, form.replace("N", `${at % 256}`));
    assertEquals(admitted(admit), PUBLIC_PORT_CONNECTIONS);
  }
  assertEquals(admitted((at) => clients.admit(at, "a")), PUBLIC_CONNECTIONS);
});
