import { assertEquals } from "@std/assert";
import { problemsOf } from "../../../../../lib/hosting/apps/master/status/problems.ts";
import type { AppView } from "../../../../../lib/hosting/apps/protocol/mod.ts";
import type { AppRecord } from "../../../../../lib/hosting/apps/records.ts";

/** The messages for an application whose release 2 is live. Rollouts are newest first. */
function messages(rollouts: string[], view: object = {}): string[] {
  const record = {
    live: { release: 2 },
    releases: [],
    rollouts: rollouts.map((each) => each.split(" ")).map(([kind, step]) => ({
      kind,
      step,
      to: { release: kind === "deploy" ? 3 : 2 },
      endedAt: step === "done" || step === "failed" ? 1 : null,
      failure: step === "failed" || step === "revert" ? {} : null,
    })),
  };
  return problemsOf(
    record as unknown as AppRecord,
    { members: [], notes: [], placement: [], ...view } as unknown as AppView,
  )
    .map(({ message }) => message);
}

Deno.test("a failed rollout needs attention until a later one puts it right", () => {
  const deploy = "The deploy of release 3 failed; release 2 is live";
  const secrets = "The rollout of new secrets for release 2 failed; release 2 is live";
  const cases: [rollouts: string[], expected: string[]][] = [
    [["deploy failed", "deploy failed"], [deploy]],
    [["deploy revert"], [deploy]],
    [["deploy install", "deploy failed"], [deploy]],
    [["secrets done", "deploy failed"], [deploy]],
    [["secrets failed", "deploy failed"], [secrets, deploy]],
    [["rollback done", "deploy failed"], []],
    [["deploy done", "secrets failed"], []],
  ];
  for (const [rollouts, expected] of cases) {
    assertEquals(messages(rollouts), expected, `${rollouts}`);
  }
});

Deno.test("a member that lags needs attention, except during a rollout", () => {
  const ada = { name: "ada", state: "current", release: 2, programs: ["web"] };
  const looping = { problem: "shop/web is crash-looping" };
  const cases: [rollout: string, bob: object, expected: string[]][] = [
    ["done", {}, []],
    ["done", { state: "behind", release: 1 }, ["bob is behind, with release 1"]],
    ["switch", { state: "behind", release: 1 }, []],
    ["switch", { state: "behind", problem: "no space" }, ["bob is behind: no space"]],
    ["done", { state: "away" }, []],
    ["done", { state: "away", release: 1 }, ["bob is down or silent, with release 1"]],
    ["done", { state: "away", programs: ["db"] }, ["Every member that runs db is down or silent"]],
    ["done", { state: "unapproved", release: null, programs: [] }, []],
    ["done", looping, ["On bob: shop/web is crash-looping"]],
  ];
  for (const [step, bob, expected] of cases) {
    const members = [ada, { ...ada, name: "bob", ...bob }];
    assertEquals(messages([`deploy ${step}`], { members }), expected, JSON.stringify(bob));
  }
});

Deno.test("a cron run with an unknown outcome needs attention", () => {
  const after = (state: string) =>
    messages([], { cron: [{ program: "report", last: { state, member: "bob" } }] });
  assertEquals(after("unknown"), ["The last run of report on bob has an unknown outcome"]);
  assertEquals(after("succeeded"), []);
});
