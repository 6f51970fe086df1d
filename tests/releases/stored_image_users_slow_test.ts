// Upgrade test for an image's own users. Release 4e32e387 stores a volume whose files have several
// owners, its standby and its backup. This version must find the same owners in all three.
import { assertEquals } from "@std/assert";
import { NEEDS_IMAGES } from "../hosting/apps/images/needs.ts";
import { NEEDS_RSYNC } from "../hosting/apps/standby/rounds/pair.ts";
import { NEEDS_RESTIC } from "../hosting/backups/backup_site.ts";
import { busyboxLayer, ociArchive } from "../support/images.ts";
import { inFolder } from "../support/in_folder.ts";
import { Operator } from "../support/operator.ts";
import { untilPasses } from "../support/polling.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { NEEDS_USER_POOL, UserPool } from "../support/user_pool.ts";
import { VersionedCluster } from "../support/versioned_cluster.ts";
import { untilStandbyIsCurrent } from "./journal.ts";

const SHOP = {
  image: { archive: "image.tar" },
  users: "image",
  standby: { pauseMs: 10_000 },
  volumes: { files: { path: "/files" } },
  programs: {
    app: {
      command: ["sh", "-c", "trap exit TERM; sleep 999 & wait"],
      user: "root",
      protocol: "none",
      minHealthyMs: 0,
    },
  },
};

const CREATE_FILES = `cd /files; mkdir private; echo sesame >private/key; chown -R 999:998 private
  chmod 600 private/key; chmod 700 private; chown 33:70 .; chmod 2750 .`;
const LIST_FILES = "cd /files; stat -c '%u:%g %a' . private private/key; cat private/key";
const FILES = "33:70 2750\n999:998 700\n999:998 600\nsesame";

Deno.test("the directory, the standby and the backup of 4e32e387 keep an image's users", {
  ignore: !HAS_RELEASES ||
    [NEEDS_IMAGES, NEEDS_USER_POOL, NEEDS_RSYNC, NEEDS_RESTIC].some(({ ignore }) => ignore),
  timeout: 300_000,
}, (t) =>
  inFolder(async (dir) => {
    await using pool = await UserPool.create();
    const flags = ["--isolate", "--user-pool", pool.path];
    await using site = new VersionedCluster(dir, await mainOf("4e32e387"), ...flags);
    const shell = (script: string): Promise<string> =>
      new Operator(site, site.main, "ada").exec("shop", script);
    const assertFiles = (): Promise<void> =>
      untilPasses(async () => assertEquals(await shell(LIST_FILES), FILES));

    await site.foundWithVoters();
    const image = { "image.tar": ociArchive({ layers: [busyboxLayer()] }) };
    await site.ok(`deploy ${site.write("shop", SHOP, image)} --volume-on grace`);
    await shell(CREATE_FILES);
    const [heir] = await Promise.all([untilStandbyIsCurrent(site, "shop"), site.backUp()]);
    // Without its holder, the standby gets no round from this version.
    await site.cluster.kill(site.nodes.get("grace")!);
    await site.upgradeStopped();

    await t.step("the standby is promoted", async () => {
      await untilPasses(() => site.ok(`volume adopt shop/files ${heir}`));
      await assertFiles();
    });

    await t.step("the old holder's directory is used again", async () => {
      await shell("rm -r /files/private");
      await site.start("grace", undefined);
      await untilPasses(() => site.ok("volume adopt shop/files grace --previous"));
      await assertFiles();
    });

    await t.step("the backup is restored", async () => {
      await site.recover("--map", "grace=ada");
      await assertFiles();
    });
  }));
