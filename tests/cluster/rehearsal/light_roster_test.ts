import { assert, assertEquals } from "@std/assert";
import { randomBelow, SeededRandom } from "../../../lib/base/core/mod.ts";
import {
  isLive,
  type MemberRecord,
  type MemberState,
  PROFILES,
  Roster,
} from "../../../lib/cluster/membership/swim/mod.ts";
import { processId } from "../../../lib/cluster/rehearsal/mod.ts";
import { LightLiveList, LightRoster } from "../../../lib/cluster/rehearsal/light_roster.ts";
import { SharedView } from "../../../lib/cluster/rehearsal/shared_view.ts";

const MEMBERS = 12;
const STATES: readonly MemberState[] = ["alive", "suspect", "dead", "left"];

/** All that a machine can ask a roster. */
function told(roster: Roster, records: readonly MemberRecord[]) {
  const ids = records.map(({ id }) => id);
  return {
    size: roster.size,
    live: roster.liveCount,
    gone: [...roster.gone],
    digest: roster.digest,
    entries: Array.from(roster.entries(), ({ record }) => record).toSorted(byId),
    looks: ids.map((id) => roster.look(id)?.record),
    names: records.map(({ name }) => roster.holderOfName(name)?.record.id),
    addresses: records.map(({ address }) => roster.holderOfAddress(address)?.record.id),
    liveIds: [...roster.live.ids].toSorted(),
  };
}

function byId(a: MemberRecord, b: MemberRecord): number {
  return a.id < b.id ? -1 : 1;
}

/** Has both kinds of roster hear the same, and compares what they tell. */
function compareRosters(seed: number): void {
  const random = new SeededRandom(seed);
  const view = new SharedView(MEMBERS);
  const self = view.records[3] as MemberRecord;
  const light = new LightRoster(view, self, new SeededRandom(1), PROFILES.lan);
  const full = new Roster(self, new SeededRandom(1), PROFILES.lan);
  for (const record of view.records) if (record !== self) full.put(record, 0);
  // Also of two who are not there yet.
  const latest = new Map([...view.records, ...new SharedView(MEMBERS + 2).records.slice(MEMBERS)]
    .map((record) => [record.id, record]));
  for (let step = 0; step < 40; step++) {
    const id = processId(1 + randomBelow(random, MEMBERS + 2), 0);
    const before = latest.get(id) as MemberRecord;
    if (id === self.id) continue;
    if (!isLive(before.state) && randomBelow(random, 2) === 0) {
      assertEquals(light.forget(id)?.record, full.forget(id)?.record);
    } else {
      const record: MemberRecord = {
        ...before,
        incarnation: before.incarnation + 1,
        state: STATES[randomBelow(random, STATES.length)] as MemberState,
        name: `${before.name}${randomBelow(random, 8) === 0 ? "x" : ""}`,
      };
      latest.set(id, record);
      for (const roster of [light, full]) roster.put(record, step);
    }
    const records = [...latest.values(), ...view.records];
    assertEquals(told(light, records), told(full, records), `seed ${seed}, step ${step}`);
  }
  for (const id of latest.keys()) assertEquals(light.get(id)?.record, full.get(id)?.record);
  assertEquals([light.size, light.digest], [full.size, full.digest]);
}

// A test takes a moment: then also slips in the roster are tried against it.
for (let from = 1; from <= 60; from += 4) {
  Deno.test(`a light roster behaves like a full one, by seeds from ${from}`, () => {
    for (let seed = from; seed < from + 4; seed++) compareRosters(seed);
  });
}

Deno.test("a light list goes round all members, each time in another order", () => {
  const view = new SharedView(50);
  const list = new LightLiveList(view, processId(7, 0), new SeededRandom(3));
  const round = () => Array.from({ length: list.size }, () => list.next() as string);
  const [first, second] = [round(), round()];
  assertEquals(
    first.toSorted(),
    view.records.map(({ id }) => id).filter((id) => id !== processId(7, 0)),
  );
  assertEquals(second.toSorted(), first.toSorted());
  assert(first.join() !== second.join());

  // Who comes or goes in the middle of a round changes nothing for the others.
  const begun = Array.from({ length: 20 }, () => list.next() as string);
  const [gone, kept] = [begun[5] as string, begun[6] as string];
  list.remove(gone);
  list.remove(gone);
  list.add(processId(51, 0));
  list.add(kept);
  const rest = Array.from({ length: list.size - 19 }, () => list.next() as string);
  const all = [...begun.filter((id) => id !== gone), ...rest].toSorted();
  assertEquals(all, [...list.ids].toSorted());
  assert(rest.includes(processId(51, 0)));
  assertEquals(list.draw(3, (id) => id !== kept).length, 3);
});

Deno.test("a light list works with one member and with none", () => {
  const list = new LightLiveList(new SharedView(2), processId(1, 0), new SeededRandom(3));
  assertEquals([list.next(), list.next()], [processId(2, 0), processId(2, 0)]);
  list.remove(processId(2, 0));
  assertEquals([list.next(), list.size], [undefined, 0]);
});
