import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { HttpEtcdClient } from "../../../../lib/base/io/etcd/mod.ts";
import { bytesOf as b } from "../../../messaging/etcd/engine/key_text.ts";
import { until } from "../until.ts";
import { EMPTY, Impostor } from "./impostor.ts";

/** Long enough for any answer that comes. */
const TIMEOUT_MS = 20_000;

Deno.test("whatever answers instead of etcd, the error has a name, and comes in time", async () => {
  await using impostor = await Impostor.start();
  const client = new HttpEtcdClient({ endpoints: [impostor.address] });
  const refused = async (code: number, message: RegExp, sent = true, timeoutMs = TIMEOUT_MS) => {
    const put = () => client.call("put", { key: b("a") }, { timeoutMs });
    const error = await assertRejects(put, EtcdError);
    assertMatch(error.message, message);
    assertEquals([error.code, error.sent, error.endpoint], [code, sent, impostor.address]);
    return error;
  };
  const { INTERNAL, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED, PERMISSION_DENIED } = ETCD_CODES;

  impostor.says(EMPTY);
  assertEquals((await client.call("put", { key: b("a") })).header.revision, 0);
  impostor.says([]);
  await refused(INTERNAL, /^invalid response from etcd: it is empty$/);
  impostor.says([...EMPTY, ...EMPTY]);
  await refused(INTERNAL, /it was sent twice$/);
  impostor.says([1, 0, 0, 0, 0]);
  await refused(INTERNAL, /unexpected compressed message/);
  impostor.says([0, 0, 0, 0, 9, 1]);
  await refused(INTERNAL, /it is truncated$/);
  impostor.says([0, 0, 0, 0, 2, 10, 5]);
  await refused(INTERNAL, /invalid protobuf/);
  impostor.says(EMPTY, {});
  await refused(INTERNAL, /it ends without a status$/);
  impostor.says(EMPTY, { "grpc-status": "7", "grpc-message": `no%20${"x".repeat(9_000)}` });
  const long = await refused(PERMISSION_DENIED, /^no x+$/, false);
  assert(long.message.length <= 1_024);
  impostor.says([0, 0xff, 0xff, 0xff, 0xff, 1]);
  const huge = await refused(RESOURCE_EXHAUSTED, /^the answer has 4294967295 bytes, more than/);
  assertEquals(huge.answerBytes, 4_294_967_295);
  impostor.answers((stream) => {
    stream.respond({ ":status": 404 });
    stream.end("<html>");
  });
  await refused(INTERNAL, /HTTP 404$/);
  impostor.answers((stream) => stream.respond({ ":status": 200 }));
  await refused(DEADLINE_EXCEEDED, /^no answer in 300 ms$/, true, 300);
  impostor.answers((stream) => {
    stream.respond({ ":status": 200 });
    const chunk = new Uint8Array(65_536);
    chunk.set([0, 0, 0x3f, 0xff, 0xff]);
    const more = () => {
      while (!stream.destroyed && stream.write(chunk));
    };
    stream.on("drain", more);
    more();
  });
  await refused(INTERNAL, /invalid response from etcd/);
  client.close();
});

Deno.test("an endpoint that hung up is asked last", async () => {
  await using first = await Impostor.start();
  await using second = await Impostor.start();
  for (const impostor of [first, second]) impostor.says(EMPTY);
  const client = new HttpEtcdClient({ endpoints: [first.address, second.address] });
  const states = () => client.endpoints().map(({ state }) => state);
  await client.call("status", {});
  assertEquals(states(), ["answers", "untried"]);
  first.sessions[0]?.destroy();
  await until(() => states()[0] === "refused", "it is known that it hung up");
  await client.call("status", {});
  assertEquals([first.sessions.length, second.sessions.length], [1, 1]);
  client.close();
});

Deno.test("a stream of garbage ends with a name", async () => {
  await using impostor = await Impostor.start();
  const client = new HttpEtcdClient({ endpoints: [impostor.address] });
  const ends: unknown[] = [];
  const end = async () => {
    const before = ends.length;
    client.open("watch", {
      onMessage() {},
      onEnd: (error) => ends.push([error?.code, error?.message]),
    });
    await until(() => ends.length > before, "the stream ends");
    return ends.at(-1);
  };
  impostor.says([0, 0, 0, 0, 1, 0xff]);
  assertMatch(String(await end()), new RegExp(`^${ETCD_CODES.INTERNAL},.*invalid protobuf`));
  impostor.says(EMPTY);
  assertEquals(await end(), [undefined, undefined]);
  client.close();
});

Deno.test("a peer that does not speak HTTP/2 is told by that", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const served = (async () => {
    using connection = await listener.accept();
    await connection.write(new TextEncoder().encode("SSH-2.0-OpenSSH_9.2\r\n".repeat(9)));
    while (await connection.read(new Uint8Array(1_024)) !== null);
  })().catch(() => {});
  const client = new HttpEtcdClient({ endpoints: [`127.0.0.1:${listener.addr.port}`] });
  const error = await assertRejects(() => client.call("status", {}), EtcdError);
  assertMatch(error.message, /does not speak HTTP\/2, so it is not etcd/);
  client.close();
  await served;
});
