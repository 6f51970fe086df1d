// Upgrade test: this version must be able to use what the older release e6320a33 wrote for backups:
// the restic repository, the settings, and the old files of a volume that a restore set aside.
import { assertEquals, assertMatch } from "@std/assert";
import { execFileSync, spawnSync } from "node:child_process";
import { DatabaseSync } from "node:sqlite";
import { MAIN } from "../support/child.ts";
import { createCheapRepository } from "../support/cheap_repository.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { FOUND, muster, PASSWORD, start, type VersionedNode } from "../support/versioned_node.ts";

const LACKS_RESTIC = spawnSync("restic", ["version"]).status !== 0 && !Deno.env.get("CI");
const NAME = ["--name", "ada"];

/** Deploys a service that answers with `version`, its secret, and a file of its volume. */
async function deploy(node: VersionedNode, directory: string, version: string): Promise<void> {
  const command = 'while read -r _; do echo "\\"$(cat version) $KEY $(cat pages/note)\\""; done';
  const application = {
    name: "wiki",
    secrets: ["KEY"],
    volumes: {
      pages: { path: "pages" },
      dump: { path: "dump", backup: 'echo "$KEY" > "$MUSTER_BACKUP_DIR/key"' },
    },
    programs: { notes: { command, protocol: "plain", minHealthyMs: 0 } },
    queues: { notes: { to: "notes" } },
  };
  Deno.mkdirSync(directory, { recursive: true });
  Deno.writeTextFileSync(`${directory}/version`, version);
  Deno.writeTextFileSync(`${directory}/services.json`, JSON.stringify(application));
  await node.run("deploy", directory);
}

async function answerOf({ client }: VersionedNode): Promise<unknown> {
  const queue = client.queue("notes");
  return await queue.result((await queue.put(null)).id, { timeoutMs: 60_000 });
}

function pagesDirectory(data: string): string {
  return `${data}/volumes/wiki/pages/data`;
}

function runInPages(data: string, script: string): string {
  return execFileSync("sh", ["-ec", script], { cwd: pagesDirectory(data), encoding: "utf8" });
}

/**
 * Writes `note` to a file, a Git repository and an SQLite database in the volume. The database
 * stays open until the result is disposed of, so a backup finds the row only in the write-ahead
 * log.
 */
function writePages(data: string, note: string): Disposable {
  runInPages(
    data,
    `echo ${note} > note; chmod 640 note; ln -sf note link; mkdir -p empty; git init -q repo
    git -C repo -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m ${note}`,
  );
  const database = new DatabaseSync(`${pagesDirectory(data)}/db`);
  database.exec(`pragma journal_mode = wal; drop table if exists notes;
    create table notes as select '${note}' as note`);
  return { [Symbol.dispose]: () => database.close() };
}

function assertPages(data: string, note: string): void {
  const script = `cat note; stat -c %a note; readlink link; test -d empty
    git -C repo fsck; git -C repo log -1 --format=%s`;
  assertEquals(runInPages(data, script), `${note}\n640\nnote\n${note}\n`);
  const database = new DatabaseSync(`${pagesDirectory(data)}/db`);
  const row = database.prepare("select note from notes").get();
  database.close();
  assertEquals(row?.["note"], note);
}

/** The start times of the complete backup runs, as `backups list` prints them. */
async function completeRuns(node: VersionedNode): Promise<string[]> {
  const rows = (await node.run("backups", "list")).matchAll(/^(\d\S+) .* complete$/gm);
  return Array.from(rows, ([, time = ""]) => time).sort();
}

/** Restores the latest backup as a new cluster. Checks its keys, secrets, volumes and releases. */
async function assertRecovers(repository: string, data: string, note: string): Promise<void> {
  // The new cluster makes backups too, so it gets its own copy of the repository.
  execFileSync("cp", ["-a", repository, `${data}.repository`]);
  await muster(MAIN, "restore", "--from", `${data}.repository`, "--data", data);
  await using node = await start(MAIN, data, ...NAME, ...FOUND);
  await node.run("resume");
  assertEquals(await answerOf(node), `two sesame ${note}`);
  assertEquals((await node.client.kv.get("color"))?.value, "red");
  assertEquals(Deno.readTextFileSync(`${data}/volumes/wiki/dump/data/key`), "sesame\n");
  await node.run("backups", "off");
  assertPages(data, note);
  await node.run("rollback", "wiki");
  assertEquals(await answerOf(node), `one sesame ${note}`);
}

Deno.test("backups made by release e6320a33 survive an upgrade", {
  ignore: !HAS_RELEASES || LACKS_RESTIC,
}, (t) =>
  inFolder(async (dir) => {
    const data = `${dir}/data`;
    const repository = `${dir}/repository`;
    let oldRuns: string[];
    createCheapRepository(repository, PASSWORD);
    {
      await using node = await start(await mainOf("e6320a33"), data, ...NAME, ...FOUND);
      Deno.writeTextFileSync(`${dir}/secrets`, "KEY=sesame\n");
      await node.run("secret", "import", "wiki", `${dir}/secrets`);
      await node.client.kv.put("color", "red");
      for (const version of ["one", "two"]) await deploy(node, `${dir}/wiki`, version);
      {
        using _database = writePages(data, "old");
        await node.run("backups", "setup", repository, "--keep-daily", "33");
        await node.run("backups", "run");
      }
      // The restore below sets these files aside instead of deleting them.
      writePages(data, "aside")[Symbol.dispose]();
      await node.run("volume", "restore", "wiki/pages");
      oldRuns = await completeRuns(node);
    }
    await t.step("a cluster is restored", () => assertRecovers(repository, `${dir}/old`, "old"));

    await using node = await start(MAIN, data, ...NAME);
    assertEquals(await answerOf(node), "two sesame old");

    await t.step("the settings are kept, and the runs are listed and verified", async () => {
      assertMatch(await node.run("status", "--json"), /"daily":33/);
      assertEquals((await completeRuns(node)).length, oldRuns.length);
      assertMatch(await node.run("backups", "verify"), /is complete/);
    });

    await t.step("the directory that the old restore set aside can be used again", async () => {
      await node.run("volume", "adopt", "wiki/pages", "ada", "--previous");
      assertEquals(await answerOf(node), "two sesame aside");
      assertPages(data, "aside");
    });

    await t.step("a new backup into the old repository is complete", async () => {
      using _database = writePages(data, "new");
      await node.run("backups", "run");
      assertMatch(await node.run("backups", "verify"), /is complete/);
      assertEquals((await completeRuns(node)).length, oldRuns.length + 1);
      await assertRecovers(repository, `${dir}/new`, "new");
    });

    await t.step("restore --at accepts a backup time as the old release printed it", async () => {
      await node.run("volume", "restore", "wiki/pages", "--at", oldRuns.at(-1)!);
      assertEquals(await answerOf(node), "two sesame old");
      assertPages(data, "old");
    });
  }));
