/** Holds the restore of a project while restic downloads, on a real node. */
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { BackupSite, NEEDS_RESTIC } from "../../../hosting/backups/backup_site.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { freePort } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { until } from "../../../support/polling.ts";

const RESTORE = "volume restore --project shop";

/** Makes a command of restic wait until the result is disposed. */
function hold(site: BackupSite, command: string): Disposable & { reached(): Promise<void> } {
  const marker = `${site.folder}/waiting-${command}`;
  site.replaceCommands({
    [command]: `case "$*" in *--help*) ;; *) touch ${marker} ;; esac
      while [ -e ${marker} ]; do sleep 0.1; done; exec restic "$@"`,
  });
  return {
    reached: () => until(() => existsSync(marker), { timeoutMs: 120_000 }),
    [Symbol.dispose](): void {
      site.replaceCommands({});
      Deno.removeSync(marker);
    },
  };
}

/** Presses Ctrl-C once the download has begun, and returns the command's output. */
async function interrupt(site: BackupSite, flags: string, reached: Promise<void>): Promise<string> {
  const environment = { MUSTER_CLUSTERIP: site.first.address, MUSTER_TOKEN: site.admin };
  const program = startProgram(`${RESTORE} ${flags}`.split(" "), { environment });
  await reached;
  program.signal();
  return (await program.done).out;
}

Deno.test(
  "a project's restore uses only the backup that was meant",
  NEEDS_RESTIC,
  (t) =>
    inFolder(async (folder) => {
      await using site = new BackupSite(folder);
      await site.found();
      const listen = "Deno.listen({ hostname: '127.0.0.1', port: +Deno.env.get('PORT') }); " +
        "setInterval(() => {}, 1e6)";
      const command = [Deno.execPath(), "eval", listen];
      const main = { command, protocol: "none", minHealthyMs: 0, tcp: { port: freePort() } };
      await site.deploy("db", 1, { programs: { main } });
      await site.deploy("web", 1, {
        project: "shop",
        volumes: { files: { path: "files" } },
        uses: ["db/main"],
      });
      const file = `${folder}/ada/volumes/web/files/data/file`;
      Deno.writeTextFileSync(file, "first");
      await site.setUp();
      Deno.writeTextFileSync(file, "second");
      await site.ok("backups run");
      Deno.writeTextFileSync(file, "latest");
      const [first, second] = JSON.parse(await site.ok("backups list --json")).runs
        .toSorted((a: { startedAt: number }, b: { startedAt: number }) =>
          a.startedAt - b.startedAt
        );
      const idle = () => site.until("status --json", /"progress":null/);

      await t.step("the plan names data outside the project", async () => {
        assertMatch(await site.ok(`${RESTORE} --dry-run`), /web uses db\/main.*is not restored/);
      });

      await t.step("a download that is canceled replaces nothing, and pauses nothing", async () => {
        {
          using download = hold(site, "restore");
          const output = await interrupt(site, `--yes --at ${first.startedAt}`, download.reached());
          assertMatch(output, new RegExp(`The master goes on.*muster ${RESTORE} --cancel`));
          assertNotMatch(await site.ok("releases web"), /paused/);
          await site.fails(`${RESTORE} --cancel --dry-run --yes`, /--cancel takes no --dry-run/);
          await site.fails(`${RESTORE} --at ${second.startedAt}`, /to start over/);
          assertMatch(await site.ok(`${RESTORE} --cancel`), /no data was replaced/);
        }
        await idle();
        assertEquals(Deno.readTextFileSync(file), "latest");
      });

      await t.step("--backup starts over with another backup", async () => {
        {
          using download = hold(site, "restore");
          await interrupt(site, `--yes --backup ${first.id}`, download.reached());
          site.replaceCommands({});
          await site.ok(`${RESTORE} --yes --backup ${second.id}`);
        }
        assertEquals(Deno.readTextFileSync(file), "second");
      });

      await t.step("a backup lacks half-restored volumes, and is refused later", async () => {
        await site.deploy("mail", 1, { project: "shop", volumes: { files: { path: "files" } } });
        await site.ok("backups run");
        const files = [file, file.replace("/web/", "/mail/")];
        for (const each of files) Deno.writeTextFileSync(each, "changed");
        // Downloads fail once the first volume has been replaced.
        const checks = files.map((each) => `grep -q changed ${each}`).join(" && ");
        site.replaceCommands({ restore: `${checks} && exec restic "$@"` });
        await site.fails(`${RESTORE} --yes`, /stays paused, and the master retries/);
        await site.fails("backups run", /its project is being restored/);
        await site.ok(`${RESTORE} --cancel --yes`);
        site.replaceCommands({});
        const { runs } = JSON.parse(await site.ok("backups list --json"));
        const partial = runs.find(({ missed }: { missed: unknown[] }) => missed.length > 0);
        await site.fails(`${RESTORE} --yes --backup ${partial.id}`, /lacks volume:/);
      });
    }),
);
