import { assertEquals } from "@std/assert";
import { failedRolloutsOf } from "../../../../../lib/hosting/apps/master/status/views.ts";
import type { AppView } from "../../../../../lib/hosting/apps/protocol/mod.ts";
import type { AppRecord } from "../../../../../lib/hosting/apps/records.ts";
import { faultsOfApp } from "../../../../../lib/monitoring/health/mod.ts";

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
  const failedRollouts = failedRolloutsOf(record as unknown as AppRecord);
  const lists = { members: [], notes: [], placement: [], risks: [] };
  const app = { name: "shop", live: 2, rollout: record.rollouts[0], failedRollouts };
  return faultsOfApp({ ...app, ...lists, ...view } as unknown as AppView);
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
    assertEquals(
      messages(rollouts),
      expected[0] ? [`shop: ${expected.join(". ")}`] : [],
      `${rollouts}`,
    );
  }
});

Deno.test("a member that lags needs attention, except during a rollout", () => {
  const ada = { name: "ada", state: "current", release: 2, programs: ["web"] };
  const looping = { problem: "shop/web is crash-looping" };
  const cases: [rollout: string, bob: object, expected: string[]][] = [
    ["done", {}, []],
    ["done", { state: "behind" }, ["shop does not run its live release on bob"]],
    ["switch", { state: "behind" }, []],
    ["switch", { state: "behind", problem: "full" }, [
      "shop does not run its live release on bob: full",
    ]],
    ["done", { state: "away" }, []],
    ["done", { state: "unapproved", release: null, programs: [] }, []],
    ["done", looping, ["shop is failing on bob: shop/web is crash-looping"]],
  ];
  for (const [step, bob, expected] of cases) {
    const members = [ada, { ...ada, name: "bob", ...bob }];
    assertEquals(messages([`deploy ${step}`], { members }), expected, JSON.stringify(bob));
  }
});

Deno.test("a cron run with an unknown outcome needs attention", () => {
  const after = (state: string) =>
    messages([], { cron: [{ program: "report", last: { state, member: "bob" } }] });
  assertEquals(after("unknown"), ["The last run of shop/report on bob has an unknown outcome"]);
  assertEquals(after("succeeded"), []);
});

Deno.test("the latest rollout's failure is found although an older master does not list it", () => {
  const rollout = { kind: "deploy", to: 3, failure: {} };
  assertEquals(messages([], { failedRollouts: undefined, rollout }), [
    "shop: The deploy of release 3 failed; release 2 is live",
  ]);
});
