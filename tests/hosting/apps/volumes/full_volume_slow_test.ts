import { assert, assertEquals } from "@std/assert";
import { connect } from "../../../../lib/connect/mod.ts";
import { METRICS_SERVICE } from "../../../../lib/monitoring/metrics/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { MountNamespace, NEEDS_MOUNTS } from "../../../support/mount_namespace.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { Host } from "../host.ts";

/** Once told to, it takes every block and inode, and again whenever one is freed. */
const HOG = `trap '' TERM; cd files; until [ -e go ]; do sleep 0.05; done; exec 2>&-
while [ -e go ]; do cat /dev/zero >> big; while true > empty.$((n += 1)); do :; done; done
exec sleep 600`;
/** Together they are larger than the WAL. */
const KEYS = 300;
const VALUE = "x".repeat(20_000);

Deno.test(
  "a node outlasts a program that keeps its disk full, and lets an operator clean up",
  { ignore: NEEDS_MOUNTS.ignore || NEEDS_BUBBLEWRAP.ignore },
  () =>
    Host.with(async (host) => {
      await using namespace = await MountNamespace.create();
      const data = `${host.folder}/data`;
      await namespace.run(`mkdir ${data}; mount -t tmpfs -o size=96m,nr_inodes=600 small ${data}`);
      host.enter(namespace);
      await host.start("--isolate");
      const hog = {
        command: ["sh", "-c", HOG],
        protocol: "none",
        minHealthyMs: 0,
        stopTimeoutMs: 1_000,
      };
      await host.deploy("hog", { volumes: { files: { path: "files" } }, programs: { hog } });
      const till = { command: ["cat"], protocol: "plain", minHealthyMs: 0 };
      await host.deploy("shop", { programs: { till } });
      const reserved = () => namespace.run(`cd ${data}; wc -c muster.reserve/* || true`);
      const whole = await reserved();
      const fill = async () => {
        await host.shell("hog", "touch files/go");
        await namespace.run(`until [ $(stat -fc %a%d ${data}) = 00 ]; do sleep 0.05; done`);
      };
      let written = 0;
      const checkService = async (writes: number) => {
        await using client = await connect({ clusterip: host.node.address, token: host.token });
        for (let left = writes; left > 0; left--) await client.kv.put(`k${written++}`, VALUE);
        for (let key = 0; key < written; key++) {
          assert((await client.kv.get(`k${key}`))?.value === VALUE, `k${key} is lost`);
        }
        await host.shown("ps", /(till.* (ready|running))/);
        assertEquals(await client.call("till", 7), 7);
      };

      await fill();
      await checkService(KEYS);
      await host.shown("status", /(The disk of ada is running out of space)/);
      await host.shown("status --json", /(largest: hog\/files volume \(\d+%\))/);
      await host.shown("disk", /(\d{3} inodes +volume files +muster exec hog .* du .* files\/)/);
      assert(host.node.events.some(({ event }) => event["code"] === "NO_SPACE"));
      await host.shown(`call ${METRICS_SERVICE}`, /(muster_disk_free_inodes\D+\d\b)/);

      for (const stop of ["leave", "kill"] as const) {
        await host.cluster[stop](host.node);
        await namespace.run(`cat /dev/zero >> ${data}/volumes/hog/files/data/big || true`);
        await host.start("--isolate");
        await checkService(10);
      }

      await host.muster("stop hog/hog");
      await host.shell("hog", "rm files/*");
      await secondsUntil("the reserve is whole", async () => await reserved() === whole, 40);
      await host.shown("status", /^(?!.*running out)()/s);

      await host.shell("shop", "mkdir -p ~/a/b; head -c 2M /dev/zero >~/a/b/c; chmod 0 ~/a/b");
      await host.muster("start hog/hog");
      await fill();
      await host.muster(
        await host.shown("disk shop", /2.0M .*home directory +! muster (.* --node \w+)/),
      );
      assertEquals(await host.shell("shop", "ls -A ~"), "");
      await host.muster("undeploy hog");
      await host.muster(await host.shown("disk hog", /! muster (volume delete hog\/files) /));
      await host.shown("status", /^(?!.*running out)()/s);
      await checkService(10);
    }),
);
