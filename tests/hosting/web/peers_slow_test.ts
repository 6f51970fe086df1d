import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { Buffer } from "node:buffer";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { PassThrough, Transform } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import type { PeerPlan } from "../../../lib/hosting/web/peer_plan.ts";
import { PEER_DIALS, PEER_HANDSHAKES } from "../../../lib/hosting/web/peers/limits.ts";
import { lineOf, readLine } from "../../../lib/hosting/web/peers/lines.ts";
import { PeerNetwork, PeerRefusal } from "../../../lib/hosting/web/peers/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { freePort, isFree } from "../../support/free_ports.ts";
import { linkPeers, proxyCertificate } from "../../support/web/linked_peers.ts";
import { test } from "../../support/web/local_proxy.ts";

const DB = { kind: "tcp", program: "db/pg" } as const;
const WEB = { kind: "http", program: "shop/web" } as const;

/** A sender `m0` and a receiver `m1`, whose time passes only in `pass`. */
class Pair implements AsyncDisposable {
  readonly sender = new PeerNetwork();
  readonly receiver = new PeerNetwork();
  readonly accepted: Socket[] = [];
  plans!: [PeerPlan, PeerPlan];
  isReady = true;
  /** Whether the connections through a `tap` stall. */
  isCut = false;
  #now = 0;
  readonly #echo = createServer((socket) => socket.pipe(socket));
  #echoed!: Socket;

