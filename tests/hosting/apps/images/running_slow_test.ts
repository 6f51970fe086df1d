/**
 * Runs programs in container images on a real, unprivileged node: their configuration, network,
 * signals, volumes and cleanup. The images are built from BusyBox, and the steps share one node.
 */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { existsSync, readdirSync } from "node:fs";
import { processTable } from "../../../../lib/base/io/processes/process_table.ts";
import { installedMain } from "../../../../scripts/package/installed.ts";
import { eventually } from "../../../support/eventually.ts";
import { freePort } from "../../../support/free_ports.ts";
import {
  busyboxLayer,
  compress,
  digestOf,
  layer,
  ociArchive,
  type TestImage,
} from "../../../support/images.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { runProgram } from "../../../support/process_cluster.ts";
import { Host } from "../host.ts";
import { succeeds } from "./needs.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "./own_tun.ts";

/** A worker that takes a service's name as its request, calls it, and replies with the outcome. */
const CALLER = `#!/bin/sh
echo '{"type":"ready"}'
field() { echo "$line" | grep -o "\\"$1\\":[^,}]*" | head -n 1 | cut -d : -f 2; }
while read -r line; do
  case $(field type) in
    '"call"') id=$(field id); printf '{"type":"call","id":%s,"service":%s,"body":42}\\n' $id $(field body);;
    '"reply"' | '"error"') printf '{"type":"reply","id":%s,"body":%s}\\n' $id "$line";;
    '"ping"') echo "$line" | sed s/ping/pong/;;
  esac
done`;
/**
 * A web server. On its stop signal, it fetches `$PEER` into the file `stops`. It logs "dirty" if it
 * sees an earlier worker's write to the root, and allocates 60 MB when the file `grow` appears.
 */
const SERVER = `#!/bin/sh
trap 'sleep 0.2; wget -qO- $PEER >>/var/run/data/stops; echo quit >>/var/run/data/stops; exit' USR1
[ -e /written ] && echo dirty >/dev/stderr
touch /written && chown 0:0 /written && echo "up as $(id -un) in $PWD" >/dev/stderr
httpd -f -p $PORT -h /www &
grow() { dd if=/dev/zero bs=60M count=1 | sleep 999 & }
while sleep 0.1; do rm /run/data/grow && grow; done 2>/dev/null`;

/**
 * An image that, like official ones, has an entrypoint and a volume owned by the user to run as.
 * Two links point into the host's directory `outside`, where nothing must be created.
 */
function serverImage(outside: string): TestImage {
  const files = layer([
    { path: "bin/entry", contents: '#!/bin/sh\nENTERED=yes exec "$@"' },
    { path: "bin/server", contents: SERVER },
    { path: "bin/caller", contents: CALLER },
    { path: "www/index.html", contents: "hello\n" },
    { path: "www/cgi-bin/peer", contents: "#!/bin/sh\necho; echo $REMOTE_ADDR" },
    { path: "run/data/", uid: 33 },
    { path: "run/data/seed", contents: "seeded\n" },
    { path: "var/run", link: "/run" },
    { path: "etc/hosts", link: `${outside}/hosts` },
    { path: "sys", link: `${outside}/sys` },
  ]);
  const config = {
    Entrypoint: ["entry"],
    Cmd: ["server"],
    Env: ["A=image", "B=image"],
    WorkingDir: "/run/data",
    StopSignal: "SIGUSR1",
    ExposedPorts: { "80/tcp": {} },
    Volumes: { "/var/run/data": {} },
  };
  return { layers: [busyboxLayer(), files], config };
}

function writeArchive(host: Host, app: string, image: TestImage): { archive: string } {
  host.write(`${app}/image.tar`, "");
  Deno.writeFileSync(`${host.folder}/${app}/image.tar`, ociArchive(image));
  return { archive: "image.tar" };
}

async function get(url: string): Promise<string> {
  return await (await fetch(url, { headers: { connection: "close" } })).text();
}

