import { Duplex } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { randomBelow, SeededRandom } from "../../../lib/base/core/mod.ts";
import { copyRoute } from "../../../lib/hosting/routes/mod.ts";
import { RELAY_OUTAGE_MS } from "../../../lib/hosting/web/limits.ts";
import { FramedStream } from "../../../lib/hosting/web/proxy/framed_stream.ts";
import { PeerNetwork } from "../../../lib/hosting/web/peers/mod.ts";
import { RelayServer } from "../../../lib/hosting/web/proxy/relay_server.ts";
import { StandbyWaits } from "../../../lib/hosting/web/proxy/standby_waits.ts";
import { dial, exchange } from "../../support/echo_server.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free_ports.ts";
import { linkPeers } from "../../support/web/linked_peers.ts";

const [host, program] = ["127.0.0.1", "db/echo"];

for (const way of ["on one member", "between members", "between members with TLS"]) {
  Deno.test(`a relay passes bytes and their end ${way}`, async (t) => {
    await using cleanups = new AsyncDisposableStack();
    const networks = [0, 1].map(() => new PeerNetwork());
    const [near, far] = networks.map((each) => new RelayServer(each, new StandbyWaits())) as [
      RelayServer,
      RelayServer,
    ];
    const sweep = () => networks.forEach((each) => each.sweep(performance.now()));
    cleanups.adopt(setInterval(sweep, 10), clearInterval);
    for (const each of networks) cleanups.defer(() => each.follow(null));
    cleanups.defer(() => near.apply({ relays: [], workers: [] }));
    await linkPeers(networks, [{ kind: "tcp", program }], way.endsWith("TLS"));
    using server = Deno.listen({ hostname: host, port: 0 });
    const [port = 0, deadPort = 0] = freePorts(2);
    const relays = [{ host, port, program }];
    const workers = [deadPort, server.addr.port]
      .map((port) => ({ program, port }));
    const connect = () => Promise.all([dial(host, port), server.accept()]);
    const bothWays =
      async () => [await connect(), (await connect()).reverse() as [Deno.TcpConn, Deno.TcpConn]];

    await t.step("it binds exclusively, once the port is free", async () => {
      const stranger = Deno.listen({ hostname: host, port });
      await near.apply({ relays, workers: [] });
      assertStringIncludes(String(near.failures), `${port} for db/echo: the port is in use`);
      stranger.close();
      while (near.failures.length > 0) near.retry();
      await near.apply({ relays: [], workers: [] });
      await near.apply({ relays, workers: [] });
      // Another test's fork may hold the socket briefly. This wait gives the event loop no turn.
      for (const end = Date.now() + 5_000; near.failures[0] && Date.now() < end;) near.retry();
      assertEquals(near.failures, []);
    });

    await t.step("after a long outage, a client does not wait", async () => {
      near.retry(performance.now() + RELAY_OUTAGE_MS);
      assertEquals(await exchange(await dial(host, port), ""), "");
      near.retry();
    });

    await t.step("a client waits for a copy, until its deadline", async () => {
      const late = await dial(host, port);
      const expiring = setInterval(() => near.retry(Infinity), 1);
      await exchange(late, "").finally(() => clearInterval(expiring));
      near.retry();
      cleanups.adopt(setInterval(() => near.retry(), 10), clearInterval);
      const [accepted, reply] = [server.accept(), exchange(await dial(host, port), "early")];
      if (way === "on one member") await near.apply({ relays, workers });
      else await far.apply({ relays: [], workers });
      assertEquals([await exchange(await accepted, "late"), await reply], ["early", "late"]);
    });

    await t.step("during a move, a client waits beyond the usual deadlines", async () => {
      await near.apply({ relays, workers: [] });
      await far.apply({ relays: [], workers: [] });
      await eventually(
        "no copy is left",
        () => networks[0]?.instancesOf("tcp", program).length === 0,
      );
      const holdMs = 9 * RELAY_OUTAGE_MS;
      const awaited = { programs: [program], services: [] };
      near.moves = [{ app: "db", id: 1, stage: "stopping", holdMs, ...awaited }];
      const client = await dial(host, port);
      const reply = exchange(client, "early");
      for (let turn = 0; turn < 20; turn++) {
        await setImmediate();
        near.retry(performance.now() + RELAY_OUTAGE_MS);
      }
      if (way === "on one member") await near.apply({ relays, workers });
      else await far.apply({ relays: [], workers });
      const served = server.accept().then((accepted) => exchange(accepted, "late"));
      assertEquals([await reply, await served], ["late", "early"]);
    });

    await t.step("either side can send after the other has ended", async () => {
      const text = "0123456789".repeat(500_000);
      for (const [first, second] of await bothWays()) {
        const reply = exchange(first, "");
        assertEquals(await second.read(new Uint8Array(1)), null);
        await exchange(second, text);
        assert(await reply === text, `got ${(await reply).length} characters`);
      }
    });

    await t.step("closing the port closes both sides of its connections", async () => {
      const sides = await connect();
      await near.apply({ relays: [], workers: [] });
      for (const { readable } of sides) assertEquals(await Array.fromAsync(readable), []);
    });
  });
}

