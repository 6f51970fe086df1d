/**
 * Keeps a volume with several owners on two real, unprivileged nodes whose pools have different
 * ranges of ids. The steps share the cluster, and build on each other.
 */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { existsSync, readdirSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import type { VolumeList } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { eventually } from "../../../support/eventually.ts";
import { freePort } from "../../../support/free_ports.ts";
import { busyboxLayer, layer, ociArchive } from "../../../support/images.ts";
import { NEEDS_USER_POOL, NOBODY, UserPool } from "../../../support/user_pool.ts";
import { Host } from "../host.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "./own_tun.ts";

const Cmd = ["sh", "-c", "trap exit TERM; sleep 999 & wait"];
const IMAGE = ociArchive({
  layers: [
    busyboxLayer(),
    layer([
      { path: "data/", uid: 33, gid: 33 },
      { path: "data/private/", uid: 33, mode: 0o700 },
      { path: "data/private/tables/", uid: 33 },
    ]),
  ],
  config: { Volumes: { "/data": {} }, Cmd },
});
/** Leaves nothing that the node's user could read, not even the top directory. */
const MAKE_FILES = `cd /data; mkdir -p db/deep spool; head -c 3000000 /dev/urandom >db/deep/rows
  touch tool locked; ln db/deep/rows linked; ln -s db link
  chown -R 70:71 db; chown -h 65535:1 link; chown 5:6 tool spool; chown 70:50 .
  chmod 700 db; chmod 6755 tool; chmod 3730 spool; chmod 0 locked; chmod 2700 .`;
const LIST_FILES = `cd /data; find . | sort | xargs stat -c '%n %u:%g %a'
  stat -c %h linked; md5sum linked`;

function fileWith(users: string, more: object = {}): object {
  const programs = { app: { protocol: "none", minHealthyMs: 0 } };
  const volumes = { data: { path: "/data" } };
  return { image: { archive: "image.tar" }, users, volumes, programs, ...more };
}

Deno.test("a volume with several owners is handled like any other", {
  ignore: NEEDS_OWN_TUN.ignore || NEEDS_USER_POOL.ignore,
}, async (t) => {
  await using adaPool = await UserPool.create({ owner: NOBODY, first: 1_000_000 });
  await using gracePool = await UserPool.create({ owner: NOBODY, first: 2_000_000 });
  await Host.with(async (host) => {
    giveOwnTun(host);
    await host.start("--isolate", "--user-pool", adaPool.path);
    const ada = `${host.folder}/data/volumes`;
    const grace = `${host.folder}/grace/volumes`;
    const deploy = (app: string, file: object, image = IMAGE) => {
      host.write(`${app}/image.tar`, "");
      Deno.writeFileSync(`${host.folder}/${app}/image.tar`, image);
      return host.deploy(app, file);
    };
    const ownerOf = (path: string) => Deno.lstatSync(path).uid;
    let listed = "";

    await t.step("the other users are refused, until the volume is converted", async () => {
      await deploy("shop", fileWith("one"));
      await host.shell("shop", "touch /data/old; chmod 4750 /data/old");
      const pid = await host.pid();
      const { message } = await assertRejects(() => deploy("shop", fileWith("image")), Error);
      assertEquals(await host.pid(), pid);
      const [command] = /volume convert shop\/data --users image/.exec(message) ?? [message];
      assertMatch(await host.muster(`${command} --yes`), /go to 33:33/);
      await deploy("shop", fileWith("image"));
      const owners = await host.shell("shop", "cd /data; stat -c '%u:%g %a' . old");
      assertMatch(owners, /^33:33 7\d\d\n33:33 4750\n$/);
      await assertRejects(() => host.muster("rollback shop"), Error, "--users one");
    });

    await t.step("a conversion does not guess whom root will switch to", async () => {
      await deploy(
        "wiki",
        fileWith("one"),
        ociArchive({ layers: [busyboxLayer()], config: { Cmd } }),
      );
      const convert = () => host.muster("volume convert wiki/data --users image --yes");
      await assertRejects(convert, Error, "--owner UID:GID");
      await host.muster("undeploy wiki --purge --yes");
    });

    await t.step("it is measured, although the node cannot read it", async () => {
      await host.shell("shop", MAKE_FILES);
      listed = await host.shell("shop", LIST_FILES);
      assertMatch(listed, /^\. 70:50 2700\n[^]*spool 5:6 3730\n.*tool 5:6 6755\n2\n/);
      await host.shown("volume list shop --json", /"state":"current","bytes":(3\d{6})/);
      const disk = await host.muster("disk --json");
      assertMatch(disk, /"kind":"volume","apps":\["shop"\],"name":"data","bytes":3\d{6}/);
      assertMatch(disk, /"isPartial":false/);
    });

    await t.step("a move to another range of ids keeps owners, groups and modes", async () => {
      await host.addVoter("grace", "--isolate", "--user-pool", gracePool.path);
      await host.shown("releases shop", /(grace.*current)/);
      await host.muster("volume move shop/data grace");
      assertEquals(await host.shell("shop", LIST_FILES), listed);
      assertEquals(ownerOf(`${ada}/shop/data/data`), adaPool.hostId(70));
      assertEquals(ownerOf(`${grace}/shop/data/data`), gracePool.hostId(70));
    });

    await t.step("so does a fetch from the old copy", async () => {
      await host.shell("shop", "cd /data; rm -r db link linked");
      // The newest previous copy is from before the conversion.
      const fetch = "volume compare shop/data --fetch";
      await assertRejects(() => host.muster(fetch), Error, 'another "users"');
      await host.muster(`${fetch} --copy old`);
      assertEquals(await host.shell("shop", LIST_FILES), listed);
    });

    await t.step(
      "converted to one user, it is readable, and its previous copy is whole",
      async () => {
        await host.muster("volume convert shop/data --users one --yes");
        await host.muster("rollback shop");
        assertEquals(await host.shell("shop", "cd /data; cat locked; wc -c <linked"), "3000000\n");
        assertEquals(ownerOf(`${grace}/shop/data/data/db/deep/rows`), NOBODY);
        await host.muster("volume adopt shop/data grace --previous");
        await deploy("shop", fileWith("image"));
        assertEquals(await host.shell("shop", LIST_FILES), listed);
      },
    );

    await t.step("a first start that fails behind a closed directory is noticed", async () => {
      const setUp = "touch /data/private/tables/half; exit 1";
      const programs = {
        db: { command: ["sh", "-c", setUp], tcp: { port: freePort() }, listen: 5_432 },
      };
      await assertRejects(() => deploy("db", fileWith("image", { programs })));
      await assertRejects(
        () => deploy("db", fileWith("image", { programs })),
        Error,
        "The first start on the volume data did not succeed",
      );
      await host.muster("volume delete db/data");
    });

    await t.step("an adoption warns of files from another range, and only of those", async () => {
      await host.muster("undeploy shop");
      Deno.renameSync(`${grace}/shop/data`, `${ada}/shop/moved`);
      assertMatch(await host.muster("volume adopt shop/moved ada"), /Warning.*file-owners/);
      Deno.renameSync(`${ada}/shop/moved`, `${grace}/shop/back`);
      assert(!(await host.muster("volume adopt shop/back grace")).includes("Warning"));
    });

    await t.step("a purge leaves no file of any copy", async () => {
      await host.muster("undeploy shop --purge --yes");
      const { volumes }: VolumeList = JSON.parse(await host.muster("volume list --json"));
      assertEquals(volumes, []);
      const filesIn = (path: string) => existsSync(path) ? readdirSync(path) : [];
      const left = [ada, grace].flatMap((root) => [`${root}/shop`, `${root}/.muster-tmp`]);
      await eventually("the files are deleted", () => left.flatMap(filesIn).length === 0);
    });

    await t.step("both data directories have the format that older versions refuse", async () => {
      await Promise.all(host.cluster.nodes.map((node) => host.cluster.leave(node)));
      for (const volumes of [ada, grace]) {
        using database = new DatabaseSync(`${volumes}/../muster.db`, { readOnly: true });
        const row = database.prepare("SELECT value FROM meta WHERE name = 'format'").get();
        assertEquals(row?.["value"], "3");
      }
    });
  });
});
