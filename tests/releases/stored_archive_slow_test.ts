// Upgrade test for point-in-time recovery. Release 82234e66 stores a base backup and the WAL after
// it, and this version must replay both, once the database runs this version's scripts.
import { assert, assertEquals } from "@std/assert";
import type { ArchiveView } from "../../lib/hosting/backups/protocol/mod.ts";
import { succeeds } from "../hosting/apps/images/needs.ts";
import { NEEDS_RESTIC } from "../hosting/backups/backup_site.ts";
import { NEEDS_BUBBLEWRAP } from "../support/bubblewrap.ts";
import { createCheapRepository } from "../support/cheap_repository.ts";
import { freeRange } from "../support/free_ports.ts";
import { inFolder } from "../support/in_folder.ts";
import { Operator } from "../support/operator.ts";
import { untilPasses } from "../support/polling.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { AS_OTHER_USER, VersionedCluster } from "../support/versioned_cluster.ts";
import { PASSWORD } from "../support/versioned_node.ts";

const ignore = !HAS_RELEASES || NEEDS_RESTIC.ignore || NEEDS_BUBBLEWRAP.ignore ||
  !succeeds("command -v pg_ctlcluster; /usr/bin/python3 -c 'import etcd, patroni.quorum'");

/** The private ports of a server. */
const PORT_COUNT = 34;

Deno.test("a WAL archive that release 82234e66 stored is restored to a time", {
  ignore,
  timeout: 600_000,
}, (t) =>
  inFolder(async (dir) => {
    await using site = new VersionedCluster(dir, await mainOf("82234e66"), "--isolate");
    const sql = (database: string, statement: string): Promise<string> =>
      new Operator(site, site.main, "ada").spawn(
        `postgres shell db ${database}`,
        "-XAtc",
        statement,
      );
    /** Returns a time after the commit. */
    const insert = async (word: string): Promise<Date> => {
      await sql("shop", `INSERT INTO words (word) VALUES ('${word}')`);
      return new Date();
    };
    const wordsAt = async (time: Date, name: string): Promise<string> => {
      await site.ok(`postgres restore db shop --at ${time.toISOString()} --as ${name}`);
      return await sql(name, "SELECT string_agg(word, ' ' ORDER BY id) FROM words");
    };
    const awaitArchive = (time: Date): Promise<void> =>
      untilPasses(async () => {
        const { out } = await site.run("postgres status db --json");
        const archive: ArchiveView = JSON.parse(out).databases[0].archive;
        assert(archive.periods.some(({ to }) => to >= time.getTime()), out);
      });

    site.cluster.prefixes.set("ada", AS_OTHER_USER);
    await site.found();
    await site.ok(`postgres create db --copies 1 --port ${freeRange(PORT_COUNT)}`);
    await site.ok("postgres link db shop");
    await sql("shop", "CREATE TABLE words (id serial, word text)");
    createCheapRepository(`${dir}/repository`, PASSWORD);
    await site.ok(`backups setup ${dir}/repository`);
    await site.until("status --json", /"completeAt":\d.*"progress":null/);
    const afterOne = await insert("one");
    const afterTwo = await insert("two");
    await insert("three");
    // The archive is stored once a minute, and after each backup.
    await site.ok("backups run");
    await awaitArchive(afterTwo);
    await site.upgradeStopped();
    await site.ok("health --wait --copies --timeout 60s");

    await t.step("a restore with the old scripts is refused", async () => {
      const restore = `postgres restore db shop --at ${afterOne.toISOString()} --as early`;
      await site.fails(restore, /muster postgres update db/);
    });

    await t.step("after they are updated, each time has its rows", async () => {
      await site.ok("postgres update db");
      assertEquals(await wordsAt(afterOne, "first"), "one");
      assertEquals(await wordsAt(afterTwo, "second"), "one two");
    });
  }));
