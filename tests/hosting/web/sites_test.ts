import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { posix } from "node:path";
import { unescape } from "node:querystring";
import fc from "fast-check";
import type { RouteState } from "../../../lib/hosting/web/messages.ts";
import type { AssetEntry, StaticOptions } from "../../../lib/hosting/web/mod.ts";
import { StoredFiles } from "../../../lib/hosting/web/proxy/stored_files.ts";
import { inFolder } from "../../support/in_folder.ts";
import { ask, head, RawClient, startWorker, type Worker } from "../../support/web/http_peers.ts";
import { startMembers } from "../../support/web/linked_members.ts";
import { Proxy, test } from "../../support/web/local_proxy.ts";

/** Answers with its name, the target that it got, and the stripped prefix. */
function named(name: string): Promise<Worker> {
  return startWorker(({ url, headers }, response) =>
    response.end(`${name} ${url} ${headers["x-forwarded-prefix"] ?? ""}`)
  );
}

function raw(port: number, line: string, ...headers: string[]): Promise<string> {
  return new RawClient(port, head(line, "Connection: close", ...headers)).closed();
}

/** Writes files both as a project has them, and as the objects and index of a release. */
function writeFiles(folder: string, files: Record<string, string>): AssetEntry[] {
  return Object.entries(files).map(([path, text]) => {
    const hash = createHash("sha256").update(text).digest("hex");
    for (const file of [`${folder}/${path}`, `${folder}/objects/${hash}`]) {
      Deno.mkdirSync(posix.dirname(file), { recursive: true });
      Deno.writeTextFileSync(file, text);
    }
    const entry: AssetEntry = [path, hash, text.length, [1]];
    Deno.writeTextFileSync(`${folder}/index`, `${JSON.stringify(entry)}\n`, { append: true });
    return entry;
  });
}

/** The routes of `dist` in a release, and in development. */
function sourcesOf(folder: string, options: Partial<StaticOptions> = {}): Partial<RouteState>[] {
  const plan = { directory: "dist", ...options };
  return [{ static: { ...plan, index: "index" }, store: { directory: folder, release: 1 } }, {
    static: plan,
  }];
}

test("the longest prefix of whole segments wins, and other hosts' paths pass unchanged", async () => {
  await using root = await named("root");
  await using api = await named("api");
  await using proxy = new Proxy();
  const hosts = ["app.test"];
  const port = await proxy.open([api.port], { hosts, path: "/api/" }, "api");
  assertEquals(await ask(port), "404 No program serves this path");
  assertEquals(await ask(port, "GET /.muster/up"), "200 Ready");
  await proxy.open([api.port], { port, hosts, path: "/api/v2", stripPath: true }, "v2");
  await proxy.open([root.port], {
    port,
    hosts: [...hosts, "plain.test"],
    redirectFrom: ["WWW.test"],
  });
  await assertRejects(
    () => proxy.open([], { port, hosts, path: "/api" }, "x"),
    Error,
    "api already serves app.test/api",
  );
  await assertRejects(() => proxy.open([], { port, hosts: ["www.test"] }, "x"), Error, "already");
  const table = {
    "/apix": "root /apix",
    "/API": "root /API",
    "/api?a=/../": "api /api?a=/../",
    "/%61pi/%61": "api /api/%61",
    "/api/v2?a": "api /?a /api/v2",
    "/api/v%32/a%20b": "api /a%20b /api/v2",
  };
  for (const [path, seen] of Object.entries(table)) {
    assertEquals(await ask(port, `GET ${path}`, "X-Forwarded-Prefix: /forged"), `200 ${seen}`);
  }
  for (const path of ["/api/..", "//api", "/api%2Fx", "/api/%2e%2E/", "/api/..;/", "/a\\b", "/%"]) {
    assertEquals(await ask(port, `GET ${path}`), "400 The path is ambiguous", path);
    assertEquals(await ask(port, `GET ${path}`, "Host: plain.test"), `200 root ${path}`);
  }
  assertMatch(
    await raw(port, "POST //a?b", "Host: www.test:81"),
    / 308 .*Location: \/\/app.test:81\/\/a\?b\r/s,
  );

  const prefixedSites = [{ port, bind: undefined, hosts, prefix: "/api" }];
  await proxy.server.execute({ type: "member", facts: { prefixedSites } });
  assertEquals(await ask(port, "GET /api"), "200 api /api");
  await proxy.server.execute({ type: "close", route: 0, timeoutMs: 0 });
  assertEquals(await ask(port, "GET /api"), "503 The program has stopped");
});