async function assertTerminal({ node, token }: Host, app: string): Promise<void> {
  const args = ["exec", app, "-t", "--clusterip", node.address, "--token", token];
  const { out, err } = await runProgram(await installedMain(), ...args, "--", "busybox", "tty");
  assertMatch(out, /^\/dev\/pts\/0/, err);
}

/**
 * The helper processes of a host's sandboxes: each has a `pasta` process, which provides its
 * network, and a shell, the keeper, which cleans up after it.
 */
async function helpersOf(host: Host): Promise<{ pid: number; name?: string }[]> {
  const rows = await processTable();
  const environments = await Promise.all(
    rows.map(({ pid }) => Deno.readTextFile(`/proc/${pid}/environ`).catch(() => "")),
  );
  const groups = rows.filter((_, at) => environments[at]?.includes(`MUSTER_SCRATCH=${host.folder}`))
    .map(({ group }) => group);
  return rows.filter(({ group }) => groups.includes(group));
}

Deno.test(
  "applications run in images, for a user without privileges",
  NEEDS_OWN_TUN,
  (t) =>
    Host.with(async (host) => {
      const isRoot = Deno.uid() === 0;
      giveOwnTun(host, "600");
      const start = () => host.start("--isolate", "--tcp-host", "127.0.0.2");
      const allowTun = () => {
        if (isRoot) Deno.chmodSync(`/proc/${host.node.pid}/root/dev/net/tun`, 0o666);
      };
      await start();
      const logged = (pattern: RegExp) => host.shown("logs blog/ --lines 999", pattern);
      const volume = `${host.folder}/data/volumes/blog/data/data`;
      const port = freePort();
      const privatePort = freePort();
      const web = { http: { port, bind: "127.0.0.1" }, minHealthyMs: 0 };
      const blog = {
        image: writeArchive(host, "blog", serverImage(host.folder)),
        env: { B: "file", PEER: `$MUSTER_TCP_HOST:${privatePort}` },
        volumes: { data: { path: "/var/run/data" } },
        migrate: "sh -c 'cat; echo migrate $ENTERED $(cat seed)'",
        programs: {
          web: { ...web, maxMemory: "50M" },
          db: {
            command: "httpd -f -p $PORT -h /www",
            tcp: { port: privatePort },
            check: "wget -qO- 127.0.0.1:$PORT",
            stopSignal: "SIGTERM",
            singleton: true,
            minHealthyMs: 0,
          },
          mirror: { command: "cat", protocol: "plain", minHealthyMs: 0 },
          caller: { command: "caller", allow: ["call:mirror"] },
          nightly: {
            command: ["sh", "-c", "echo cron $ENTERED $(id -u)"],
            cron: "0 0 29 2 *",
            user: 7,
          },
        },
      };

      await t.step(
        "a `runtime` image needs no shell, and runs hooks and workers on the release's files",
        async () => {
          const contents = Deno.readFileSync("/bin/busybox");
          const layers = [layer([{ path: "opt/busybox", contents, mode: 0o755 }])];
          // If the `LD_` variables reached a process on the host, its dynamic loader would write
          // `leak`.
          const Env = [
            "PATH=/opt",
            "a.b=c",
            "LD_DEBUG=files",
            `LD_DEBUG_OUTPUT=${host.folder}/leak`,
          ];
          await host.deploy("shop", {
            runtime: writeArchive(host, "shop", {
              layers,
              config: { Env, Entrypoint: ["absent"] },
            }),
            volumes: { files: { path: "files" } },
            install: ["busybox", "cp", "/proc/self/environ", "variables"],
            migrate: ["busybox", "cp", "variables", "files/"],
            programs: { shop: { command: ["busybox", "cat"], protocol: "plain", minHealthyMs: 0 } },
          });
          assertMatch(await host.muster("call shop 42"), /42/);
          const variables = Deno.readTextFileSync(
            `${host.folder}/data/volumes/shop/files/data/variables`,
          ).split("\0");
          assertEquals(Env.filter((each) => !variables.includes(each)), []);
          await assertTerminal(host, "shop");
          assert(!readdirSync(host.folder).some((name) => name.startsWith("leak")));
        },
      );

      await t.step("a host that cannot run an image says why, until that is fixed", async () => {
        if (isRoot) {
          await assertRejects(() => host.deploy("blog", blog), Error, "cannot open /dev/net/tun");
        }
        allowTun();
        await host.deploy("blog", blog);
      });

      await t.step("an image starts as it is configured", async () => {
        await logged(/(up as www in \/run\/data)/);
        await logged(/(migrate yes seeded)/);
        await host.muster("schedule run blog/nightly");
        await logged(/(cron yes 7)/);
        assertMatch(await host.muster("call mirror 42"), /42/);
        assertMatch(
          await host.shell("blog", "echo $A $B $ENTERED $HOME"),
          /^image file \/var\/www/,
        );
        assert(!existsSync(`${host.folder}/hosts`) && !existsSync(`${host.folder}/sys`));
      });

      await t.step("exec -t has a terminal", () => assertTerminal(host, "blog"));

      await t.step("a worker may call only what allow lists", async () => {
        assertMatch(await host.muster('call caller "mirror" --timeout 30s'), /"body": ?42/);
        assertMatch(await host.muster('call caller "shop" --timeout 30s'), /FORBIDDEN/);
      });

      await t.step("a digest gives no access to another application's layer", async () => {
        const base = busyboxLayer();
        const bytes = Buffer.from(ociArchive({ layers: [base] }));
        // The archive has the digest and size of blog's layer, but not its contents.
        const blob = compress(base, "gzip");
        const at = bytes.indexOf(blob);
        host.write("other/image.tar", "");
        Deno.writeFileSync(`${host.folder}/other/image.tar`, bytes.fill(0, at, at + blob.length));
        assert(existsSync(`${host.folder}/data/apps/blog/objects/${digestOf(blob).split(":")[1]}`));
        const other = {
          image: { archive: "image.tar" },
          programs: { other: blog.programs.mirror },
        };
        await assertRejects(() => host.deploy("other", other), Error, "is corrupt");
      });

      await t.step("a sandbox reaches private ports and the node, but not the proxy", async () => {
        assertEquals(await get(`http://127.0.0.1:${port}`), "hello\n");
        // To the program, a client from outside must not appear to come from 127.0.0.1.
        assertMatch(await get(`http://127.0.0.2:${privatePort}/cgi-bin/peer`), /10\.254\.253\./);
        const script =
          `wget -qO- $PEER; nc $(echo $MUSTER_CLUSTERIP | tr : ' ') -e true && echo node
        nc 127.0.0.1 ${port} -e true || echo closed`;
        assertMatch(await host.shell("blog", script), /^hello\nnode\nclosed/);
      });

      await t.step("a worker gets the image's STOPSIGNAL while its network is up", async () => {
        await host.muster("reload blog/web");
        assertEquals(Deno.readTextFileSync(`${volume}/stops`), "hello\nquit\n");
      });

      await t.step("a worker that exceeds maxMemory is replaced", async () => {
        Deno.writeTextFileSync(`${volume}/grow`, "");
        await logged(/over its limit.*(up as www)/s);
      });

      await t.step("when pasta dies, its worker restarts on a clean root file system", async () => {
        for (const name of readdirSync(volume)) Deno.removeSync(`${volume}/${name}`);
        for (const { pid, name } of await helpersOf(host)) {
          // The kill may fail, since the pasta of a replaced worker may have exited by now.
          if (name?.startsWith("pas")) succeeds(`kill -KILL ${pid}`);
        }
        assert(!(await logged(/(.*pasta.*has ended.*up as www)/s)).includes("dirty"));
        assertEquals(readdirSync(volume), [], "a volume is seeded only once");
      });

      await t.step("an image that listens on another port fails its deploy", async () => {
        const image = writeArchive(host, "deaf", { layers: [busyboxLayer()] });
        const http = { ...web.http, port: freePort() };
        const programs = {
          web: { ...web, http, command: "httpd -f -p 81", listen: 80, startTimeoutMs: 8_000 },
        };
        await assertRejects(
          () => host.deploy("deaf", { image, programs }),
          Error,
          "does not listen on port 80",
        );
      });

      // Seeding copies the files that the image has at a volume's path into the empty volume.
      await t.step("a volume is not seeded while the live release's programs use it", async () => {
        const layers = [busyboxLayer(), layer([{ path: "full/seed", contents: "seeded" }])];
        const image = writeArchive(host, "wiki", { layers });
        const idle = { command: "sleep 999", protocol: "none", minHealthyMs: 0 };
        const deploy = (path: string, programs: object) =>
          host.deploy("wiki", { image, volumes: { data: { path } }, programs });
        await deploy("/typo", { idle });
        await assertRejects(() => deploy("/full", { idle, added: idle }), Error, "same programs");
        await deploy("/full", { idle });
        assertEquals(readdirSync(`${host.folder}/data/volumes/wiki/data/data`), ["seed"]);
        await host.muster("undeploy wiki");
      });

      await t.step("a change to a mounted file or secret replaces the program", async () => {
        const config = { Volumes: { "/conf": {} } };
        const mounts = { "/conf": "conf", "/data/key": { secret: "KEY" } };
        const command = ["sh", "-c", "/conf/show >/data/seen; exec sleep 999"];
        const site = {
          image: writeArchive(host, "site", { layers: [busyboxLayer()], config }),
          volumes: { data: { path: "/data", seed: "first" } },
          migrate: "cp /conf/text /data/migrated",
          programs: { site: { command, mounts, protocol: "none", minHealthyMs: 0 } },
        };
        const seen = `${host.folder}/data/volumes/site/data/data/seen`;
        const sees = (text: string) =>
          eventually(text, () => Deno.readTextFileSync(seen).trim() === text);
        host.write("site/conf/show", "#!/bin/sh\ncat /conf/text /data/key; echo $KEY");
        Deno.chmodSync(`${host.folder}/site/conf/show`, 0o755);
        host.write("site/conf/text", "one ");
        host.write("site/first/seen", "");
        await host.muster("secret set site KEY", "old");
        await host.deploy("site", site);
        await sees("one old");
        host.write("site/conf/text", "two ");
        await host.deploy("site", site);
        await sees("two old");
        await host.muster("secret set site KEY", "new");
        await sees("two new");
        assertMatch(await host.shell("site", "cat /data/migrated /data/key"), /^two new/);
        await assertTerminal(host, "site");
        await host.muster("undeploy site");
      });

      await t.step("a killed node leaves no process; a restart deletes stale layers", async () => {
        const roots = `${host.folder}/data/muster.isolation/roots`;
        // Health checks have short-lived writable layers too, so look for the web worker's.
        const webLayer = readdirSync(roots).find((name) =>
          existsSync(`${roots}/${name}/upper/written`)
        );
        // The rename hides the layer from its keeper, so it stays behind as after a power failure.
        Deno.renameSync(`${roots}/${webLayer}`, `${roots}/left`);
        await host.cluster.kill(host.node);
        await secondsUntil("all have ended", async () => (await helpersOf(host)).length === 0);
        await eventually("only that layer is left", () => readdirSync(roots).join() === "left");
        await start();
        allowTun();
        await eventually("the layer is removed", () => !existsSync(`${roots}/left`));
        await secondsUntil(
          "it serves again",
          async () => await get(`http://127.0.0.1:${port}`).catch(() => "") === "hello\n",
        );
      });
    }),
);
