import { assertEquals } from "@std/assert";
import type { Link, LinkFailure } from "../../../lib/base/core/mod.ts";
import { type TcpLimits, TcpNetwork } from "../../../lib/base/io/mod.ts";
import { SYSTEM_SOCKETS } from "../../../lib/base/io/sockets.ts";
import { HeldTime } from "../../support/held_time.ts";
import { Recorder } from "./recorder.ts";

const HERE = { host: "127.0.0.1", port: 0 };

/** A network in a time that passes when the test says so, with a link of it to itself. */
class Stage implements Disposable {
  readonly time = new HeldTime();
  readonly network: TcpNetwork;
  readonly recorders: Recorder[] = [];

  constructor(limits: Partial<TcpLimits> = {}) {
    this.network = new TcpNetwork(limits);
  }

  /** Connects the network with itself. */
  async link(): Promise<[near: Link, far: Link]> {
    const links: Link[] = [];
    const listener = this.network.listen(HERE, (link) => links.push(link));
    this.network.dial(listener.address, 5_000, {
      connected: (link) => links.unshift(link),
      failed: ({ message }) => {
        throw new Error(message);
      },
    });
    await this.time.until(() => links.length === 2, "both ends");
    listener.close();
    const [near, far] = links as [Link, Link];
    this.recorders.push(new Recorder(near), new Recorder(far));
    return [near, far];
  }

  async end(...links: Link[]): Promise<void> {
    for (const link of links) link.close();
    await this.time.until(() => this.recorders.every(({ isOver }) => isOver), "the ends");
  }

  [Symbol.dispose](): void {
    this.time[Symbol.dispose]();
  }
}

Deno.test("traffic totals include closed links, and no timer outlives the last link", async () => {
  using stage = new Stage();
  const { network, time, recorders } = stage;
  assertEquals(network.traffic(), { receivedBytes: 0, sentBytes: 0, queuedBytes: 0 });
  for (const total of [48, 96]) {
    const links = await stage.link();
    assertEquals(time.due, [1_000], "one for both ends");
    const [near, far] = links;
    near.send({ type: "a" });
    far.send({ type: "a" });
    far.send({ type: "a" });
    const heard = () => recorders.slice(-2).reduce((sum, { messages }) => sum + messages.length, 0);
    await time.until(() => heard() === 3, "the messages");
    const carried = { receivedBytes: total, sentBytes: total, queuedBytes: 0 };
    assertEquals(network.traffic(), carried);
    await stage.end(...links);
    assertEquals([network.traffic(), time.due], [carried, []]);
  }
});

Deno.test("stalls are checked at the stall interval, and a link that exceeds it is dropped", async () => {
  using stage = new Stage({ writeStallMs: 300 });
  const { time, recorders } = stage;
  const [near, far] = await stage.link();
  far.pause();
  await time.until(() => !near.send({ type: "a", body: "x".repeat(100_000) }), "a full link");
  assertEquals(time.due, [300]);
  // It counts from when it was seen first.
  time.pass(300);
  time.pass(300);
  assertEquals(recorders[0]?.failures, []);
  time.pass(300);
  const message = "The other side did not read for 300 ms";
  assertEquals(recorders[0]?.failures, [{ kind: "timeout", message }]);
  far.resume();
  await stage.end(far);
});

Deno.test("a dial ends once, by timeout or cancellation, and a late connection is closed", async () => {
  using stage = new Stage();
  const { time, network } = stage;
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const address = { host: "127.0.0.1", port: listener.addr.port };
  const outcomes: string[] = [];
  const handler = {
    connected: () => void outcomes.push("connected"),
    failed: ({ kind, message }: LinkFailure) => void outcomes.push(`${kind}: ${message}`),
  };
  network.dial(address, 300, handler);
  time.pass(300);
  network.dial(address, 300, handler).cancel();
  for (let dials = 0; dials < 2; dials++) {
    const conn = await listener.accept();
    // It is closed at once, and nobody waits for it any more.
    assertEquals(await conn.read(new Uint8Array(9)), null);
    conn.close();
  }
  await time.until(() => time.due.length === 0, "the attempts are over");
  assertEquals(outcomes, ["timeout: no answer within 300 ms"]);
  listener.close();
  network.dial(address, 300, handler);
  await time.until(() => outcomes.length > 1, "the refusal");
  assertEquals([outcomes.at(-1), time.due], [
    "refused: connection refused: nothing listens there",
    [],
  ]);
});

Deno.test("a dial that connects in the turn in which it is aborted leaks nothing", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  for (let dials = 0; dials < 20; dials++) {
    const abort = new AbortController();
    const dialling = SYSTEM_SOCKETS.connect({ ...HERE, port: listener.addr.port }, abort.signal);
    setTimeout(() => abort.abort(), 0);
    // The process stalls, so that both the timer and the connection are ready in the next turn.
    for (const end = performance.now() + 3; performance.now() < end;);
    await dialling.then((conn) => conn.close(), () => {});
    if (!abort.signal.aborted) await new Promise((resolve) => abort.signal.onabort = resolve);
  }
  // The resource sanitizer fails this test if a connection is still open.
});

Deno.test("a paused link resumes reading when closed, and ends as soon as the peer does", async () => {
  using stage = new Stage();
  const [near, far] = await stage.link();
  near.pause();
  far.send({ type: "unread" });
  await stage.end(near, far);
  assertEquals([stage.recorders[0]?.messages, stage.time.due], [[], []]);
});

Deno.test("a dial that has connected is given up no more", async () => {
  using stage = new Stage();
  const { time, network } = stage;
  const accepted: Link[] = [];
  const listener = network.listen(HERE, (link) => accepted.push(link));
  const made: Link[] = [];
  const dialling = network.dial(listener.address, 300, {
    connected: (link) => made.push(link),
    failed: () => {},
  });
  await time.until(() => made.length + accepted.length === 2, "both ends");
  dialling.cancel();
  assertEquals(time.due, [1_000], "nothing but the look at writes");
  listener.close();
  stage.recorders.push(...[...made, ...accepted].map((link) => new Recorder(link)));
  await stage.end(...made);
});

Deno.test("a connection over the limit is refused with the reason", async () => {
  using stage = new Stage({ connections: 3 });
  const { network, time } = stage;
  const accepted: Link[] = [];
  const listener = network.listen(HERE, (link) => accepted.push(link));
  const others = new TcpNetwork();
  const heard: Recorder[] = [];
  for (let count = 0; count < 4; count++) {
    others.dial(listener.address, 5_000, {
      connected: (link) => heard.push(new Recorder(link)),
      failed: () => {},
    });
    await time.until(() => heard.length > count, "the connection");
  }
  await time.until(() => heard.some(({ isOver }) => isOver), "the refusal");
  assertEquals([accepted.length, heard.filter(({ isOver }) => isOver).length], [3, 1]);
  assertEquals(heard.find(({ isOver }) => isOver)?.messages[0]?.["code"], "OVERLOADED");
  listener.close();
  stage.recorders.push(...heard, ...accepted.map((link) => new Recorder(link)));
  await stage.end(...accepted);
});
