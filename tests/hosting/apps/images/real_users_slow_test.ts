/**
 * Runs an image with its real users on a real, unprivileged node that has a pool of user ids. The
 * image is built from BusyBox, and the steps share one node.
 */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { readdirSync } from "node:fs";
import { busyboxLayer, type Entry, layer, ociArchive } from "../../../support/images.ts";
import { untilPasses } from "../../../support/polling.ts";
import { NEEDS_USER_POOL, NOBODY, UserPool } from "../../../support/user_pool.ts";
import { Host } from "../host.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "./own_tun.ts";

/** Like the entrypoint of an official image, it starts as root, and then drops its privileges. */
const ENTRY = `#!/bin/sh
if [ $(id -u) = 0 ]; then
  touch /data/made && chown db:db /data/made && exec setuidgid db "$0" "$@"
fi
exec "$@"`;
/** Logs who it is, and runs until it is stopped. */
const REPORT = `#!/bin/sh
trap exit TERM
echo "I am $$ $(id -u):$(id -G | tr ' ' ,) $HOME $PWD" >/dev/stderr
while sleep 0.1; do :; done`;
/** The last line of s6-overlay's `/init` names the program that insists on being process 1. */
const S6_INIT = "#!/bin/sh\nexec report s6-overlay-suexec";

/** A script in front of an init system, which complains as s6-overlay does. */
const WRAPPER = `#!/bin/sh
[ $$ = 1 ] || { echo "s6-overlay-suexec: fatal: can only run as pid 1" >&2; exit 100; }
exec "$@"`;

const FILES: readonly Entry[] = [
  { path: "bin/wrapper", contents: WRAPPER },
  { path: "bin/entry", contents: ENTRY },
  { path: "bin/report", contents: REPORT },
  { path: "bin/setuidgid", contents: '#!/bin/sh\nu=$1; shift; exec su $u -c "exec $*"' },
  { path: "init", contents: S6_INIT },
  { path: "opt/init", contents: "#!/bin/sh\nexec report" },
  {
    path: "etc/passwd",
    contents:
      "root:x:0:0::/root:/bin/sh\nwww:x:33:33::/var/www:/bin/sh\ndb:x:70:71::/data:/bin/sh\n",
  },
  { path: "etc/group", contents: "root:x:0:\nwww:x:33:\nstaff:x:50:db,www\ndb:x:71:\n" },
  { path: "data/", uid: 70, gid: 50, mode: 0o2750 },
  { path: "data/key", uid: 33, gid: 33, mode: 0o600, contents: "key" },
  { path: "empty/", uid: 33, gid: 50, mode: 0o700 },
  { path: "srv/", uid: 33, gid: 33 },
];

function writeImage(host: Host, app: string, entries: readonly Entry[], config: object): object {
  host.write(`${app}/image.tar`, "");
  const image = { layers: [busyboxLayer(), layer(entries)], config: { ...config } };
  Deno.writeFileSync(`${host.folder}/${app}/image.tar`, ociArchive(image));
  return { archive: "image.tar" };
}

function daemon(fields: object = {}): object {
  return { protocol: "none", minHealthyMs: 0, ...fields };
}

