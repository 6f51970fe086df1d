/** Tests the notes and refusals that a deploy prints about protected sites. */
import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { ClusterError } from "../../../../../lib/base/core/mod.ts";
import { type Application, readApplication } from "../../../../../lib/hosting/apps/config/mod.ts";
import {
  checkPublicPaths,
  checkStaysProtected,
  protectionNotes,
} from "../../../../../lib/hosting/apps/master/checks/protected_sites.ts";
import { checkSharedProxyProtocol } from "../../../../../lib/hosting/apps/master/checks/proxy_protocol.ts";
import type { Host } from "../../../../../lib/hosting/apps/master/members/mod.ts";
import { newRecord } from "../../../../../lib/hosting/apps/master/starts.ts";
import type { AppRecord, Release } from "../../../../../lib/hosting/apps/records.ts";

const web = { command: "x", http: { domain: "shop.test" } };
const admin = { command: "x", http: { ...web.http, path: "/admin", basicAuth: "STAFF" } };

function fileOf(programs: object, fields: object = {}) {
  return readApplication({ name: "shop", programs, ...fields });
}

function recordOf(application: Application): AppRecord {
  const releases = [{ number: 2, application } as Release];
  return { ...newRecord(application.name), releases, live: { release: 2, secrets: {} } };
}

Deno.test("a deploy says when a path gains or loses its password, whichever program has it", () => {
  const guarded = fileOf({ web, admin });
  const plain = fileOf({ old: { command: "x", http: { port: 80, hosts: ["shop.test"] } } });
  const moved = fileOf({ web, admin: { ...admin, http: { ...admin.http, domain: "b.test" } } });
  for (const next of [fileOf({ web }), plain, moved]) {
    assertMatch(protectionNotes(guarded, next).join(), /^A URL of shop\/admin no longer asks/);
  }
  assertEquals(protectionNotes(guarded, fileOf({ web, renamed: admin })), []);
  const others = fileOf({
    any: { command: "x", http: { port: 443, path: "/admin" } },
    plain: { command: "x", http: { port: 80, hosts: ["shop.test"], path: "/admin" } },
    admin,
  });
  assertEquals(protectionNotes(others, others), []);
  const added = protectionNotes(fileOf({ web }, { secrets: "*" }), guarded);
  assertMatch(added.join(), /gives STAFF to its programs/);
});

// An environment, such as staging, is usually meant to be protected as a whole.
Deno.test("a public / with a protected /admin is refused only in an environment", () => {
  checkPublicPaths(fileOf({ web, admin }));
  const staging = fileOf({ web, admin }, { name: "shop-test", environmentOf: "shop" });
  assertThrows(() => checkPublicPaths(staging), Error, "shop-test/web would be public");
});

Deno.test("a deploy notes the loss of any protection, and a rollback needs its number for it", () => {
  const site = (http: object) => ({ command: "x", http: { port: 80, hosts: ["a.test"], ...http } });
  const open = site({ hosts: ["*.test"] });
  const rollBack = (live: Application, application: Application) =>
    checkStaysProtected(recordOf(live), { number: 1, application } as Release);
  const guards = [
    { guard: { allowFrom: ["::1"] }, loss: "no longer checks the visitor's address" },
    { guard: { forwardAuth: { url: "http://sso/" } }, loss: "no longer asks its login service" },
  ];
  for (const { guard, loss } of guards) {
    const live = fileOf({ open, staff: site(guard) });
    assertEquals(protectionNotes(live, live), []);
    // The wildcard takes over the name.
    assertMatch(protectionNotes(live, fileOf({ open })).join(), new RegExp(`shop/staff ${loss}`));
    assertThrows(() => rollBack(live, fileOf({ open })), Error, "shop/staff would become public");
    const other = fileOf({ open, staff: site({ basicAuth: "A" }) });
    assertThrows(() => rollBack(live, other), Error, `would lose "${Object.keys(guard)}"`);
    const withHook = fileOf({ staff: site(guard), hook: site({ path: "/hook" }) });
    assertThrows(() => checkPublicPaths(withHook), Error, `has "${Object.keys(guard)}"`);
    checkPublicPaths(fileOf({ all: site({ ...open.http, ...guard }), web }));
  }
});

Deno.test("applications on one port agree on proxyProtocol, but change it one at a time", () => {
  const appOf = (name: string, http: object, on = {}) => {
    const program = { command: "x", on, http: { port: 80, hosts: [name], ...http } };
    return readApplication({ name, programs: { web: program } });
  };
  const balanced = { proxyProtocol: true, trustedProxies: ["10.0.0.4"] };
  const hosts = [{ tags: { zone: "a" } }, { tags: { zone: "b" } }] as unknown as Host[];
  const check = (shop: Application, live?: Application) =>
    checkSharedProxyProtocol(shop, live, [recordOf(appOf("blog", {}, { zone: "a" }))], hosts);
  const conflict = "shop/web and blog/web share port 80";
  const { details } = assertThrows(() => check(appOf("shop", balanced)), ClusterError, conflict);
  assertEquals(details, { rivals: ["blog"] });
  assertMatch(check(appOf("shop", balanced), appOf("shop", {})).join(), /change blog\/web next/);
  assertEquals(check(appOf("shop", balanced, { zone: "b" })), []);
  assertEquals(check(appOf("shop", { ...balanced, port: 81 })), []);
});

Deno.test("a name for a login service must lead to the port of its URL", () => {
  const programs = { web: { http: { port: 80, forwardAuth: { url: "http://sso:9091/" } } } };
  const names = { sso: { program: "sso/sso", ports: [80] } };
  const read = () => fileOf(programs, { image: "shop", project: "shop", names });
  assertThrows(read, TypeError, "has port 9091: add it to names.sso.ports");
});
