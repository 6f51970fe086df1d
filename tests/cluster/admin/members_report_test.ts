import { assertEquals } from "@std/assert";
import { MembersReport } from "../../../lib/cluster/admin/mod.ts";
import type { ConsensusService } from "../../../lib/cluster/consensus/mod.ts";
import { SeededRandom, Signal } from "../../../lib/base/core/mod.ts";
import type { MembershipService } from "../../../lib/cluster/membership/mod.ts";
import type { NodeContext } from "../../../lib/base/part/mod.ts";
import type { MemberView, NodeEvent } from "../../../lib/base/wire/mod.ts";
import { Roster } from "../../../lib/cluster/membership/swim/roster.ts";
import { type Member, PROFILES } from "../../../lib/cluster/membership/swim/mod.ts";
import { recordOf } from "../membership/swim/records.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { viewMember } from "../../../lib/cluster/admin/members_report.ts";

Deno.test("a member that is gone shows while it has a vote, even if another has its name", () => {
  const roster = new Roster(recordOf(1), new SeededRandom(1), PROFILES.lan);
  const records = [
    recordOf(2, { name: "web", state: "dead" }),
    recordOf(3, { name: "db", state: "dead" }),
    recordOf(4, { name: "web" }),
    recordOf(5, { name: "db" }),
  ];
  for (const record of records) roster.put(record, 0);
  const members = () => Array.from(roster.entries(), (entry) => roster.view(entry));
  const membership = { onChange: new Signal(), members, wallTimeOf: () => 0 };
  const voters = [recordOf(1).id, recordOf(2).id];
  const roleOf = (id: string) => voters.includes(id) ? "voter" : "member";
  const consensus = { onChange: new Signal(), roleOf, view: { term: 1 } };
  const report = new MembersReport(
    { ports: { clock: new ManualClock() } } as unknown as NodeContext,
    membership as unknown as MembershipService,
    consensus as unknown as ConsensusService,
  );
  const shown = report.all().members.filter(({ superseded }) => superseded !== true);
  assertEquals(shown.map(({ id }) => id), [1, 2, 4, 5].map((n) => recordOf(n).id));
  assertEquals(report.status().dead, 1);
});

Deno.test("the leader at the time of joining has led at least since then, and guests follow the members", () => {
  const clock = new ManualClock();
  const roster = new Roster(recordOf(1), new SeededRandom(1), PROFILES.lan);
  const members = () => Array.from(roster.entries(), (entry) => roster.view(entry));
  const membership = { onChange: new Signal(), members, wallTimeOf: (at: number) => at };
  const onChange = new Signal<[{ leader: string }, { leader: string }]>();
  const consensus = { onChange, roleOf: () => "master", view: { term: 1 }, leader: recordOf(1).id };
  const report = new MembersReport(
    { ports: { clock } } as unknown as NodeContext,
    membership as unknown as MembershipService,
    consensus as unknown as ConsensusService,
  );
  const since = () => Date.parse(report.all().masterSince ?? "");
  assertEquals(since(), NaN);
  for (clock.time of [5_000, 6_000]) report.joined();
  assertEquals(since(), 5_000);
  clock.time = 7_000;
  onChange.emit({ leader: "b" }, { leader: "b" });
  assertEquals(since(), 5_000);
  onChange.emit({ leader: "c" }, { leader: "b" });
  assertEquals(since(), 7_000);
  assertEquals([report.all().master, "stateIn" in report.all()], [recordOf(1).id, false]);
  Object.assign(consensus, { leader: undefined, stateIn: "etcd" });
  assertEquals([since(), report.all().master, report.all().stateIn], [NaN, null, "etcd"]);
  const guest = { id: "42", state: "guest" } as unknown as MemberView;
  report.addGuests(() => [guest]);
  assertEquals(report.all().members.map(({ id }) => id), [recordOf(1).id, "42"]);
  assertEquals(report.status(), { alive: 1, suspect: 0, dead: 0, left: 0, guest: 1 });
});

Deno.test("a member event has the previous state, the cause and who reported it", () => {
  const told: NodeEvent[] = [];
  const onChange = new Signal<[object]>();
  new MembersReport(
    {
      ports: { clock: new ManualClock() },
      events: { emit: (event: NodeEvent) => void told.push(event) },
    } as unknown as NodeContext,
    { onChange, wallTimeOf: () => 0 } as unknown as MembershipService,
    { onChange: new Signal(), roleOf: () => "voter" } as unknown as ConsensusService,
  );
  const member = { id: "b", name: "bob", tags: {}, services: [] };
  const change = { type: "dead", member, cause: "no answer", by: ["a"] };
  onChange.emit(change);
  onChange.emit({ ...change, previous: "suspect" });
  const shown = told.map((event) => ({ ...event, member: "view" } as object));
  const first = { event: "member", change: "dead", member: "view", cause: "no answer", by: ["a"] };
  assertEquals(shown, [first, { ...first, previous: "suspect" }]);
});

const MEMBER = {
  id: "a",
  name: "ada",
  address: "10.0.0.1:8001",
  state: "alive",
  tags: { zone: "x" },
  services: ["s"],
  since: 5,
  removed: false,
} as unknown as Member;

const VIEW: MemberView = {
  id: "a",
  name: "ada",
  address: "10.0.0.1:8001",
  state: "alive",
  role: "voter",
  tags: { zone: "x" },
  services: ["s"],
  since: "1970-01-01T00:00:01.005Z",
};

Deno.test("a member's view omits the flags that do not apply", () => {
  const view = (changes: Partial<Member> = {}) =>
    viewMember({ ...MEMBER, ...changes }, "voter", (at) => 1_000 + at);
  assertEquals(view(), VIEW);
  assertEquals(view({ isUndialable: false, isOutOfReach: false }), VIEW);
  assertEquals(view({ removed: true }), { ...VIEW, removed: true });
  assertEquals(view({ isUndialable: true }), { ...VIEW, undialable: true });
  assertEquals(view({ isOutOfReach: true }), { ...VIEW, outOfReach: true });
  // In milliseconds, to a microsecond.
  for (const [measured, shown] of [[0, 0], [1.2344, 1.234], [1.2346, 1.235], [0.0004, 0]]) {
    assertEquals(view({ roundTripMs: measured as number }), {
      ...VIEW,
      roundTripMs: shown as number,
    });
  }
});

Deno.test("a view keeps a copy of the services", () => {
  const services = ["s"];
  const view = viewMember({ ...MEMBER, services }, "voter", (at) => at);
  services.push("later");
  assertEquals(view.services, ["s"]);
});
