/** Tests the notes and warnings that a deploy prints about sites with a password (`basicAuth`). */
import { assertEquals, assertMatch } from "@std/assert";
import { readApplication } from "../../../lib/hosting/apps/config/mod.ts";
import {
  passwordNotes,
  publicPathWarnings,
} from "../../../lib/hosting/apps/master/checks/protected_sites.ts";

const web = { command: "x", http: { domain: "shop.test" } };
const admin = { command: "x", http: { ...web.http, path: "/admin", basicAuth: "STAFF" } };

function fileOf(programs: object, fields: object = {}) {
  return readApplication({ name: "shop", programs, ...fields });
}

Deno.test("a deploy says when a path gains or loses its password, whichever program has it", () => {
  const guarded = fileOf({ web, admin });
  const plain = fileOf({ old: { command: "x", http: { port: 80, hosts: ["shop.test"] } } });
  const moved = fileOf({ web, admin: { ...admin, http: { ...admin.http, domain: "b.test" } } });
  for (const next of [fileOf({ web }), plain, moved]) {
    assertMatch(passwordNotes(guarded, next).join(), /^A URL of shop\/admin no longer asks/);
  }
  assertEquals(passwordNotes(guarded, fileOf({ web, renamed: admin })), []);
  const others = fileOf({
    any: { command: "x", http: { port: 443, path: "/admin" } },
    plain: { command: "x", http: { port: 80, hosts: ["shop.test"], path: "/admin" } },
    admin,
  });
  assertEquals(passwordNotes(others, others), []);
  const added = passwordNotes(fileOf({ web }, { secrets: "*" }), guarded);
  assertMatch(added.join(), /shop\/admin stays public.*gives STAFF to its programs/);
});

// An environment, such as staging, is usually meant to be protected as a whole.
Deno.test("a public / with a protected /admin gets a warning only in an environment", () => {
  assertEquals(publicPathWarnings(fileOf({ web, admin })), []);
  const staging = fileOf({ web, admin }, { name: "shop-test", environmentOf: "shop" });
  assertMatch(publicPathWarnings(staging).join(), /^shop-test\/web is public/);
});
