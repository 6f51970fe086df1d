import { createSecureServer } from "node:http2";
import { assertEquals, assertRejects } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { deferDestroy } from "../../../../lib/base/io/etcd/connection.ts";
import { type EtcdClientOptions, HttpEtcdClient } from "../../../../lib/base/io/etcd/mod.ts";
import { ETCD_WAITING_BYTES } from "../../../../lib/base/etcd_protocol/limits.ts";
import { encodeMessage } from "../../../../lib/base/etcd_protocol/protobuf.ts";
import { METHODS } from "../../../../lib/base/etcd_protocol/schemas.ts";
import { newAuthority } from "../../../../lib/base/io/tls/authority.ts";
import { bytesOf as b } from "../../../messaging/etcd/engine/key_text.ts";
import { HeldTime } from "../../../support/held_time.ts";
import { listenersOf } from "../../../support/listeners_of.ts";
import { around } from "../../../support/secured_members.ts";
import { until } from "../until.ts";
import { EMPTY, Impostor } from "./impostor.ts";

const { CANCELLED, UNAVAILABLE, INTERNAL, DEADLINE_EXCEEDED } = ETCD_CODES;

/** Some endpoints that answer everything with nothing, and a client of them. */
class Stage implements AsyncDisposable {
  readonly endpoints: readonly Impostor[];
  readonly client: HttpEtcdClient;
  /** Which endpoint was asked, in order. */
  readonly asked: number[] = [];

  private constructor(endpoints: readonly Impostor[], options: Partial<EtcdClientOptions>) {
    this.endpoints = endpoints;
    this.client = new HttpEtcdClient({
      endpoints: endpoints.map(({ address }) => address),
      ...options,
    });
  }

  static async start(count: number, options: Partial<EtcdClientOptions> = {}): Promise<Stage> {
    const endpoints = await Promise.all(Array.from({ length: count }, () => Impostor.start()));
    const stage = new Stage(endpoints, options);
    for (const index of endpoints.keys()) stage.answer(index, EMPTY);
    return stage;
  }

  /** What an endpoint answers from now on, with which status of gRPC; told of each answer. */
  answer(
    index: number,
    bytes: Iterable<number>,
    status = 0,
    text = "why",
    answered: () => void = () => {},
  ): void {
    this.endpoints[index]?.answers((stream) => {
      this.asked.push(index);
      stream.respond({ ":status": 200 }, { waitForTrailers: true });
      const trailers = { "grpc-status": String(status), "grpc-message": text };
      stream.on("wantTrailers", () => stream.sendTrailers(trailers));
      stream.end(Uint8Array.from(bytes));
      answered();
    });
  }

  /** It takes requests, and answers none. */
  silence(index: number): void {
    this.endpoints[index]?.answers(() => void this.asked.push(index));
  }

  async put(timeoutMs = 5_000): Promise<number | undefined> {
    try {
      await this.client.call("put", { key: b("a") }, { timeoutMs });
      return undefined;
    } catch (error) {
      return (error as EtcdError).code;
    }
  }

  get states(): string[] {
    return this.client.endpoints().map(({ state }) => state);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client.close();
    for (const endpoint of this.endpoints) await endpoint[Symbol.asyncDispose]();
  }
}

Deno.test("the endpoint that answered is asked again, and the next one when it does not help", async () => {
  await using stage = await Stage.start(3);
  const asked = async () => {
    const code = await stage.put();
    return [code, ...stage.asked.splice(0)];
  };
  assertEquals([await asked(), await asked()], [[undefined, 0], [undefined, 0]]);
  // Whether a write was done that has no answer, nobody knows: it is not made twice.
  stage.answer(0, EMPTY, UNAVAILABLE);
  assertEquals([await asked(), await asked()], [[UNAVAILABLE, 0], [undefined, 1]]);
  // What etcd refuses it refuses everywhere.
  stage.answer(1, EMPTY, ETCD_CODES.PERMISSION_DENIED);
  const refused = [ETCD_CODES.PERMISSION_DENIED, 1];
  assertEquals([await asked(), await asked()], [refused, refused]);
});

