import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import type { Cluster } from "../../../../lib/cli/commands/machine/cluster.ts";
import { volumeProblems } from "../../../../lib/cli/commands/machine/remove.ts";
import {
  awaitStandbys,
  requireStandbys,
  standbyWarnings,
  unreadyStandbys,
} from "../../../../lib/cli/commands/machine/standbys.ts";
import type { StandbyView, VolumeView } from "../../../../lib/hosting/apps/protocol/mod.ts";

const HOLDER = { id: "a", name: "ada", state: "alive" } as const;
const STANDBY = { id: "g", name: "grace", state: "alive" } as const;
const OTHER = { id: "l", name: "alan", state: "alive" } as const;

function volumesWith(state: "current" | "away", standby: Partial<StandbyView> = {}): VolumeView[] {
  return [{
    app: "wiki",
    name: "data",
    kind: "single",
    path: "data",
    copies: [{ member: HOLDER, state, bytes: null, directory: null }],
    standby: { member: STANDBY, state: "ready", ageMs: 0, pausedMs: 0, ...standby },
  }];
}

Deno.test("a holder is removed only if a drain can hand its volumes to a standby", () => {
  const volumes = volumesWith("current");
  assertEquals(volumeProblems(HOLDER, { volumes }, { willDrain: true }), []);
  assertMatch(String(volumeProblems(HOLDER, { volumes })), /muster volume move wiki\/data/);
  const alone = { volumes: volumesWith("current", { member: null, state: "unplaced" }) };
  assertMatch(String(volumeProblems(HOLDER, alone, { willDrain: true })), /holds the volume/);
});

Deno.test("neither the holder nor the standby is removed before a pending failover", () => {
  for (const volumes of [volumesWith("away"), volumesWith("current", { state: "undecided" })]) {
    for (const member of [HOLDER, STANDBY]) {
      const problems = volumeProblems(member, { volumes }, { willDrain: true });
      assertMatch(String(problems), /has not taken over/);
    }
    assertEquals(volumeProblems(OTHER, { volumes }), []);
  }
});

Deno.test("a removal warns of a lost standby, and of a dead holder's last writes", () => {
  const failover = { at: 2, from: OTHER.name, to: HOLDER.name, lostSince: 1 };
  const volumes = volumesWith("current", { failover });
  assertEquals(volumeProblems(STANDBY, { volumes }), []);
  assertMatch(String(standbyWarnings(STANDBY, volumes)), /standby of wiki/);
  assertMatch(String(standbyWarnings({ ...OTHER, state: "dead" }, volumes)), /volumes\/wiki/);
  assertEquals(standbyWarnings(OTHER, volumes), []);
});

Deno.test("a restart waits only for the unready standbys that involve its member", () => {
  const filling = volumesWith("current", { state: "filling" });
  assertEquals(unreadyStandbys(HOLDER, filling), filling);
  assertEquals(unreadyStandbys(STANDBY, filling), filling);
  assertEquals(unreadyStandbys(OTHER, filling), []);
  assertEquals(unreadyStandbys(HOLDER, volumesWith("current")), []);
});

/** A cluster whose standby goes through these views, one for each query. Its waits end at once. */
function clusterWith(views: Partial<StandbyView>[], warnings: string[] = []): Cluster {
  const setTimer = (_ms: number, callback: () => void) => {
    queueMicrotask(callback);
    return { cancel() {} };
  };
  const context = { ports: () => ({ clock: { now: () => 0, setTimer } }) };
  const next = () => volumesWith("current", views.shift());
  return {
    session: { context, startMs: 1_000, warn: (text: string) => warnings.push(text) },
    apps: () => Promise.resolve({ apps: [{ volumes: next() }] }),
    standbyVolumes: () => Promise.resolve(next()),
  } as unknown as Cluster;
}

Deno.test("a reboot goes on if a standby gets rounds, but cannot get in sync", async () => {
  const behind = { state: "behind", isInSync: false, ageMs: 9_000 } as const;
  await requireStandbys(clusterWith([{ ...behind, staysBehind: true }]), HOLDER, 0);
  for (const view of [behind, { ...behind, staysBehind: true, ageMs: 400_000 }] as const) {
    await assertRejects(() => requireStandbys(clusterWith([view]), HOLDER, 0), Error, "not ready");
  }
});

Deno.test("an upgrade waits for a standby that has just restarted to get in sync", async () => {
  const behind = { state: "behind", isInSync: false, problem: "a round to grace failed" } as const;
  const warnings: string[] = [];
  await awaitStandbys(clusterWith([behind, behind, { isInSync: true }], warnings), HOLDER);
  assertEquals(warnings, []);
});
