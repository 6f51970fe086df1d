import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  ClusterError,
  FRAME_BYTES,
  LINGER_MS,
  type Link,
  LINK_HIGH_WATER_BYTES,
  LINK_QUEUE_BYTES,
  type LinkFailure,
  type Message,
  SeededRandom,
} from "../../../lib/base/core/mod.ts";
import { type HostProcess, HostWorld, portsOf } from "../../support/simulation/mod.ts";

/** A world that keeps its trace. */
class Traced extends HostWorld {
  readonly lines: string[] = [];

  override trace(text: string): void {
    this.lines.push(text);
  }
}

/** Two processes with a link between them, and what the far one got. */
function linked(isDecoding: boolean, seed = 1) {
  const world = new Traced(new SeededRandom(seed), {}, isDecoding);
  const [near, far] = [world.boot(1), world.boot(2)];
  const got: Message[] = [];
  const ended: string[] = [];
  let farLink!: Link;
  portsOf(far).network.listen({ host: far.host, port: 8001 }, (accepted) => {
    farLink = accepted;
    accepted.attach({
      message: (message) => got.push(message),
      closed: ({ kind }) => ended.push(kind),
    });
  });
  let link!: Link;
  portsOf(near).network.dial({ host: far.host, port: 8001 }, 1_000, {
    connected: (made) => {
      link = made;
      made.attach({ message: () => {}, closed: () => {} });
    },
    failed: ({ message }) => {
      throw new Error(message);
    },
  });
  world.advance(100);
  return { world, near, far, link, farLink: () => farLink, got, ended };
}

Deno.test("a message is read from its text, or is the sender's own object, as the world says", () => {
  for (const isDecoding of [true, false]) {
    const { world, link, got } = linked(isDecoding);
    const message = { type: "greet", name: "Ada" };
    link.send(message);
    world.advance(100);
    assertEquals(got, [message]);
    assertEquals(got[0] === message, !isDecoding);
  }
});

Deno.test("a world reads messages from their text unless it is told otherwise", () => {
  const random = new SeededRandom(1);
  const is = [undefined, true, false].map((isDecoding) => new HostWorld(random, {}, isDecoding));
  assertEquals(is.map(({ isDecoding }) => isDecoding), [true, true, false]);
});

Deno.test("a world tells of dials and of what is sent, by whom and to whom", () => {
  const { world, near, link } = linked(true);
  const told: unknown[] = [];
  world.onMessage = (from, message) => told.push([from === near, message.type]);
  link.send({ type: "greet" });
  world.advance(100);
  assertEquals(told, [[true, "greet"]]);
  assertEquals(world.lines, ["1 dials 10.0.0.2:8001", '1>10.0.0.2 {"type":"greet"}']);
});

Deno.test("a process that is killed resets its links, and one without power says nothing", () => {
  for (const [how, kinds] of [["kill", ["reset"]], ["silence", []]] as const) {
    const { world, near, ended } = linked(true);
    near[how]();
    world.advance(1_000);
    assertEquals(ended, [...kinds]);
  }
});

Deno.test("what is sent behind a sync is on its way when the sync has returned", () => {
  const { world, near, link, got } = linked(true);
  near.sync(500);
  link.send({ type: "late" });
  world.advance(499);
  assertEquals(got, []);
  world.advance(10);
  assertEquals(got.map(({ type }) => type), ["late"]);
});

Deno.test("a sender that outruns the other side is told to wait, and in the end cut off", () => {
  const { world, link, got, far, ended } = linked(true);
  far.pause();
  const message = { type: "bulk", body: "x".repeat(FRAME_BYTES - 100) };
  let sent = 0;
  for (; link.isWritable; sent++) link.send(message);
  assert(sent * FRAME_BYTES >= LINK_HIGH_WATER_BYTES);
  let drained = 0;
  link.drained(() => drained++);
  world.advance(100);
  assertEquals([drained, link.send(message)], [0, false]);
  far.resume();
  world.advance(100);
  assertEquals([got.length, drained, link.isWritable], [sent + 1, 1, true]);
  link.drained(() => drained++);
  world.advance(0);
  assertEquals(drained, 2, "there is room: it is told at once");

  const closed: LinkFailure[] = [];
  link.attach({ message: () => {}, closed: (failure) => closed.push(failure) });
  far.pause();
  const body = "x".repeat(FRAME_BYTES - '{"type":"bulk","body":""}'.length);
  for (let bytes = 0; bytes < LINK_QUEUE_BYTES; bytes += FRAME_BYTES) {
    link.send({ type: "bulk", body });
  }
  world.advance(100);
  assertEquals(closed, [], "so much may wait");
  link.send({ type: "a" });
  world.advance(100);
  assertEquals(closed, [{ kind: "local", message: "The other side is not reading" }]);
  far.resume();
  world.advance(100);
  assertEquals(ended, ["reset"]);
});

