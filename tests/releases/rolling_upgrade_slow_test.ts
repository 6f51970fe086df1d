// The rolling upgrade from the last release, with real processes. That release sets everything up.
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { NEEDS_RSYNC } from "../hosting/apps/standby/rounds/pair.ts";
import { NEEDS_RESTIC } from "../hosting/backups/backup_site.ts";
import { Webhook } from "../support/alerts/webhook.ts";
import { createCheapRepository } from "../support/cheap_repository.ts";
import { Child } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { MAIN } from "../support/main_module.ts";
import { Operator } from "../support/operator.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../support/release.ts";
import { VersionedCluster } from "../support/versioned_cluster.ts";
import { PASSWORD, runCommand } from "../support/versioned_node.ts";
import { EVERYDAY_COMMANDS, writeShop } from "./everyday_commands.ts";
import { append, JOURNAL, untilStandbyIsCurrent, volumeOf } from "./journal.ts";
import { Writer } from "./writer.ts";

/**
 * While ada runs this version, and grace and alan the last release. Commands go through a member
 * whose version is not the master's, so each version's requests reach the other's services.
 */
const ROUNDS = [
  { master: "grace", through: "ada", command: "old" },
  { master: "ada", through: "grace", command: "old" },
  { master: "grace", through: "ada", command: "new" },
  { master: "ada", through: "grace", command: "new" },
] as const;

/** An application with a volume, and without a standby. */
const NOTES = {
  volumes: JOURNAL.volumes,
  programs: { note: JOURNAL.programs.append },
};

async function setUp(site: VersionedCluster, hook: Webhook): Promise<void> {
  await site.foundWithVoters();
  await site.ok("secret set shop KEY", "sesame");
  await site.ok(`deploy ${writeShop(site, "first")}`);
  await site.ok(`deploy ${site.write("journal", JOURNAL)} --volume-on grace`);
  await site.ok(`deploy ${site.write("notes", NOTES)} --volume-on grace`);
  await site.ok("alerts add team", hook.url("team"));
  createCheapRepository(`${site.folder}/repository`, PASSWORD);
  await site.ok(`backups setup ${site.folder}/repository`);
  await site.until("status --json", /"completeAt":\d.*"progress":null/);
}

Deno.test(`three members of ${LAST_RELEASE} upgrade one at a time, and lose nothing`, {
  ignore: !HAS_RELEASES || NEEDS_RSYNC.ignore || NEEDS_RESTIC.ignore,
  timeout: 900_000,
}, (t) =>
  inFolder(async (dir) => {
    const mains = { old: await mainOf(LAST_RELEASE), new: MAIN };
    await using hook = new Webhook();
    await using site = new VersionedCluster(dir, mains.old, "--isolate");
    await setUp(site, hook);
    await using oldWriter = await Writer.start(site, mains.old, "old");
    await using newWriter = await Writer.start(site, mains.new, "new");
    const words: string[] = [];
    const appendWord = async (): Promise<void> => {
      await site.until("ps", /append.*ready/);
      words.push(`word${words.length}`);
      assertEquals(await append(site, words.at(-1)!), words.join(" "));
    };
    const restart = async (name: string, main: string): Promise<void> => {
      await site.switchTo(main, name);
      await site.ok("health --wait --may-fail 1 --timeout 60s");
      await Promise.all([oldWriter.untilProgress(), newWriter.untilProgress(), appendWord()]);
    };

    await appendWord();
    await restart("ada", mains.new);
    for (const { master, through, command } of ROUNDS) {
      const muster = new Operator(site, mains[command], through);
      await t.step(`the ${command} command, with ${master} as the master`, async (t) => {
        await muster.until(`transfer ${master}`);
        for (const [name, run] of Object.entries(EVERYDAY_COMMANDS)) {
          await t.step(name, () => run(muster));
        }
        await t.step("a volume moves to the other version, and fills its standby", async () => {
          const { copies } = await volumeOf(site, "journal");
          const holder = copies.find(({ state }) => state === "current")?.member.name;
          await muster.until(`volume move journal/files ${holder === "ada" ? "grace" : "ada"}`);
          await appendWord();
        });
        await t.step("a move without a standby is refused, and its program goes on", async () => {
          await muster.says("volume move notes/files ada", /needs Muster 0.9.0 on every member/);
          await muster.until("call note 1");
        });
      });
    }

    await t.step("a member that has been the master rolls back, and returns", async () => {
      await restart("grace", mains.new);
      await restart("ada", mains.old);
      await site.until("transfer ada", /ada/);
      await site.ok("call greet 1");
      // This version's master has made the last backup.
      const restore = [
        "restore",
        "--from",
        `${dir}/repository`,
        "--data",
        `${dir}/none`,
        "--dry-run",
      ];
      const { code, err } = await runCommand(mains.old, restore);
      assertEquals(code, 0, err);
      await restart("ada", mains.new);
    });

    await t.step("the last member upgrades, and every acknowledged write is there", async () => {
      await restart("alan", mains.new);
      await untilStandbyIsCurrent(site, "journal");
      await oldWriter.assertNothingLost();
      await newWriter.assertNothingLost();
      assertMatch(await site.ok("call greet 1"), /sesame/);
    });

    await t.step("a volume without a standby now moves", async () => {
      await site.until("volume move notes/files ada", /is on ada/);
      await site.until("call note 2", /1 2/);
    });

    await t.step("the last release can no longer join, start or restore", async () => {
      await site.until("status --verbose --json", /"current":9/);
      await site.ok(`backup ${dir}/state.backup`);
      const restore = ["restore", `${dir}/state.backup`, "--data", `${dir}/restored`];
      assertMatch((await runCommand(mains.old, restore)).err, /newer/);
      site.main = mains.old;
      await assertRejects(() => site.join("edsger", "--voter"), Error, "0.9.0");
      const alan = site.nodes.get("alan")!;
      await site.cluster.leave(alan);
      const place = ["--data", `${dir}/alan`, "--myport", alan.address.split(":")[1]!];
      const node = new Child([
        Deno.execPath(),
        "run",
        "-qA",
        mains.old,
        "--name",
        "alan",
        ...place,
      ]);
      assertMatch((await node.ended()).err, /The cluster is newer than this node/);
      site.main = mains.new;
      await site.start("alan", undefined);
      await site.ok("health --wait --may-fail 1 --timeout 60s");
    });
  }));
