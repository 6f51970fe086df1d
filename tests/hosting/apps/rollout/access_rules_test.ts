import { assertEquals } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { AppRecord, Rollout } from "../../../../lib/hosting/apps/records.ts";
import { unguardedMembers } from "../../../../lib/hosting/apps/rollout/access_rules.ts";

/** The `http` of each program. */
type Sites = Record<string, JsonObject>;

/** Whether a member that misses the step from `before` to `after` is named. */
function isUnguarded(before: Sites, after: Sites, loginsVersion = 1): boolean {
  const releases = [before, after].map((sites, at) => {
    const programs = Object.entries(sites).map((
      [name, http],
    ) => [name, { command: "serve", http: { port: 80, hosts: ["a.test"], ...http } }]);
    const application = readApplication({ name: "shop", programs: Object.fromEntries(programs) });
    return { number: at + 1, application };
  });
  const from = { release: 1, secrets: { LOGINS: 1 } };
  const to = { release: 2, secrets: { LOGINS: loginsVersion } };
  const record = { live: from, releases, rollouts: [] } as unknown as AppRecord;
  const members = [{ id: "n3", name: "n3", state: "away" }];
  const rollout = { from, to, members } as unknown as Rollout;
  return unguardedMembers(record, rollout, () => ({ tags: {}, report: undefined })).length > 0;
}

const LOGIN = { basicAuth: "LOGINS" };
const OFFICE = { allowFrom: ["10.1.0.0/16"] };
const PROXIES = { trustedProxies: ["10.0.0.0/8"] };
const ONE_PROXY = { trustedProxies: ["10.0.0.1"] };

Deno.test("a member that is away is unguarded if any URL has a new rule", () => {
  const admin = (http: JsonObject) => ({ path: "/admin", ...http });
  const cases: { change: string; before: Sites; after: Sites }[] = [
    { change: "a first rule", before: { web: {} }, after: { web: LOGIN } },
    {
      change: "a protected program takes over a path",
      before: { web: {}, admin: admin(LOGIN) },
      after: { web: {}, admin: { ...LOGIN, path: "/reports" } },
    },
    {
      change: "it takes over a host",
      before: { web: { hosts: ["a.test", "b.test"] }, admin: { ...LOGIN, hosts: ["c.test"] } },
      after: { web: {}, admin: { ...LOGIN, hosts: ["c.test", "b.test"] } },
    },
    {
      change: "it takes over from a program with a wider rule",
      before: { web: { allowFrom: ["10.0.0.0/8"] }, admin: admin(OFFICE) },
      after: { web: { allowFrom: ["10.0.0.0/8"] }, admin: { ...OFFICE, path: "/reports" } },
    },
    {
      change: "a public path under a protected site goes",
      before: { web: LOGIN, status: { path: "/status", public: true } },
      after: { web: LOGIN },
    },
    {
      change: "fewer proxies may name the visitor",
      before: { web: { ...OFFICE, ...PROXIES } },
      after: { web: { ...OFFICE, ...ONE_PROXY } },
    },
  ];
  assertEquals(cases.filter(({ before, after }) => !isUnguarded(before, after)), []);
  assertEquals(isUnguarded({ web: LOGIN }, { web: LOGIN }, 2), true, "other logins");
});

Deno.test("a change that keeps nobody out leaves no member unguarded", () => {
  const twoPorts = { web: {}, admin: { ...LOGIN, port: 81 } };
  const cases: { before: Sites; after: Sites }[] = [
    { before: { web: LOGIN }, after: { web: {} } },
    { before: { web: LOGIN }, after: { web: { ...LOGIN, hosts: ["a.test", "b.test"] } } },
    { before: { web: { ...LOGIN, ...PROXIES } }, after: { web: { ...LOGIN, ...ONE_PROXY } } },
    { before: { web: OFFICE }, after: { web: { ...OFFICE, compress: true } } },
    { before: twoPorts, after: twoPorts },
  ];
  assertEquals(cases.filter(({ before, after }) => isUnguarded(before, after)), []);
});
