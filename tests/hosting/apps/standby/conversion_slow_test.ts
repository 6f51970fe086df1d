/** Converts a volume that has a standby, on two real nodes with different ranges of ids. */
import { assertEquals } from "@std/assert";
import type { VolumeList } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { busyboxLayer, ociArchive } from "../../../support/images.ts";
import { NEEDS_USER_POOL, NOBODY, UserPool } from "../../../support/user_pool.ts";
import { Host } from "../host.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "../images/own_tun.ts";
import { NEEDS_RSYNC } from "./rounds/pair.ts";

const FILE = {
  image: { archive: "image.tar" },
  standby: { pauseMs: 10_000 },
  volumes: { data: { path: "/data" } },
  programs: {
    app: {
      command: ["sh", "-c", "trap exit TERM; sleep 999 & wait"],
      protocol: "none",
      minHealthyMs: 0,
    },
  },
};
const OWNERS = "cd /data; stat -c %u:%g . private private/key";

Deno.test("a standby follows its volume through conversions in both directions", {
  ignore: NEEDS_OWN_TUN.ignore || NEEDS_USER_POOL.ignore || NEEDS_RSYNC.ignore,
}, async () => {
  await using adaPool = await UserPool.create({ owner: NOBODY, first: 1_000_000 });
  await using gracePool = await UserPool.create({ owner: NOBODY, first: 2_000_000 });
  await Host.with(async (host) => {
    giveOwnTun(host);
    await host.start("--isolate", "--user-pool", adaPool.path);
    Deno.mkdirSync(`${host.folder}/shop`);
    Deno.writeFileSync(`${host.folder}/shop/image.tar`, ociArchive({ layers: [busyboxLayer()] }));
    await host.deploy("shop", FILE);
    await host.shell("shop", "mkdir -m 700 /data/private; echo key >/data/private/key");
    const [token = ""] = /muster-1-\S+/.exec(await host.muster("token create --voter")) ?? [];
    host.cluster.prefixes.set("grace", host.cluster.prefixes.get("ada")!);
    const flags = ["--deploys", "--isolate", "--user-pool", gracePool.path, "--token", token];
    const place = ["--host", "127.0.0.1", "--data", `${host.folder}/grace`];
    await host.cluster.start("grace", host.node, ...flags, ...place);
    const untilCopied = () => host.shown("volume list --json", /"standby":.*"state":"(ready)"/);
    await untilCopied();

    await host.muster("volume convert shop/data --users image --owner 33:34 --yes");
    await host.deploy("shop", { ...FILE, users: "image" });
    await untilCopied();
    await host.muster("volume move shop/data grace");
    assertEquals(await host.shell("shop", OWNERS), "33:34\n".repeat(3));

    await host.muster("volume convert shop/data --users one --yes");
    await host.muster("rollback shop");
    await untilCopied();
    await host.muster("volume move shop/data ada");
    assertEquals(await host.shell("shop", "cat /data/private/key"), "key\n");
    assertEquals(Deno.statSync(`${host.folder}/data/volumes/shop/data/data/private`).uid, NOBODY);
    // Each conversion has set aside the holder's files and the standby's.
    const { volumes: [volume] }: VolumeList = JSON.parse(await host.muster("volume list --json"));
    assertEquals(volume?.previousCopies?.length, 4);
  });
});
