import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { type Application, readApplication } from "../../../../../lib/hosting/apps/config/mod.ts";
import { autoHosts } from "../../../../../lib/hosting/routes/mod.ts";
import type { Entry } from "../../../../../lib/hosting/apps/files/mod.ts";
import {
  checkSiteFiles,
  indexNotes,
  staticDirectories,
} from "../../../../../lib/hosting/apps/files/site_files.ts";
import { checkForwarded } from "../../../../../lib/hosting/apps/master/checks/forwarders.ts";
import { sharedHosts } from "../../../../../lib/hosting/apps/master/checks/neighbors.ts";
import {
  bindWarnings,
  checkPrefixes,
} from "../../../../../lib/hosting/apps/master/checks/prefixes.ts";
import type { AppRecord } from "../../../../../lib/hosting/apps/records.ts";

function fileOf(http: object, fields: object = {}, name = "shop"): Application {
  const web = {
    ..."static" in fields ? {} : { command: "x" },
    http: { port: 443, hosts: ["a.test"], ...http },
    ...fields,
  };
  return readApplication({ name, programs: { web } });
}

Deno.test("mistakes in a site's fields are named", () => {
  const headers = (rules: object) => ({ static: { directory: "dist", headers: rules } });
  const table: [http: object, fields: object, message: string][] = [
    ...["api", "/api/*", "/a//b", "/a/..", "/%61"].map((
      path,
    ): [object, object, string] => [{ path }, {}, 'like "/api"']),
    [{ stripPath: true }, {}, 'needs a "path"'],
    [{ path: "/a", assets: { "/b/": "b" } }, {}, "use /a/b/"],
    [{ redirectFrom: ["A.test"] }, {}, "remove it there"],
    [{ redirectFrom: ["b.test"], hosts: ["*.a.test"] }, {}, "without a wildcard"],
    [{ redirectFrom: ["10.0.0.1"], tls: "auto" }, {}, "cannot certify 10.0.0.1"],
    [{}, { static: "./.." }, "inside the release"],
    [{}, { static: "/" }, "inside the release"],
    [{ tls: { cert: "crt", key: "private" } }, { static: "." }, "would publish the TLS key"],
    [{}, { static: { directory: "dist", fallback: "../x" } }, "a file in that directory"],
    [{}, { static: "dist", command: "x" }, "command does not apply"],
    [{ health: "/" }, { static: "dist" }, "http.health does not apply"],
    [{}, { static: "dist", http: undefined }, "http is missing"],
    [{}, headers({ "/": { a: "b\r\nc: d" } }), "ASCII headers"],
    [{}, headers({ "/*": { a: "b" } }), "without wildcards"],
    [{}, headers({ "/": { "Content-Length": "1" } }), "only the proxy sets Content-Length"],
    [{ compress: "gzip" }, {}, "expected true or false"],
    ...[{ a: "b\r\nc: d" }, { a: "é" }, { a: " " }, { a: 0 }, { a: ["b"] }, { "a:": "b" }].map((
      headers,
    ): [object, object, string] => [{ headers }, {}, "ASCII text without outer spaces"]),
    ...["Transfer-Encoding", "connection", "Content-Encoding", "Sec-WebSocket-Accept", "Date"].map((
      name,
    ): [object, object, string] => [
      { headers: { [name]: null } },
      {},
      `${name} cannot be changed`,
    ]),
    [{ headers: { ETag: '"1"' } }, {}, "ETag can only be removed"],
    [{ headers: { Server: "a", SERVER: null } }, {}, "it names SERVER twice"],
    [{ headers: { a: "b".repeat(16_384) } }, {}, "at most 16384 bytes"],
  ];
  for (const [http, fields, message] of table) {
    assertThrows(() => fileOf(http, fields), TypeError, message);
  }
});

Deno.test("compress and headers are stored only if given", () => {
  assertEquals(JSON.stringify(fileOf({})).match(/compress|headers/), null);
});

