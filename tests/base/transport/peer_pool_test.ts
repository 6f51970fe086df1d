import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  CLUSTER_VERSION,
  ClusterError,
  DIAL_MS,
  type DialHandler,
  type LinkFailure,
  OCCUPANT_REDIAL_MS,
  type Ports,
  RETURN_DIAL_MS,
} from "../../../lib/base/core/mod.ts";
import {
  type AddressBook,
  Connection,
  type Connections,
  LocalIdentity,
  OwnAddress,
  PeerPool,
  RateLimitedWarnings,
} from "../../../lib/base/transport/mod.ts";
import { LATE_WELCOME_MS, LINKED_MEMBERS } from "../../../lib/base/transport/limits.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { PlayedMembers } from "./played_members.ts";

const AT_ONE = { addressOf: () => "127.0.0.1:1", hasLeftInOrder: () => false, isGone: () => false };

/** The links of a node of that cluster to its members. */
function pool(
  ports: Ports,
  cluster?: string,
  connections: Pick<Connections, "establish"> = {} as Connections,
  addressBook: AddressBook = { ...AT_ONE, addressOf: () => undefined },
): PeerPool {
  const place = new OwnAddress(ports.network, {
    host: "127.0.0.1",
    port: 2,
    advertise: undefined,
  });
  const local = new LocalIdentity(
    idOf(0),
    idOf(0),
    place,
    "self",
    () => ({ engine: undefined, queues: undefined }),
  );
  local.cluster = cluster;
  const warnings = new RateLimitedWarnings(ports.clock, { emit: () => {} });
  return new PeerPool(ports, local, connections as Connections, warnings, addressBook);
}

/** What a part has under way on a connection. */
class Work {
  owed = 0;
}

/** The links of a node to members that all let it in; each by its number. */
class ManyPeers {
  readonly links: PeerPool;
  readonly sessions: Connection[] = [];
  /** Who is dialled next: it is who answers. */
  #dialled = 0;