Deno.test("a process that waits for room is called back when there is some, not when a message is read", () => {
  const { world, link, got, farLink } = linked(true);
  const message = { type: "bulk", body: "x".repeat(LINK_HIGH_WATER_BYTES / 2) };
  for (let sent = 0; sent < 3; sent++) link.send(message);
  let drained = 0;
  link.drained(() => drained++);
  // It reads one at a time.
  const reads: unknown[] = [];
  for (const left of [2, 1, 0]) {
    farLink().attach({
      message: (each) => {
        got.push(each);
        farLink().pause();
      },
      closed: () => {},
    });
    farLink().resume();
    world.advance(100);
    reads.push([left, link.isWritable, drained]);
  }
  assertEquals(reads, [[2, false, 0], [1, true, 1], [0, true, 1]]);
});

Deno.test("a message past the limit is refused to its sender, and the link goes on", () => {
  const { world, link, got } = linked(true);
  const body = "x".repeat(FRAME_BYTES - '{"type":"a","body":""}'.length);
  assertThrows(() => link.send({ type: "a", body: `${body}x` }), ClusterError, "over the limit");
  assertEquals(link.send({ type: "a", body }), false, "the largest fills it alone");
  world.advance(100);
  assertEquals(got.length, 1);
});

Deno.test("a firewall that comes between two ends resets each when it sends", () => {
  const { world, near, far, link, got, ended } = linked(true);
  const closed: string[] = [];
  link.attach({ message: () => {}, closed: ({ kind }) => closed.push(kind) });
  world.cuts.refuse(near.number, far.number);
  world.advance(1_000);
  assertEquals([closed, ended], [[], []]);
  link.send({ type: "refused" });
  world.advance(1_000);
  assertEquals([closed, got, ended], [["reset"], [], []]);
});

/** Two ends that nobody has attached anything to. */
function unattended() {
  const world = new Traced(new SeededRandom(1));
  const [near, far] = [world.boot(1), world.boot(2)];
  const ends: Link[] = [];
  portsOf(far).network.listen({ host: far.host, port: 8001 }, (accepted) => ends.push(accepted));
  portsOf(near).network.dial({ host: far.host, port: 8001 }, 1_000, {
    connected: (made) => ends.push(made),
    failed: () => {},
  });
  world.advance(100);
  return { world, near, far, link: ends[0] as Link, farLink: ends[1] as Link };
}

Deno.test("packets that arrive before attach are delivered in a later turn", () => {
  const { world, link, farLink } = unattended();
  link.send({ type: "early" });
  world.advance(100);
  const got: string[] = [];
  farLink.attach({ message: ({ type }) => got.push(type), closed: () => {} });
  assertEquals(got, []);
  world.advance(0);
  assertEquals(got, ["early"]);
});

Deno.test("an end without a handler closes at once", () => {
  const { world, near, far, link, farLink } = unattended();
  const ended: string[] = [];
  farLink.attach({ message: () => {}, closed: ({ kind }) => ended.push(kind) });
  assertEquals([near.links.size, far.links.size], [1, 1]);
  link.close();
  assertEquals(near.links.size, 0);
  world.advance(100);
  assertEquals([ended, far.links.size], [["closed"], 0]);
});

Deno.test("each end hears once that a link is over, and so do writers that wait for room on it", () => {
  for (const how of ["close", "kill", "refuse"] as const) {
    const { world, near, far, link, ended } = linked(true);
    const heard: string[] = [];
    link.attach({ message: () => {}, closed: ({ kind }) => heard.push(kind) });
    far.pause();
    while (link.send({ type: "bulk", body: "x".repeat(100_000) }));
    link.drained(() => heard.push("drained"));
    if (how === "close") link.close();
    else if (how === "kill") far.kill();
    else {
      world.cuts.refuse(near.number, far.number);
      link.send({ type: "refused" });
    }
    far.resume();
    world.advance(20 * LINGER_MS);
    assertEquals(heard, ["drained", how === "close" ? "local" : "reset"], how);
    assertEquals([near.links.size, ended.length], [0, how === "close" ? 1 : 0], how);
  }
});

