import { assertEquals } from "@std/assert";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { AppRecord, Rollout } from "../../../../lib/hosting/apps/records.ts";
import { advance, type Observed } from "../../../../lib/hosting/apps/rollout/machine.ts";
import { nextToSwitch } from "../../../../lib/hosting/apps/rollout/replicas.ts";

Deno.test("members that run a forwarded program switch before those that give it up", () => {
  const firstWith = (forward: boolean) => {
    const releases = ["ada", "grace"].map((host, at) => {
      const web = { command: "server", on: { host }, http: { port: 3000, forward } };
      return { number: at + 1, application: readApplication({ name: "shop", programs: { web } }) };
    });
    const members = ["ada", "grace"].map((id) => ({ id, state: "installed", isTrusted: true }));
    return nextToSwitch(
      { releases, rollouts: [] } as unknown as AppRecord,
      { from: { release: 1 }, to: { release: 2 }, members } as unknown as Rollout,
      { waitedMs: 0, member: (host) => ({ tags: { host }, isPresent: true, report: undefined }) },
    )?.id;
  };
  assertEquals([firstWith(false), firstWith(true)], ["ada", "grace"]);
});

Deno.test("a member that may not vote has two minutes to switch, and the time of the watch", () => {
  const stateAfter = (waitedMs: number, fields: object) => {
    const web = { command: "server", http: { port: 3000 }, ...fields };
    const application = readApplication({ name: "shop", programs: { web } });
    const members = [{ id: "ada", name: "ada", state: "switching", isTrusted: false }];
    const rollout = { step: "switch", from: null, to: { release: 1 }, members, endedAt: null };
    const record = { releases: [{ number: 1, application }], rollouts: [rollout] };
    const observed = { waitedMs, member: () => ({ isPresent: true }) };
    const { rollouts } = advance(record as unknown as AppRecord, observed as unknown as Observed);
    return rollouts[0]?.members[0]?.state;
  };
  assertEquals([stateAfter(239_000, {}), stateAfter(240_000, {})], ["switching", "failed"]);
  const brief = { minHealthyMs: 5_000 };
  assertEquals([stateAfter(124_000, brief), stateAfter(125_000, brief)], ["switching", "failed"]);
});
