/**
 * Unit tests of the rules for replicated volumes (`copies`): their configuration, the order in
 * which a rollout restarts the copies, when a copy may be removed or moved, and routing to the
 * primary.
 */
import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import fc from "fast-check";
import {
  type CopiedVolume,
  copyId,
  isAhead,
  lossObstacle,
} from "../../../../lib/hosting/apps/copies/mod.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { COPY_FAILOVER_MS } from "../../../../lib/hosting/apps/limits.ts";
import { movesWithFiles } from "../../../../lib/hosting/apps/master/volumes/copy_requests.ts";
import { newRecord } from "../../../../lib/hosting/apps/master/starts.ts";
import type { CopyView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import type { Release, Rollout } from "../../../../lib/hosting/apps/records.ts";
import { copiesTurn, withStaggeredRevert } from "../../../../lib/hosting/apps/rollout/copies.ts";
import type { MemberStatus } from "../../../../lib/hosting/apps/rollout/mod.ts";
import { PrimaryRoutes } from "../../../../lib/hosting/web/proxy/primary_routes.ts";
import type { RelayEnd } from "../../../../lib/hosting/web/proxy/splice.ts";
import { readAnswer } from "../../../../lib/hosting/workers/programs/copy_probe.ts";

const TCP = { port: 100, each: { API_PORT: 110 }, primary: "http://127.0.0.1:$API_PORT/" };

function fileWith({ volume = {}, program = {}, tcp = {}, volumes = {} }) {
  return readApplication(JSON.parse(JSON.stringify({
    name: "db",
    volumes: { data: { path: "data", copies: 3, ...volume }, ...volumes },
    programs: { main: { command: "x", tcp: { ...TCP, ...tcp }, ...program } },
  })));
}

Deno.test("a services.json that misuses copies is refused with the rule that it breaks", () => {
  const mistakes = [
    { volume: { copies: 2 }, reason: "use 1 or 3" },
    { volume: { copies: "3" }, reason: "from 3 to 5" },
    { volume: { copies: undefined }, reason: 'needs a volume with "copies"' },
    { volume: { perMember: true }, reason: "cannot be combined" },
    { volumes: { more: { path: "more" } }, reason: "any other volume, like more" },
    { program: { tcp: { port: 100 } }, reason: "exactly one program" },
    { program: { workers: 2 }, reason: "one worker for each copy" },
    { program: { replicas: 3 }, reason: 'cannot have "replicas"' },
    { program: { singleton: true }, reason: 'cannot have "singleton"' },
    { tcp: { primary: undefined }, reason: '"each" needs "primary"' },
    { tcp: { primary: "http://127.0.0.1:$API_PORT@example.com/" }, reason: "a URL like" },
    { tcp: { each: { PORT: 110 } }, reason: "uses $API_PORT" },
    { tcp: { each: { API_PORT: 97 } }, reason: "needs port 100" },
    { tcp: { each: { PATH: 110 } }, reason: "names that end in PORT" },
  ];
  for (const mistake of mistakes) assertThrows(() => fileWith(mistake), TypeError, mistake.reason);
});

const HOUR_MS = 3_600_000;

/** A member's progress in the rollout, for one word of a `scenarioOf` description. */
function progressOf(state: string): string {
  if (state === "away") return "away";
  return state.endsWith("+") ? "switched" : "installed";
}

/**
 * Builds a rollout from a description with one word for each copy. Member IDs count from 0.
 *
 * - `primary`, `unready-primary`: the primary
 * - `ready`, `unready`: a standby
 * - `successor`: a ready standby that can take over from the primary
 * - `away`: its member is down
 * - `unreported`: its member is up, but has not reported to the master
 *
 * A trailing `+` means that the copy has switched to the new release.
 */
function scenarioOf(description: string, rolloutFields = {}) {
  const states = description.split(" ");
  const placed = states.map((_, at) => ({
    number: at + 1,
    epoch: at,
    member: { id: `${at}`, name: `n${at}` },
  }));
  const copies = { wanted: 3, generation: 0, hasBegun: true, placed };
  const data = { kind: "copies", path: "data", id: "id", epoch: 9, copies } as const;
  const releases = [{ number: 2, application: fileWith({}) } as Release];
  const members = states.map((state, at) => ({ id: `${at}`, state: progressOf(state) }));
  const rollout = {
    from: { release: 2 },
    to: { release: 2 },
    members,
    ...rolloutFields,
  } as unknown as Rollout;
  const member = (id: string) => {
    const state = states[Number(id)]!.replace("+", "");
    const copy = {
      id: copyId(data, placed[Number(id)]!),
      isPrimary: state.endsWith("primary"),
      isReady: !state.startsWith("unready"),
      canTakeOver: state === "successor",
    };
    if (state === "unreported") return { isPresent: true } as MemberStatus;
    return {
      isPresent: state !== "away",
      boot: "boot",
      report: { app: "db", programs: [{ copy }] },
    } as unknown as MemberStatus;
  };
  const record = { ...newRecord("db"), releases, volumes: { data } };
  return { record, rollout, member };
}

/** What the rollout does next, after it has waited for `waitedMs` in this scenario. */
function turnFor(description: string, waitedMs: number, rolloutFields = {}) {
  const { record, rollout, member } = scenarioOf(description, rolloutFields);
  return copiesTurn(record, rollout, { member, waitedMs });
}

/**
 * The IDs of the members that switch next, or else "wait", "done" or "unproven". The last means
 * that the rollout has given up waiting for the copies to become healthy.
 */
function decisionFor(description: string, waitedMs: number, rolloutFields = {}): string {
  const turn = turnFor(description, waitedMs, rolloutFields);
  if (turn?.type !== "switch") return turn?.type ?? "done";
  return turn.rollout.members.filter(({ state }) => state.endsWith("ing")).map(({ id }) => id)
    .join();
}

Deno.test("a rollout stops a copy only when the others can do without it", () => {
  const rows = [
    { copies: "primary successor ready", atOnce: "2", afterAnHour: "2" },
    { copies: "primary successor unready+", atOnce: "wait", afterAnHour: "unproven" },
    { copies: "primary unready unready+", atOnce: "1", afterAnHour: "1" },
    { copies: "primary unreported unready+", atOnce: "wait", afterAnHour: "wait" },
    { copies: "primary ready+ ready+", atOnce: "wait", afterAnHour: "unproven" },
    { copies: "primary successor+ away", atOnce: "0", afterAnHour: "0" },
    // The field `unready` lists the members whose copies were unready before they switched.
    { copies: "primary successor unready+", unready: ["2"], atOnce: "wait", afterAnHour: "1" },
    { copies: "unready+ unready+ away", unready: ["0", "1"], atOnce: "wait", afterAnHour: "done" },
    { copies: "primary+ successor+ ready+", step: "revert", atOnce: "2", afterAnHour: "2" },
    { copies: "primary+ ready ready", step: "revert", atOnce: "wait", afterAnHour: "0" },
    { copies: "primary away away", atOnce: "0", afterAnHour: "0" },
    { copies: "unready unready away", atOnce: "wait", afterAnHour: "0,1" },
    { copies: "unready", atOnce: "0", afterAnHour: "0" },
    { copies: "ready+ ready+ ready+", atOnce: "wait", afterAnHour: "unproven" },
    { copies: "ready+ primary+ away", atOnce: "done", afterAnHour: "done" },
  ];
  for (const { copies, atOnce, afterAnHour, ...rolloutFields } of rows) {
    assertEquals(decisionFor(copies, 0, rolloutFields), atOnce, copies);
    assertEquals(decisionFor(copies, HOUR_MS, rolloutFields), afterAnHour, copies);
  }
});

Deno.test("an unready new primary fails a rollout only if the former primary was ready", () => {
  const cases = [
    { former: "unready-primary", expected: "done" },
    { former: "primary", expected: "unproven" },
  ];
  for (const { former, expected } of cases) {
    const turn = turnFor(`${former} successor+ ready+`, 0);
    assert(turn?.type === "switch");
    const { members: _members, ...rolloutFields } = turn.rollout;
    assertEquals(
      decisionFor("ready+ unready-primary+ successor+", HOUR_MS, rolloutFields),
      expected,
    );
    assertEquals(decisionFor("unready+ unready+ unready+", HOUR_MS, rolloutFields), "unproven");
  }
});

Deno.test("a failed rollout reverts the primary last, even if it is unready", () => {
  const { record, rollout, member } = scenarioOf("unready-primary+ successor+ unready+");
  const members = rollout.members.map((each) => ({ ...each, state: "reverting" as const }));
  const revert = withStaggeredRevert(record, rollout, { ...rollout, members }, {
    member,
    waitedMs: 0,
  });
  assertEquals(revert.members.map(({ state }) => state), ["switched", "switched", "reverting"]);
  // A broken primary may be what keeps the standbys from catching up, so its revert waits no longer
  // than a failover takes.
  const turnAfter = (ms: number) =>
    decisionFor("unready-primary+ ready ready", ms, { step: "revert" });
  assertEquals([turnAfter(0), turnAfter(COPY_FAILOVER_MS)], ["wait", "0"]);
});

Deno.test("an unready primary may not be removed while only one other copy is ready", () => {
  const ada = { member: { id: "1", name: "ada" }, role: "primary", isReady: false };
  const bob = { member: { id: "2" }, role: "standby", isReady: true, canTakeOver: true };
  const cat = { member: { id: "3" }, role: "standby", isReady: true };
  assertMatch(lossObstacle([ada, bob] as never, "1") ?? "", /only one ready copy/);
  assertEquals(lossObstacle([ada, bob, cat] as never, "1"), undefined);
});

// The only copy is on ada, and `holder` is the member of the last known primary. If the target
// `canRun` a copy and more are `wanted`, the master may already be adding a standby there.
Deno.test("a move copies files only from the last primary, and not while a copy is added", () => {
  const rows = [
    { wanted: 1, role: "primary", holder: "ada", canRun: true, expected: true },
    { wanted: 3, role: "primary", holder: "ada", canRun: true, expected: false },
    { wanted: 3, role: "primary", holder: "ada", canRun: false, expected: true },
    { wanted: 3, role: "stopped", holder: "ada", canRun: true, expected: true },
    { wanted: 3, role: "standby", holder: "removed", canRun: true, expected: false },
  ];
  const request = { op: "move-volume", app: "db", volume: "data", node: "bob" } as const;
  for (const { wanted, role, holder, canRun, expected } of rows) {
    const volume = { holder: { id: holder }, copies: { wanted } } as CopiedVolume;
    const copies = [{ role, member: { id: "ada" } } as CopyView];
    assertEquals(movesWithFiles(request, volume, copies, canRun), expected, `${role} of ${wanted}`);
  }
});

Deno.test("a hung node's primary keeps its clients until another copy is the primary", async () => {
  const closed: string[] = [];
  // A copy's claim to be the primary. It is stale if its node has not repeated it recently.
  const claim = (copy: string, isStale: boolean) => {
    const end = { close: () => void closed.push(copy) } as RelayEnd;
    return { copy, isStale, open: () => Promise.resolve(end) };
  };
  let claims = [claim("old", true)];
  const routes = new PrimaryRoutes(() => claims);
  assert(await routes.connect("db/main"));
  claims = [];
  routes.review();
  assertEquals(closed, []);
  claims = [claim("old", true), claim("new", false)];
  assert(await routes.connect("db/main"));
  routes.review();
  assertEquals(closed, ["old"]);
});

Deno.test("replication positions compare as tuples of integers", () => {
  const pair = fc.tuple(fc.bigInt(0n, 11n), fc.bigInt(0n, 2n ** 64n));
  const text = ([timeline, byte]: bigint[]) => `timeline ${timeline}, byte ${byte}`;
  fc.assert(
    fc.property(pair, pair, (one, other) => {
      const expected = one[0] === other[0] ? one[1] > other[1] : one[0] > other[0];
      assertEquals(isAhead(text(one), text(other)), expected);
      assertEquals(isAhead(text(one), text(one)), false);
    }),
    { seed: 1 },
  );
});

Deno.test("any response from a copy's status endpoint gives a valid lag and a short note", () => {
  const value = fc.oneof(fc.jsonValue(), fc.string().map((text) => text + "😀".repeat(150)));
  const fields = fc.record({ ready: value, lagBytes: value, note: value });
  fc.assert(
    fc.property(fc.oneof(fc.string(), fields.map((each) => JSON.stringify(each))), (body) => {
      const { isPrimary, lagBytes = 0, note = "" } = readAnswer(503, body);
      assert(!isPrimary && Number.isSafeInteger(lagBytes) && lagBytes >= 0);
      assert(note.length <= 240 && note.isWellFormed());
    }),
    { seed: 1 },
  );
});
