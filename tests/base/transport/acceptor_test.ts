import { assert, assertEquals, assertMatch } from "@std/assert";
import {
  CLUSTER_VERSION,
  ClusterError,
  HANDSHAKE_MS,
  type LinkIdentity,
  type Message,
  type Metric,
  type Rights,
  Signal,
  type Standing,
} from "../../../lib/base/core/mod.ts";
import {
  Acceptor,
  Connections,
  type Gatekeeper,
  type LocalIdentity,
  type PeerPool,
  Router,
} from "../../../lib/base/transport/mod.ts";
import { CLIENTS, STRANGER_MS } from "../../../lib/base/transport/limits.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { idOf } from "../../support/street.ts";

/** Admits every member, and no token. */
const OPEN: Gatekeeper = {
  isRemoved: () => false,
  checkOpen: () => {},
  authenticate: () => Promise.reject(new ClusterError("NOT_READY", "No policy")),
};

/** A door behind which nobody is: all that a silent connection meets. */
function door(clock: ManualClock): Acceptor {
  const local = { id: "n1", life: "l1" } as LocalIdentity;
  const connections = new Connections(clock, new Router());
  return new Acceptor(clock, local, connections, {} as PeerPool, OPEN);
}

Deno.test("thousands of silent links are refused in batches, each with the reason", () => {
  const clock = new ManualClock();
  const front = door(clock);
  const refused = new Set<FakeLink>();
  class CountedLink extends FakeLink {
    override close(reason?: string): void {
      refused.add(this);
      super.close(reason);
    }
  }
  const links = Array.from({ length: 4_096 }, () => new CountedLink());
  for (const link of links) front.receive(link);
  clock.advance(HANDSHAKE_MS);
  let worst = 0;
  for (let ms = 1; ms <= 4_000; ms++) {
    const before = refused.size;
    clock.advance(HANDSHAKE_MS + ms);
    worst = Math.max(worst, refused.size - before);
  }
  assert(worst <= 8, `${worst} within a millisecond`);
  assertEquals(refused.size, links.length);
  for (const link of links) assertEquals(link.sent.map(({ code }) => code), ["TIMEOUT"]);
});

Deno.test("a timed-out link that closes before its refusal takes no place in a batch", () => {
  const clock = new ManualClock();
  const front = door(clock);
  const links = Array.from({ length: 9 }, () => new FakeLink());
  for (const link of links) front.receive(link);
  clock.advance(HANDSHAKE_MS);
  links[0]?.end({ kind: "closed", message: "gone" });
  clock.advance(HANDSHAKE_MS + 1);
  assertEquals(links.slice(1).map(({ sent }) => sent.length), Array(8).fill(1));
  assertEquals(clock.due, []);
});

Deno.test("a peer that comes when the node has stopped is told so at once, and nobody waits for it", async () => {
  const clock = new ManualClock();
  const front = door(clock);
  const [early, late] = [new FakeLink(), new FakeLink()];
  front.receive(early);
  const stopping = front.stop("done");
  assertEquals([early.sent.map(({ code }) => code), early.isClosed], [["SHUTTING_DOWN"], true]);
  await stopping;
  front.receive(late);
  assertEquals([late.sent.map(({ code }) => code), late.isClosed], [["SHUTTING_DOWN"], true]);
  assertEquals(clock.due, []);
});

Deno.test("links that had timed out when the node stops get the shutdown error, once", async () => {
  const clock = new ManualClock();
  const front = door(clock);
  const links = Array.from({ length: 64 }, () => new FakeLink());
  for (const link of links) front.receive(link);
  clock.advance(HANDSHAKE_MS);
  clock.advance(HANDSHAKE_MS + 1);
  await front.stop("done");
  assertEquals(clock.due, []);
  const codes = links.map(({ sent }) => sent.map(({ code }) => code).join());
  assertEquals(new Set(codes), new Set(["TIMEOUT", "SHUTTING_DOWN"]));
});

/** A link that takes its time to close, as those of TCP do. */
class LingeringLink extends FakeLink {
  override close(): void {}
}

Deno.test("a link that was refused for what it said is not refused again for being late, or as the node stops", () => {
  const clock = new ManualClock();
  const front = door(clock);
  const codes: string[] = [];
  front.onRejected.subscribe((_, { code }) => codes.push(code));
  const link = new LingeringLink();
  front.receive(link);
  clock.advance(HANDSHAKE_MS);
  link.receive({ type: "gossip" });
  clock.advance(HANDSHAKE_MS + 1);
  void front.stop("done");
  assertEquals(codes, ["BAD_MESSAGE"]);
  assertEquals(link.sent.map(({ code }) => code), ["BAD_MESSAGE"]);
});

/** An acceptor whose connections and refusals a test can look at. */
class Reception {
  readonly clock = new ManualClock();
  readonly messages: string[] = [];
  readonly refused: string[] = [];
  /** The addresses of members that opened links, and each proof that ours works. */
  readonly members: string[] = [];
  readonly acceptor: Acceptor;

