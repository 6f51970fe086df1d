/** Tests `muster exec --worker` on a real, unprivileged node with a pool of user ids. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { installedMain } from "../../../../scripts/package/installed.ts";
import { busyboxLayer, ociArchive } from "../../../support/images.ts";
import { runProgram } from "../../../support/process_cluster.ts";
import { NEEDS_USER_POOL, NOBODY, UserPool } from "../../../support/user_pool.ts";
import { Host } from "../host.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "./own_tun.ts";

const NEEDS = { ignore: NEEDS_USER_POOL.ignore || NEEDS_OWN_TUN.ignore };
/** Adds a user and a file that the image lacks. */
const MAIN = `echo abc:x:1234:1235::/config:/bin/sh >>/etc/passwd; echo media:x:77:abc >>/etc/group
cat /proc/sys/kernel/random/uuid >/tmp/id; trap exit TERM; sleep 999 & wait`;
const DAEMON = { command: ["sh", "-c", MAIN], minHealthyMs: 0, healthcheck: "test -s /tmp/id" };

Deno.test("exec --worker runs inside the worker that it names", NEEDS, async (t) => {
  await using pool = await UserPool.create({ owner: NOBODY });
  await Host.with(async (host) => {
    giveOwnTun(host);
    await host.start("--isolate", "--user-pool", pool.path);
    const main = await installedMain();
    const access = ["--clusterip", host.node.address, "--token", host.token];
    const exec = (words: string, script = ":") =>
      runProgram(main, "exec", ...words.split(" "), ...access, "--", "sh", "-c", script);
    const outputOf = async (words: string, script: string) => {
      const { code, out, err } = await exec(words, script);
      assertEquals(code, 0, out + err);
      return out.trim();
    };
    const image = { archive: `${host.folder}/image.tar` };
    Deno.writeFileSync(image.archive, ociArchive({ layers: [busyboxLayer()] }));
    const idle = { command: "sleep 999", protocol: "none", minHealthyMs: 0 };
    const nightly = { command: "true", cron: "0 0 29 2 *" };
    await host.muster("secret set db PW", "s3cret");
    const db = { ...DAEMON, workers: 2, secrets: ["PW"] };
    await host.deploy("db", { image, users: "image", programs: { db, nightly } });
    await host.deploy("shop", { image, programs: { web: DAEMON, idle } });
    await host.deploy("blog", { runtime: image, programs: { idle } });
    await host.deploy("plain", { programs: { idle } });

    await t.step("it has that worker's files, variables and processes", async () => {
      const first = await outputOf("db --worker", "cat /tmp/id");
      assertEquals(await outputOf("db --worker --index 1", "cat /tmp/id"), first);
      assert(await outputOf("db --worker --index 2", "cat /tmp/id") !== first);
      assertEquals((await exec("db --worker", 'test "$PW" = s3cret && exit 7')).code, 7);
      await outputOf("db", "test ! -e /tmp/id");
      for (const words of ["shop --program idle --worker", "blog --worker"]) {
        await outputOf(words, "ps | grep 'sleep 99[9]'");
      }
    });

    await t.step("--user knows the users that the program has added", async () => {
      const script = "id -u; id -G; echo $HOME";
      assertEquals(await outputOf("db --worker -u abc", script), "1234\n1235 77\n/config");
      assertEquals(await outputOf("db --worker -u 5:6", script), "5\n6\n/");
    });

    await t.step("it is logged, and a detached command's output is masked", async () => {
      await exec("db --worker --detach", "echo said $PW");
      await host.shown("logs db/exec", /(said \*+)/);
      await host.shown("logs db/exec", /(runs as db, in worker 1, as user abc: sh)/);
      assert(!(await host.muster("logs db/exec")).includes("s3cret"));
    });

    await t.step("each mistake has a clear error", async () => {
      const errors = {
        "shop --worker": /choose web or idle with --program|choose idle or web with --program/,
        "db --worker --index 3": /No worker 3 of db\/db on ada is running/,
        "db --worker --program nightly": /No worker of db\/nightly/,
        "db --worker -u nobody2": /Invalid --user: the image has no user "nobody2"/,
        "db -u abc": /apply only with --worker/,
        "shop --program web --worker -u 0": /--user needs "users": "image"/,
        "plain --worker": /--worker needs an "image" or a "runtime"/,
      };
      for (const [words, pattern] of Object.entries(errors)) {
        const { code, err } = await exec(words);
        assert(code !== 0, words);
        assertMatch(err.replaceAll(/\s+/g, " "), pattern);
      }
    });

    await t.step("it ends with its worker", async () => {
      const running = exec("shop --program web --worker", "touch /tmp/runs; sleep 999");
      await outputOf("shop --program web --worker", "until [ -e /tmp/runs ]; do sleep 0.1; done");
      await host.muster("reload shop/web");
      assertEquals((await running).code, 137);
    });
  });
});