Deno.test("a copy that was replaced can neither be reached, nor reach the others", async () => {
  await using cleanups = new AsyncDisposableStack();
  const near = new PeerNetwork();
  const far = new PeerNetwork();
  const sweep = () => [near, far].forEach((each) => each.sweep(performance.now()));
  cleanups.adopt(setInterval(sweep, 10), clearInterval);
  for (const each of [near, far]) cleanups.defer(() => each.follow(null));
  const route = copyRoute(program, 2, "PORT");
  const workers = [program, route].map((program) => ({ program, port: 1, copy: "b" }));
  await new RelayServer(far, new StandbyWaits()).apply({ relays: [], workers });
  const plans = await linkPeers([near, far], [{ kind: "tcp", program }]);
  // Tells one proxy which copy each member should have. `near` is member m0, and `far` is m1.
  const tell = (network: PeerNetwork, copies: Record<string, string>) => {
    const plan = plans[network === near ? 0 : 1]!;
    return network.follow({ ...plan, programs: [{ ...plan.programs[0]!, copies }] });
  };
  const reached = () => [program, route].map((each) => near.instancesOf("tcp", each).length).join();
  for (const each of [near, far]) await tell(each, { m0: "a", m1: "b" });
  await eventually("both ports are announced", () => reached() === "1,1");
  await tell(near, { m0: "a", m1: "later" });
  assertEquals(reached(), "0,0");
  await tell(far, { m1: "b" });
  await assertRejects(() => near.connect("m1", "tcp", route), Error, "may not use");
});

Deno.test("frames may arrive in any pieces, and a stream that is cut fails", async () => {
  const random = new SeededRandom(1);
  const some = (most: number) => 1 + randomBelow(random, most);
  for (let round = 0; round < 100; round++) {
    const wire: number[] = [];
    const socket = new Duplex({
      read() {},
      write: (bytes, _, done) => done(void wire.push(...bytes)),
    });
    const stream = new FramedStream(socket);
    const frames = Array.from(
      { length: some(4) },
      () => Array.from({ length: some(300) }, () => some(3) - 1),
    );
    for (const frame of frames) await stream.write(Uint8Array.from(frame));
    await stream.closeWrite();
    const isCut = round % 2 === 1;
    if (isCut) wire.length -= some(wire.length);
    while (wire.length > 0) socket.push(Uint8Array.from(wire.splice(0, some(round + 1))));
    socket.push(null);
    const readAll = async (): Promise<number[]> => {
      const bytes = await stream.read();
      return bytes === null ? [] : [...bytes, ...await readAll()];
    };
    if (isCut) await assertRejects(readAll, Error, "cut");
    else assertEquals(await readAll(), frames.flat());
  }
});
