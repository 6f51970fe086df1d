/** Tests which of a project's files a deploy uploads. */
import { assertEquals, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import { ClusterError, type JsonObject } from "../../../../lib/base/core/mod.ts";
import { openDataFolder, SYSTEM_FILES } from "../../../../lib/base/io/disk/mod.ts";
import { SystemClock } from "../../../../lib/base/io/mod.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { pack, type Packed } from "../../../../lib/hosting/apps/files/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";

const TOKEN = `muster-1-${"a".repeat(64)}-v${"b".repeat(10)}-${"c".repeat(40)}`;
const SITE = { static: ".", http: { port: 80 } };

/** A project whose `.gitignore` has `git`, and the files of it that must be sent and must stay. */
interface Case {
  readonly git: string;
  readonly web: JsonObject;
  readonly top?: JsonObject;
  readonly ignored?: string;
  readonly sent: string;
  readonly left: string;
}

const CASES: readonly Case[] = [
  { git: "*.sql\nid_*", web: SITE, sent: "index.html", left: "dump.sql a/id_ed25519" },
  { git: "key", web: SITE, top: { env: { KEY: "key" } }, sent: "index.html", left: "key" },
  { git: "*", web: { ...SITE, static: "a/dist" }, sent: "a/dist/b/c.html", left: "a/key" },
  {
    git: "dist\nkey",
    web: { command: "node dist/a/main" },
    sent: "dist/a/main.js dist/b.js",
    left: "key",
  },
  { git: "dist/*", web: { command: "npm start" }, sent: "dist/start.js dist/b.js", left: "" },
  { git: "out", web: { command: ["out/server"] }, sent: "out/server", left: "out/junk" },
  { git: "out\nkey", web: { command: "serve", cwd: "out" }, sent: "out/a", left: "key" },
  { git: "key", web: { command: "serve", cwd: "web" }, sent: "web/a", left: "web/key" },
  { git: "conf", web: { command: "serve", envFile: "conf/a" }, sent: "conf/a", left: "conf/b" },
  {
    git: "*.json",
    web: { command: "serve", env: { A: "a.json" } },
    sent: "a.json",
    left: "b.json",
  },
  { git: "node_modules", web: { command: "serve" }, sent: "node_modules/a/b.js", left: "" },
  {
    git: ".venv\nbuild",
    web: { command: ".venv/bin/python a.py" },
    top: { install: "make build" },
    sent: "a.py",
    left: ".venv/pyvenv.cfg .venv/bin/python build/a",
  },
  {
    git: "*.pem",
    web: { command: "serve", http: { port: 443, tls: { cert: "a.pem", key: "b.pem" } } },
    sent: "a.pem b.pem",
    left: "c.pem",
  },
  {
    git: "*.sql\nlocal",
    web: { mounts: { "/app": ".", "/conf": "local" } },
    top: { image: "web", volumes: { data: { path: "/data", seed: "seed" } } },
    sent: "a local/a seed/a.sql",
    left: "dump.sql",
  },
  { git: "a\nb/*\nkey", web: SITE, ignored: "!a/*.js\n!/b/", sent: "a/a.js b/c", left: "key a/b" },
  { git: "dist", web: { command: "serve" }, ignored: "key", sent: "dist/a", left: "key" },
  { git: "dist", web: { command: "serve" }, ignored: "", sent: "dist/a", left: "" },
  { git: "*.sql\nb", web: SITE, ignored: "a\n!b", sent: "b", left: "a dump.sql" },
  { git: "*.sql", web: SITE, ignored: "", sent: "a", left: "dump.sql .gitignore b/.gitignore" },
];

function write(path: string, contents: string | Uint8Array = ""): void {
  Deno.mkdirSync(dirname(path), { recursive: true });
  Deno.writeFileSync(path, Buffer.from(contents));
}

function packOf(
  directory: string,
  { web = SITE, top, ignored = "" }: Partial<Case>,
): Promise<Packed> {
  const application = readApplication({ name: "shop", programs: { web }, ...top });
  return pack({ files: SYSTEM_FILES, clock: new SystemClock(), directory, application, ignored });
}

function filesOf({ entries }: Packed): string[] {
  return entries.flatMap(([path, kind]) => kind === "file" ? path : []);
}

Deno.test("what git ignores stays behind, unless the application names it", async () => {
  for (const each of CASES) {
    await inFolder(async (directory) => {
      const paths = `${each.sent} ${each.left}`.trim().split(" ");
      for (const path of paths) write(`${directory}/${path}`);
      write(`${directory}/.gitignore`, Buffer.from(`# café\n${each.git}`, "latin1"));
      write(`${directory}/package.json`, '{"scripts": {"start": "node dist/start.js"}}');
      if (each.ignored !== undefined) write(`${directory}/.musterignore`, each.ignored);
      const sent = filesOf(await packOf(directory, each));
      const found = paths.filter((path) => sent.includes(path));
      assertEquals(found.join(" "), each.sent, JSON.stringify(each));
    });
  }
});

Deno.test("a directory that its repository ignores is a project of its own", () =>
  inFolder(async (top) => {
    for (const path of [".git/HEAD", "dist/index.html", "web/index.html", "web/a.sql"]) {
      write(`${top}/${path}`);
    }
    write(`${top}/.gitignore`, "dist\n*.sql");
    for (const name of ["dist", "web"]) {
      assertEquals(filesOf(await packOf(`${top}/${name}`, {})), ["index.html"]);
    }
  }));

Deno.test("a cluster's credentials are never uploaded, whatever they are called", () =>
  inFolder(async (folder) => {
    const directory = `${folder}/shop`;
    write(`${directory}/index.html`, "Tokens start with muster-1-");
    write(`${directory}/a`, `${TOKEN}\n`);
    write(`${directory}/b`, Buffer.from(`\ufeff${TOKEN}\r\n`, "utf16le"));
    write(`${directory}/c`, JSON.stringify({ contexts: { shop: { token: TOKEN } } }));
    await (await openDataFolder(`${folder}/data`)).close();
    Deno.copyFileSync(`${folder}/data/muster.db`, `${directory}/d`);
    const packed = await packOf(directory, { ignored: "!*" });
    assertEquals(filesOf(packed), ["index.html"]);
    assertEquals(packed.notes.length, 4);
    assertEquals(packed.notes[0], "a is left out: it is a cluster's token");
    // It straddles two reads.
    write(`${directory}/app.js`, `${" ".repeat(65_500)}connect("${TOKEN}")`);
    await assertRejects(() => packOf(directory, {}), ClusterError, "app.js contains a cluster's");
  }));