Deno.test("what is on its way is lost with a link that is cut off", () => {
  const { world, near, link, got, ended } = linked(true);
  const body = "x".repeat(FRAME_BYTES - 100);
  let mayGoOn = true;
  let signals = 0;
  const signal = world.signal.bind(world);
  world.signal = (...of) => {
    signals++;
    signal(...of);
  };
  for (let bytes = 0; bytes <= LINK_QUEUE_BYTES; bytes += FRAME_BYTES - 100) {
    mayGoOn = link.send({ type: "bulk", body });
  }
  link.send({ type: "late" });
  world.advance(1_000);
  assertEquals(signals, 1, "it is cut off once");
  assertEquals([mayGoOn, got, ended, near.links.size], [false, [], ["reset"], 0]);
});

/** What comes of a dial: the way in which it failed, and when, or that it connected. */
function dialled(world: Traced, from: HostProcess, host: string, timeoutMs = 5_000): unknown[] {
  const outcome: unknown[] = [];
  const begunAt = world.now;
  portsOf(from).network.dial({ host, port: 8001 }, timeoutMs, {
    connected: () => outcome.push("connected"),
    failed: ({ kind }) => outcome.push(world.now === begunAt ? `${kind} at once` : kind),
  });
  world.advance(2 * timeoutMs);
  return outcome;
}

Deno.test("a dial tells apart nobody, a closed port, a firewall and silence", () => {
  const { world, near, far } = linked(true);
  const other = world.boot(3);
  assertEquals(dialled(world, near, far.host), ["connected"]);
  assertEquals(dialled(world, near, other.host), ["refused"]);
  assertEquals(dialled(world, near, "10.0.0.99"), ["unreachable at once"]);
  world.cuts.refuse(near.number, far.number);
  assertEquals(dialled(world, near, far.host), ["refused at once"]);
  world.cuts.heal();
  world.cuts.cut(far.number, near.number);
  assertEquals(dialled(world, near, far.host), ["timeout"]);
  world.cuts.heal();
  // A process that was killed leaves a machine that answers for it, and a loss of power nobody.
  far.kill();
  assertEquals(dialled(world, near, far.host), ["refused"]);
  far.silence();
  assertEquals(dialled(world, near, far.host), ["timeout"]);
});

Deno.test("an unanswered SYN is resent after a second, with doubling delays", () => {
  for (
    const [healedAt, connectedAt] of [[500, 1_000], [1_500, 3_000], [3_500, 7_000]] as const
  ) {
    const world = new Traced(new SeededRandom(1));
    const [near, far] = [world.boot(1), world.boot(2)];
    portsOf(far).network.listen({ host: far.host, port: 8001 }, () => {});
    world.cuts.cut(near.number, far.number);
    world.after(healedAt, () => world.cuts.heal());
    let at = NaN;
    portsOf(near).network.dial({ host: far.host, port: 8001 }, 20_000, {
      connected: () => at = world.now,
      failed: () => {},
    });
    world.advance(20_000);
    assert(at > connectedAt && at < connectedAt + 5, `${at} ms`);
  }
});

Deno.test("a finished dial sends no more SYNs", () => {
  for (const how of ["connected", "timeout", "cancelled"]) {
    const world = new Traced(new SeededRandom(1));
    const [near, far] = [world.boot(1), world.boot(2)];
    portsOf(far).network.listen({ host: far.host, port: 8001 }, () => {});
    if (how !== "connected") world.cuts.cut(far.number, near.number);
    const dialling = portsOf(near).network.dial({ host: far.host, port: 8001 }, 2_000, {
      connected: () => {},
      failed: () => {},
    });
    world.advance(500);
    if (how === "cancelled") dialling.cancel();
    else world.advance(2_000);
    let signals = 0;
    world.signal = () => signals++;
    world.advance(60_000);
    assertEquals(signals, 0, how);
  }
});

