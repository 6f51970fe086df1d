/** The rules for programs with `once`. `images/once_slow_test.ts` runs them. */
import { assertEquals, assertThrows } from "@std/assert";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { checkMigrator, newRecord, started } from "../../../../lib/hosting/apps/master/starts.ts";
import type { AppRecord } from "../../../../lib/hosting/apps/records.ts";
import { advance } from "../../../../lib/hosting/apps/rollout/mod.ts";

const ONCE = { once: true, stopTimeoutMs: 1_000 };
const FILE = { name: "shop", image: "shop:1" };
const HOUR_MS = 3_600_000;

Deno.test("a program with once refuses what only a lasting program can have", () => {
  const cases = [
    { programs: { a: { ...ONCE, cron: "0 0 * * *" } }, error: "a.cron" },
    { programs: { a: { ...ONCE, replicas: 1 } }, error: "runs to completion in each deploy" },
    { programs: { a: ONCE, b: { after: ["a"] } }, error: "leave it out" },
    { programs: { a: { ...ONCE, after: ["b"] }, b: {} }, error: "as another application" },
    { programs: { a: { once: false, timeoutMs: 1 } }, error: "applies only" },
  ];
  for (const { programs, error } of cases) {
    assertThrows(() => readApplication({ ...FILE, programs }), TypeError, error);
  }
  const withoutImage = { name: "shop", programs: { a: { ...ONCE, command: "a" } } };
  assertThrows(() => readApplication(withoutImage), TypeError, 'only with "image"');
});

Deno.test("one member that suits them all runs them, and gets the sum of their limits", () => {
  const application = readApplication({
    ...FILE,
    hookTimeoutMs: HOUR_MS,
    programs: { a: ONCE, b: { ...ONCE, on: { name: "bob" }, timeoutMs: 5 * HOUR_MS } },
  });
  const hosts = ["ada", "bob"].map((name) => (
    { id: name, name, tags: { name }, isTrusted: true, isPresent: true, silentMs: 0 }
  ));
  assertThrows(() => checkMigrator(application, [hosts[0]] as never), Error, "none matches");
  function step(record: AppRecord, waitedMs: number, boot = "first"): AppRecord {
    const member = (id: string) => ({ ...hosts.find((host) => host.id === id), boot });
    return advance(record, { wallTime: 0, waitedMs, member } as never);
  }
  const start = { id: "1", kind: "deploy", to: { release: 1, secrets: {} } };
  const begun = started(newRecord("shop"), start as never, hosts as never);
  const members = hosts.map((host) => ({ ...host, state: "installed" }));
  const migrating = step({
    ...begun,
    releases: [{ number: 1, application, files: { id: "" } }],
    rollouts: [{ ...begun.rollouts[0], step: "install", members }],
  } as never, 0);
  assertEquals(migrating.rollouts[0]?.migration?.node, "bob");
  assertEquals(step(migrating, 6 * HOUR_MS), migrating);
  const { rollouts, strayMigration } = step(migrating, 0, "second");
  assertEquals(rollouts[0]?.step, "revert");
  assertEquals(strayMigration?.endsBy, 6 * HOUR_MS + 2 * ONCE.stopTimeoutMs);
});