test("across a hop a prefix is stripped once, and either member's maintenance counts", async () => {
  await using api = await named("api");
  await using members = await startMembers([[], [api.port]], { path: "/a", stripPath: true });
  const [{ port }] = members;
  for (const { server } of members) {
    assertEquals(await ask(port, "GET /a/a/b"), "200 api /a/b /a");
    await server.execute({ type: "member", facts: { maintenance: [{ app: "shop", pages: {} }] } });
    assertMatch(await raw(port, "GET /a"), / 503 .*no-store.*Retry-After: 60.*for maintenance/s);
    assertEquals(await ask(port, "GET /.muster/up"), "200 Ready");
    assertEquals(server.takeReport().traffic[0]?.statuses[4], 0);
    await server.execute({ type: "member", facts: {} });
  }
});

test("a static site has indexes, a fallback, validators, ranges, codings and headers", () =>
  inFolder(async (folder) => {
    const names = [
      "index.html",
      "404.html",
      "about.html",
      "sub/index.html",
      ".env",
      "sub/.git/x",
      ".well-known/x",
      "a/app.js",
      "a/app.js.br",
      "a/app.js.gz",
    ];
    const large = "0123456789".repeat(20_000);
    writeFiles(folder, {
      ...Object.fromEntries(names.map((name) => [`dist/${name}`, name])),
      ...{ "dist/é 1.txt": "accent", "dist/empty": "", "dist/large": large },
    });
    const headers = {
      "/a/": { "Cache-Control": "immutable" },
      "/": { "cache-control": "private" },
    };
    for (const source of sourcesOf(folder, { fallback: "index.html", headers })) {
      await using proxy = new Proxy();
      await proxy.server.execute({ type: "member", facts: { project: folder } });
      const port = await proxy.open([1], { path: "/d" }, "site", source);
      const etag = /etag: (.*)/.exec(await raw(port, "HEAD /d/a/app.js"))?.[1];
      const table = [
        ["GET /d/", "200 index.html"],
        ["HEAD /d/", "200"],
        ["POST /d/", "405 Use GET"],
        ["GET /d/about?x", "200 about.html"],
        ["GET /d/sub/", "200 sub/index.html"],
        ["GET /d/%C3%A9%201.txt", "200 accent"],
        ["GET /d/empty", "200"],
        ["GET /d/large", `200 ${large}`],
        ["GET /d/users/7", "200 index.html"],
        ["GET /d/users/a.b", "200 index.html", "Accept: text/html"],
        ["GET /d/a/gone.js", "404 404.html", "Range: bytes=0-1"],
        ["GET /d/%2eenv", "404 404.html"],
        ["GET /d/sub/.git/x", "404 404.html"],
        ["GET /d/.well-known/x", "200 .well-known/x"],
        ["GET /d/a/app.js", "304", `If-None-Match: W/${etag}`],
        ["GET /d/a/app.js", "412", 'If-Match: "other"'],
        ["GET /d/a/app.js", "206 app", "Range: bytes=2-4", `If-Range: ${etag}`],
        ["GET /d/a/app.js", "200 a/app.js", "Range: bytes=2-4", 'If-Range: "other"'],
        ["GET /d/a/app.js", "416", "Range: bytes=99-"],
        [
          "GET /d/a/app.js",
          "200 a/app.js.br",
          "Accept-Encoding: gzip, br",
          `If-None-Match: ${etag}`,
        ],
        ["GET /d/a/app.js", "200 a/app.js.gz", "Accept-Encoding: gzip;q=0.5, br;q=0"],
      ];
      // The second time, a release's files come from memory.
      for (const [line, expected, ...sent] of [...table, ...table]) {
        assertEquals(await ask(port, line, ...sent), expected, `${line} ${sent}`);
      }
      assertMatch(
        await raw(port, "GET /d/a/app.js", "Accept-Encoding: br"),
        /text\/javascript.*immutable.*encoding: br.*vary: Accept-Encoding/s,
      );
      assertMatch(await raw(port, "GET /d/a/gone.js"), /text\/html.*cache-control: private/s);
      for (const sent of ['If-Match: "other"', "Range: bytes=99-"]) {
        const refusal = await raw(port, "GET /d/a/app.js", "Accept-Encoding: br", sent);
        assert(/ 41[26] /.test(refusal) && !/immutable|content-encoding/.test(refusal), refusal);
      }
      assertMatch(await raw(port, "GET /d/sub?q"), / 308 .*Location: \/d\/sub\/\?q\r/s);
      assertMatch(await raw(port, "GET /d"), / 308 .*Location: \/d\/\r/s);
      await proxy.inFlight(0);
    }
  }));

