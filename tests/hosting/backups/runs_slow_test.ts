/**
 * Tests backup runs with real nodes and restic. A run is one backup of the cluster. It has a restic
 * snapshot for each part (the state, an application's releases, a volume), and a manifest that
 * lists them.
 */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { existsSync } from "node:fs";
import type { TaskResults } from "../../../lib/hosting/backups/protocol/mod.ts";
import { runsOf } from "../../../lib/hosting/backups/repository/mod.ts";
import { inFolder } from "../../support/in_folder.ts";
import { poll } from "../../support/polling.ts";
import { BackupSite, NEEDS_RESTIC } from "./backup_site.ts";

Deno.test(
  "a backup has the releases from before a member joined",
  NEEDS_RESTIC,
  () =>
    inFolder(async (folder) => {
      await using site = new BackupSite(`${folder}/old`);
      await site.found();
      await site.deploy("wiki", 1);
      await site.deploy("wiki", 2);
      await site.join("abe", "--voter");
      await site.deploy("wiki", 3);
      await site.setUp();
      await using recovered = new BackupSite(`${folder}/new`);
      await site.ok(`restore --from ${site.repository} --data ${recovered.folder}/ada`);
      await recovered.found();
      await recovered.ok("resume wiki");
      await recovered.ok("rollback wiki 1");
      assertEquals(await recovered.ok("call wiki 0"), "1");

      // Without this tag, the snapshot is like one from 0.5.0, which may lack releases.
      site.restic("tag", "--remove", "checked=1");
      assertMatch(await site.ok(`restore --from ${site.repository} --dry-run`), /may lack/);
      await site.ok("backups run");
      await site.ok("backups run");
      // Run 2 therefore stores the releases again, and run 3 reuses its snapshot.
      const storedBy = runsOf(site.snapshots()).map(({ parts }) => parts.get("release:wiki")?.run);
      assertEquals(storedBy, [1, 2, 2]);
    }),
);

