/** Tests a volume's archive with a real node and restic, and an application that numbers files. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { readdirSync } from "node:fs";
import type { BackupStatus } from "../../../lib/hosting/backups/protocol/mod.ts";
import { parseArchives } from "../../../lib/hosting/backups/repository/mod.ts";
import { inFolder } from "../../support/in_folder.ts";
import { freeRange } from "../../support/free_ports.ts";
import { BackupSite, NEEDS_RESTIC } from "./backup_site.ts";

/** Adds the next file to the archive. Its number is both its position and its time. */
const APPEND = `mkdir -p data/log && cd data/log && exec 9> ../lock && flock 9 &&
  n=$(($(cat ../last 2>/dev/null || echo 1000) + 1)) && echo $n > ../last && echo $n > $n`;
const BACKUP = `${APPEND} && cp ../last $MUSTER_BACKUP_DIR &&
  printf '{"after":"%s","last":"%s","time":%s}' $((n - 1)) $n $n \\
    > $MUSTER_BACKUP_DIR/.muster-archive`;
/** The padding makes its line longer than one in a log can be. */
const FLUSH = `${APPEND}
  for file in *; do [ $file -gt \${MUSTER_ARCHIVE_KEPT:-0} ] || rm $file; done
  set -- *
  printf '{%9000s"spans":[{"after":"%s","last":"%s","time":%s}],"files":[%s"%s"]}\\n' \\
    "" $(($1 - 1)) $n $n "$(printf '"%s",' *)" $n`;

function application(): object {
  const archive = { path: "log", flush: FLUSH, replay: "true" };
  const main = {
    command: "exec /usr/bin/python3 -m http.server --bind 127.0.0.1 $PORT 2>/dev/null",
    tcp: { port: freeRange(1), primary: "http://127.0.0.1:$PORT/" },
    minHealthyMs: 0,
  };
  const data = { path: "data", copies: 1, backup: BACKUP, archive };
  return { volumes: { data }, programs: { main } };
}

Deno.test(
  "an archive is stored, outlasts a restore, and can be deleted",
  NEEDS_RESTIC,
  (t) =>
    inFolder(async (folder) => {
      await using site = new BackupSite(folder);
      await site.found();
      await site.deploy("db", 1, application());
      await site.setUp("--keep-archive 2d");
      const volume = `${folder}/ada/volumes/db/data/data`;
      const status = async (): Promise<BackupStatus> =>
        JSON.parse((await site.run("status --json")).out).backups;
      const stored = () =>
        parseArchives(JSON.parse(site.restic("snapshots", "--json", "--no-lock")));
      const untilPeriods = (count: number) =>
        site.until("status --json", new RegExp(`"periods":\\[(\\{[^}]*\\},?){${count}}\\]`));

      await t.step("a run starts a period, and the volume drops what is stored", async () => {
        const { archives, settings, problems } = await status();
        assertEquals(archives?.[0]?.periods.length, 1);
        assertEquals(problems, []);
        assertEquals(settings?.keepArchiveMs, 2 * 86_400_000);
        assert(!readdirSync(`${volume}/log`).includes("1001"));
      });

      await t.step("a link is not stored, and does not prevent a restore", async () => {
        Deno.symlinkSync("../last", `${volume}/log/9999`);
        await site.ok("backups run");
        assertMatch(`${(await status()).archives?.[0]?.problem}`, /9999 .* not a regular file/);
        await site.ok("volume restore db/data");
      });

      await t.step("the new generation gets a base, and the old one stays", async () => {
        await untilPeriods(2);
        assertEquals((await status()).problems, []);
      });

      await t.step("forget deletes the archive of a deleted volume", async () => {
        await site.ok("undeploy db");
        await site.ok("volume delete db/data");
        assert(stored().length > 0);
        await site.ok("backups forget db");
        assertEquals(stored(), []);
      });
    }),
);
