/** Backups of an application with its image's users, on real nodes of a user other than root. */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { createCheapRepository } from "../../support/cheap_repository.ts";
import { run } from "../../support/cli_harness.ts";
import { busyboxLayer, hasCommands, ociArchive } from "../../support/images.ts";
import { outputOf } from "../../support/output_of.ts";
import { NEEDS_USER_POOL, NOBODY, UserPool } from "../../support/user_pool.ts";
import { Host } from "../apps/host.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "../apps/images/own_tun.ts";

const environment = { RESTIC_PASSWORD: "secret" };
const WEB = {
  command: "sleep 9999",
  user: "www",
  protocol: "none",
  minHealthyMs: 0,
  processOne: false,
};
const ONE_USER = {
  image: { archive: "image.tar" },
  volumes: { files: { path: "/files" } },
  programs: { web: WEB },
};
const DUMP = { path: "/dump", backup: 'id -u >"$MUSTER_BACKUP_DIR/user"', backupProgram: "web" };
const WRITER = "cd /files; while sleep 0.01; do [ ! -e private/busy ] || echo >>private/busy; done";
const IMAGE_USERS = {
  ...ONE_USER,
  users: "image",
  volumes: { ...ONE_USER.volumes, dump: DUMP },
  programs: { web: WEB, admin: { ...WEB, user: "root", command: ["sh", "-c", WRITER] } },
};
const AS_ROOT = "shop --program admin";

/** Runs a command that needs the repository's password, and gives what it wrote to the node. */
async function runForNode(words: string, written: string): Promise<string> {
  const { code, out, err } = await run(words.split(" "), { environment });
  assertEquals(code, 0, err);
  await outputOf(["chown", "-R", `${NOBODY}:${NOBODY}`, written], "/");
  return out;
}

function ownersOn(host: Host, directory: string): Promise<string> {
  return host.shell(AS_ROOT, `find ${directory} | sort | xargs stat -c '%u:%g %a %n'`);
}

Deno.test("backups bring back an image's users, also on a host with other ids", {
  ignore: NEEDS_OWN_TUN.ignore || NEEDS_USER_POOL.ignore || !hasCommands("skopeo", "restic"),
}, async (t) => {
  await using pool = await UserPool.create({ owner: NOBODY, first: 1_000_000 });
  await using otherPool = await UserPool.create({ owner: NOBODY, first: 2_000_000 });
  await Host.with(async (host) => {
    const repository = `${host.folder}/repository`;
    const convert = () =>
      host.muster("volume convert shop/files --users image --owner 33:33 --yes");
    giveOwnTun(host);
    await host.start("--isolate", "--user-pool", pool.path);
    Deno.mkdirSync(`${host.folder}/shop`);
    Deno.writeFileSync(`${host.folder}/shop/image.tar`, ociArchive({ layers: [busyboxLayer()] }));
    await host.deploy("shop", ONE_USER);
    await host.shell("shop", "printf early >/files/page");
    createCheapRepository(repository, environment.RESTIC_PASSWORD);
    await outputOf(["chown", "-R", `${NOBODY}:${NOBODY}`, repository], "/");
    const access = `--clusterip ${host.node.address} --token ${host.token}`;
    await runForNode(`backups setup ${repository} ${access}`, repository);
    await host.shown("status --json", /"completeAt":(\d).*"progress":null/);
    const early = await host.shown("backups list --json", /"id":"([\w-]+)"/);

    await convert();
    await host.deploy("shop", IMAGE_USERS);
    await host.shell(
      AS_ROOT,
      `cd /files; mkdir private; printf key >private/key; chown -R 999:998 private
      chmod 600 private/key; chmod 700 private; chown 33:70 .; chmod 2750 .; chown 5:6 /dump`,
    );
    await host.shell(AS_ROOT, "touch /files/private/busy; chown 7:8 /files/private/busy");
    const owners = await ownersOn(host, "/files");
    assertMatch(await host.muster("backups run"), /is complete/);

    await t.step("a restore brings back the files, and a command's output", async () => {
      await host.shell(AS_ROOT, "chown -R 0:0 /files; rm /files/private/key");
      await host.muster("volume restore shop/files");
      await host.muster("volume restore shop/dump");
      assertEquals(await ownersOn(host, "/files"), owners);
      assertEquals(await ownersOn(host, "/dump"), "5:6 755 /dump\n33:33 644 /dump/user\n");
    });

    await t.step("a backup from before the conversion is restored, and converted", async () => {
      const said = await host.muster(`volume restore shop/files --backup ${early}`).catch(String);
      assertMatch(said, /shop is stopped.*volume convert shop\/files/);
      await convert();
      assertEquals(await ownersOn(host, "/files/*"), "33:33 644 /files/page\n");
    });

    await t.step("a recovery waits for a member with a pool", () =>
      Host.with(async (fresh) => {
        const data = `${fresh.folder}/data`;
        const plan = await runForNode(`restore --from ${repository} --data ${data}`, data);
        assertMatch(plan, /Warning: shop\/files .* --user-pool/);
        giveOwnTun(fresh);
        await fresh.start("--isolate");
        await fresh.shown("status --json", /volume:shop\/files[^}]*(no pool of user ids)/);
        await assertRejects(() => ownersOn(fresh, "/files"));
        await fresh.cluster.leave(fresh.node);
        await fresh.start("--isolate", "--user-pool", otherPool.path);
        await fresh.muster("resume");
        await fresh.pid();
        assertEquals(await ownersOn(fresh, "/files"), owners);
        assertEquals(Deno.statSync(`${data}/volumes/shop/files/data`).uid, otherPool.hostId(33));
      }));
  });
});
