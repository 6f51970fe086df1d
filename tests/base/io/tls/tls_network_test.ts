import { assert, assertEquals } from "@std/assert";
import type { Link, LinkFailure } from "../../../../lib/base/core/mod.ts";
import { SystemIds, TcpNetwork } from "../../../../lib/base/io/mod.ts";
import { HandshakeServers } from "../../../../lib/base/io/tls/handshake_server.ts";
import { Handshakes } from "../../../../lib/base/io/tls/handshakes.ts";
import { TlsSecuring } from "../../../../lib/base/io/tls/mod.ts";
import {
  memberCredentials,
  testAuthority,
  TestSecurity,
} from "../../../support/secured_members.ts";
import { connectAndReset } from "../connect_and_reset.ts";
import { testNetworkCompliance } from "../network_compliance.ts";
import { Recorder } from "../recorder.ts";
import { until } from "../until.ts";

const HERE = { host: "127.0.0.1", port: 0 };
const authority = await testAuthority();
const ADA = new SystemIds().next();
const ada = await memberCredentials(authority, ADA);

testNetworkCompliance("TLS", () => ({
  network: secured(),
  here: HERE,
  nowhere: { host: "no such host", port: 1 },
  connectAndReset,
  now: () => performance.now(),
  until,
}));

Deno.test("both ends of a secured link know who the other is", async () => {
  const network = secured();
  const accepted: Link[] = [];
  const listener = network.listen(HERE, (link) => accepted.push(link));
  const dialled = await dial(network, listener.address.port, ADA);
  assert("attach" in dialled);
  await until(() => accepted.length > 0, "the connection");
  for (const { standing } of [dialled, accepted[0] as Link]) {
    assert(standing !== undefined && "identity" in standing);
    assertEquals([standing.standing, standing.identity.id], ["member", ADA]);
    assertEquals([standing.identity.kind, standing.identity.authority], ["voter", authority.pin]);
  }
  await end(listener, dialled, accepted[0] as Link);
});

Deno.test("a member that is not whom we dialled is told nothing", async () => {
  const network = secured();
  const accepted: Link[] = [];
  const listener = network.listen(HERE, (link) => accepted.push(link));
  const failure = await dial(network, listener.address.port, new SystemIds().next());
  assert("kind" in failure);
  assertEquals([failure.kind, failure.error?.code], ["rejected", "IDENTITY_MISMATCH"]);
  // Whoever comes next finds nothing of it there.
  const next = await dial(network, listener.address.port, ADA);
  assert("attach" in next);
  next.send({ type: "next" });
  await until(() => accepted.length > 0, "the next");
  const recorders = accepted.map((link) => new Recorder(link));
  const heard = () => recorders.flatMap(({ messages }) => messages);
  await until(() => heard().length > 0, "a message");
  assertEquals(heard(), [{ type: "next" }]);
  await end(listener, next, ...accepted);
});

Deno.test("a peer that shows no certificate is a stranger, and one of another authority is refused", async () => {
  const accepted: Link[] = [];
  const listener = secured().listen(HERE, (link) => accepted.push(link));
  const stranger = await dial(secured({ trust: ada.trust }), listener.address.port);
  assert("attach" in stranger);
  await until(() => accepted.length === 1, "the stranger");
  assertEquals(accepted[0]?.standing, { standing: "stranger" });

  const other = await testAuthority(authority.cluster);
  const { chain, key } = await memberCredentials(other, ADA);
  const impostor = await dial(secured({ trust: ada.trust, chain, key }), listener.address.port);
  assert("attach" in impostor);
  await until(() => accepted.length === 2, "the impostor");
  const standing = accepted[1]?.standing;
  assert(standing instanceof Error);
  assertEquals(standing.code, "WRONG_AUTHORITY");
  await end(listener, stranger, impostor, ...accepted);
});

Deno.test("a plain program at a secured port hears so, and a secured one at a plain port says so", async () => {
  const accepted: Link[] = [];
  const listener = secured().listen(HERE, (link) => accepted.push(link));
  const plain = await dial(new TcpNetwork(), listener.address.port);
  assert("attach" in plain);
  plain.send({ type: "hello" });
  await until(() => accepted.length === 1, "the plain connection");
  const standing = accepted[0]?.standing;
  assert(standing instanceof Error);
  assertEquals(standing.code, "SECURED");
  await end(listener, plain, accepted[0] as Link);

  const server = new Recorder();
  const open = new TcpNetwork().listen(HERE, (link) => link.attach(server));
  const failure = await dial(secured(), open.address.port);
  assert("kind" in failure);
  assertEquals(failure.error?.code, "NOT_SECURED", failure.message);
  open.close();
  await until(() => server.isOver, "the end of the refused connection");
});

function secured(credentials: TestSecurity["credentials"] = ada): TcpNetwork {
  return new TcpNetwork({}, {
    securing: new TlsSecuring(new TestSecurity(authority, credentials)),
  });
}

function dial(network: TcpNetwork, port: number, expected?: string): Promise<Link | LinkFailure> {
  return new Promise((resolve) => {
    network.dial({ ...HERE, port }, 5_000, { connected: resolve, failed: resolve }, expected);
  });
}

async function end(listener: { close(): void }, ...links: Link[]): Promise<void> {
  listener.close();
  const recorders = links.map((link) => new Recorder(link));
  for (const link of links) link.close();
  await until(() => recorders.every((each) => each.isOver), "the ends");
}

Deno.test("a handshake that ends in several ways at once is over once", async () => {
  const { ended } = Handshakes.prototype;
  const over: string[] = [];
  Handshakes.prototype.ended = function (host) {
    over.push(host);
    ended.call(this, host);
  };
  try {
    const accepted: Link[] = [];
    const listener = secured().listen(HERE, (link) => accepted.push(link));
    const where = { hostname: "127.0.0.1", port: listener.address.port };
    const conn = await Deno.connect(where);
    // A ClientHello that stops short, and then the end of the connection.
    await conn.write(Uint8Array.from([0x16, 3, 1, 0, 64, 1, 0, 0, 60, 3, 3]));
    conn.close();
    await until(() => over.length > 0, "the end of the handshake");
    // Whoever comes next is judged after all that this one has left.
    const next = await dial(secured(), listener.address.port);
    assert("attach" in next);
    await until(() => accepted.length > 0, "the next");
    assertEquals(over, ["127.0.0.1", "127.0.0.1"]);
    await end(listener, next, ...accepted);
  } finally {
    Handshakes.prototype.ended = ended;
  }
});

Deno.test("what begins as a TLS record and is not a hello begins no handshake", async () => {
  const { begin } = HandshakeServers.prototype;
  let begun = 0;
  HandshakeServers.prototype.begin = function (...given) {
    begun++;
    begin.apply(this, given);
  };
  try {
    const listener = secured().listen(HERE, () => {});
    const garbage = Uint8Array.from([0x16, 3, 1, 0, 64, 9, 0, 0, 60, 3, 3, ...new Uint8Array(58)]);
    const conn = await Deno.connect({ hostname: "127.0.0.1", port: listener.address.port });
    await conn.write(garbage);
    while (await conn.read(new Uint8Array(64)).catch(() => null) !== null);
    conn.close();
    assertEquals(begun, 0);
    listener.close();
  } finally {
    HandshakeServers.prototype.begin = begin;
  }
});
