import { assertEquals } from "@std/assert";
import { type Json, type Message, Signal } from "../../../lib/base/core/mod.ts";
import { GUESTS_PER_LINK, GUESTS_TOLD_MS } from "../../../lib/cluster/tutorial/limits.ts";
import type { MembersReport } from "../../../lib/cluster/admin/mod.ts";
import type { MembershipService } from "../../../lib/cluster/membership/mod.ts";
import { Tutorial } from "../../../lib/cluster/tutorial/mod.ts";
import { Connection, Router } from "../../../lib/base/transport/mod.ts";
import type { MemberView } from "../../../lib/base/wire/mod.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const SELF = { id: "n1", name: "ada", address: "10.0.0.1:8001" };
/** Another member, and a guest of it as it tells of it. */
const OTHER = { id: "n2", name: "bob", address: "10.0.0.2:8001" };
const ITS_GUEST = { id: "9", address: "10.0.0.9:9009", host: OTHER.id, since: 5 };
const JOIN = {
  type: "tutorial-join",
  source: { nodeId: 7, nodeIpAddr: "127.0.0.1", port: "9001" },
};

/** A member, or a node that still joins, as a program of the tutorial meets it. */
function desk(isMember = true) {
  const guests: string[] = [];
  const sections: unknown[] = [];
  const onChange = new Signal<[{ type: string; member: { id: string } }]>();
  const membership = {
    cluster: isMember ? "c1" : undefined,
    onChange,
    addJoinAnswer: (section: unknown) => void sections.push(section),
    member: (id: string) => [SELF, OTHER].find((each) => each.id === id),
    broadcast: ({ guest }: Message) => {
      const { id, address } = guest as { id: string; address: string };
      guests.push(`${id} ${address}`);
    },
  } as unknown as MembershipService;
  let listed: () => MemberView[] = () => [];
  const addGuests = (guests: typeof listed) => void (listed = guests);
  const members = { addGuests } as unknown as MembersReport;
  const clock = new ManualClock();
  const events: string[] = [];
  const emit = ({ event }: { event: string }) => void events.push(event);
  const context = { self: SELF, ports: { clock }, events: { emit } };
  const router = new Router();
  const tutorial = new Tutorial(context, membership, members);
  router.register(tutorial);
  const link = new FakeLink("lines");
  const peer = { role: "client", node: undefined, channel: "data" } as const;
  const connection = new Connection(link, peer, router);
  const other = { role: "member", node: OTHER.id, channel: "control" } as const;
  const member = new Connection(new FakeLink(), other, router);
  const known = () => listed().map(({ id }) => id);
  return { link, connection, member, guests, clock, events, tutorial, onChange, known, sections };
}

Deno.test("a join of the tutorial is answered with our address, and lists who sent it", () => {
  const { link, connection, guests } = desk();
  connection.message(JOIN);
  const [answer] = link.take() as unknown as { type?: string }[];
  assertEquals([answer?.type, link.isClosed], [undefined, false]);
  assertEquals(JSON.stringify(answer).includes("8001"), true);
  assertEquals(guests, ["7 127.0.0.1:9001"]);
});

Deno.test("a guest is announced repeatedly, reported once, and no longer announced after stop", () => {
  const { connection, member, guests, clock, events, tutorial } = desk();
  assertEquals(clock.due, []);
  connection.message(JOIN);
  for (const times of [1, 2]) clock.advance(times * GUESTS_TOLD_MS);
  assertEquals(guests, Array(3).fill("7 127.0.0.1:9001"));
  const { guests: [known] } = tutorial.joinAnswer() as { guests: Json[] };
  member.message({ type: "guest", guest: known });
  tutorial.readJoinAnswer({ guests: [known] });
  assertEquals(events, ["guest"]);
  tutorial.stop();
  assertEquals(clock.due, []);
});

Deno.test("a node lists the guests of other members, which tell of them themselves", () => {
  const { connection, member, guests, clock, known, tutorial, sections } = desk();
  assertEquals(sections, [tutorial]);
  tutorial.readJoinAnswer({ guests: [ITS_GUEST] });
  member.message({ type: "guest", guest: { ...ITS_GUEST, id: "10" } });
  assertEquals(known(), ["9", "10"]);
  // Neither what makes no sense, nor whoever claims to be a member.
  for (
    const guest of [undefined, {}, { ...ITS_GUEST, id: SELF.id }, { ...ITS_GUEST, host: "n3" }]
  ) {
    member.message({ type: "guest", guest });
  }
  for (const given of [undefined, null, 7, {}]) tutorial.readJoinAnswer({ guests: given });
  assertEquals(known(), ["9", "10"]);
  connection.message(JOIN);
  clock.advance(GUESTS_TOLD_MS);
  assertEquals(guests, Array(2).fill("7 127.0.0.1:9001"));
});

Deno.test("a malformed join, or one before the node is a member, is refused and the link closed", () => {
  const sources = [undefined, null, 1, {}, { nodeId: 7 }, { nodeId: 7, nodeIpAddr: 5, port: 1 }];
  for (const source of sources) {
    const { link, connection, guests } = desk();
    connection.message({ type: "tutorial-join", source });
    assertEquals(link.take().map(({ code }) => code), ["BAD_MESSAGE"], JSON.stringify(source));
    assertEquals([link.isClosed, guests], [true, []]);
  }
  const { link, connection } = desk(false);
  connection.message(JOIN);
  assertEquals([link.take()[0]?.["code"], link.isClosed], ["NOT_A_MEMBER", true]);
});

Deno.test("a connection introduces its last permitted guest, and is refused the next", () => {
  const { link, connection, guests } = desk();
  for (let guest = 0; guest < GUESTS_PER_LINK; guest++) {
    connection.message(JOIN);
  }
  assertEquals([guests.length, link.isClosed], [GUESTS_PER_LINK, false]);
  link.take();
  connection.message(JOIN);
  assertEquals(link.take().map(({ code }) => code), ["OVERLOADED"]);
  assertEquals([guests.length, link.isClosed], [GUESTS_PER_LINK, true]);
});

Deno.test("guests are forgotten with the member that they said hello to, and with no other", () => {
  for (const type of ["dead", "left", "removed"]) {
    const { connection, tutorial, onChange } = desk();
    connection.message(JOIN);
    const known = () => (tutorial.joinAnswer()["guests"] as Json[]).length;
    onChange.emit({ type, member: { id: "n2" } });
    onChange.emit({ type: "suspect", member: SELF });
    assertEquals(known(), 1);
    onChange.emit({ type, member: SELF });
    assertEquals(known(), 0);
  }
});

Deno.test("a tutorial node gets no bye when the node leaves", () => {
  const told = [false, true].map((hasJoined) => {
    const { link, connection } = desk();
    if (hasJoined) connection.message(JOIN);
    link.take();
    connection.sendBye("the node leaves", true);
    return link.take().map(({ type }) => type);
  });
  assertEquals(told, [["bye"], []]);
});
