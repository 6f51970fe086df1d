import { assertEquals, assertMatch, assertStringIncludes, assertThrows } from "@std/assert";
import { readApplication } from "../../../../../lib/hosting/apps/config/mod.ts";
import { checkForwarded } from "../../../../../lib/hosting/apps/master/checks/forwarders.ts";
import { sharedHosts } from "../../../../../lib/hosting/apps/master/checks/neighbors.ts";
import type { AppRecord } from "../../../../../lib/hosting/apps/records.ts";

Deno.test("a host name that two applications have is named if they compete for it", () => {
  const auto = { port: 443, hosts: ["a.example.com"], tls: "auto" };
  const fileOf = (name: string, http: object) =>
    readApplication({ name, programs: { web: { command: "server", http } } });
  const shop = {
    name: "shop",
    live: { release: 1 },
    releases: [{ number: 1, application: fileOf("shop", auto) }],
    rollouts: [],
  } as unknown as AppRecord;
  const warning = (http: object, name = "blog") => sharedHosts(fileOf(name, http), [shop]).join();
  const hosts = ["A.example.com"];
  assertMatch(warning({ ...auto, hosts }), /^shop also serves a.example.com.*either.*key/);
  assertStringIncludes(warning({ ...auto, port: 8443 }), "443: the members of both get the key");
  assertStringIncludes(warning({ port: 80, hosts }), "plain HTTP");
  for (
    const http of [{ port: 8080, hosts }, { port: 443 }, { port: 443, hosts: ["*.example.com"] }]
  ) {
    assertEquals(warning(http), "");
  }
  assertEquals(warning(auto, "shop"), "");
});

Deno.test("a forwarded site conflicts with the same name on any member", () => {
  const site = { port: 80, hosts: ["a.test"] };
  const forwarded = { ...site, forward: true };
  const fileOf = (name: string, ...sites: object[]) => {
    const programs = sites.map((
      http,
      at,
    ) => [`p${at}`, { command: "x", http, on: { is: name + at } }]);
    return readApplication({ name, programs: Object.fromEntries(programs) });
  };
  const check = (theirs: object, ...own: object[]) => {
    const releases = [{ number: 1, application: fileOf("shop", theirs) }];
    const shop = { name: "shop", live: { release: 1 }, releases, rollouts: [] };
    checkForwarded(fileOf("blog", ...own), [shop as unknown as AppRecord]);
  };
  assertThrows(() => check(site, forwarded), Error, "shop/p0 would both serve a.test at port 80");
  assertThrows(() => check(forwarded, { ...site, hosts: ["A.test"] }), Error, "puts shop/p0");
  assertThrows(() => check({ port: 80 }, { port: 80, forward: true }), Error, "any host");
  assertThrows(() => check({ port: 81 }, site, forwarded), Error, "blog/p0 and blog/p1");
  check(site, site);
  check(forwarded, { port: 80 }, { ...site, port: 81 }, { ...site, hosts: ["*.test"] });
  const files = { ...forwarded, tls: { cert: "c", key: "k" } };
  assertThrows(() => fileOf("shop", files), Error, "names files");
});