Deno.test(
  "backups of volumes can be monitored, selected, restored and deleted",
  NEEDS_RESTIC,
  (t) =>
    inFolder(async (folder) => {
      await using site = new BackupSite(folder);
      await site.found();
      const backup =
        `while [ -e ${folder}/stuck ]; do sleep 0.1; done; date > $MUSTER_BACKUP_DIR/d`;
      const volumes = { pages: { path: "pages" } };
      await site.deploy("db", 1, { volumes: { dump: { path: "dump", backup } } });
      await site.deploy("wiki", 1, { volumes });
      const page = `${folder}/ada/volumes/wiki/pages/data/page`;
      Deno.writeTextFileSync(page, "text");
      await site.setUp();
      const partsOf = (number: number) =>
        site.snapshots().filter(({ run }) => run === number).map(({ part }) => part).sort();

      await t.step("status shows a stuck backup command; other volumes are saved", async () => {
        Deno.writeTextFileSync(`${folder}/stuck`, "");
        const running = site.ok("backups run");
        try {
          await site.until("status --verbose", /db\/dump: .*the next has been running for/);
          assert(partsOf(2).includes("volume:wiki/pages"));
        } finally {
          Deno.removeSync(`${folder}/stuck`);
          await running;
        }
      });

      await t.step("--backup selects a run by ID, and a malformed --at is refused", async () => {
        for (const at of ["20200101090000", "31122020090000"]) {
          await site.fails(`volume restore wiki/pages --at ${at}`, /Invalid --at/);
        }
        const { runs: [first] }: TaskResults["list"] = JSON.parse(
          await site.ok("backups list --json"),
        );
        const dryRun = `restore --from ${site.repository} --dry-run`;
        for (const command of ["backups verify", dryRun]) {
          assertEquals(
            JSON.parse(await site.ok(`${command} --backup ${first?.id} --json`)).run,
            first,
          );
        }
        await site.fails("volume restore wiki/pages --backup abcdef-1", /no backup.*abcdef-1/);
        assertMatch((await site.run(`${dryRun} --at 2999-01-01`)).err, /in the future/);
      });

      await t.step(
        "a deleted application's last snapshots outlive their run, until `backups forget`",
        async () => {
          for (const volume of ["db/dump", "wiki/pages"]) {
            await site.ok(`undeploy ${volume.split("/")[0]}`);
            await site.ok(`volume delete ${volume}`);
          }
          await site.ok("backups setup --keep-hourly 0 --keep-daily 0 --keep-weekly 0");
          await site.ok("backups run");
          // A volume without a command has a bulk and an overlay.
          const pages = ["volume:wiki/pages", "volume:wiki/pages"];
          assertEquals(partsOf(2), ["manifest", "volume:db/dump", ...pages]);
          await site.fails("backups forget d", /no backup of d\b/);
          assertMatch(await site.ok("backups forget db"), /Deleted/);
          assertEquals(partsOf(2), ["manifest", ...pages]);
          const [, id] =
            /(\S+) +this +only release:wiki, volume/.exec(await site.ok("backups list")) ?? [];
          assertNotMatch(await site.ok(`backups verify --backup ${id}`), /partial/);
          const main = {
            command: "sleep infinity",
            protocol: "none",
            check: `test ! -e ${folder}/slow`,
          };
          const programs = { main: { ...main, minHealthyMs: 0, startTimeoutMs: 120_000 } };
          await site.deploy("wiki", 2, { volumes, programs });
          await site.fails("backups forget wiki", /still backed up/);
          Deno.writeTextFileSync(`${folder}/slow`, "");
          const restored = site.ok(`volume restore wiki/pages --backup ${id}`);
          // While the programs start slowly, the status must say so, and not "being restored".
          await site.until("status", /its programs are starting/);
          Deno.removeSync(`${folder}/slow`);
          await restored;
          assertEquals(Deno.readTextFileSync(page), "text");
        },
      );

      await t.step("a torn volume makes the run partial, and is restored on request", async () => {
        const command = "while :; do echo >>log/entries; echo >>table/entries; sleep 0.01; done";
        await site.deploy("books", 1, {
          volumes: { log: { path: "log" }, table: { path: "table" } },
          programs: { main: { command, protocol: "none", minHealthyMs: 0 } },
        });
        assertMatch(await site.ok("backups run"), /is complete/);
        const log = `${folder}/ada/volumes/books/log/data`;
        // This runs just after restic has read the volume. Only restic could read such a name.
        const create = String.raw`touch ${log}/other "${log}/$(printf 'caf\351')"`;
        site.replaceCommands({ ls: `[ -d ${log}/../copies ] && ${create}; exec restic "$@"` });
        await site.fails("backups run", /Missed one moment of volume:books\/log[^]*is partial/);
        for (const command of ["backups list", "status"]) {
          const { out, err } = await site.run(command);
          assertMatch(
            out + err,
            /one moment of volume:books\/log.*log\/caf.*: rename it/,
          );
        }
        await site.ok("undeploy books");
        assertMatch(await site.ok("volume restore books/log"), /Restored/);
        assert(!existsSync(`${log}/other`));
        const { runs }: TaskResults["list"] = JSON.parse(await site.ok("backups list --json"));
        await site.ok(`volume restore books/log --backup ${runs.at(-1)?.id}`);
        assert(existsSync(`${log}/other`));
      });

      await t.step("a run that an undeploy overtakes is repeated", async () => {
        await site.deploy("blog", 1);
        const [begun, held] = [`${folder}/begun`, `${folder}/held`];
        Deno.writeTextFileSync(held, "");
        site.replaceCommands({
          backup: `touch ${begun}; while [ -e ${held} ]; do sleep 0.1; done; exec restic "$@"`,
        });
        const running = site.ok("backups run");
        await poll("the state is being stored", () => existsSync(begun));
        await site.ok("undeploy blog");
        Deno.removeSync(held);
        assertMatch(await running, /is complete/);
      });
    }),
);