  constructor(gatekeeper: Partial<Gatekeeper> = {}) {
    const self = { id: idOf(0), name: "self", address: "10.0.0.1:1" };
    const local = { ...self, life: idOf(0), self, learnAddress: () => {} };
    const connections = new Connections(this.clock, {
      message: (connection, { type }) => this.messages.push(`${connection.peer.role} ${type}`),
      closed: () => {},
    });
    const accept = (_: unknown, address: string) => this.members.push(address);
    const peers = { accept } as unknown as PeerPool;
    const identity = local as unknown as LocalIdentity;
    this.acceptor = new Acceptor(this.clock, identity, connections, peers, {
      ...OPEN,
      ...gatekeeper,
    });
    this.acceptor.onDialled.subscribe(() => this.members.push("dialled us"));
    this.acceptor.onRejected.subscribe((_, { code }, hello) =>
      this.refused.push(`${code} ${hello?.role}`)
    );
  }

  /** Opens a link, over which something is said at once. */
  open(first: Message, mode?: "frames" | "lines", standing?: Standing): FakeLink {
    const link: FakeLink & { standing?: Standing } = new FakeLink(mode);
    if (standing !== undefined) link.standing = standing;
    this.acceptor.receive(link);
    link.receive(first);
    return link;
  }
}

const MEMBER = { id: idOf(1), name: "a", address: "10.0.0.2:1" };
const HELLO = {
  type: "hello",
  role: "member",
  protocol: 1,
  version: CLUSTER_VERSION,
  channel: "control",
  node: MEMBER,
};

Deno.test("a person who types needs no hello, and a program does", () => {
  const reception = new Reception();
  const typed = reception.open({ type: "members" }, "lines");
  assertEquals([reception.messages, typed.isClosed], [["client members"], false]);
  const framed = reception.open({ type: "members" });
  assertEquals([reception.refused, framed.isClosed], [["BAD_MESSAGE undefined"], true]);
  // Neither is late any more.
  reception.clock.advance(HANDSHAKE_MS);
  assertEquals([reception.refused.length, typed.isClosed], [1, false]);
});

Deno.test("the client limit leaves room for members, and refused clients get advice", () => {
  const reception = new Reception();
  const client = { ...HELLO, role: "client" };
  const links = Array.from({ length: CLIENTS }, () => reception.open(client));
  assertEquals([reception.refused, links.every(({ isClosed }) => !isClosed)], [[], true]);
  const late = reception.open(client);
  const typed = reception.open({ type: "members" }, "lines");
  for (const { sent, isClosed } of [late, typed]) {
    assertEquals([sent.map(({ code }) => code), isClosed], [["OVERLOADED"], true]);
  }
  assertMatch(String(late.sent[0]?.["message"]), /try another member/);
  reception.open(HELLO);
  assertEquals(reception.members, [MEMBER.address]);
  links[0]?.end({ kind: "closed", message: "gone" });
  assertEquals([reception.open(client), reception.open(client)].map((link) => link.isClosed), [
    false,
    true,
  ]);
});

Deno.test("batching is enabled for peers that offer it, but never for JSON lines", () => {
  const table: [mode: "frames" | "lines", batch: boolean, isShared: boolean][] = [
    ["frames", true, true],
    ["frames", false, false],
    ["lines", true, false],
  ];
  for (const [mode, batch, isShared] of table) {
    const link = new Reception().open({ ...HELLO, batch }, mode);
    assertEquals([link.sent.map(({ type }) => type), link.batch], [["welcome"], isShared]);
  }
});

Deno.test("a member's link joins the pool, and reports the dialled address once it has a cluster", () => {
  const reception = new Reception();
  reception.open({ ...HELLO, role: "client" });
  assertEquals(reception.members, []);
  reception.open(HELLO);
  assertEquals(reception.members.splice(0), [MEMBER.address]);
  reception.open({ ...HELLO, cluster: idOf(9) });
  assertEquals(reception.members, [MEMBER.address, "dialled us"]);
});

Deno.test("members alone are judged by the gatekeeper, and hear what it says", () => {
  const reception = new Reception({
    isRemoved: (node) => node === idOf(2),
    checkOpen: () => {
      throw new ClusterError("NOT_A_MEMBER", "it joins itself");
    },
  });
  const [member] = reception.open(HELLO).sent;
  assertEquals([member?.["code"], member?.["details"]], ["NOT_A_MEMBER", { node: idOf(0) }]);
  const removed = reception.open({ ...HELLO, node: { ...MEMBER, id: idOf(2) } }).sent;
  assertEquals(removed.map(({ code }) => code), ["REMOVED"]);
  assertEquals(reception.open({ ...HELLO, role: "client" }).sent[0]?.type, "welcome");
  assertEquals(reception.refused, ["NOT_A_MEMBER member", "REMOVED member"]);
});

