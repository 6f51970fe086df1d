// Upgrade test for Compose projects, and for the console's history. This version must take a
// project that release 82234e66 deployed as its own: the same file has to give the same releases.
import { assert, assertArrayIncludes, assertEquals, assertMatch } from "@std/assert";
import type { AppList } from "../../lib/hosting/apps/protocol/mod.ts";
import type { Mark } from "../../lib/monitoring/history/mod.ts";
import { fieldsOf, type Step } from "../../lib/monitoring/history/series.ts";
import { NEEDS_IMAGES, succeeds } from "../hosting/apps/images/needs.ts";
import { freePort } from "../support/free_ports.ts";
import { busyboxLayer, hasCommands, layer, type TestImage } from "../support/images.ts";
import { inFolder } from "../support/in_folder.ts";
import { untilPasses } from "../support/polling.ts";
import { Registry } from "../support/registry.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { NEEDS_USER_POOL, UserPool } from "../support/user_pool.ts";
import { VersionedCluster } from "../support/versioned_cluster.ts";

const ignore = !HAS_RELEASES || NEEDS_IMAGES.ignore ||
  !hasCommands("skopeo", "docker-registry", "nft") ||
  !succeeds("docker-compose version || docker compose version");

function composeFile(registry: string, port: number, version: string): string {
  return `
services:
  db:
    image: ${registry}/store:1
    volumes: [rows:/data]
  web:
    image: ${registry}/site:1
    env_file: web.env
    environment: { VERSION: ${version}, PASSWORD: "\${PASSWORD}" }
    volumes: ["./motto:/etc/motto:ro"]
    depends_on: [db]
volumes:
  rows: { name: shop-rows }
x-muster:
  db: { minHealthyMs: 0 }
  web: { minHealthyMs: 0, http: { port: ${port}, bind: 127.0.0.1, shutdownDelayMs: 0 } }
`;
}

/** A data store that adds a line to its volume at each start. */
function storeImage(): TestImage {
  const script = "echo started >>/data/starts; exec httpd -f -p 6379 -h /data";
  const config = { Cmd: ["sh", "-c", script], ExposedPorts: { "6379/tcp": {} } };
  return { layers: [busyboxLayer()], config };
}

/**
 * A site whose page shows its user, its process 1, each kind of setting, and the store's lines. Its
 * `init` is a script of its own, and no init system.
 */
function siteImage(): TestImage {
  const contents = `#!/bin/sh
    printf '\\r\\n'; echo $(id -u; stat -c %u /www; cat /proc/1/comm) \\
      $VERSION $PASSWORD $COLOR $(cat /etc/motto; wget -qO- db:6379/starts)`;
  const files = layer([
    { path: "opt/init", contents: '#!/bin/sh\nexec "$@"' },
    { path: "www/", uid: 33 },
    { path: "www/cgi-bin/page", contents },
  ]);
  const Cmd = ["httpd", "-f", "-h", "/www"];
  return {
    layers: [busyboxLayer(), files],
    config: { Entrypoint: ["/opt/init"], Cmd, ExposedPorts: { "80/tcp": {} } },
  };
}

Deno.test("a project that release 82234e66 deployed survives an upgrade", {
  ignore,
  timeout: 300_000,
}, (t) =>
  inFolder(async (dir) => {
    const released = await mainOf("82234e66");
    await using registry = await Registry.start();
    await using site = new VersionedCluster(dir, released, "--isolate");
    // With a pool, a new service would get its image's users. A released one must keep its guess.
    await using pool = NEEDS_USER_POOL.ignore ? undefined : await UserPool.create();
    if (pool !== undefined) site.newFlags = ["--user-pool", pool.path];
    const port = freePort();
    const deploy = (version: string): Promise<string> => {
      const file = composeFile(registry.address, port, version);
      Deno.writeTextFileSync(`${dir}/shop/compose.yaml`, file);
      return site.ok(`deploy ${dir}/shop`);
    };
    const serves = (version: string, starts: number): Promise<void> =>
      untilPasses(async () => {
        const headers = { connection: "close" };
        const response = await fetch(`http://127.0.0.1:${port}/cgi-bin/page`, { headers });
        const expected = `${version} hunter2 red welcome${" started".repeat(starts)}\n`;
        assertEquals(await response.text(), `1000 1000 bwrap ${expected}`);
      });
    const liveReleases = async (): Promise<unknown> => {
      const { apps }: AppList = JSON.parse(await site.ok("releases --project shop --json"));
      return apps.map(({ name, live }) => `${name} ${live}`);
    };
    const pids = async (): Promise<unknown> =>
      (await site.ok("ps --project shop --json")).match(/"pid":\d+/g);
    const history = async (request: object): Promise<{ marks: Mark[]; steps: Step[] }> => {
      // `ok` splits a command at its spaces.
      const body = JSON.stringify(request).replaceAll(" ", "\\u0020");
      return JSON.parse(await site.ok(`call muster.history ${body}`));
    };

    registry.push("store:1", storeImage());
    registry.push("site:1", siteImage());
    Deno.mkdirSync(`${dir}/shop`);
    Deno.writeTextFileSync(`${dir}/shop/.env`, "PASSWORD=hunter2");
    Deno.writeTextFileSync(`${dir}/shop/web.env`, "COLOR=red");
    Deno.writeTextFileSync(`${dir}/shop/motto`, "welcome\n");
    await site.found();
    for (const version of ["one", "two"]) await deploy(version);
    await serves("two", 1);
    const { marks } = await history({ range: "24h" });
    await site.upgradeStopped();
    // A stopping member records its last figures. This version has served no request yet.
    const { steps } = await history({ range: "24h", subject: "app shop-web" });

    await t.step("this version lists and runs it", async () => {
      await serves("two", 2);
      assertEquals(await liveReleases(), ["shop-db 1", "shop-web 2"]);
    });

    await t.step("this version reads the history", async () => {
      assertMatch(JSON.stringify(marks), /"kind":"deploy".*shop-web/);
      assertArrayIncludes((await history({ range: "24h" })).marks, marks);
      const requests = fieldsOf("app shop-web").findIndex(([name]) => name === "requests");
      assert(steps.some(([, , values]) => values[requests]), JSON.stringify(steps));
    });

    await t.step("a deploy of the same file restarts nothing", async () => {
      const before = await pids();
      assert(before !== null);
      assertMatch(await deploy("two"), /db, web unchanged/);
      assertEquals(await liveReleases(), ["shop-db 1", "shop-web 2"]);
      assertEquals(await pids(), before);
    });

    await t.step("a rollback finds the first release with its secrets and files", async () => {
      await site.ok("rollback shop-web");
      await serves("one", 2);
    });

    await t.step("a changed service keeps its guessed user, and the store runs on", async () => {
      await deploy("three");
      await serves("three", 2);
    });
  }));