  constructor() {
    const network = {
      listen: () => {
        throw new TypeError("Nobody dials this node");
      },
      dial: (_address: unknown, _timeout: number, handler: DialHandler) => {
        const link = new FakeLink();
        handler.connected(link);
        const node = { id: idOf(this.#dialled), name: "peer", address: "127.0.0.1:1" };
        link.receive({ type: "welcome", protocol: 1, version: CLUSTER_VERSION, node });
        return { cancel: () => {} };
      },
    };
    this.links = pool({ network, clock: new ManualClock() } as unknown as Ports, undefined, {
      establish: (link, peer) => this.#sessionOf(link, peer),
    }, AT_ONE);
  }

  control(number: number): void {
    this.#dialled = number;
    this.links.connect(idOf(number), "127.0.0.1:1");
  }

  async data(number: number): Promise<Connection> {
    this.#dialled = number;
    return await this.links.openData(idOf(number));
  }

  #sessionOf(link: Connection["link"], peer: Connection["peer"]): Connection {
    const connection = new Connection(link, peer, {
      message: () => {},
      closed: (ended, failure) => this.links.disconnected(ended, failure),
    });
    this.sessions.push(connection);
    return connection;
  }
}

function idOf(number: number): string {
  return `01939fd0-0000-7000-8000-${String(number).padStart(12, "0")}`;
}

for (const answer of ["refuse", "welcome"] as const) {
  Deno.test(`an address where another cluster answered is dialled seldom: ${answer}`, async () => {
    const clock = new ManualClock();
    const [strange, kinds] = [[] as unknown[], [] as string[]];
    let dials = 0;
    const network = {
      dial: (_address: unknown, _timeout: number, handler: DialHandler) => {
        const link = new FakeLink();
        handler.connected(link);
        if (link.take()[0]?.["role"] === "client") return { cancel: () => {} };
        dials++;
        const node = { id: idOf(9), name: "peer", address: "127.0.0.1:1" };
        const details = { node: node.id, cluster: idOf(8) };
        link.receive(
          answer === "welcome"
            ? { type: "welcome", protocol: 1, version: CLUSTER_VERSION, cluster: idOf(8), node }
            : { type: "refuse", code: "OTHER_CLUSTER", message: "another", details },
        );
        return { cancel: () => {} };
      },
    };
    const book = { ...AT_ONE, addressOf: () => undefined };
    const links = pool({ network, clock } as unknown as Ports, idOf(7), undefined, book);
    links.onUnreachable.subscribe((_, kind) => kinds.push(kind));
    links.onOtherCluster.subscribe((...met) => strange.push(met));
    for (let at = 0; at < 5; at++) links.send(idOf(1), "127.0.0.1:1", { type: "gossip" });
    await assertRejects(() => links.openData(idOf(1)), ClusterError, "No member");
    Object.assign(book, AT_ONE);
    await assertRejects(() => links.openData(idOf(1)), ClusterError, "another");
    assertEquals(dials, 1);
    assertEquals(strange, [[idOf(1), "127.0.0.1:1", idOf(8)]]);
    assertEquals([...new Set(kinds)], ["other-cluster"]);
    // It has moved: the note is of the address.
    links.send(idOf(1), "127.0.0.1:2", { type: "gossip" });
    assertEquals(dials, 2);
    clock.advance(OCCUPANT_REDIAL_MS);
    links.send(idOf(1), "127.0.0.1:2", { type: "gossip" });
    assertEquals(dials, 3);
  });
}

Deno.test("the address of a stranger that has ended is dialled at once, however long it was there", () => {
  const clock = new ManualClock();
  let dials = 0;
  let held = new FakeLink();
  const network = {
    dial: (_address: unknown, _timeout: number, handler: DialHandler) => {
      const link = new FakeLink();
      handler.connected(link);
      const node = { id: idOf(9), name: "stranger", address: "127.0.0.1:1" };
      if (link.take()[0]?.["role"] === "client") held = link;
      else dials++;
      link.receive({
        type: "welcome",
        protocol: 1,
        version: CLUSTER_VERSION,
        cluster: idOf(8),
        node,
      });
      return { cancel: () => {} };
    },
  };
  const links = pool({ network, clock } as unknown as Ports, idOf(7));
  const look = () => {
    links.send(idOf(1), "127.0.0.1:1", { type: "probe" }, true);
    clock.advance(clock.time + RETURN_DIAL_MS);
  };
  while (clock.time < 10 * OCCUPANT_REDIAL_MS) look();
  held.receive({ type: "ping" });
  assertEquals(held.take().map(({ type }) => type), ["pong"]);
  const before = dials;
  look();
  assertEquals(dials, before);
  held.end({ kind: "reset", message: "connection reset" });
  look();
  assertEquals(dials, before + 1);
  // It is there again, and watched again; a node that stops holds no links.
  assertEquals(held.isClosed, false);
  links.stop("the test is over");
  assertEquals(held.isClosed, true);
});

/** Looks for one that is gone, at an address where each dial ends in a given way. */
class Looks {
  readonly clock = new ManualClock();
  readonly kinds: string[] = [];
  dials = 0;
  /** How the next dials end. */
  end: LinkFailure;
  readonly #pool: PeerPool;
  readonly #book = { ...AT_ONE };

  constructor(end: LinkFailure) {
    this.end = end;
    const network = {
      dial: (_address: unknown, _timeout: number, handler: DialHandler) => {
        this.dials++;
        if (this.end.kind === "refused") handler.failed(this.end);
        else {
          const link = new FakeLink();
          handler.connected(link);
          link.end(this.end);
        }
        return { cancel: () => {} };
      },
    };
    this.#pool = pool(
      { network, clock: this.clock } as unknown as Ports,
      undefined,
      undefined,
      this.#book,
    );
    this.#pool.onUnreachable.subscribe((_, kind) => this.kinds.push(kind));
  }