Deno.test("a cancelled request is not sent", async () => {
  await using stage = await Stage.start(1);
  const call = () => stage.client.call("put", { key: b("a") }, { signal: AbortSignal.abort() });
  const { code, sent } = await assertRejects(call, EtcdError);
  assertEquals([code, sent, stage.asked, stage.states], [CANCELLED, false, [], ["untried"]]);
});

Deno.test("a read is tried once on each endpoint", async () => {
  await using stage = await Stage.start(3);
  for (const index of [0, 1]) stage.answer(index, EMPTY, UNAVAILABLE, `no ${index}`);
  await stage.client.call("range", { key: b("a") });
  assertEquals(stage.asked.splice(0), [0, 1, 2]);
  stage.answer(2, EMPTY, UNAVAILABLE, "no 2");
  const error = await assertRejects(() => stage.client.call("range", { key: b("a") }), EtcdError);
  assertEquals(stage.asked, [2, 0, 1]);
  const [first, second, third] = stage.endpoints.map(({ address }) => address);
  assertEquals([error.code, error.message], [
    UNAVAILABLE,
    `no endpoint of etcd answers (${third}: no 2; ${first}: no 0; ${second}: no 1)`,
  ]);
});

Deno.test("each endpoint's health, leadership and alarms are reported", async () => {
  await using stage = await Stage.start(3);
  assertEquals(stage.states, ["untried", "untried", "untried"]);
  const status = (leader: string, errors: string[]) =>
    encodeMessage(METHODS.status.response, {
      header: { clusterId: "1", memberId: "5", revision: 1 },
      ...{ version: "3.5.9", leader, errors },
    });
  stage.answer(0, status("5", ["memberID:5 alarm:NOSPACE ", "memberID:6 alarm:NOSPACE ", " odd "]));
  stage.answer(1, status("6", []));
  stage.answer(2, EMPTY, INTERNAL, "broken");
  await stage.client.examine();
  const [first, second, third] = stage.client.endpoints();
  assertEquals([first?.state, first?.member], [
    "answers",
    { isLeader: true, version: "3.5.9", alarms: ["NOSPACE", "odd"] },
  ]);
  assertEquals(second?.member, { isLeader: false, version: "3.5.9", alarms: [] });
  assertEquals([third?.state, third?.lastError, third?.member], ["refused", "broken", undefined]);
  // Whoever may not ask how it is knows that it answers.
  stage.answer(0, EMPTY, ETCD_CODES.PERMISSION_DENIED);
  stage.answer(2, EMPTY, ETCD_CODES.PERMISSION_DENIED);
  await stage.client.examine();
  assertEquals(stage.states, ["answers", "answers", "answers"]);
});

Deno.test("an endpoint that takes a request and does not answer in time is silent, and asked last", async () => {
  await using stage = await Stage.start(2);
  stage.silence(0);
  // One request's short timeout says nothing about the endpoint, but such timeouts add up.
  assertEquals(await stage.put(30), DEADLINE_EXCEEDED);
  assertEquals(stage.states.includes("silent"), false);
  while (stage.states[0] !== "silent") assertEquals(await stage.put(300), DEADLINE_EXCEEDED);
  assertEquals([await stage.put(), stage.asked.indexOf(1)], [undefined, stage.asked.length - 1]);
});

Deno.test("a user's token is asked of one endpoint after the other, and shown with each request", async () => {
  await using stage = await Stage.start(2, { user: { name: "ada", password: "countess" } });
  const header = { clusterId: "1", memberId: "5", revision: 1 };
  const token = encodeMessage(METHODS.authenticate.response, { header, token: "t" });
  stage.answer(0, EMPTY, UNAVAILABLE);
  stage.answer(1, token, 0, "", () => stage.answer(1, EMPTY));
  await stage.client.call("range", { key: b("a") });
  // The request, which the first one refuses as well, is asked of the second at last.
  assertEquals(stage.asked, [0, 1, 0, 1]);
  const shown = stage.endpoints.map(({ tokens }) => tokens);
  assertEquals(shown, [[undefined, "t"], [undefined, "t"]]);
});