  static async of(isSecured = true): Promise<Pair> {
    const pair = new Pair();
    await once(pair.#echo.listen(0, "127.0.0.1"), "listening");
    pair.#echoed = connect((pair.#echo.address() as { port: number }).port, "127.0.0.1");
    for (const { kind, program } of [DB, WEB]) {
      pair.receiver.serve(kind, {
        ready: () => pair.isReady ? [[program, { workers: 2 }]] : [],
        receive: ({ accept, refuse }) =>
          pair.isReady ? void pair.accepted.push(accept() as Socket) : refuse("not ready"),
      });
    }
    const plans = await linkPeers([pair.sender, pair.receiver], [DB, WEB], isSecured);
    return Object.assign(pair, { plans });
  }

  get address(): { host: string; port: number } {
    return { host: "127.0.0.1", port: this.receiver.status()?.port as number };
  }

  get copies(): number {
    return this.sender.instancesOf(DB.kind, DB.program).length;
  }

  /** Both ends of a new stream. */
  async open({ kind, program }: typeof DB | typeof WEB = DB): Promise<[Socket, Socket]> {
    return [await this.sender.connect("m1", kind, program), this.accepted.at(-1) as Socket];
  }

  /** Lets what has been written arrive, by a round trip of its own. */
  async poll(): Promise<void> {
    this.#echoed.write("x");
    await once(this.#echoed, "data");
  }

  async pass(ms: number, sweeping = [this.sender, this.receiver]): Promise<void> {
    for (const end = this.#now + ms; this.#now < end; await this.poll()) {
      this.#now += 500;
      for (const network of sweeping) network.sweep(this.#now);
    }
  }

  passUntil(what: string, holds: () => boolean): Promise<number> {
    return eventually(what, () => {
      if (holds()) return true;
      this.#now += 50;
      for (const network of [this.sender, this.receiver]) network.sweep(this.#now);
      return false;
    });
  }

  /** Makes the sender reach the receiver through a relay, which shows what it passes on. */
  async tap(seen: (chunk: Buffer) => void): Promise<Disposable> {
    const relay = createServer((near) => {
      const far = connect(this.address).on("error", () => near.destroy());
      const wire = () =>
        new Transform({ transform: (chunk, _, done) => this.isCut || done(null, chunk) });
      near.on("error", () => far.destroy()).on("data", seen);
      near.pipe(wire()).pipe(far).pipe(wire()).pipe(near);
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    const address = `127.0.0.1:${(relay.address() as { port: number }).port}`;
    await this.sender.follow(withPeer(this.plans[0], { address }));
    return { [Symbol.dispose]: () => void relay.close() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#echoed.end();
    this.#echo.close();
    await Promise.all([this.sender.follow(null), this.receiver.follow(null)]);
  }
}

function withPeer(plan: PeerPlan, change: Partial<PeerPlan["peers"][number]>): PeerPlan {
  return { ...plan, peers: plan.peers.map((peer) => ({ ...peer, ...change })) };
}

/** What a stream delivers until it ends. Rejects if it is reset. */
async function textOf(stream: Socket | PassThrough): Promise<string> {
  let text = "";
  await once(stream.on("data", (chunk) => text += chunk).resume(), "end");
  return text;
}

/** What a socket delivers until it closes, in whichever way. */
function answerTo(socket: Socket, request: string | Uint8Array): Promise<string> {
  let text = "";
  socket.on("error", () => {}).on("data", (chunk) => text += chunk).write(request);
  return new Promise((resolve) => socket.on("close", () => resolve(text)));
}

async function assertWorks([near, far]: readonly [Socket, Socket]): Promise<void> {
  for (const text of ["quest", ""]) await new Promise((done) => near.write(text, done));
  near.end("ion");
  assertEquals(await textOf(far), "question");
  far.end("answer");
  assertEquals(await textOf(near), "answer");
  await eventually("both ends close", () => near.closed && far.closed);
}

for (const isSecured of [true, false]) {
  const mode = isSecured ? "over TLS" : "without TLS";

  test(`streams half-close either way, and are refused explicitly, ${mode}`, async () => {
    await using pair = await Pair.of(isSecured);
    const copy = { id: "m1", name: "m1", details: { workers: 2 } };
    assertEquals(pair.sender.instancesOf("tcp", "db/pg"), [copy]);
    let wire = "";
    await assertWorks(await pair.open());
    await assertWorks((await pair.open()).reverse() as [Socket, Socket]);
    await Promise.all(Array.from({ length: PEER_DIALS + 5 }, () => pair.open()));
    using _ = await pair.tap((chunk) => wire += chunk);
    const [near, far] = await pair.open();
    near.end("password");
    assertEquals([await textOf(far), /password|db\/pg/.test(wire)], ["password", !isSecured]);
    pair.isReady = false;
    await assertRejects(() => pair.open(), PeerRefusal, "not ready");
    pair.receiver.announce();
    await eventually("the copy is withdrawn", () => pair.copies === 0);
  });

  test(`a slow reader holds its writer back, and misses nothing, ${mode}`, async () => {
    await using pair = await Pair.of(isSecured);
    const [near, far] = await pair.open();
    const block = randomBytes(65_536);
    for (const [writer, reader] of [[near, far], [far, near]] as const) {
      const [sent, received] = [createHash("sha1"), createHash("sha1")];
      let blocks = 0;
      for (let stalled = 0; stalled < 100; await pair.poll()) {
        stalled = writer.writableNeedDrain ? stalled + 1 : 0;
        if (stalled > 0) continue;
        assert(++blocks < 512, "32 MB were taken from the writer");
        writer.write(block);
        sent.update(block);
      }
      await pair.pass(10_000);
      writer.end();
      reader.on("data", (chunk) => {
        received.update(chunk);
        reader.pause();
        void setImmediate().then(() => reader.resume());
      });
      await once(reader.resume(), "end");
      assertEquals(received.digest("hex"), sent.digest("hex"));
    }
  });
}

test("a stream that is cut or modified fails, and does not seem to end", async () => {
  await using pair = await Pair.of();
  const [near, far] = await pair.open();
  far.destroy();
  await assertRejects(() => textOf(near), Error, "reset");
  let flipped = 0;
  using _ = await pair.tap((chunk) => chunk.writeUInt8(chunk.readUInt8(5) ^ flipped, 5));
  const [writer, reader] = await pair.open();
  flipped = 1;
  writer.write("modified on its way");
  await assertRejects(() => textOf(reader));
});

test("an idle stream lasts an hour; a silent peer is avoided, and then reset", async () => {
  await using pair = await Pair.of();
  const [idle, [near], [session]] = [await pair.open(), await pair.open(WEB), await pair.open()];
  await pair.pass(3_600_000);
  await pair.pass(60_000, []);
  await pair.pass(1_000);
  assertEquals(pair.copies, 1);
  await assertWorks(idle);
  // Its port still accepts, but is no longer the peer's.
  await pair.sender.follow(withPeer(pair.plans[0], { address: pair.plans[1].peers[0]!.address }));
  await pair.pass(3_500, [pair.sender]);
  await eventually("it is avoided", () => pair.copies === 0);
  assert(!near.destroyed);
  await assertRejects(() => pair.open(), Error, "m1 is unreachable");
  await pair.pass(3_000, [pair.sender]);
  assertEquals(near.errored?.message, "m1 has gone silent");
  await pair.pass(12_000, [pair.sender]);
  assert(!session.destroyed, "a database's session outlasts a short outage");
  await pair.pass(2_000, [pair.sender]);
  assertEquals(session.errored?.message, "m1 has gone silent");
  await pair.sender.follow(pair.plans[0]);
  await pair.passUntil("it is back", () => pair.copies === 1);
  await assertWorks(await pair.open());
});

test("streams are reset if only their direction is cut", async () => {
  await using pair = await Pair.of();
  await pair.sender.follow({ ...pair.plans[0], peers: [] });
  using _ = await pair.tap(() => {});
  pair.sender.serve("tcp", { ready: () => [[DB.program, {}]], receive: ({ accept }) => accept() });
  const isLinked = () => pair.copies + pair.receiver.instancesOf("tcp", DB.program).length === 2;
  await pair.passUntil("they are linked again", isLinked);
  const [request, session] = [await pair.open(WEB), await pair.open()];
  const opposite = await pair.receiver.connect("m0", DB.kind, DB.program);
  pair.isCut = true;
  await pair.pass(7_000);
  assertEquals([...request, ...session].map((each) => each.destroyed), [true, true, false, false]);
  await pair.pass(14_000);
  assertEquals([...session, opposite].map((each) => each.destroyed), [true, true, false]);
});

test("a burst of requests delays no private port's connection", async () => {
  await using pair = await Pair.of(false);
  let opened = 0;
  const burst = Array.from({ length: 8 * PEER_DIALS }, () => pair.open(WEB).then(() => opened++));
  const ahead = await pair.open().then(() => opened);
  await Promise.all(burst);
  assert(ahead < 4 * PEER_DIALS, `it waited for ${ahead} requests`);
});

test("only the pinned certificate is answered, whatever else arrives meanwhile", async () => {
  await using pair = await Pair.of();
  const established = await pair.open();
  const silent = Array.from({ length: PEER_HANDSHAKES + 4 }, () => connect(pair.address));
  const closed = silent.map((socket) => answerTo(socket, ""));
  await eventually("the excess is closed", () => silent.filter((each) => each.closed).length === 4);
  const preface = lineOf({ from: "m0", to: "m1", ...DB });
  const secured = (shown: object | null) =>
    connectTls({ ...pair.address, rejectUnauthorized: false, ...shown });
  const own = pair.plans[0].certificate;
  const answers = await Promise.all([
    answerTo(secured(null), preface),
    answerTo(secured(null), lineOf({ from: "m0", to: "m1", kind: "probe" })),
    answerTo(secured(proxyCertificate()), preface),
    answerTo(secured(pair.plans[1].certificate), preface),
    answerTo(secured({ ...own, key: proxyCertificate().key }), preface),
    answerTo(secured({ ...own, maxVersion: "TLSv1.2" }), preface),
    answerTo(secured(own), lineOf({ from: "m0", to: "m2", ...DB })),
    answerTo(secured(own), "x".repeat(100_000)),
    answerTo(secured(own), "null\n"),
  ]);
  assertEquals(answers.join(""), "");
  const hello = Buffer.from([22, 3, 1, 0x40, 0, 1, 0, 0xff, 0xff, 3, 3]);
  for (const garbage of [preface, Buffer.concat([hello, Buffer.alloc(1e6, 22)])]) {
    assert((await answerTo(connect(pair.address), garbage)).length <= 7, "more than an alert");
  }
  const unknown = lineOf({ from: "m0", to: "m1", kind: "udp" });
  assertStringIncludes(await answerTo(secured(own), unknown), "unknown request");
  assertEquals(pair.accepted.length, 1);
  await assertWorks(await pair.open());
  await pair.pass(5_000);
  await Promise.all(closed);
  await assertWorks(established);

  await pair.sender.follow(withPeer(pair.plans[0], { pin: "0".repeat(64) }));
  const failure = () => pair.sender.status()?.failures["m1"];
  await eventually("the sender checks too", () => failure() === "another server answers there");
});

test("a member that may not vote needs approval, whose revocation closes streams", async () => {
  await using pair = await Pair.of();
  const approving = (plan: PeerPlan, servers: string[], users: string[]): PeerPlan => ({
    ...withPeer(plan, { mayVote: false }),
    programs: [{ ...DB, servers, users }, { ...WEB, servers, users: [] }],
  });
  const [[, web], [, db]] = [await pair.open(WEB), await pair.open()];
  await pair.receiver.follow(approving(pair.plans[1], ["m0"], ["m0"]));
  assertEquals([web.destroyed, db.destroyed], [true, false]);
  await assertRejects(() => pair.open(WEB), PeerRefusal, "m0 may not use shop/web");

  // What it announces counts only if it may serve that.
  const [near] = await pair.open();
  await pair.sender.follow(approving(pair.plans[0], [], ["m1"]));
  assertEquals([near.destroyed, pair.copies], [true, 0]);
  await pair.sender.follow(approving(pair.plans[0], ["m1"], []));

  const [, far] = await pair.open();
  await pair.receiver.follow(approving(pair.plans[1], [], []));
  assert(far.destroyed);
  await assertRejects(() => pair.open(), PeerRefusal, "m0 may not use db/pg");
  pair.receiver.announce();
  await eventually("it is not told of the program", () => pair.copies === 0);

  await pair.receiver.follow(pair.plans[1]);
  const [, last] = await pair.open();
  await pair.receiver.follow({ ...pair.plans[1], peers: [] });
  assert(last.destroyed);
  await assertRejects(() => pair.open());
});

test("a port in use is reported, and bound once it is free", async () => {
  await using pair = await Pair.of(false);
  await pair.sender.follow(null);
  await pair.sender.follow({ ...pair.plans[0], listen: pair.address });
  const failure = () => pair.sender.status()?.bindFailure;
  assertEquals(failure(), "it is in use");
  await pair.receiver.follow(null);
  await pair.passUntil("it is bound", () => failure() === undefined);
});

test("plans that arrive together open one port, and the last one counts", async () => {
  await using pair = await Pair.of();
  // Another test's fork may hold a closed socket briefly, so this is a new port.
  const [{ receiver }, listen] = [pair, { host: "127.0.0.1", port: freePort() }];
  const plan = { ...pair.plans[1], listen };
  await receiver.follow(null);
  await Promise.all([receiver.follow({ ...plan, peers: [] }), receiver.follow(plan)]);
  assertEquals(receiver.status()?.bindFailure, undefined);
  await pair.passUntil("it is linked", () => receiver.status()?.reached.length === 1);
  await Promise.all([null, plan, null].map((each) => receiver.follow(each)));
  assertEquals(receiver.status(), undefined);
  await eventually("the port is closed", () => isFree(listen.port));
});

test("lines and what follows them survive every division into three chunks", async () => {
  const bytes = Buffer.from('{"é":1}\n{}\nab\nc');
  for (let first = 0; first <= bytes.length; first++) {
    for (let second = first; second <= bytes.length; second++) {
      const stream = new PassThrough({ objectMode: true });
      stream.write(bytes.subarray(0, first));
      stream.write(bytes.subarray(first, second));
      stream.end(bytes.subarray(second));
      const read = [await readLine(stream, 8), await readLine(stream, 2), await textOf(stream)];
      assertEquals(read, [{ é: 1 }, {}, "ab\nc"]);
    }
  }
});
