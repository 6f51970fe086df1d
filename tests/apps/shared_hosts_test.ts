import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { readApplication } from "../../lib/apps/files/mod.ts";
import { sharedHosts } from "../../lib/apps/master/neighbors.ts";
import type { AppRecord } from "../../lib/apps/records.ts";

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
