/** Interrupts the restore of a project while restic downloads, on a real node. */
import { assertEquals, assertMatch } from "@std/assert";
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

      const download = hold(site, "restore");
      const output = await interrupt(site, `--yes --at ${first.startedAt}`, download.reached());
      await t.step("the advice on how to continue names the backup", () => {
        assertMatch(output, new RegExp(`to continue, run muster ${RESTORE} --backup ${first.id}`));
      });
      await t.step("a dry run gives nothing up", async () => {
        await site.fails(`${RESTORE} --cancel --dry-run --yes`, /--cancel takes no --dry-run/);
      });
      const [{ pause }] = JSON.parse(
        await site.ok('call ada muster.apps {"op":"project","project":"shop"}'),
      ).apps;
      await t.step("a download that ends after --cancel replaces nothing", async () => {
        {
          using _download = download;
          await site.ok(`${RESTORE} --cancel --yes`);
        }
        await idle();
        assertEquals(Deno.readTextFileSync(file), "latest");
      });
      await t.step("nor does one that begins after --cancel", async () => {
        const task = "late";
        const request = {
          op: "restore-volume",
          task,
          app: "web",
          volume: "files",
          pause: pause.id,
        };
        await site.ok(`call ada muster.backups ${JSON.stringify(request)}`);
        const follow = `call ada muster.backups ${JSON.stringify({ op: "follow", task })}`;
        await site.until(follow, /web\/files is unchanged: its project's restore has ended/);
        assertEquals(Deno.readTextFileSync(file), "latest");
      });

      {
        using download = hold(site, "restore");
        await interrupt(site, `--yes --backup ${first.id}`, download.reached());
      }
      await t.step("--at does not continue with another backup", async () => {
        assertMatch(await site.ok(`${RESTORE} --dry-run --at ${first.startedAt}`), /^Continuing/m);
        await site.fails(`${RESTORE} --dry-run --at ${second.startedAt}`, /to start over/);
      });
      await t.step(
        "a backup that begins during the restore lacks the volumes, and is repeated",
        async () => {
          let running;
          {
            using upload = hold(site, "backup");
            running = site.run("backups run");
            await upload.reached();
            await site.ok(`${RESTORE} --cancel --yes`);
          }
          // The end of the restore has overtaken that run, so another has followed it.
          assertMatch((await running).out, /is complete/);
          const [during, after] = JSON.parse(await site.ok("backups list --json")).runs
            .toSorted((a: { startedAt: number }, b: { startedAt: number }) =>
              a.startedAt - b.startedAt
            )
            .slice(-2);
          assertMatch(JSON.stringify(during.missed), /web\/files/);
          assertEquals(after.missed, []);
        },
      );
    }),
);
