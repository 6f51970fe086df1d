/**
 * Tests what the `muster backups` commands report when restic fails. A real node runs with shell
 * scripts in place of single restic commands.
 */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { existsSync, readdirSync } from "node:fs";
import { inFolder } from "../../support/in_folder.ts";
import { BackupSite, NEEDS_RESTIC } from "./backup_site.ts";

Deno.test(
  "faults of a repository and of restic are reported",
  NEEDS_RESTIC,
  (t) =>
    inFolder(async (folder) => {
      await using site = new BackupSite(folder);
      await site.found();
      await site.setUp("--keep-hourly 0");

      await t.step("a failed listing is an error, even if restic exits with status 0", async () => {
        site.replaceCommands({ snapshots: "echo []; echo 'could not load snapshots: denied' >&2" });
        await site.fails("backups list", /could not load snapshots: denied/);
        site.replaceCommands({ snapshots: `echo []; echo 'Ignoring "0123abcd": invalid' >&2` });
        await site.fails("backups list", /cannot read the snapshot 0123abcd/);
        await site.fails("backups verify", /cannot read the snapshot 0123abcd/);
      });

      await t.step("restic is not left to retry while its cache's disk is full", async () => {
        const line = "Load(<index/0f>, 0, 0) returned error, retrying after 1s: " +
          "Copy: write tmp-1: no space left on device";
        site.replaceCommands({ snapshots: `echo '${line}' >&2; exec tail -f /dev/null` });
        await site.fails("backups list", /the disk is full/);
      });

      await t.step("a deletion waits for the brief lock of another cluster's archive", async () => {
        const forget = `mkdir ${folder}/first || mkdir ${folder}/second || exec restic "$@"
          echo 'repository is already locked' >&2; exit 1`;
        site.replaceCommands({ forget });
        assertNotMatch(await site.ok("backups run"), /not be deleted/);
        assert(existsSync(`${folder}/second`));
      });

      // Repacking writes new files before it deletes old ones, so a repository that refuses
      // deletions would grow with every attempt.
      await t.step("after a refused deletion, nothing is repacked", async () => {
        const refuse = "echo 'unable to remove data/0123abcd from the repository' >&2";
        const prune = `echo "$@" > ${folder}/pruned; ${refuse}`;
        site.replaceCommands({ forget: refuse, prune });
        assertMatch(
          await site.ok("backups run"),
          /not be deleted: restic forget.*unable to remove/,
        );
        assert(!existsSync(`${folder}/pruned`));
        site.replaceCommands({ prune });
        assertMatch(await site.ok("backups run"), /not be deleted: restic prune.*unable to remove/);
        assertMatch(Deno.readTextFileSync(`${folder}/pruned`), /--max-repack-size=0/);
      });

      await t.step(
        "an old restic cannot be set up, and does not stop existing backups",
        async () => {
          const version = "echo restic 0.12.1 compiled with go1.18.1 on linux/amd64";
          site.replaceCommands({ version });
          await site.fails(`backups setup ${folder}/other`, /on ada, restic 0.12.1 is too old/);
          assertMatch(
            await site.ok("backups run"),
            /^Note: On ada, restic 0.12.1 is too old.*\nThe/,
          );
          site.replaceCommands({ version, snapshots: "exit 1" });
          await site.fails("backups list", /restic 0.12.1 is too old/);
        },
      );

      await t.step("setup creates nothing where a repository has disappeared", async () => {
        const { repository } = site;
        site.replaceCommands({ init: `cp -R ${folder}/away/. ${repository}` });
        Deno.renameSync(repository, `${folder}/away`);
        Deno.mkdirSync(repository);
        await site.fails(`backups setup ${repository}`, /is mounted.*--new/);
        await site.ok("backups off");
        await site.fails(`backups setup ${repository}/`, /is mounted.*--new/);
        assertEquals(readdirSync(repository), []);
        await site.ok(`backups setup ${repository} --new`);
      });
    }),
);
