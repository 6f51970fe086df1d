/** Counts the requests of a project's deploys that Docker Hub's quota would count. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Host } from "../../../hosting/apps/host.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { HubRegistry } from "../../../support/hub_registry.ts";
import {
  busyboxLayer,
  compress,
  digestOf,
  layer,
  type TestImage,
} from "../../../support/images.ts";
import { LOGIN } from "../../../support/registry.ts";

/** `store` has a volume, and shares its image with `helper`. Only `web` starts a worker. */
const COMPOSE_FILE = `
services:
  helper: { image: REGISTRY/store:1 }
  store: { image: REGISTRY/store:1, volumes: [rows:/data] }
  mailer: { image: REGISTRY/site:1 }
  web: { image: REGISTRY/site:1, init: true }
volumes: { rows: {} }
x-muster:
  helper: { cron: 0 0 29 2 * }
  store: { cron: 0 0 29 2 * }
  mailer: { cron: 0 0 29 2 * }
  web: { minHealthyMs: 0 }
`;

const BASE = busyboxLayer();

/** Turns an OCI manifest into Docker's, whose configuration alone has a `HEALTHCHECK`. */
function inDockerFormat(manifest: string): string {
  return manifest.replace("oci.image.manifest.v1", "docker.distribution.manifest.v2")
    .replace("oci.image.config.v1", "docker.container.image.v1")
    .replaceAll("oci.image.layer.v1.tar+gzip", "docker.image.rootfs.diff.tar.gzip");
}

function image(version: string): TestImage {
  return {
    layers: [BASE, layer([{ path: "version", contents: `${version}\n` }])],
    config: {
      Cmd: ["sleep", "600"],
      Healthcheck: { Test: ["CMD", "true"] },
    },
  };
}

/** Runs as steps of another test, which saves starting a node. */
export async function testPullQuota(t: Deno.TestContext, host: Host): Promise<void> {
  await using hub = new HubRegistry();
  hub.push("store:1", image("store 1"));
  hub.push("site:1", image("site 1"), inDockerFormat);
  host.write("quota/compose.yaml", COMPOSE_FILE.replaceAll("REGISTRY", hub.address));
  let environment = {};
  let output = "";

  async function deploy(code: number, ...flags: string[]): Promise<void> {
    const access = ["--clusterip", host.node.address, "--token", host.token];
    const args = ["deploy", `${host.folder}/quota`, ...flags, ...access];
    const result = await startProgram(args, { environment }).done;
    output = result.err + result.out;
    assertEquals(result.code, code, output);
  }
  const getsOf = (...flags: string[]) => hub.manifestGetsOf(() => deploy(0, ...flags));

  await t.step("a used-up quota names the login that is missing, or in use", async () => {
    hub.isExhausted = true;
    await deploy(1);
    assertMatch(output, /without a login: .* MUSTER_REGISTRY_LOGIN=USER:PASSWORD@127\.0\.0\.1/);
    environment = { MUSTER_REGISTRY_LOGIN: `${LOGIN.user}:${LOGIN.password}@${hub.address}` };
    await deploy(1).finally(() => hub.isExhausted = false);
    assertMatch(output, /limits the rate of pulls for the login ada: try again later/);
  });

  await t.step(
    "a dry run downloads only the configurations, for one more GET each",
    async () => {
      assertEquals(await getsOf("--dry-run"), 6);
      assertEquals(hub.downloads.splice(0).length, 2);
    },
  );

  await t.step("a first deploy gets each image's index, manifest and blobs once", async () => {
    assertEquals(await getsOf(), 4);
    assertEquals(hub.downloads.splice(0).length, 6);
  });

  await t.step("an unchanged deploy gets no manifest, even with --pull", async () => {
    assertEquals(await getsOf("--pull"), 0);
  });

  await t.step("without a digest from HEAD, it gets each tag once", async () => {
    hub.sendsDigest = false;
    assertEquals(await getsOf("--pull").finally(() => hub.sendsDigest = true), 2);
  });

  await t.step("a tag that has moved costs two, unless a volume keeps its image", async () => {
    hub.push("store:1", image("store 2"));
    hub.push("site:1", image("site 2"));
    assertEquals(await getsOf(), 2);
    assertMatch(output, /mailer, web deployed; helper, store unchanged$/);
    assert(!hub.downloads.includes(digestOf(compress(BASE, "gzip"))));
  });

  await t.step("the same holds for an application without Compose", async () => {
    const programs = { idle: { command: "true", cron: "0 0 29 2 *" } };
    const file = { name: "tool", runtime: `${hub.address}/site:1`, programs };
    host.write("tool/services.json", JSON.stringify(file));
    const deployTool = () => host.muster(`deploy ${host.folder}/tool`);
    assertEquals(await hub.manifestGetsOf(deployTool), 2);
    assertEquals(await hub.manifestGetsOf(deployTool), 0);
  });

  await t.step("a foreign layer behind an index is refused, and not downloaded", async () => {
    let requests = 0;
    const loopback = { hostname: "127.0.0.1", port: 0, onListen() {} };
    await using other = Deno.serve(loopback, () => new Response(`${requests++}`));
    const urls = `"urls":["http://127.0.0.1:${other.addr.port}/"]`;
    hub.push("site:1", image("site 3"), (json) => json.replaceAll('+gzip"', `$&,${urls}`));
    await deploy(1);
    assertMatch(output, /it has a foreign layer/);
    assertEquals(requests, 0);
  });
}
