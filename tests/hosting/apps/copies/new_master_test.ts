/**
 * A newly elected master knows nothing about the copies of a replicated volume until their members
 * report to it. These tests check that it does not mistake a missing report for a failed copy.
 */
import { assertEquals, assertMatch } from "@std/assert";
import { copyId, copyViews, lossObstacle } from "../../../../lib/hosting/apps/copies/mod.ts";
import { CopyKeeper } from "../../../../lib/hosting/apps/master/members/copy_keeper.ts";
import { newRecord } from "../../../../lib/hosting/apps/master/starts.ts";
import { withStaggeredRevert } from "../../../../lib/hosting/apps/rollout/copies.ts";

const ADA = { id: "1", name: "ada" };
const BOB = { id: "2", name: "bob" };
const PLACED = [{ number: 1, epoch: 1, member: ADA }, { number: 2, epoch: 2, member: BOB }];
/** A volume with copies on ada and bob. `holder` is the member of the last known primary. */
const VOLUME = {
  kind: "copies",
  path: "data",
  id: "id",
  epoch: 2,
  holder: ADA,
  copies: { wanted: 3, generation: 1, hasBegun: true, placed: PLACED },
} as const;

/** The master's view of a member that has reported its copy as ready. */
function reporting({ number, isPrimary }: { number: number; isPrimary: boolean }) {
  const copy = { id: copyId(VOLUME, PLACED[number - 1]!), isPrimary, isReady: true };
  return { isPresent: true, boot: "boot", reports: [{ app: "db", programs: [{ copy }] }] };
}

/** The master's view of a member that is up, but has not reported yet. */
const UNREPORTED = { isPresent: true, reports: [] };

/**
 * What the master records when bob reports that it has replaced ada as the primary. `ada` is the
 * master's view of ada, and `state` is ada's state in the member list. A "switchover" is a change
 * of primary that is not recorded as a failure.
 */
function outcomeWith(ada: object, state: string): string {
  const dependencies = {
    membership: { member: (id: string) => ({ state: id === ADA.id ? state : "alive" }) },
    table: { copy: { drains: new Map() } },
    node: { ports: { clock: { now: () => 0, wallTime: () => 0 } } },
  };
  const hosts = [{ ...ADA, ...ada }, { ...BOB, ...reporting({ number: 2, isPrimary: true }) }];
  const roster = { hosts: () => hosts, host: (id: string) => hosts.find((host) => host.id === id) };
  const keeper = new CopyKeeper(dependencies as never, roster as never, {} as never, () => {});
  const volume = keeper.step({ ...newRecord("db"), volumes: { data: VOLUME } }).volumes?.["data"];
  if (volume?.holder?.id === ADA.id) return "nothing";
  return volume?.copies?.failover ? "failover" : "switchover";
}

Deno.test("a new master records a change of primary once it knows the old primary's state", () => {
  const cases = [
    { ada: UNREPORTED, state: "alive", expected: "nothing" },
    { ada: UNREPORTED, state: "suspect", expected: "failover" },
    { ada: UNREPORTED, state: "left", expected: "switchover" },
    { ada: { ...UNREPORTED, isPresent: false }, state: "alive", expected: "failover" },
    { ada: reporting({ number: 1, isPrimary: false }), state: "alive", expected: "switchover" },
  ];
  for (const each of cases) {
    assertEquals(outcomeWith(each.ada, each.state), each.expected, JSON.stringify(each));
  }
});

Deno.test("a copy may not be removed before its member has reported", () => {
  const record = { ...newRecord("db"), volumes: { data: VOLUME } };
  const copies = copyViews(
    record,
    (id) => id === ADA.id ? UNREPORTED : reporting({ number: 2, isPrimary: true }) as never,
  );
  assertMatch(lossObstacle(copies, ADA.id) ?? "", /has not reported/);
});

// The rollout fails on bob. The copy on ada may be in use, so it must wait for its turn to revert.
Deno.test("a failed rollout does not revert an unreported copy together with the failed one", () => {
  const record = { ...newRecord("db"), volumes: { data: VOLUME } };
  const rolloutWith = (ada: string, bob: string) =>
    ({ members: [{ ...ADA, state: ada }, { ...BOB, state: bob }] }) as never;
  const before = rolloutWith("switched", "switching");
  const failed = rolloutWith("reverting", "reverting");
  const observed = { waitedMs: 0, member: () => ({ isPresent: true, report: undefined }) };
  const { members } = withStaggeredRevert(record, before, failed, observed);
  assertEquals(members.map(({ state }) => state), ["switched", "reverting"]);
});

Deno.test("a new master waits for a move's target to report, and picks no other member", () => {
  const cat = { id: "3", name: "cat" };
  const asked: string[] = [];
  const dependencies = {
    membership: { member: () => ({ state: "alive" }) },
    table: { copy: { drains: new Map() } },
    node: { ports: { clock: { now: () => 0, wallTime: () => 0 } } },
    rpc: { client: { call: (id: string) => new Promise(() => asked.push(id)) } },
  };
  const hosts = [{ ...ADA, ...reporting({ number: 1, isPrimary: true }) }];
  const roster = { hosts: () => hosts, host: () => hosts[0], hasAllReports: () => false };
  const keeper = new CopyKeeper(dependencies as never, roster as never, {} as never, () => {});
  // `next` is the member that the operator has chosen for the next copy.
  const copies = { ...VOLUME.copies, placed: PLACED.slice(0, 1), next: cat.id };
  const record = {
    ...newRecord("db"),
    live: { release: 1 },
    releases: [{ number: 1, application: { volumes: { data: {} } } }],
    volumes: { data: { ...VOLUME, copies } },
  } as never;
  keeper.candidates = () => [BOB];
  keeper.step(record);
  keeper.candidates = () => [BOB, cat];
  roster.hasAllReports = () => true;
  keeper.step(record);
  assertEquals(asked, [cat.id]);
});