  /** Sends it something every so many milliseconds, as consensus does. */
  send(forMs: number, everyMs: number, isGone: boolean): number {
    const before = this.dials;
    Object.assign(this.#book, AT_ONE, { isGone: () => isGone });
    for (let ms = 0; ms < forMs; ms += everyMs) {
      this.#pool.send(idOf(1), "127.0.0.1:1", { type: "append" });
      this.clock.advance(this.clock.time + everyMs);
    }
    return this.dials - before;
  }

  /** @returns how often the address was dialled. */
  run(forMs: number, everyMs = RETURN_DIAL_MS): number {
    const before = this.dials;
    for (let ms = 0; ms < forMs; ms += everyMs) {
      // Several members were at that address, one after another.
      const node = idOf(ms / everyMs % 3);
      this.#pool.send(node, "127.0.0.1:1", { type: "probe" }, true);
      this.clock.advance(this.clock.time + everyMs);
    }
    return this.dials - before;
  }
}

const STRANGE: [what: string, end: LinkFailure, kind: string][] = [
  [
    "another kind of server",
    { kind: "rejected", message: "A frame of 1213486160 bytes", foreign: "HTTP" },
    "not-muster",
  ],
  [
    "who takes connections and ends them at once",
    { kind: "closed", message: "the other side closed the connection" },
    "unreachable",
  ],
  [
    "who takes connections and says nothing",
    { kind: "timeout", message: "it accepted the connection but sent nothing", isMute: true },
    "timeout",
  ],
  ["who resets connections", { kind: "reset", message: "connection reset" }, "unreachable"],
];

for (const [what, end, kind] of STRANGE) {
  Deno.test(`${what} is dialled ever more seldom, and when it is gone as often as ever`, () => {
    const looks = new Looks(end);
    assert(looks.run(10_000) <= 7, `${looks.dials}`);
    assertEquals(new Set(looks.kinds), new Set([kind]));
    looks.run(60_000);
    assertEquals(looks.run(10 * OCCUPANT_REDIAL_MS), 10);
    looks.end = { kind: "refused", message: "nothing listens there" };
    looks.run(OCCUPANT_REDIAL_MS);
    assertEquals(looks.run(10_000), 10_000 / RETURN_DIAL_MS);
  });

  Deno.test(`${what} is dialled ever more seldom also by occasional probes`, () => {
    const looks = new Looks(end);
    looks.run(120_000, 2_000);
    assertEquals(looks.run(10 * OCCUPANT_REDIAL_MS, 2_000), 10);
  });

  Deno.test(`${what}, if only for a second, is soon known to be gone`, () => {
    const looks = new Looks(end);
    looks.run(1_000);
    looks.end = { kind: "refused", message: "nothing listens there" };
    looks.run(1_000);
    assertEquals(looks.run(1_000), 1_000 / RETURN_DIAL_MS);
  });
}

Deno.test("sending to a departed member backs off, at any message rate", () => {
  const refused: LinkFailure = { kind: "refused", message: "nothing listens there" };
  const minuteMs = 60_000;
  for (
    const [end, most] of [
      [refused, 40],
      ...STRANGE.map(([, end]) => [end, 10] as const),
    ] as const
  ) {
    assert(new Looks(end).send(minuteMs, 150, true) <= most, end.message);
  }
  assertEquals(new Looks(refused).send(minuteMs, 150, false), minuteMs / 150);
});

Deno.test("a reconnect probe is never delayed by other messages' backoff", () => {
  const clock = new ManualClock();
  let dials = 0;
  const network = {
    dial: (_address: unknown, _timeout: number, handler: DialHandler) => {
      dials++;
      handler.failed({ kind: "refused", message: "nothing listens there" });
      return { cancel: () => {} };
    },
  };
  const links = pool({ network, clock } as unknown as Ports);
  let held = 0;
  for (let at = 0; at < 5_000; at += 50) {
    links.send(idOf(1), "127.0.0.1:1", { type: "append" });
    if (at % RETURN_DIAL_MS > 0) continue;
    const before = dials;
    links.send(idOf(1), "127.0.0.1:1", { type: "probe" }, true);
    if (dials === before) held++;
  }
  assertEquals(held, 0);
});

Deno.test("beyond the member limit, the least recently used links are closed, data links too", async () => {
  const peers = new ManyPeers();
  for (let number = 1; number <= LINKED_MEMBERS + 40; number++) {
    await peers.data(number);
    peers.control(number);
  }
  const open = peers.sessions.filter(({ isOver }) => !isOver);
  assertEquals(peers.links.connected, LINKED_MEMBERS);
  assertEquals(open.length, 2 * LINKED_MEMBERS);
  // The oldest went, the newest are there.
  assertEquals(peers.links.data(idOf(1)), undefined);
  assertEquals(peers.links.data(idOf(LINKED_MEMBERS + 40))?.isOver, false);
});

Deno.test("data links alone are bounded in the same way, and one with a call under way stays", async () => {
  const peers = new ManyPeers();
  const busy = await peers.data(1);
  busy.slot(Work).owed = 1;
  for (let number = 2; number <= 3 * LINKED_MEMBERS; number++) await peers.data(number);
  const open = peers.sessions.filter(({ isOver }) => !isOver);
  assertEquals([open.length, open.includes(busy)], [LINKED_MEMBERS, true]);
});

Deno.test("a failed dial of a member's old address does not count against its new one", () => {
  const dialled: [port: number, handler: DialHandler][] = [];
  const network = {
    dial: ({ port }: { port: number }, _timeout: number, handler: DialHandler) => {
      dialled.push([port, handler]);
      return { cancel: () => {} };
    },
  };
  const links = pool({ network, clock: new ManualClock() } as unknown as Ports, idOf(7));
  const [strange, kinds] = [[] as string[], [] as string[]];
  links.onOtherCluster.subscribe((_, address) => strange.push(address));
  links.onUnreachable.subscribe((_, kind) => kinds.push(kind));
  links.send(idOf(1), "127.0.0.1:1", { type: "gossip" });
  // It is known to have moved while the old address is still silent.
  links.send(idOf(1), "127.0.0.1:2", { type: "gossip" });
  const link = new FakeLink();
  dialled[0]?.[1].connected(link);
  const details = { cluster: idOf(8) };
  link.receive({ type: "refuse", code: "OTHER_CLUSTER", message: "another", details });
  assertEquals([strange, kinds], [["127.0.0.1:1"], []]);
  // What was to be sent goes there.
  assertEquals(dialled.at(-1)?.[0], 2);
});

Deno.test("a member that is late to answer gets one hello, and no old messages", () => {
  const members = new PlayedMembers();
  const [kinds, made] = [[] as string[], [] as string[]];
  members.pool.onUnreachable.subscribe((_, kind) => kinds.push(kind));
  members.pool.onLinkMade.subscribe((node) => made.push(node));
  const gossip = () => members.pool.send(idOf(1), "10.0.0.1:1", { type: "gossip" });
  gossip();
  const link = members.next().connect();
  for (let ms = 0; ms < DIAL_MS + LATE_WELCOME_MS; ms += 100) {
    members.clock.advance(ms);
    gossip();
  }
  assertEquals([members.dials.length, kinds, link.isClosed], [0, ["timeout"], false]);
  assertEquals(link.take().map(({ type }) => type), ["hello"]);
  const node = { id: idOf(1), name: "slow", address: "10.0.0.1:1" };
  link.receive({ type: "welcome", protocol: 1, version: CLUSTER_VERSION, node });
  assertEquals([made, link.take()], [[idOf(1)], []]);
  gossip();
  assertEquals(link.take().map(({ type }) => type), ["gossip"]);
});

Deno.test("a member that never answers is dialled anew, and so is one that has moved", () => {
  const members = new PlayedMembers();
  const gossip = (port: number) =>
    members.pool.send(idOf(1), `10.0.0.1:${port}`, { type: "gossip" });
  gossip(1);
  const mute = members.next().connect();
  members.clock.advance(DIAL_MS);
  members.clock.advance(DIAL_MS + LATE_WELCOME_MS);
  assertEquals(mute.isClosed, true);
  gossip(1);
  const late = members.next().connect();
  members.clock.advance(members.clock.time + DIAL_MS);
  gossip(2);
  assertEquals([late.isClosed, members.next().address.port], [true, 2]);
  // What waits for the new address is told there.
  assertEquals(members.dials.length, 0);
});

Deno.test("a call waits no longer than ever for a member that is late to answer", async () => {
  const members = new PlayedMembers();
  const opened = members.pool.openData(idOf(1));
  const link = members.next().connect();
  members.clock.advance(DIAL_MS);
  await assertRejects(() => opened, ClusterError, "sent nothing");
  assertEquals(link.isClosed, true);
});
