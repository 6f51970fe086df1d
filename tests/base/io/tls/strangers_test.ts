import { assert, assertEquals } from "@std/assert";
import { connect } from "node:tls";
import type { Link, LinkCredentials } from "../../../../lib/base/core/mod.ts";
import { SystemIds, TcpNetwork } from "../../../../lib/base/io/mod.ts";
import { STRANGER_BYTES } from "../../../../lib/base/io/limits.ts";
import { ConnDuplex, type RawConnection } from "../../../../lib/base/io/tls/conn_duplex.ts";
import { HandshakeServers } from "../../../../lib/base/io/tls/handshake_server.ts";
import { TlsSecuring } from "../../../../lib/base/io/tls/mod.ts";
import { collectGarbage } from "../../../support/collect_garbage.ts";
import {
  memberCredentials,
  testAuthority,
  TestSecurity,
} from "../../../support/secured_members.ts";
import { Recorder } from "../recorder.ts";
import { until } from "../until.ts";

const HERE = { host: "127.0.0.1", port: 0 };
const authority = await testAuthority();
const ada = await memberCredentials(authority, new SystemIds().next());

function secured(credentials: LinkCredentials = ada, strangers = 256): TcpNetwork {
  return new TcpNetwork({ strangers }, {
    securing: new TlsSecuring(new TestSecurity(authority, credentials)),
  });
}

/** Dials without a certificate. */
async function dialAsStranger(port: number): Promise<Link> {
  const { promise, resolve, reject } = Promise.withResolvers<Link>();
  const handler = { connected: resolve, failed: reject };
  secured({ trust: ada.trust }).dial({ ...HERE, port }, 5_000, handler);
  return await promise;
}

async function end(...recorders: Recorder[]): Promise<void> {
  await until(() => recorders.every(({ isOver }) => isOver), "the end");
}

Deno.test("little is read of a stranger, and everything once it has shown who it is", async () => {
  const accepted: Link[] = [];
  const listener = secured().listen(HERE, (link) => accepted.push(link));
  const link = await dialAsStranger(listener.address.port);
  const stranger = new Recorder(link);
  // A thousand messages, of which each is small enough for anybody.
  const pings = Array.from(
    { length: 1_000 },
    (_, at) => ({ type: "ping", at, padding: "x".repeat(900) }),
  );
  for (const ping of pings) link.send(ping);
  await until(() => accepted.length > 0, "the stranger");
  const member = new Recorder(accepted[0]);
  const most = STRANGER_BYTES / 900;
  await until(() => member.messages.length > most / 2, "the first words");
  // Whoever is answered now was not read in between.
  const other = new Recorder(await dialAsStranger(listener.address.port));
  await until(() => accepted.length > 1, "another stranger");
  assert(member.messages.length <= 2 * most, `${member.messages.length} messages were read`);

  accepted[0]?.trust?.();
  await until(() => member.messages.length === pings.length, "all of them");
  assertEquals(member.messages.map(({ at }) => at), pings.map(({ at }) => at));
  const late = new Recorder(accepted[1]);
  for (const each of accepted) each.close();
  link.close();
  await end(stranger, member, other, late);
  listener.close();
});

Deno.test("a node that has no certificate yet turns all dials away at once", async () => {
  const securing = new TlsSecuring(new TestSecurity(authority, { trust: ada.trust }));
  const accepted: Link[] = [];
  const listener = new TcpNetwork({}, { securing }).listen(HERE, (link) => accepted.push(link));
  const conn = await Deno.connect({ hostname: "127.0.0.1", port: listener.address.port });
  assertEquals(await conn.read(new Uint8Array(1)), null);
  assertEquals(securing.handshakes, { "done": 0, "failed": 0, "turned-away": 1 });
  assertEquals(accepted, []);
  conn.close();
  listener.close();
});

Deno.test("past the limit the oldest stranger gives way, and nobody who has identified itself", async () => {
  const accepted: Recorder[] = [];
  const links: Link[] = [];
  const listener = secured(ada, 2).listen(HERE, (link) => {
    links.push(link);
    accepted.push(new Recorder(link));
  });
  const strangers: Recorder[] = [];
  for (let count = 1; count <= 4; count++) {
    strangers.push(new Recorder(await dialAsStranger(listener.address.port)));
    await until(() => accepted.length === count, "the stranger");
    if (count === 1) links[0]?.trust?.();
  }
  await until(() => accepted[1]?.isOver === true, "the end of the oldest");
  assertEquals(accepted.map(({ isOver }) => isOver), [false, true, false, false]);
  for (const link of links) link.close();
  await end(...strangers, ...accepted);
  listener.close();
});

Deno.test("a handshake that fails is kept no longer than it might have taken", async () => {
  const servers = new HandshakeServers(50);
  const failed = await failHandshake(servers);
  const giveUpAt = performance.now() + 10_000;
  while (failed.deref() !== undefined) {
    assert(performance.now() < giveUpAt, "it is kept for longer");
    await collectGarbage();
  }
});

/** Begins a handshake that the other side breaks off, and says where its stream was. */
async function failHandshake(servers: HandshakeServers): Promise<WeakRef<ConnDuplex>> {
  const heard = Promise.withResolvers<Uint8Array>();
  const says = new ConnDuplex(halfConnection(heard.resolve, new Uint8Array()));
  // deno-lint-ignore no-explicit-any -- any duplex will do, which the types do not say.
  const socket = connect({ socket: says as any, rejectUnauthorized: false });
  socket.on("error", () => {});
  const hello = await heard.promise;
  socket.destroy();
  const refusal = Uint8Array.from([0x15, 3, 3, 0, 2, 2, 40]);
  const stream = new ConnDuplex(halfConnection(() => {}, refusal), hello);
  const { promise, resolve } = Promise.withResolvers<void>();
  servers.begin(ada, stream, (socket) => {
    assertEquals(socket, undefined);
    resolve();
  });
  await promise;
  stream.destroy();
  return new WeakRef(stream);
}

/** A connection over which one thing comes, if it is any, and nothing after that. */
function halfConnection(said: (bytes: Uint8Array) => void, answer: Uint8Array): RawConnection {
  let rest = answer;
  const closed = Promise.withResolvers<null>();
  return {
    read: (into) => {
      if (rest.length === 0) return closed.promise;
      into.set(rest);
      const { length } = rest;
      rest = new Uint8Array();
      return Promise.resolve(length);
    },
    write: (bytes) => {
      said(bytes.slice());
      return Promise.resolve(bytes.length);
    },
    closeWrite: () => Promise.resolve(),
    close: () => closed.resolve(null),
  };
}