Deno.test("an unauthenticated connection is closed soon, whatever it sends", () => {
  const reception = new Reception();
  const hello = { type: "hello", role: "client", protocol: 1 };
  const plain = reception.open(hello);
  const strangers = [
    reception.open(hello, "frames", { standing: "stranger" }),
    reception.open({ type: "ping" }, "lines", { standing: "stranger" }),
  ];
  for (let ms = 0; ms < STRANGER_MS; ms += 1_000) {
    assertEquals(strangers.map(({ isClosed }) => isClosed), [false, false]);
    for (const link of strangers) link.receive({ type: "pong" });
    reception.clock.advance(ms + 1_000);
  }
  assertEquals([plain, ...strangers].map(({ isClosed }) => isClosed), [false, true, true]);
});

const PROGRAM = { type: "hello", role: "client", protocol: 1, token: "secret" };

/** What a program may do, and how often it was said that it is gone. */
function rightsOf(): Rights & { left: number } {
  const rights = {
    ...{ principal: "client:1", allows: () => true, over: undefined, onChange: new Signal() },
    ...{ left: 0, leave: () => void rights.left++ },
  };
  return rights;
}

Deno.test("a client's messages wait until its token is checked", async () => {
  const [rights, answer] = [rightsOf(), Promise.withResolvers<Rights>()];
  const shown: string[] = [];
  const reception = new Reception({ authenticate: (token) => (shown.push(token), answer.promise) });
  const link = reception.open(PROGRAM, "frames", { standing: "stranger" });
  let trusted = 0;
  Object.assign(link, { trust: () => void trusted++ });
  assertEquals([link.sent, link.isPaused, shown], [[], true, ["secret"]]);
  answer.resolve(rights);
  for (let turn = 0; turn < 9; turn++) await null;
  assertEquals([link.sent.map(({ type }) => type), link.isPaused, trusted], [
    ["welcome"],
    false,
    1,
  ]);
  // It is no stranger, and may stay.
  reception.clock.advance(STRANGER_MS);
  assertEquals([link.isClosed, rights.left], [false, 0]);
  link.receive({ type: "members" });
  link.close();
  assertEquals([reception.messages, rights.left], [["client members"], 1]);
});

Deno.test("a bad token is refused with the reason, and rights for a closed link are released", async () => {
  const refused = async (authenticate: Gatekeeper["authenticate"]) => {
    const reception = new Reception({ authenticate });
    const link = reception.open(PROGRAM, "frames", { standing: "stranger" });
    for (let turn = 0; turn < 9; turn++) await null;
    assertEquals([link.isClosed, link.isPaused], [true, false]);
    return [reception.refused, [...reception.acceptor.metrics()]];
  };
  const unknown = new ClusterError("UNAUTHENTICATED", "nobody knows that token");
  for (
    const [authenticate, code] of [[OPEN.authenticate, "NOT_READY"], [
      () => Promise.reject(unknown),
      "UNAUTHENTICATED",
    ]] as const
  ) {
    const counted: Metric = ["muster_refused_total", 1, { code }];
    assertEquals(await refused(authenticate), [[`${code} client`], [counted]]);
  }
  for (const how of ["taken", "refused"]) {
    const [rights, answer] = [rightsOf(), Promise.withResolvers<Rights>()];
    const reception = new Reception({ authenticate: () => answer.promise });
    const link = reception.open(PROGRAM, "frames", { standing: "stranger" });
    link.end({ kind: "closed", message: "gone" });
    if (how === "taken") answer.resolve(rights);
    else answer.reject(unknown);
    for (let turn = 0; turn < 9; turn++) await null;
    const left = how === "taken" ? 1 : 0;
    assertEquals([link.sent, reception.refused, rights.left], [[], [], left]);
  }
});

Deno.test("over a secured link a member is who its certificate names, and a bad one is not a link", () => {
  const identity = { id: MEMBER.id, cluster: idOf(9), kind: "voter" } as LinkIdentity;
  const table: [standing: Standing | ClusterError, code: string | undefined][] = [
    [{ standing: "member", identity }, undefined],
    [{ standing: "member", identity: { ...identity, id: idOf(3) } }, "IDENTITY_MISMATCH"],
    [{ standing: "may-renew", identity }, "CERTIFICATE_EXPIRED"],
    [{ standing: "stranger" }, "UNAUTHENTICATED"],
    [new ClusterError("REMOVED", "it was removed"), "REMOVED"],
  ];
  for (const [standing, code] of table) {
    const reception = new Reception();
    const link = reception.open(HELLO, "frames", standing as Standing);
    assertEquals([link.sent[0]?.["code"], link.isClosed], [code, code !== undefined]);
    assertEquals(reception.members.length, code === undefined ? 1 : 0);
  }
});

Deno.test("a node that stops waits until those that it refuses have closed their links", async () => {
  const reception = new Reception();
  const links = [new LingeringLink(), new LingeringLink()];
  for (const link of links) reception.acceptor.receive(link);
  let isOver = false;
  const stopping = reception.acceptor.stop("done").then(() => isOver = true);
  for (const link of links) {
    for (let turn = 0; turn < 9; turn++) await null;
    assertEquals(isOver, false);
    link.end({ kind: "closed", message: "gone" });
  }
  await stopping;
});