Deno.test("a request that is given up ends at once, and leaves nobody listening", async () => {
  await using stage = await Stage.start(1);
  stage.silence(0);
  const abort = new AbortController();
  const listeners = listenersOf(abort.signal);
  const given = assertRejects(
    () => stage.client.call("put", { key: b("a") }, { signal: abort.signal }),
    EtcdError,
  );
  await until(() => stage.asked.length > 0, "the request");
  abort.abort();
  const { code, sent } = await given;
  assertEquals([code, sent, listeners()], [CANCELLED, true, 0]);
  const late = () => stage.client.call("put", { key: b("a") }, { signal: abort.signal });
  assertEquals([(await assertRejects(late, EtcdError)).sent, stage.asked.length], [false, 1]);
  stage.answer(0, EMPTY);
  const { signal } = new AbortController();
  const others = listenersOf(signal);
  await stage.client.call("put", { key: b("a") }, { signal });
  assertEquals(others(), 0);
});

Deno.test("a client that is closed ends what it has begun, and begins nothing", async () => {
  await using stage = await Stage.start(1);
  stage.silence(0);
  const ends: unknown[] = [];
  const put = stage.put();
  const stream = stage.client.open("watch", { onMessage() {}, onEnd: (error) => ends.push(error) });
  await until(() => stage.asked.length === 2, "both requests");
  stage.client.close();
  assertEquals([await put, await stage.put(), ends], [CANCELLED, CANCELLED, []]);
  stream.send({ createRequest: { key: b("a") } });
  stage.client.open("watch", { onMessage() {}, onEnd: (error) => ends.push(error) });
  await until(() => true, "a turn");
  assertEquals([stage.asked.length, ends], [2, []]);
});

Deno.test("a stream delivers the requests sent before it had a connection, in order", async () => {
  await using stage = await Stage.start(1);
  const heard: number[] = [];
  const ends: unknown[] = [];
  stage.endpoints[0]?.answers((stream) => {
    stream.respond({ ":status": 200 });
    // Such a request has seven bytes, of which the last is the lease.
    stream.on("data", (chunk: Uint8Array) => {
      for (let at = 6; at < chunk.length; at += 7) {
        stream.write(encodeMessage(METHODS.leaseKeepAlive.response, { id: chunk[at], ttl: 5 }));
      }
    });
  });
  const stream = stage.client.open("leaseKeepAlive", {
    onMessage: ({ id }) => heard.push(Number(id)),
    onEnd: (error) => ends.push(error),
  });
  for (const id of [1, 2]) stream.send({ id });
  await until(() => heard.length === 2 || ends.length > 0, "the first answers");
  stream.send({ id: 3 });
  await until(() => heard.length === 3 || ends.length > 0, "the last answer");
  stream.close();
  stream.close();
  stream.send({ id: 4 });
  assertEquals([heard, ends], [[1, 2, 3], []]);
});

Deno.test("a stream that queues too much fails with the reason", async () => {
  await using stage = await Stage.start(1);
  const ends: unknown[] = [];
  const stream = stage.client.open("watch", {
    onMessage() {},
    onEnd: (error) => ends.push(error?.message),
  });
  const key = new Uint8Array(ETCD_WAITING_BYTES / 2 - 30);
  for (let count = 0; count < 2; count++) stream.send({ createRequest: { key } });
  assertEquals(ends, []);
  stream.send({ createRequest: { key: key.subarray(0, 100) } });
  assertEquals(ends, ["etcd is not reading requests fast enough"]);
});

Deno.test("an untrusted certificate is reported in preference to an endpoint that is down", async () => {
  // A busy machine can take longer for a handshake than an endpoint is given.
  using _time = new HeldTime();
  const times = around(Date.now());
  const [theirs, ours] = [newAuthority("theirs", times), newAuthority("ours", times)];
  const server = createSecureServer({ cert: theirs.certificate, key: theirs.privateKey });
  server.on("session", deferDestroy).on("sessionError", () => {});
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  for (const endpoints of [["127.0.0.1:1", `127.0.0.1:${port}`], ["127.0.0.1:1"]]) {
    const client = new HttpEtcdClient({ endpoints, tls: { ca: ours.certificate } });
    const { code } = await assertRejects(() => client.call("range", { key: b("a") }), EtcdError);
    assertEquals(code, endpoints.length > 1 ? ETCD_CODES.UNAUTHENTICATED : UNAVAILABLE);
    client.close();
  }
  await new Promise<void>((resolve) => server.close(() => resolve()));
});
