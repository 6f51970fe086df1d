import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { NO_FULL_DISK, onSmallDisk } from "../../support/full_disk.ts";
import { inFolder } from "../../support/in_folder.ts";

const MODULE = new URL("../../../lib/hosting/backups/member/consistency/mod.ts", import.meta.url);
const HEAD = "ref: refs/heads/main";

function argumentsOf(args: string[]) {
  const code = `await (await import(${JSON.stringify(MODULE)})).runConsistencyStep(${
    JSON.stringify(args)
  })`;
  // Like the compiled binary, the child runs without `--allow-all`, which some Deno APIs need.
  return ["run", "--no-config", "-RW", `data:text/javascript,${encodeURIComponent(code)}`];
}

function copies(cwd: string, ...args: string[]) {
  Deno.mkdirSync(`${cwd}/copies`, { recursive: true });
  const { stdout, stderr } = spawnSync(Deno.execPath(), argumentsOf(args), { cwd });
  return `${stdout}${stderr}`;
}

function write(path: string, text: string) {
  Deno.mkdirSync(dirname(path), { recursive: true });
  Deno.writeTextFileSync(path, text);
}

Deno.test("copies hold what was committed, and replace whatever was read later", () =>
  inFolder((folder) => {
    const data = `${folder}/data`;
    for (const name of ["HEAD", "config", "objects/a", "refs/main", "refs/main.lock"]) {
      write(`${data}/git/${name}`, "before");
    }
    write(`${data}/git/HEAD`, HEAD);
    write(`${data}/junk`, "SQLite format 3\0".padEnd(512, "x"));
    const open = (name: string, mode: string) => {
      const database = new DatabaseSync(`${data}/${name}`);
      database.exec(`PRAGMA journal_mode=${mode}; CREATE TABLE t(n); INSERT INTO t VALUES (1)`);
      return database;
    };
    open("upload", "wal").close();
    const upload = Deno.readFileSync(`${data}/upload`);
    const writers = [open("wal [$1]", "wal"), open("journal", "delete")];
    for (const each of writers) each.exec("BEGIN; INSERT INTO t VALUES (2)");
    assertMatch(copies(folder, "make", "1"), /the disk lacks/);
    assertEquals(JSON.parse(copies(folder, "make", "Infinity")).damaged, "junk");

    for (const each of writers) each.exec("COMMIT");
    for (const each of writers) each.close();
    for (const name of ["git/refs/main", "git/refs/new", "git/packed-refs"]) {
      write(`${data}/${name}`, "later");
    }
    // These bytes are the magic number of SQLite's rollback journal.
    Deno.writeFileSync(`${data}/journal-journal`, Uint8Array.fromHex("d9d505f920a163d7"));
    assertMatch(copies(folder, "merge"), /^{/);
    const names = ["git", "journal", "junk", "upload", "wal [$1]", "wal [$1]-wal"];
    assertEquals(readdirSync(data).sort(), names);
    assertEquals(Deno.readFileSync(`${data}/upload`), upload);
    assertEquals(readdirSync(`${data}/git/refs`), ["main"]);
    assertEquals(Deno.readTextFileSync(`${data}/git/refs/main`), "before");
    assert(!existsSync(`${data}/git/packed-refs`));
    for (const name of ["journal", "wal [$1]"]) {
      using restored = new DatabaseSync(`${data}/${name}`);
      assertEquals(restored.prepare("SELECT sum(n) AS sum FROM t").get()?.["sum"], 1);
    }

    for (const name of ["PG_VERSION", "postmaster.pid"]) write(`${data}/pg/${name}`, "1");
    assertMatch(copies(folder, "make", "Infinity"), /PostgreSQL is running in pg\/.*"backup"/);
    return Promise.resolve();
  }));

Deno.test("a pack that Git replaces during a backup is noticed", () =>
  inFolder((folder) => {
    const pack = "git/objects/pack/pack-1.pack";
    for (const name of ["git/HEAD", "git/config", "git/refs/main", pack]) {
      write(`${folder}/data/${name}`, HEAD);
    }
    copies(folder, "make", "Infinity");
    assertEquals(JSON.parse(copies(folder, "check")), { count: 0, examples: [], busy: [] });
    Deno.removeSync(`${folder}/data/${pack}`);
    assert(JSON.parse(copies(folder, "check")).needsListing);
    write(`${folder}/copies/work/stored`, "");
    assertMatch(JSON.parse(copies(folder, "check")).loss, /Git replaced .*pack-1/);
    return Promise.resolve();
  }));

Deno.test("references with a symbolic link are left to restic", () =>
  inFolder((folder) => {
    for (const git of ["data", "data/refs/inner"]) {
      for (const name of ["HEAD", "config", "objects/a"]) write(`${folder}/${git}/${name}`, HEAD);
    }
    Deno.symlinkSync("../../../exclude", `${folder}/data/refs/inner/refs`);
    assertMatch(copies(folder, "make", "Infinity"), /^{/);
    assertEquals(readdirSync(`${folder}/copies/files`), ["HEAD"]);
    assert(!Deno.readTextFileSync(`${folder}/copies/paths.json`).includes('"refs'));
    return Promise.resolve();
  }));

Deno.test(
  `a copy that fills the disk fails${NO_FULL_DISK}`,
  { ignore: NO_FULL_DISK !== "" },
  async () => {
    for (const mode of ["wal", "delete"]) {
      await onSmallDisk(2 ** 20, (folder) => {
        Deno.mkdirSync(`${folder}/data`);
        using database = new DatabaseSync(`${folder}/data/db`);
        database.exec(`PRAGMA journal_mode=${mode}; CREATE TABLE t AS SELECT randomblob(600000)`);
        assertMatch(copies(folder, "make", "Infinity"), /db cannot be copied/);
        return Promise.resolve();
      });
    }
  },
);

Deno.test("a writer with a rollback journal waits while its database is copied", () =>
  inFolder(async (folder) => {
    for (const name of ["data", "copies"]) Deno.mkdirSync(`${folder}/${name}`);
    using writer = new DatabaseSync(`${folder}/data/db`);
    writer.exec(`PRAGMA synchronous=OFF; PRAGMA busy_timeout=60000;
      CREATE TABLE head AS SELECT 0 AS n;
      CREATE TABLE bulk AS SELECT zeroblob(60000000);
      CREATE TABLE tail AS SELECT 0 AS n`);
    const change = "BEGIN; UPDATE head SET n = n + 1; UPDATE tail SET n = n + 1; COMMIT";
    const writing = setInterval(() => writer.exec(change), 1);
    const args = argumentsOf(["make", "Infinity"]);
    await new Deno.Command(Deno.execPath(), { args, cwd: folder }).output();
    clearInterval(writing);
    using copy = new DatabaseSync(`${folder}/copies/files/db`);
    assertEquals(copy.prepare("SELECT tail.n - head.n AS gap FROM head, tail").get()?.["gap"], 0);
  }));

Deno.test("SQLite keeps the lock of a read-only connection that fails to open a log", () =>
  inFolder((folder) => {
    const open = (readOnly: boolean) => new DatabaseSync(`${folder}/db`, { readOnly });
    const execute = (sql: string) => {
      using writer = open(false);
      writer.exec(sql);
    };
    execute("PRAGMA journal_mode=wal; CREATE TABLE t(n)");
    using lock = open(true);
    const read = () => lock.exec("PRAGMA locking_mode=EXCLUSIVE; BEGIN; PRAGMA schema_version");
    assertThrows(read, Error, "disk I/O error");
    assertEquals(readdirSync(folder), ["db"]);
    execute("INSERT INTO t VALUES (1)");
    assert(existsSync(`${folder}/db-wal`));
    return Promise.resolve();
  }));