test("a release that has private files serves only those that pages need", () =>
  inFolder(async (folder) => {
    const token = `muster-1-${"a".repeat(64)}-v${"b".repeat(10)}-${"c".repeat(40)}`;
    const served = ["a.json", "dist/a.js", "kept.sql", "built/a.json"];
    const hidden = ["dump.sql", "dist/a.json", "sub/id_ed25519"];
    writeFiles(folder, {
      ...Object.fromEntries([...served, ...hidden].map((path) => [path, path])),
      ".gitignore": "*.sql\ndist\nbuilt",
      ".musterignore": "*.log\n!kept.sql",
      "sub/.gitignore": "id_*",
      "invite": token,
    });
    await using proxy = new Proxy();
    const port = await proxy.open([1], {}, "site", {
      static: { directory: ".", index: "index", needed: ["built"] },
      store: { directory: folder, release: 1 },
    });
    for (const path of served) assertEquals(await ask(port, `GET /${path}`), `200 ${path}`);
    for (const path of [...hidden, "invite"]) {
      assertEquals(await ask(port, `GET /${path}`), "404 Not found", path);
    }
  }));

test("the cache drops the least recently used file, and never keeps a corrupt one", () =>
  inFolder(async (folder) => {
    const stored = new StoredFiles(25_000);
    const entries = writeFiles(
      folder,
      Object.fromEntries([..."abcd"].map((name) => [name, name.repeat(10_000)])),
    );
    const isHit = async (at: number) => {
      const body = stored.fileOf(folder, entries[at]!).read(0, 10_000);
      return Buffer.isBuffer(body) || !await Array.fromAsync(body);
    };
    Deno.writeTextFileSync(`${folder}/objects/${entries[3]![1]}`, "x".repeat(10_000));
    for (let count = 0; count < 3; count++) await assertRejects(() => isHit(3), Error, "corrupt");
    assertEquals(await Array.fromAsync([0, 1, 0, 2, 0, 1], isHit), [
      false,
      false,
      true,
      false,
      true,
      false,
    ]);
  }));

/** The ways in which servers read a path. */
const READINGS: readonly ((path: string) => string)[] = [
  (path) => path,
  (path) => new URL(`http://app.test${path}`).pathname,
  (path) => posix.normalize(unescape(path)),
  (path) => posix.normalize(unescape(path).replaceAll("\\", "/").replace(/;[^/]*/g, "")),
];

test("no spelling of a path leaves its prefix or its directory", () =>
  inFolder(async (folder) => {
    writeFiles(folder, {
      "dist/x": "public",
      "dist/.x": "secret",
      "distx": "secret",
      "x": "secret",
    });
    Deno.symlinkSync("..", `${folder}/dist/link`);
    await using root = await named("root");
    await using api = await named("api");
    await using proxy = new Proxy();
    await proxy.server.execute({ type: "member", facts: { project: folder } });
    const port = await proxy.open([root.port]);
    await proxy.open([api.port], { port, path: "/api" }, "api");
    for (const [at, source] of sourcesOf(folder).entries()) {
      await proxy.open([1], { port, path: `/s${at}` }, `s${at}`, source);
    }
    const step = fc.tuple(
      fc.constantFrom(..."/ / / / / / // %2f %2F \\ %5c ".split(" ")),
      fc.constantFrom(
        ..."x x x api link . .. .. %2e%2E .%2e ..; %252e .x %00 % ? # %c0%ae".split(" "),
      ),
    );
    const start = fc.constantFrom("/api", "/%61pi", "/s0", "/s1", "/x", "/");
    const outcomes = new Set<string>();
    const staysInside = fc.asyncProperty(
      start,
      fc.array(step, { maxLength: 3 }),
      async (first, steps) => {
        const [status = "", who = "", target = ""] =
          (await ask(port, `GET ${first}${steps.flat().join("")}`)).split(" ");
        outcomes.add(status === "200" ? who : status);
        assert(who !== "secret");
        if (who !== "api" && who !== "root") return;
        for (const read of READINGS) {
          assertEquals(/^\/api(\/|$)/.test(read(target.split("?")[0]!)), who === "api", target);
        }
      },
    );
    await fc.assert(staysInside, {
      seed: 1,
      numRuns: 600,
      examples: [["/s1", [["/", "link"], ["/", "x"]]]],
    });
    assertEquals([...outcomes].sort(), ["308", "400", "404", "api", "public", "root"]);
  }));
