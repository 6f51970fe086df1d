/** Runs programs with `once` in a BusyBox image, on a real node. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { faultsOfApp } from "../../../../lib/monitoring/health/mod.ts";
import { busyboxLayer, ociArchive } from "../../../support/images.ts";
import { Host } from "../host.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "./own_tun.ts";

function noting(text: string): string[] {
  return ["sh", "-c", `echo ${text} | tee -a /data/runs`];
}

Deno.test(
  "programs with once run in each deploy, and at no other time",
  NEEDS_OWN_TUN,
  () =>
    Host.with(async (host) => {
      giveOwnTun(host);
      await host.start("--isolate");
      host.write("shop/conf", "mounted");
      Deno.writeFileSync(`${host.folder}/shop/image.tar`, ociArchive({ layers: [busyboxLayer()] }));
      const runs = () => Deno.readTextFileSync(`${host.folder}/data/volumes/shop/data/data/runs`);
      const file = {
        project: "mall",
        image: { archive: "image.tar" },
        volumes: { data: { path: "/data" } },
      };
      const seed = { once: true, after: ["schema"], entrypoint: noting("seed $KEY $MODE") };
      const schema = {
        once: true,
        command: noting("$(id -un) $KEY $MODE $(cat /conf)"),
        user: "www",
        env: { MODE: "up" },
        secrets: ["KEY"],
        mounts: { "/conf": "conf" },
      };
      const ask = (op: string) => {
        const body = { op, app: "shop", project: "mall", values: { KEY: "open-sesame" } };
        return host.muster(`call ada muster.secrets ${JSON.stringify(body)}`);
      };
      // Only a real cipher shows that a dry run predicts the encrypted size.
      assertEquals(await ask("compare"), await ask("stage"));
      const out = await host.deploy("shop", {
        ...file,
        migrate: noting("hook"),
        programs: { seed, schema },
      });
      const first = "hook\nwww open-sesame up mounted\nseed\n";
      assertEquals(runs(), first);
      assertStringIncludes(out, "schema: www");
      assert(!out.includes("open-sesame"));
      await assertRejects(() => host.muster("why shop/seed"), Error, "runs only in a deploy");
      const view = JSON.parse(await host.muster("releases shop --json"));
      assertEquals([faultsOfApp(view), view.risks, view.warnings], [[], [], undefined]);

      const web = {
        protocol: "none",
        minHealthyMs: 1,
        command: ["sh", "-c", "touch /data/web; sleep 999"],
      };
      const deployWith = (fields: object) =>
        host.deploy("shop", {
          ...file,
          programs: { web, seed, schema: { once: true, ...fields } },
        });
      await assertRejects(
        () => deployWith({ command: "false" }),
        Error,
        "schema failed: it exited with status 1",
      );
      await assertRejects(
        () => deployWith({ command: "sleep 999", timeoutMs: 500, stopTimeoutMs: 100 }),
        Error,
        "did not end within 0.5 s",
      );
      await deployWith({ command: "test ! -e /data/web" });
      await host.muster("rollback shop");
      await host.muster("secret set shop KEY", "another");
      assertEquals(runs(), `${first}seed\n`);
    }),
);
