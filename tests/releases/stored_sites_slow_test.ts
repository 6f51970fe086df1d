// Upgrade tests for web applications. The staging environments, Basic Auth passwords and container
// images that the older release cdff3962 stored must survive an upgrade, and this
// version must restore them from that release's backups.
import { assertEquals, assertMatch } from "@std/assert";
import { execFileSync } from "node:child_process";
import { NEEDS_IMAGES } from "../hosting/apps/images/needs.ts";
import { NEEDS_RESTIC } from "../hosting/backups/backup_site.ts";
import { Webhook } from "../support/alerts/webhook.ts";
import { freePort } from "../support/free_ports.ts";
import { busyboxLayer, layer, ociArchive } from "../support/images.ts";
import { inFolder } from "../support/in_folder.ts";
import { untilPasses } from "../support/polling.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { VersionedCluster } from "../support/versioned_cluster.ts";

const ignore = !HAS_RELEASES || NEEDS_RESTIC.ignore;
const HTTP = { bind: "127.0.0.1", shutdownDelayMs: 0 };

/** Waits until a port answers with the `expected` page (a string) or error status (a number). */
function serves(port: number, expected: string | number, login?: string): Promise<void> {
  const headers = new Headers({ connection: "close" });
  if (login !== undefined) headers.set("authorization", `Basic ${btoa(login)}`);
  return untilPasses(async () => {
    const response = await fetch(`http://127.0.0.1:${port}/`, { headers });
    const page = await response.text();
    assertEquals(response.ok ? page.trim() : response.status, expected);
  });
}

/** The format version in the manifest of the latest backup. */
function manifestFormat({ folder, environment }: VersionedCluster): number {
  const options = ["--repo", `${folder}/repository`, "--no-cache", "--no-lock"];
  const dump = ["dump", "--tag", "part=manifest", "latest", "/manifest.json"];
  const env = { ...Deno.env.toObject(), ...environment };
  return JSON.parse(execFileSync("restic", [...options, ...dump], { env, encoding: "utf8" }))
    .format;
}

/**
 * An image of a web server. Each word of its page checks one thing: `version` comes from the upper
 * layer, the color and the user from the image's configuration, and the note from its volume.
 */
function blogImage(version: string): Uint8Array {
  const server = `#!/bin/sh
    echo ${version} $COLOR $(id -un) $(cat note) > /tmp/index.html
    exec httpd -f -p $PORT -h /tmp`;
  const files = layer([
    { path: "bin/server", contents: server },
    { path: "data/", uid: 33 },
    { path: "data/note", contents: "seeded" },
  ]);
  const config = {
    Cmd: ["server"],
    Env: ["COLOR=red"],
    User: "www",
    WorkingDir: "/data",
    ExposedPorts: { "80/tcp": {} },
    Volumes: { "/data": {} },
  };
  return ociArchive({ layers: [busyboxLayer(), files], config });
}

Deno.test(
  "a staging environment and its passwords from release cdff3962 survive an upgrade",
  { ignore },
  (t) =>
    inFolder(async (dir) => {
      const released = await mainOf("cdff3962");
      await using hook = new Webhook();
      await using site = new VersionedCluster(dir, released);
      const port = freePort();
      const stagingPort = freePort();
      const shop = {
        programs: { web: { static: ".", http: { ...HTTP, port } } },
        environments: {
          staging: { programs: { web: { http: { port: stagingPort, basicAuth: "TESTERS" } } } },
        },
      };
      const deployStaging = (page: string): Promise<string> =>
        site.ok(`deploy ${site.write("shop", shop, { "index.html": page })} --environment staging`);
      const assertServes = async (stagingPage: string): Promise<void> => {
        await serves(port, "public");
        await serves(stagingPort, stagingPage, "ada:open: sesame");
        await serves(stagingPort, 401);
        await serves(stagingPort, 401, "ada:wrong");
        assertMatch(await site.ok("releases shop --json"), /"siblings":\[[^\]]*"shop-staging"/);
      };
      await site.found();
      await site.ok("secret set shop-staging TESTERS", "# Testers\nada:open: sesame\n");
      await site.ok(`deploy ${site.write("shop", shop, { "index.html": "public" })}`);
      for (const page of ["one", "two"]) await deployStaging(page);
      await site.ok("alerts add team", hook.url("team"));
      await site.backUp();

      await t.step("this version serves old deploys, and accepts their services.json", async () => {
        await site.upgradeStopped();
        await assertServes("two");
        await site.ok("rollback shop-staging");
        await assertServes("one");
        await deployStaging("three");
        await assertServes("three");
      });

      await t.step("the old release's backup restores the sites and alert channel", async () => {
        // A backup has format 2 once it contains alert channels.
        assertEquals(manifestFormat(site), 2);
        await site.recover();
        await assertServes("two");
        hook.received.length = 0;
        await site.ok("alerts test team");
        assertEquals(JSON.parse(hook.requests("team")[0]!.body).isTest, true);
      });
    }),
);

Deno.test(
  "an image deployed by release cdff3962 survives an upgrade",
  { ignore: ignore || NEEDS_IMAGES.ignore },
  (t) =>
    inFolder(async (dir) => {
      const released = await mainOf("cdff3962");
      await using site = new VersionedCluster(dir, released, "--isolate");
      const port = freePort();
      const blog = {
        image: { archive: "image.tar" },
        volumes: { data: { path: "/data" } },
        programs: { web: { http: { ...HTTP, port }, minHealthyMs: 0 } },
      };
      const deploy = async (version: string): Promise<void> => {
        const directory = site.write("blog", blog, { "image.tar": blogImage(version) });
        await site.ok(`deploy ${directory}`);
        Deno.removeSync(directory, { recursive: true });
      };
      await site.found();
      for (const version of ["one", "two"]) await deploy(version);
      await serves(port, "two red www seeded");
      Deno.writeTextFileSync(`${dir}/ada/volumes/blog/data/data/note`, "edited");
      await site.backUp();

      await t.step("this version runs old deploys, and reuses their base layer", async () => {
        await site.upgradeStopped();
        await serves(port, "two red www edited");
        await site.ok("rollback blog");
        await serves(port, "one red www edited");
        await deploy("three");
        await serves(port, "three red www edited");
      });

      await t.step("the old release's backup restores the layers and the volume", async () => {
        await site.recover();
        await serves(port, "two red www edited");
      });
    }),
);
