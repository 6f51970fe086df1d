/** Tests programs with their own images and volumes, which the last test runs on a real node. */
import { assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { existsSync } from "node:fs";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { AppView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { eventually } from "../../../support/eventually.ts";
import {
  busyboxLayer,
  type Entry,
  hasCommands,
  layer,
  ociArchive,
  type TestImage,
} from "../../../support/images.ts";
import { LOGIN, Registry } from "../../../support/registry.ts";
import { NEEDS_USER_POOL, NOBODY, UserPool } from "../../../support/user_pool.ts";
import { Host } from "../host.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "./own_tun.ts";

const SITE = { name: "shop", image: "php", volumes: { site: { path: "/site" } } };

Deno.test("a program's image and volumes are validated", () => {
  const nine = Object.fromEntries([..."abcdefgh"].map((name) => [name, { image: name }]));
  const secret = (access: object) => ({ mounts: { "/key": { secret: "KEY", ...access } } });
  const cases = [
    { web: { image: "a", command: "x" }, top: { image: undefined }, error: "at the top level too" },
    { web: { image: "nginx.tar" }, error: 'write {"archive": PATH}' },
    { web: { image: { dockerfil: "a" } }, error: 'did you mean "dockerfile"' },
    { web: {}, top: { programs: nine }, error: "9 different images" },
    { web: { volumes: ["sight:/srv"] }, error: 'the top-level "volumes" lacks sight' },
    { web: { volumes: ["./site:/srv:z"] }, error: 'like ["site:/srv"' },
    { web: { volumes: ["site:/srv", "site:/srv/"] }, error: "another volume has that path" },
    { web: { volumes: ["site:/proc"] }, error: "the sandbox needs that directory" },
    { web: { volumes: ["site:/srv"], mounts: { "/srv": "a" } }, error: "a volume has that path" },
    { web: { userGroups: ["audio"] }, error: 'only with "users": "image"' },
    { web: { hostname: "box" }, error: 'only with "users": "image"' },
    { web: { hostname: "a b" }, top: { users: "image" }, error: "a host name of at most 64" },
    { web: secret({ uid: 33 }), error: 'only with "users": "image"' },
    { web: secret({ mode: 440 }), top: { users: "image" }, error: 'a "mode" like "0440"' },
  ];
  for (const { web, top, error } of cases) {
    const file = JSON.parse(JSON.stringify({ ...SITE, programs: { web }, ...top }));
    assertThrows(() => readApplication(file), TypeError, error);
  }
});

/** An image that has its name in `/name`, and logs it at each start. */
function image(name: string, files: readonly Entry[] = [], config: object = {}): TestImage {
  return {
    layers: [busyboxLayer(), layer([{ path: "name", contents: name }, ...files])],
    config: { Cmd: ["sh", "-c", "echo I am $(cat /name); exec sleep 9999"], ...config },
  };
}

const DAEMON = { protocol: "none", minHealthyMs: 0, processOne: false };

Deno.test("programs with different images share a volume", {
  ignore: NEEDS_OWN_TUN.ignore || NEEDS_USER_POOL.ignore ||
    !hasCommands("skopeo", "docker-registry", "restic"),
}, async (t) => {
  await using pool = await UserPool.create({ owner: NOBODY });
  await using open = await Registry.start();
  await using closed = await Registry.start({ hasLogin: true });
  await Host.with(async (host) => {
    giveOwnTun(host);
    await host.start("--isolate", "--user-pool", pool.path);
    const code = [{ path: "code/", uid: 33 }, { path: "code/index", contents: "code" }];
    const cache = { Volumes: { "/cache": {} } };
    host.write("shop/robots", "robots");
    Deno.writeFileSync(`${host.folder}/shop/job.tar`, ociArchive(image("job")));
    const shop = {
      image: open.push("nginx:1", image("nginx-1", [{ path: "srv/" }])),
      users: "image",
      volumes: {
        site: {
          path: "/srv",
          backup: "cp /name /code/page $MUSTER_BACKUP_DIR",
          backupProgram: "php",
        },
        cache: { path: "/cache" },
      },
      migrate: "sh -c 'echo hook in $(cat /name)'",
      programs: {
        nginx: { ...DAEMON, volumes: ["site:/srv:ro"], mounts: { "/srv/robots": "robots" } },
        php: {
          ...DAEMON,
          image: closed.push("php:1", image("php-1", code, cache)),
          volumes: ["site:/code", "cache:/cache"],
          user: "www",
          userGroups: ["root", "50"],
          mounts: { "/key": { secret: "KEY", uid: 33, gid: 50, mode: "0550" } },
        },
        job: {
          image: { archive: "job.tar" },
          volumes: ["site:/a", "cache:/a/b"],
          once: true,
          command: "sh -c 'cp /name /a/b; cat /name'",
        },
      },
    };
    const deploy = async (...flags: string[]) =>
      await host.muster([`deploy ${host.folder}/shop`, ...flags].join(" "));
    const names = async () =>
      await host.shell("shop --program nginx", "cat /name") +
      await host.shell("shop --program php", "cat /name");
    const login = `${LOGIN.user}:${LOGIN.password}`;
    await host.muster("secret set shop KEY", "key");

    await t.step("each registry gets its own login, and each VOLUME needs a volume", async () => {
      await assertRejects(() => host.deploy("shop", shop), Error, "needs a login");
      const logins = `${login}@${closed.address}\nann:other@registry.invalid`;
      await host.muster("secret set shop MUSTER_REGISTRY_LOGIN", logins);
      const php = { ...shop.programs.php, volumes: ["site:/code"] };
      const careless = { ...shop, programs: { ...shop.programs, php } };
      await assertRejects(
        () => host.deploy("shop", careless),
        Error,
        "of php keeps data in /cache",
      );
    });

    await t.step("every process runs in its image, and hooks in the application's", async () => {
      await host.deploy("shop", shop);
      assertEquals(await host.shown("logs shop/php", /I am (\S+)/), "php-1");
      assertMatch(await host.muster("logs shop"), /hook in nginx-1.*job.* job$/ms);
      assertEquals(await host.shell("shop", "cat /name"), "nginx-1");
      assertMatch(await host.muster("releases shop"), /nginx:1 \(\w+\), job.tar .*php:1 \(\w+\)/);
    });

    await t.step("the image that has files seeds the volume, which one may only read", async () => {
      await host.shell("shop --program php", "printf page >/code/page");
      const script = "cat /srv/index /srv/page /srv/robots; touch /srv/x 2>&1; ls /cache 2>&1; :";
      assertMatch(
        await host.shell("shop --program nginx", script),
        /^codepagerobots.*Read-only.*No such/s,
      );
    });

    await t.step("a volume inside another keeps its own files", async () => {
      assertEquals(await host.shell("shop --program php", "cat /cache/name; ls /code/b"), "job");
    });

    await t.step("a program has its further groups, and its secret's owner and mode", async () => {
      const script = "id -G; stat -c %u:%g:%a /key; cat /key";
      assertEquals(await host.shell("shop --program php", script), "33 0 50\n33:50:550\nkey");
    });

    await t.step("each tag keeps its image until --pull, and a rollback has the old", async () => {
      closed.push("php:1", image("php-2", [], cache));
      assertMatch(await deploy("--json"), /"unchanged":true/);
      shop.image = open.push("nginx:2", image("nginx-2"));
      await host.deploy("shop", shop);
      assertEquals(await names(), "nginx-2php-1");
      await deploy("--pull");
      assertEquals(await names(), "nginx-2php-2");
      await host.muster("rollback shop");
      assertEquals(await names(), "nginx-2php-1");
      assertEquals(await host.shell("shop --program php", "cat /code/page"), "page");
    });

    await t.step("a volume's backup command runs like its program", async () => {
      await host.muster(`backups setup ${host.folder}/repository`);
      await host.muster("backups run");
      await host.muster("volume restore shop/site");
      assertEquals(await host.shell("shop", "cat /srv/name /srv/page"), "php-1page");
    });

    await t.step("an undeploy frees every layer, and remembers each image", async () => {
      const { releases }: AppView = JSON.parse(await host.muster("releases shop --json"));
      const { image: own, programImages } = releases.find(({ state }) => state === "live")!;
      await host.muster("undeploy shop");
      await eventually(
        "the layers' removal",
        () => !existsSync(`${host.folder}/data/apps/.layers`),
      );
      const pinned = { ...shop, image: `${shop.image}@${own!.digest}` };
      await assertRejects(() => host.deploy("shop", pinned), Error, programImages!["php"]!.digest);
    });
  });
});
