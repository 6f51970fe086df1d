import { assertEquals } from "@std/assert";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { AppRecord, Rollout } from "../../../../lib/hosting/apps/records.ts";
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
