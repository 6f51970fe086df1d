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
import { copiesTurn, sparingCopies } from "../../../../lib/hosting/apps/rollout/copies.ts";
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

Deno.test("a file with copies is refused with the rule that it breaks", () => {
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

/** Each copy has a word for its state, with `+` once it has switched. */
function sceneOf(description: string, more = {}) {
  const states = description.split(" ");
  const placed = states.map((_, at) => ({
    number: at + 1,
    epoch: at,
    member: { id: `${at}`, name: `n${at}` },
  }));
  const copies = { wanted: 3, generation: 0, hasBegun: true, placed };
  const data = { kind: "copies", path: "data", id: "id", epoch: 9, copies } as const;
  const releases = [{ number: 2, application: fileWith({}) } as Release];
  const members = states.map((state, at) => (
    {
      id: `${at}`,
      state: state === "away" ? state : state.endsWith("+") ? "switched" : "installed",
    }
  ));
  const rollout = {
    from: { release: 2 },
    to: { release: 2 },
    members,
    ...more,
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

function turnFor(description: string, waitedMs: number, more = {}) {
  const { record, rollout, member } = sceneOf(description, more);
  return copiesTurn(record, rollout, { member, waitedMs });
}

function turnOf(description: string, waitedMs: number, more = {}): string {
  const turn = turnFor(description, waitedMs, more);
  if (turn?.type !== "switch") return turn?.type ?? "done";
  return turn.rollout.members.filter(({ state }) => state.endsWith("ing")).map(({ id }) => id)
    .join();
}

Deno.test("a rollout stops a copy only when the others can do without it", () => {
  const rows = [
    { copies: "primary successor ready", soon: "2", late: "2" },
    { copies: "primary successor unready+", soon: "wait", late: "unproven" },
    { copies: "primary unready unready+", soon: "1", late: "1" },
    { copies: "primary unreported unready+", soon: "wait", late: "wait" },
    { copies: "primary ready+ ready+", soon: "wait", late: "unproven" },
    { copies: "primary successor+ away", soon: "0", late: "0" },
    { copies: "primary successor unready+", unready: ["2"], soon: "wait", late: "1" },
    { copies: "unready+ unready+ away", unready: ["0", "1"], soon: "wait", late: "done" },
    { copies: "primary+ successor+ ready+", step: "revert", soon: "2", late: "2" },
    { copies: "primary+ ready ready", step: "revert", soon: "wait", late: "0" },
    { copies: "primary away away", soon: "0", late: "0" },
    { copies: "unready unready away", soon: "wait", late: "0,1" },
    { copies: "unready", soon: "0", late: "0" },
    { copies: "ready+ ready+ ready+", soon: "wait", late: "unproven" },
    { copies: "ready+ primary+ away", soon: "done", late: "done" },
  ];
  for (const { copies, soon, late, ...more } of rows) {
    assertEquals([turnOf(copies, 0, more), turnOf(copies, 3_600_000, more)], [soon, late], copies);
  }
});

Deno.test("a rollout is not blamed when the next primary is as unready as the last", () => {
  for (const [former, expected] of [["unready-primary", "done"], ["primary", "unproven"]]) {
    const turn = turnFor(`${former} successor+ ready+`, 0);
    assert(turn?.type === "switch");
    const { members: _members, ...more } = turn.rollout;
    assertEquals(turnOf("ready+ unready-primary+ successor+", 3_600_000, more), expected);
    assertEquals(turnOf("unready+ unready+ unready+", 3_600_000, more), "unproven");
  }
});

Deno.test("an unready primary waits for its turn to go back", () => {
  const { record, rollout, member } = sceneOf("unready-primary+ successor+ unready+");
  const members = rollout.members.map((each) => ({ ...each, state: "reverting" as const }));
  const spared = sparingCopies(record, rollout, { ...rollout, members }, { member, waitedMs: 0 });
  assertEquals(spared.members.map(({ state }) => state), ["switched", "switched", "reverting"]);
  // It may be what keeps the others unready, so it waits no longer than a failover takes.
  const turnAfter = (ms: number) => turnOf("unready-primary+ ready ready", ms, { step: "revert" });
  assertEquals([turnAfter(0), turnAfter(COPY_FAILOVER_MS)], ["wait", "0"]);
});

Deno.test("an unready primary is not given up while only one other copy is ready", () => {
  const ada = { member: { id: "1", name: "ada" }, role: "primary", isReady: false };
  const bob = { member: { id: "2" }, role: "standby", isReady: true, canTakeOver: true };
  const cat = { member: { id: "3" }, role: "standby", isReady: true };
  assertMatch(lossObstacle([ada, bob] as never, "1") ?? "", /only one ready copy/);
  assertEquals(lossObstacle([ada, bob, cat] as never, "1"), undefined);
});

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

Deno.test("positions compare as tuples of integers, and any answer gives a bounded status", () => {
  const pair = fc.tuple(fc.bigInt(0n, 11n), fc.bigInt(0n, 2n ** 64n));
  const text = ([timeline, byte]: bigint[]) => `timeline ${timeline}, byte ${byte}`;
  fc.assert(
    fc.property(pair, pair, (one, other) => {
      const expected = one[0] === other[0] ? one[1] > other[1] : one[0] > other[0];
      assertEquals([isAhead(text(one), text(other)), isAhead(text(one), text(one))], [
        expected,
        false,
      ]);
    }),
    { seed: 1 },
  );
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