Deno.test("a release must have the regular files that its sites name", () => {
  const file = fileOf({ maintenancePage: "./503.html" }, {
    static: { directory: "./dist/", fallback: "app.html" },
  });
  const entry = (path: string, size = 1): Entry => [path, "file", 0o644, size, ""];
  const refuses = (message: string, ...entries: Entry[]) =>
    assertThrows(() => checkSiteFiles(file, entries), Error, message);
  refuses("no file in dist", ["dist", "link", "out"], entry("out/app.html"));
  refuses("static.fallback", entry("dist/other.html"));
  refuses("the limit is", entry("dist/app.html"), entry("503.html", 1e6));
  checkSiteFiles(file, [entry("503.html")], ["dist"]);
  const slashless = fileOf({}, { static: { directory: "dist", headers: { "/a": { b: "c" } } } });
  assertThrows(() => checkSiteFiles(slashless, [entry("dist/a/x")]), Error, 'write "/a/"');
  checkSiteFiles(slashless, [entry("dist/a"), entry("dist/ab/x")]);
});

Deno.test("only an application of static sites may serve its whole release", () => {
  const site = { static: "./", http: { port: 80 } };
  const read = (fields: object) => readApplication({ name: "shop", programs: { site }, ...fields });
  assertEquals(staticDirectories(read({})), ["."]);
  assertThrows(() => read({ programs: { site, api: { command: "x" } } }), Error, "code of api");
  assertThrows(() => read({ volumes: { db: { path: "db" } } }), Error, "the volume db");
});

Deno.test("a site without a start page is noted", () => {
  const notesOf = (site: unknown, path: string, outputs: string[] = []) =>
    indexNotes(fileOf({}, { static: site }), [[path, "file", 0o644, 1, ""]], outputs).join();
  assertMatch(notesOf("dist", "dist/app.js"), /dist\/index.html is missing/);
  assertMatch(notesOf(".", "public/Index.htm"), /The release has public\/Index.htm/);
  assertEquals(notesOf(".", "index.html"), "");
  assertEquals(notesOf("dist", "src/app.js", ["dist"]), "");
  assertEquals(notesOf({ directory: "dist", fallback: "app.html" }, "dist/app.html"), "");
});

Deno.test("redirected names get certificates", () => {
  const { programs } = fileOf({ redirectFrom: ["B.test"], tls: "auto" });
  assertEquals(autoHosts(programs["web"]!), ["a.test", "b.test"]);
});

Deno.test("applications share a host if the same members serve all its prefixes", () => {
  const check = (own: Application, http: object, fields = {}, live?: Application) => {
    const releases = [{ number: 1, application: fileOf(http, fields, "blog") }];
    const all = [
      { name: "blog", live: { release: 1 }, releases, rollouts: [] } as unknown as AppRecord,
    ];
    checkForwarded(own, all);
    checkPrefixes(own, live, all);
    assertEquals(sharedHosts(own, all), []);
    return bindWarnings(own, all).join();
  };
  const [api, forward, one] = [{ path: "/api" }, { forward: true }, { replicas: 1 }];
  const tagged = { on: { role: "web" } };
  check(fileOf(api), {});
  check(fileOf(api, tagged), {}, tagged);
  check(fileOf({ ...api, ...forward }, one), forward, one);
  check(fileOf({ ...api, ...forward }), {}, tagged, fileOf(api, tagged));
  assertThrows(() => check(fileOf({ ...api, ...forward }), {}, tagged), Error, 'set "forward"');
  assertThrows(() => check(fileOf(api, one), {}, one), Error, 'set "forward"');
  assertThrows(() => check(fileOf(api), { path: "/api/" }), Error, "both serve /api");
  assertThrows(() => check(fileOf(api), { tls: "auto" }), Error, 'the same "tls"');
  const open = { bind: "0.0.0.0" };
  assertMatch(check(fileOf(api), open), /shop\/web serves \/api .* the same "bind"/);
  assertMatch(check(fileOf(open), api, {}, fileOf({})), /blog\/web serves \/api/);
  assertEquals(check(fileOf({ ...api, ...open }), open), "");
  assertEquals(check(fileOf({ ...api, ...open }), {}), "");
  assertMatch(check(fileOf(api), open, {}, fileOf(api)), /only on the node's address/);
  assertMatch(check(fileOf({ ...api, bind: "::1" }), { bind: "10.0.0.1" }), /only on ::1/);
  const redirecting = { hosts: ["b.test"], redirectFrom: ["a.test"] };
  assertThrows(() => check(fileOf(forward), redirecting), Error, "both serve a.test");
});
