import { assertEquals } from "@std/assert";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import { type MemberRecord, PROFILES } from "../../../../lib/cluster/membership/swim/mod.ts";
import { HISTORY_EVENTS } from "../../../../lib/cluster/membership/swim/limits.ts";
import { Roster } from "../../../../lib/cluster/membership/swim/roster.ts";
import { idOf, recordOf } from "./records.ts";

Deno.test("a name leads to who keeps it, in whatever order its holders were heard of", () => {
  const web = (n: number, state: MemberRecord["state"]) => recordOf(n, { name: "web", state });
  const table: [one: MemberRecord, other: MemberRecord, holder: number][] = [
    [web(2, "alive"), web(3, "alive"), 2],
    [web(2, "suspect"), web(3, "suspect"), 2],
    [web(2, "suspect"), web(3, "alive"), 3],
    [web(2, "alive"), web(3, "suspect"), 2],
    [web(2, "dead"), web(3, "alive"), 3],
  ];
  for (const [one, other, holder] of table) {
    for (const order of [[one, other], [other, one]]) {
      const roster = new Roster(recordOf(1), new SeededRandom(1), PROFILES.lan);
      for (const record of order) roster.put(record, 0);
      assertEquals(roster.holderOfName("web")?.record.id, idOf(holder));
    }
  }
});

/** What `n1` knows when nobody else has been heard of. */
function rosterOf(...records: MemberRecord[]): Roster {
  const roster = new Roster(recordOf(1), new SeededRandom(1), PROFILES.lan);
  for (const record of records) roster.put(record, 0);
  return roster;
}

Deno.test("a member is seen as its record says, and since when it is in its state", () => {
  const roster = rosterOf();
  const given = { tags: { zone: "a" }, services: ["greet"], undialable: true } as const;
  const record = recordOf(2, { ...given, services: [...given.services] });
  const { entry } = roster.put(record, 500);
  const seen = {
    ...{ id: idOf(2), name: "n2", address: "10.0.0.1:2", incarnation: 1, state: "alive" },
    ...{ tags: { zone: "a" }, services: ["greet"], removed: false, since: 500 },
    ...{ isUndialable: true, isOutOfReach: false, isSelf: false },
  };
  assertEquals(roster.view(entry) as object, seen);
  entry.roundTripMs = 3;
  entry.isOutOfReach = true;
  roster.put({ ...record, incarnation: 2 }, 700);
  const again = { ...seen, incarnation: 2, isOutOfReach: true, roundTripMs: 3 };
  assertEquals(roster.view(entry) as object, again);
  roster.put({ ...record, state: "left", forced: true }, 900);
  const { since, removed, state } = roster.view(entry);
  assertEquals([since, removed, state], [900, true, "left"]);
  assertEquals(roster.view(roster.self).isSelf, true);
});

Deno.test("a gone member is counted separately, leaves the address index, and can be forgotten", () => {
  const roster = rosterOf(recordOf(2), recordOf(3), recordOf(4, { state: "dead" }));
  const counts = () => [roster.size, roster.liveCount, roster.goneCount];
  assertEquals(counts(), [4, 3, 1]);
  assertEquals(roster.forget(idOf(2)), undefined);
  const digest = roster.digest;
  roster.put(recordOf(2, { state: "left" }), 0);
  assertEquals([counts(), [...roster.gone]], [[4, 2, 2], [idOf(4), idOf(2)]]);
  assertEquals(roster.holderOfAddress("10.0.0.1:2"), undefined);
  roster.put(recordOf(2), 0);
  assertEquals([counts(), roster.digest], [[4, 3, 1], digest]);
  assertEquals(roster.holderOfAddress("10.0.0.1:2")?.record.id, idOf(2));
  assertEquals(roster.forget(idOf(4))?.record.id, idOf(4));
  assertEquals([counts(), roster.get(idOf(4))], [[3, 3, 0], undefined]);
  assertEquals(roster.digest, rosterOf(recordOf(2), recordOf(3)).digest);
});

Deno.test("the latest steps of a member's history are kept", () => {
  const roster = rosterOf(recordOf(2));
  const entry = roster.get(idOf(2));
  if (entry === undefined) throw new Error("n2 is not known");
  for (let at = 0; at < HISTORY_EVENTS + 3; at++) roster.note(entry, at, `step ${at}`, [idOf(1)]);
  assertEquals([entry.history.length, entry.history[0]?.at], [HISTORY_EVENTS, 3]);
  const [last] = entry.history.slice(-1);
  const at = HISTORY_EVENTS + 2;
  const step = { at, state: "alive", incarnation: 1, cause: `step ${at}`, by: [idOf(1)] };
  assertEquals(last as object, step);
});

Deno.test("a record carries its age while its member is new or gone", () => {
  const roster = rosterOf(recordOf(2));
  const { entry } = roster.put(recordOf(3, { state: "dead" }), 400);
  assertEquals(roster.toWire(entry, 1_000.4).ageMs, 600);
  assertEquals(roster.toWire(entry, 100).ageMs, 0);
  const fresh = roster.put(recordOf(2), 0).entry;
  assertEquals(roster.toWire(fresh, 1_000).ageMs, undefined);
  fresh.cameAt = 900;
  assertEquals(roster.toWire(fresh, 1_000).ageMs, 100);
  assertEquals(roster.toWire(fresh, 3_600_000).ageMs, undefined);
});
