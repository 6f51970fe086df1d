/**
 * Tests, on a real node, that common failures of container images are explained and recoverable: a
 * database whose first setup is interrupted, a port that collides with the node's, and a full disk.
 */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { freePort } from "../../../support/free_ports.ts";
import { busyboxLayer, layer, ociArchive } from "../../../support/images.ts";
import { MountNamespace, NEEDS_MOUNTS } from "../../../support/mount_namespace.ts";
import { Host } from "../host.ts";
import { NEEDS_IMAGES } from "./needs.ts";
import { createTun } from "./own_tun.ts";

/**
 * A fake database, whose setup runs the script in `$SETUP`. Like the entrypoints of official
 * images, it skips the setup if one has ever begun. With an empty `$SETUP`, a first start fails
 * before it writes anything.
 */
const DATABASE = `#!/bin/sh -e
if [ ! -e /data/tables/system ]; then
  : "\${SETUP:?}"
  touch /data/tables/system
  eval "$SETUP"
  touch /data/tables/users
fi
exec httpd -f -p $PORT`;
const CGI = "#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'";
const FILES = [
  { path: "bin/database", contents: DATABASE },
  { path: "data/tables/seed" },
  { path: "cgi-bin/fill", contents: `${CGI}; cat /dev/zero >/tmp/big` },
  { path: "cgi-bin/size", contents: `${CGI}; df -m /` },
];

Deno.test("common failures of images are explained, and an operator can fix them", {
  ignore: NEEDS_IMAGES.ignore || NEEDS_MOUNTS.ignore,
}, (t) =>
  Host.with(async (host) => {
    await using namespace = await MountNamespace.create();
    const data = `${host.folder}/data`;
    await namespace.run(`mkdir ${data}; mount -t tmpfs -o size=128m small ${data}
      ${createTun()}`);
    host.enter(namespace);
    await host.start("--isolate");
    const archive = ociArchive({ layers: [busyboxLayer(), layer(FILES)] });
    const deploy = (app: string, program: object, fields: object = {}) => {
      host.write(`${app}/image.tar`, "");
      Deno.writeFileSync(`${host.folder}/${app}/image.tar`, archive);
      const main = { listen: 80, minHealthyMs: 0, ...program };
      return host.deploy(app, { image: { archive: "image.tar" }, programs: { main }, ...fields });
    };
    const tcp = () => ({ tcp: { port: freePort() } });
    const deployDatabase = (
      app: string,
      SETUP: string,
      port: object = tcp(),
      fields: object = {},
    ) =>
      deploy(app, { command: "database", env: { SETUP }, ...port }, {
        volumes: { data: { path: "/data" } },
        ...fields,
      });

    await t.step("a database is refused a volume on which its setup was interrupted", async () => {
      await assertRejects(() => deployDatabase("db", ""), Error, "SETUP");
      await assertRejects(() => deployDatabase("db", "exit 7"), Error, "code 7");
      await assertRejects(() => deployDatabase("db", "true"), Error, "volume delete db/data");
      await host.muster("volume delete db/data");
      await deployDatabase("db", "sleep 11");
      await host.shown("logs db/main", /(is not ready yet: it does not listen)/);
      await host.muster("undeploy db");
      await deployDatabase("db", "");
      assertEquals(await host.shell("db", "echo $(ls /data/tables)"), "seed system users\n");
    });

    await t.step("an interrupted setup is accepted once adopted, or in a web program", async () => {
      await assertRejects(() => deployDatabase("kept", "exit 7"));
      await host.muster("volume adopt kept/data ada");
      await deployDatabase("kept", "");
      const web = { http: { port: freePort(), bind: "127.0.0.1" } };
      await assertRejects(() => deployDatabase("wiki", "exit 7", web));
      assertMatch(await deployDatabase("wiki", "", web), /may\s+be\s+incomplete/);
    });

    // The first deploy fails in each case, but the files come from `migrate`, from an operator, or
    // from a database that had already become ready.
    await t.step("a volume that may have real data is not refused", async () => {
      await assertRejects(() =>
        deployDatabase("loaded", "exit 7", tcp(), { migrate: "touch /data/rows" })
      );
      await deployDatabase("loaded", "");

      await assertRejects(() => deployDatabase("copied", ""));
      await namespace.run(`touch ${data}/volumes/copied/data/data/tables/system`);
      await deployDatabase("copied", "");

      const served = { ...tcp(), minHealthyMs: 60_000 };
      const crash = "httpd -p $PORT; until [ -e /data/crash ]; do sleep 0.1; done; exit 7";
      const failed = assertRejects(() => deployDatabase("served", crash, served), Error, "code 7");
      await host.shown("ps", /served\/main.*(ready)/);
      await namespace.run(`touch ${data}/volumes/served/data/data/crash`);
      await failed;
      await deployDatabase("served", "");
    });

    const http = { port: freePort(), bind: "127.0.0.1" };
    // The node's port is forwarded into the sandbox. If `listen` names the same port, the node
    // appears on another one there.
    await t.step("a clash with the node's port is explained, and `listen` fixes it", async () => {
      const port = Number(host.node.address.split(":")[1]);
      const command = `httpd -f -p ${port}`;
      await assertRejects(
        () => deploy("hog", { command, http }),
        Error,
        `${port} leads to the node`,
      );
      const script = `nc $MUSTER_CLUSTERIP </dev/null && exec ${command}`;
      await deploy("hog", { command: ["sh", "-c", script], http, listen: port, allow: ["call:x"] });
    });

    // What a program writes outside its volumes goes to a writable layer, which a restart discards.
    await t.step("status names the program that filled the disk; a restart frees it", async () => {
      const get = async (name: string) =>
        await (await fetch(`http://127.0.0.1:${http.port}/cgi-bin/${name}`)).text();
      await get("fill");
      await host.shown("status --json", /(largest: hog\/main writable layer \(\d+%\))/);
      assertMatch(
        await host.muster("disk"),
        /writable layer +! muster restart hog\/main --node ada/,
      );
      assertEquals(await host.shell("db", "echo ok >/tmp/file; cat /tmp/file"), "ok\n");
      await host.muster("restart db/main --node ada");
      await host.muster("restart hog/main --node ada");
      assertMatch(await get("size"), /overlay +128 /);
      await host.shown("status --json", /(db\/main started while the disk)/);
    });

    await t.step("disk counts a shared image once, and prune frees an old one", async () => {
      const extra = layer([{ path: "extra", contents: "x".repeat(4_194_304) }]);
      const larger = ociArchive({ layers: [busyboxLayer(), layer(FILES), extra] });
      Deno.writeFileSync(`${host.folder}/hog/larger.tar`, larger);
      const program = { command: "httpd -f -p 80", http };
      await deploy("hog", program, { image: { archive: "larger.tar" } });
      await deploy("hog", program);
      await host.shown("disk hog", /(\dM +old images +muster prune hog)/);
      assertMatch(await host.muster("disk hog"), /shared, counted once\n.* image /);
      await host.muster("prune hog");
      await host.shown("disk", /^(?!.*(?:old images|temporary files|outside Muster))()/s);
    });
  }));