Deno.test("an image runs with its real users", {
  ignore: NEEDS_OWN_TUN.ignore || NEEDS_USER_POOL.ignore,
}, async (t) => {
  await using pool = await UserPool.create({ owner: NOBODY });
  await Host.with(async (host) => {
    giveOwnTun(host);
    const start = (path: string) => host.start("--isolate", "--user-pool", path);
    await start(pool.path);
    const reportOf = (program: string) => host.shown(`logs ${program}`, /I am (.*)/);
    const config = { Entrypoint: ["entry"], Cmd: ["report"], WorkingDir: "/srv" };
    const shop = {
      image: writeImage(host, "shop", FILES, config),
      users: "image",
      volumes: {
        data: { path: "/data" },
        empty: { path: "/empty" },
        fresh: { path: "/fresh" },
      },
      migrate: "touch /data/migrated",
      programs: {
        setup: { once: true, user: "www", command: ["sh", "-c", "echo I am $$ $(id -u)"] },
        db: daemon(),
        web: daemon({ user: "www", hostname: "www.example.com" }),
        grouped: daemon({ user: "www:db" }),
        stranger: daemon({ user: 1234, processOne: false }),
      },
    };
    await host.deploy("shop", shop);

    await t.step("users, groups, HOME and process 1 are as under Docker", async () => {
      assertEquals(await reportOf("shop/setup"), "1 33");
      assertEquals(await reportOf("shop/db"), "1 70:71,50 /data /srv");
      assertEquals(await reportOf("shop/web"), "1 33:33,50 /var/www /srv");
      assertEquals(await reportOf("shop/grouped"), "1 33:71 /var/www /srv");
      assertMatch(await reportOf("shop/stranger"), /^(?!1 )\d+ 1234:0 \/ \/srv$/);
      assertEquals((await host.shell("shop --program web", "hostname")).trim(), "www.example.com");
    });

    await t.step("volumes start with the image's owners, even if they are empty", async () => {
      const listing = "stat -c '%n %a %u:%g' /data /data/* /empty /fresh";
      assertEquals((await host.shell("shop", listing)).trim().split("\n"), [
        "/data 2750 70:50",
        "/data/key 600 33:33",
        "/data/made 644 70:71",
        "/data/migrated 644 70:50",
        "/empty 700 33:50",
        "/fresh 755 33:33",
      ]);
      const onHost = Deno.statSync(`${host.folder}/data/volumes/shop/data/data/key`);
      assertEquals(onHost.uid, pool.hostId(33));
    });

    await t.step(
      "a lost pool is a problem, and a restart keeps an empty volume's owner",
      async () => {
        await host.shell("shop", "chown 5:6 /empty /fresh");
        await host.cluster.leave(host.node);
        await start(`${host.folder}/lost`);
        const cause = "--user-pool.*muster machine upgrade";
        await host.shown("releases shop", new RegExp(`(ada .* behind: .*${cause})`));
        // The console shows the same problems as `status`.
        for (const words of ["releases", "status"]) {
          await host.shown(words, new RegExp(`(shop does not run its live .* ada: .*${cause})`));
        }
        await host.cluster.leave(host.node);
        await start(pool.path);
        await host.shown("ps", /(shop\/web.*ready)/);
        assertEquals(await host.shell("shop", "stat -c %u:%g /empty /fresh"), "5:6\n5:6\n");
      },
    );

    await t.step("a seed's files are the program's, and a source keeps its owner", async () => {
      host.write("wiki/pages/home", "home");
      const source = `${host.folder}/media`;
      Deno.mkdirSync(source);
      Deno.chownSync(source, NOBODY, NOBODY);
      await host.deploy("wiki", {
        image: writeImage(host, "wiki", FILES, { ...config, User: "33", WorkingDir: "/new" }),
        users: "image",
        volumes: {
          pages: { path: "/pages", seed: "pages" },
          media: { path: "/data", source },
          files: { path: "/files" },
          options: { path: "/opt" },
        },
        programs: { web: daemon() },
      });
      const owners = await host.shell("wiki", "echo $(stat -c %u:%g /pages /pages/home /data .)");
      assertEquals(owners, "33:33 33:33 0:0 0:0\n");
      const upload = "touch /files/a /opt/a && stat -c %u /opt/init";
      assertEquals(await host.shell("wiki", upload), "0\n", "it can write to a volume of root's");
    });

    await t.step("a program that root starts gets the owners that its file names", async () => {
      const directories = { "/srv": { mode: "1770" }, "/run/app": { uid: 70, gid: 50 } };
      await host.deploy("drop", {
        image: writeImage(host, "drop", FILES, { Cmd: ["report"] }),
        users: "image",
        volumes: { files: { path: "/files", owner: "70:71" } },
        programs: { web: daemon({ directories }) },
      });
      const script = "setuidgid db touch /files/a && echo $(stat -c %u:%g,%a /files /srv /run/app)";
      assertEquals(await host.shell("drop", script), "70:71,755 33:33,1770 70:50,1777\n");
      await host.muster("undeploy drop --purge --yes");
    });

    await t.step("with one user, only an init system is process 1", async () => {
      await host.deploy("plain", {
        image: writeImage(host, "plain", FILES, { Entrypoint: ["/init"] }),
        programs: {
          s6: daemon(),
          own: daemon({ entrypoint: "/opt/init" }),
          asked: daemon({ entrypoint: "/opt/init", processOne: true }),
        },
      });
      assertEquals(await reportOf("plain/s6"), "1 1000:1000 /root /");
      assertMatch(await reportOf("plain/own"), /^(?!1 )\d+ 1000:1000 \/root \/$/);
      assertMatch(await reportOf("plain/asked"), /^1 /);
      assertEquals(await host.shell("plain", "stat -c %u /data/key"), "1000\n");
    });

    const wrapped = {
      image: writeImage(host, "wrapped", FILES, { Entrypoint: ["wrapper"], Cmd: ["report"] }),
      migrate: ["sh", "-c", "echo migrated as $(id -G)"],
    };
    await t.step("a wrapped init system fails with advice, which also fixes migrate", async () => {
      const deploy = (fields: object, more = {}) =>
        host.deploy("wrapped", { ...wrapped, programs: { web: daemon(fields) }, ...more });
      const failing = { migrate: undefined };
      await assertRejects(() => deploy({ minHealthyMs: 5_000 }, failing), Error, '"processOne"');
      await assertRejects(() => deploy({}), Error, '"processOne": true');
      await deploy({ processOne: true });
    });

    await t.step(
      "migrate runs like the programs, and other commands are not process 1",
      async () => {
        const www = { user: "www", userGroups: ["db"] };
        await host.deploy("wrapped", {
          ...wrapped,
          users: "image",
          programs: {
            web: daemon({ ...www, check: "[ $$ != 1 ]", startTimeoutMs: 15_000 }),
            job: { ...www, cron: "0 0 29 2 *" },
          },
        });
        await host.shown("logs wrapped", /(migrated as 33 50 71)/);
        for (const target of ["wrapped", "wrapped --program job"]) {
          assertMatch(await host.shell(target, "echo $$"), /^(?!1\n)\d+\n$/);
        }
        await host.muster("schedule run wrapped/job");
        assertMatch(await reportOf("wrapped/job"), /^1 /);
      },
    );

    await t.step("a user whose id the pool lacks still owns its files", async () => {
      const own = { path: "app/", uid: 100_000, mode: 0o700 };
      const image = writeImage(host, "big", [...FILES, own], { ...config, User: "100000" });
      await host.deploy("big", { image, users: "image", programs: { web: daemon() } });
      assertEquals(await host.shell("big", "touch /app/file; id -u"), "65535\n");
    });

    await t.step("an undeploy deletes the layers, and leaves those of one user", async () => {
      for (const app of ["shop", "wiki", "wrapped", "big"]) {
        await host.muster(`undeploy ${app}`);
      }
      const entriesOf = (path: string) => readdirSync(`${host.folder}/data/apps/${path}`);
      const left = () => [".pool-layers", ".pool-layers/users", ".tmp"].flatMap(entriesOf);
      await untilPasses(() => assertEquals(left(), ["users"]));
      assertEquals(await host.shell("plain", "cat /data/key"), "key");
    });
  });
});