Deno.test("what a killed process had sent arrives before the break, or is lost with it", () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 20; seed++) {
    const { world, near, link, got, ended } = linked(true, seed);
    link.send({ type: "last" });
    near.kill();
    world.advance(1_000);
    seen.add(`${got.length} ${ended}`);
  }
  assertEquals([...seen].toSorted(), ["0 reset", "1 reset"]);
});

Deno.test("a closing end reads its held-back packets, and answers the peer's FIN", () => {
  const { world, link, farLink, got, ended } = linked(true);
  const closed: string[] = [];
  link.attach({ message: () => {}, closed: ({ kind }) => closed.push(kind) });
  farLink().pause();
  link.send({ type: "held" });
  link.close();
  assertEquals(link.send({ type: "late" }), false);
  world.advance(100);
  assertEquals([got, ended, closed], [[], [], []]);
  farLink().resume();
  world.advance(100);
  assertEquals([got.length, ended, closed], [1, ["closed"], ["local"]]);
  let drained = 0;
  link.drained(() => drained++);
  world.advance(1);
  assertEquals(drained, 1, "nobody waits for room on a link that is over");
});

Deno.test("a paused end that is closed here is over as soon as the other side says so", () => {
  const { world, link } = linked(true);
  const closed: string[] = [];
  link.attach({ message: () => {}, closed: ({ kind }) => closed.push(kind) });
  link.pause();
  link.close();
  world.advance(100);
  assertEquals(closed, ["local"]);
});

Deno.test("a connection whose listener closes before it is accepted is reset", () => {
  const world = new Traced(new SeededRandom(1));
  const [near, far] = [world.boot(1), world.boot(2)];
  const listener = portsOf(far).network.listen({ host: far.host, port: 8001 }, () => {
    throw new Error("Nobody accepts any more");
  });
  const closed: string[] = [];
  portsOf(near).network.dial({ host: far.host, port: 8001 }, 1_000, {
    connected: (link) => {
      listener.close();
      link.attach({ message: () => {}, closed: ({ kind }) => closed.push(kind) });
    },
    failed: ({ message }) => {
      throw new Error(message);
    },
  });
  world.advance(1_000);
  assertEquals(closed, ["reset"]);
});

Deno.test("a process listens on addresses of its own machine, and on each port once", () => {
  const world = new Traced(new SeededRandom(1));
  const { network } = portsOf(world.boot(1));
  const listen = (host: string, port: number) => network.listen({ host, port }, () => {});
  assertThrows(() => listen("10.0.0.2", 8001), ClusterError, "not an address of 10.0.0.1");
  const listener = listen("0.0.0.0", 8001);
  assertThrows(() => listen("127.0.0.1", 8001), ClusterError, "port 8001");
  listener.close();
  listen("127.0.0.1", 8001);
  // The first has closed already: it takes nothing from the second.
  listener.close();
  assertThrows(() => listen("10.0.0.1", 8001), ClusterError, "port 8001");
});

Deno.test("a link is over here a while after it was closed, also when the other side never says so", () => {
  const { world, far, link } = linked(true);
  const ended: string[] = [];
  link.attach({ message: () => {}, closed: ({ kind }) => ended.push(kind) });
  far.silence();
  link.close();
  world.advance(LINGER_MS - 1);
  assertEquals(ended, []);
  world.advance(2);
  assertEquals(ended, ["local"]);
});

Deno.test("a restarted host resets unknown connections, and a powered-off one does not", () => {
  for (const isStartedAgain of [true, false]) {
    const { world, far, link } = linked(true);
    const ended: string[] = [];
    link.attach({ message: () => {}, closed: ({ kind }) => ended.push(kind) });
    far.silence();
    if (isStartedAgain) world.boot(2);
    link.send({ type: "greet" });
    world.advance(100);
    assertEquals(ended, isStartedAgain ? ["reset"] : []);
  }
});

Deno.test("two machines that were started again do not answer each other's resets for ever", () => {
  const { world, near, far } = linked(true);
  let signals = 0;
  const signal = world.signal.bind(world);
  world.signal = (...of) => {
    signals++;
    signal(...of);
  };
  for (const process of [near, far]) {
    process.kill();
    world.boot(process.number);
  }
  world.advance(60_000);
  assert(signals <= 4, `${signals} signals`);
});
