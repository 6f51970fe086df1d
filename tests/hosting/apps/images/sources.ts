/**
 * Deploys images from a local registry, a Dockerfile and an archive to a real node. It changes
 * `/etc/containers` and mounts over skopeo, so `sources_slow_test.ts` runs it in private namespaces.
 */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { type RunningProgram, startProgram } from "../../../support/cli_harness.ts";
import { eventually } from "../../../support/eventually.ts";
import {
  buildImage,
  busyboxLayer,
  compress,
  digestOf,
  layer,
  type TestImage,
} from "../../../support/images.ts";
import { outputOf } from "../../../support/output_of.ts";
import { LOGIN, Registry } from "../../../support/registry.ts";
import { Host } from "../host.ts";
import { FaultyProxy } from "./faulty_proxy.ts";

assert(Deno.env.has("IN_OWN_NAMESPACES"), "Run sources_slow_test.ts");

const ADDRESS = "10.77.0.1";
const BASE = busyboxLayer();
const PADDING = randomBytes(50_000);
const WEB = {
  command: "env >/www/env; exec httpd -f -h /www -p 127.0.0.1:$PORT",
  http: { port: 3000 },
  minHealthyMs: 0,
};
const STAGING = { environments: { staging: { programs: { web: { http: { port: 3001 } } } } } };
/** Imitates the skopeo of Ubuntu 22.04, which lacks `--preserve-digests`. */
const OLD_SKOPEO = `#!/bin/sh
  case "$*" in *--help) exit 0;; *--preserve-digests*) exit 1;; esac
  exec /etc/containers/skopeo "$@"`;

/** An image with a shared base layer, and a top layer with this start page. */
function site(page: string): TestImage {
  const top = layer([{ path: "www/index.html", contents: page }, {
    path: "www/padding",
    contents: PADDING,
  }]);
  return {
    layers: [BASE, top],
    config: { Env: ["PATH=/bin"], Healthcheck: { Test: ["CMD", "true"] } },
  };
}

function layerDigest({ layers }: TestImage, at: number): string {
  return digestOf(compress(layers[at]!, "gzip"));
}

async function page(path = ""): Promise<string> {
  const headers = { connection: "close" };
  return await (await fetch(`http://127.0.0.1:3000/${path}`, { headers })).text();
}

/** Deploys the application `shop` to a host, with a given image as its `runtime`. */
class Shop {
  /** More top-level fields for services.json. */
  fields: object = { secrets: "*" };
  /** The variables of the deploy command. */
  env: Record<string, string> = {};
  token: string;

  constructor(readonly host: Host) {
    this.token = host.token;
  }

  start(runtime: unknown, ...flags: string[]): RunningProgram {
    const { host } = this;
    const programs = { web: { ...WEB, on: { web: "yes" } } };
    host.write(
      "shop/services.json",
      JSON.stringify({ name: "shop", runtime, programs, ...this.fields }),
    );
    return startProgram([
      "deploy",
      `${host.folder}/shop`,
      ...flags,
      "--clusterip",
      host.node.address,
      "--token",
      this.token,
    ], { environment: this.env });
  }

  async deploy(runtime: unknown, ...flags: string[]): Promise<string> {
    const { code, out, err } = await this.start(runtime, ...flags).done;
    console.log(out, err);
    assertEquals(code, 0);
    return out;
  }

  async assertRefused(runtime: unknown, reason: RegExp, ...flags: string[]): Promise<void> {
    const { code, out, err } = await this.start(runtime, ...flags).done;
    console.log(out, err);
    assert(code !== 0);
    assertMatch(err, reason);
    assert(!err.includes(LOGIN.password));
  }

  async logIn(registry: string, password: string = LOGIN.password): Promise<void> {
    await this.host.muster(
      "secret set shop MUSTER_REGISTRY_LOGIN",
      `${LOGIN.user}:${password}@${registry}`,
    );
  }

  /** Lists a directory under the node's `data/apps`. */
  stored(directory: string): string[] {
    return readdirSync(`${this.host.folder}/data/apps/${directory}`);
  }

  sh(script: string): Promise<string> {
    return outputOf(["sh", "-ec", script], this.host.folder);
  }
}

Deno.test(
  "images are pulled from a registry, built from a Dockerfile, or read from an archive",
  { sanitizeOps: false, sanitizeResources: false },
  (t) =>
    Host.with(async (host) => {
      await host.start("--isolate", "--tag", "web=yes");
      const shop = new Shop(host);
      await fromRegistry(t, shop);
      await withoutRegistry(t, shop);
    }),
);

async function fromRegistry(t: Deno.TestContext, shop: Shop): Promise<void> {
  const { host } = shop;
  await shop.sh(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key \\
    -out cert -subj /CN=registry -addext subjectAltName=IP:${ADDRESS}`);
  const tls = { certificate: `${host.folder}/cert`, key: `${host.folder}/key` };
  await using registry = await Registry.start({ address: `${ADDRESS}:0`, tls, hasLogin: true });
  using proxy = new FaultyProxy(registry.address, {
    cert: Deno.readTextFileSync(tls.certificate),
    key: Deno.readTextFileSync(tls.key),
  });
  await proxy.listen(ADDRESS);
  const first = registry.push("shop:1", site("one"));
  const tagged = (tag: string) => `${proxy.address}/shop:${tag}`;

  await t.step(
    "a pull needs a trusted certificate and a login, which no program gets",
    async () => {
      await shop.assertRefused(first, /certificate is not trusted/);
      for (const { address } of [registry, proxy]) {
        await shop.sh(`install -D cert /etc/containers/certs.d/${address}/ca.crt`);
      }
      await shop.assertRefused(first, /needs a login: run muster secret set shop/);
      await shop.logIn(registry.address);
      assertNotMatch(await shop.deploy(first, "--dry-run"), /Pulled/);
      assertMatch(await shop.deploy(first), new RegExp(buildImage(site("one")).digest));
      assertEquals(await page(), "one");
      assertMatch(await page("env"), /MUSTER_APP/);
      assertNotMatch(await page("env"), /REGISTRY/);
      assertMatch(await shop.deploy(first), /unchanged.*is up to date/s);
    },
  );

  await t.step("another registry does not get the login", async () => {
    await shop.assertRefused(tagged("1"), /is for another registry/);
    const sent = btoa(`${LOGIN.user}:${LOGIN.password}`);
    assert(!proxy.requests.some(({ headers }) => headers.authorization?.includes(sent)));
  });

  await t.step("each failure has a clear error, and the live release keeps serving", async () => {
    const digest = layerDigest(site("two"), 1);
    registry.push("shop:2", site("two"));
    registry.push("shop:mips", { ...site("two"), architecture: "mips" });
    await shop.logIn(proxy.address, "wrong");
    await shop.assertRefused(tagged("2"), /refused the login/);
    await shop.logIn(proxy.address);
    await shop.assertRefused(tagged("429"), /has no such image or tag/);
    await shop.assertRefused(tagged("mips"), /it is for linux\/mips, and the members are/);
    const reasons = {
      429: /limits the rate/,
      cut: /connection to .* was cut/,
      endless: /more than the manifest states/,
    };
    for (const kind of ["429", "cut", "endless"] as const) {
      proxy.fault = { kind, digest };
      await shop.assertRefused(tagged("2"), reasons[kind]);
    }
    proxy.fault = { kind: "silent", digest };
    proxy.requests.length = 0;
    const interrupted = shop.start(tagged("2"));
    await eventually(
      "the download",
      () => proxy.requests.some(({ url }) => url?.endsWith(digest)),
      [],
      60_000,
    );
    interrupted.signal();
    await interrupted.done;
    await eventually("the end of the pull", () => shop.stored(".tmp").length === 0);
    proxy.fault = undefined;
    Deno.writeFileSync(
      registry.blobPath(digest),
      Deno.readFileSync(registry.blobPath(digest)).fill(0, 99, 199),
    );
    await shop.assertRefused(tagged("2"), /sent a corrupt layer/);
    assertEquals(await page(), "one");
  });

  await t.step("a layer that the node already has is neither pulled nor read again", async () => {
    const base = layerDigest(site("two"), 0);
    const path = `${host.folder}/data/apps/shop/objects/${base.replace("sha256:", "")}`;
    const intact = Deno.readFileSync(path);
    Deno.writeFileSync(path, new Uint8Array(intact.length));
    registry.push("shop:2", site("two"));
    shop.fields = { ...shop.fields, volumes: { cache: { path: "cache", perMember: true } } };
    await shop.deploy(first, "--image", tagged("2"));
    assertEquals(await page(), "two");
    assert(!proxy.requests.some(({ url }) => url?.endsWith(base)));
    Deno.writeFileSync(path, intact);
  });

  await t.step("an application with volumes ignores a tag's new image until --pull", async () => {
    registry.push("shop:2", { ...site("three"), compression: "zstd" });
    proxy.requests.length = 0;
    assertMatch(await shop.deploy(first, "--image", tagged("2")), /--pull.*is up to date/s);
    assertEquals(proxy.requests.length, 0);
    await shop.deploy(tagged("2"), "--pull");
    assertEquals(await page(), "three");
  });

  await t.step("a kept image's HEALTHCHECK is looked up once a program asks for it", async () => {
    assert(!(await host.muster("releases shop --json")).includes('"healthcheck"'));
    const { fields } = shop;
    const web = { ...WEB, command: "httpd -f", listen: 80, healthcheck: { fromImage: true } };
    const volumes = { cache: { path: "/cache", perMember: true } };
    shop.fields = { ...fields, image: tagged("2"), volumes, programs: { web } };
    proxy.requests.length = 0;
    await shop.deploy(undefined, "--dry-run").finally(() => shop.fields = fields);
    assert(proxy.requests.some(({ url }) => url?.includes("/manifests/sha256:")));
    assert(!proxy.requests.some(({ url }) => url?.endsWith("/manifests/2")));
  });

  await t.step("a deploy token may change the tag, but not the repository", async () => {
    await host.muster("role ci deploy:shop");
    const ci = new Shop(host);
    ci.fields = shop.fields;
    ci.token = /muster-1-\S+/.exec(await host.muster("token create --role ci"))![0];
    await ci.assertRefused(
      `${proxy.address}/other:1`,
      /exceeds what an admin granted.*images from/,
    );
    registry.push("shop:oci", site("four"));
    await shop.sh(
      `skopeo --insecure-policy copy --format v2s2 --src-creds ${LOGIN.user}:${LOGIN.password} \\
      --dest-creds ${LOGIN.user}:${LOGIN.password} docker://${registry.address}/shop:oci docker://${registry.address}/shop:4`,
    );
    host.write("old-skopeo", OLD_SKOPEO);
    await shop.sh(`cp "$(command -v skopeo)" /etc/containers/skopeo
      chmod 755 old-skopeo; mount --bind old-skopeo "$(command -v skopeo)"`);
    await ci.deploy(tagged("4")).finally(() => shop.sh('umount "$(command -v skopeo)"'));
    assertEquals(await page(), "four");
    // A deploy token could have recorded a false description of that digest, so an admin's deploy
    // fetches the manifest again.
    proxy.requests.length = 0;
    await shop.deploy(tagged("4"), "--dry-run");
    assert(proxy.requests.some(({ url }) => url?.includes("/manifests/sha256:")));
  });

  await t.step("an environment reuses layers, if its token may deploy their owner", async () => {
    await host.muster(
      "secret set shop-staging MUSTER_REGISTRY_LOGIN",
      `${LOGIN.user}:${LOGIN.password}@${proxy.address}`,
    );
    const staging = new Shop(host);
    staging.fields = STAGING;
    assertNotMatch(await staging.deploy(tagged("4"), "--environment", "staging"), /Pulled/);
    await host.muster("role staging deploy:shop-staging");
    staging.token = /muster-1-\S+/.exec(await host.muster("token create --role staging"))![0];
    assertMatch(await staging.deploy(tagged("1"), "--environment", "staging"), /Pulled/);
    const hash = layerDigest(site("one"), 1).replace("sha256:", "");
    assertEquals(Deno.statSync(`${host.folder}/data/apps/shop/objects/${hash}`).nlink, 2);
    await host.muster("undeploy shop-staging");
  });
}

async function withoutRegistry(t: Deno.TestContext, shop: Shop): Promise<void> {
  const { host } = shop;
  const podman = `${host.folder}/podman`;

  await t.step("a rollback, a secret, a restart and a new member need no registry", async () => {
    await host.muster("rollback shop");
    await host.muster("secret set shop COLOR", "green");
    assertMatch(await page("env"), /^COLOR=green$/m);
    await host.cluster.leave(host.node);
    await shop.sh("truncate -s 1 data/apps/.layers/*.json data/apps/.layers/users/*");
    await host.start("--isolate", "--tag", "web=yes");
    await host.muster("health --wait --timeout 60s");
    assertEquals(await page(), "three");
    const token = /muster-1-\S+/.exec(await host.muster("token create --voter"))![0];
    host.cluster.prefixes.set("bob", host.cluster.prefixes.get("ada")!);
    await host.cluster.start(
      "bob",
      host.node,
      "--token",
      token,
      "--deploys",
      "--isolate",
      "--data",
      `${host.folder}/bob`,
    );
    await host.shown("releases shop", /shop:2 \(\w{12}\).*(bob +3 +current)/s);
    assertEquals((await shop.sh("cat bob/apps/.layers/*/www/index.html")).trim(), "three");
  });

  await t.step("the deploy command builds a Dockerfile, and refuses a copied .env", async () => {
    Deno.writeTextFileSync(
      "/etc/containers/policy.json",
      '{"default":[{"type":"insecureAcceptAnything"}]}',
    );
    // Like Docker from snap, this builder cannot use the deploy's temporary directory.
    const script = `#!/bin/sh
      case "$*" in *muster-image-*) exit 1;; esac
      exec podman --storage-driver vfs --root $0.root --runroot $0.run --tmpdir $0.tmp "$@"`;
    Deno.writeTextFileSync(podman, script, { mode: 0o755 });
    Deno.writeFileSync(`${host.folder}/shop/base.tar`, BASE);
    host.write("shop/.musterignore", "base.tar");
    const copy = "FROM scratch\nADD base.tar /\nCOPY index.html .en* /www/\n";
    host.write("shop/Dockerfile", `${copy}HEALTHCHECK CMD true\n`);
    await shop.assertRefused(
      { dockerfile: "Dockerfile" },
      /index.html.*build exited with status/s,
      "--builder",
      podman,
    );
    host.write("shop/index.html", "built");
    host.write("shop/.env.example", "KEY=");
    host.write("shop/.env", "KEY=secret");
    await shop.assertRefused(
      { dockerfile: "Dockerfile" },
      /image contains \.env/,
      "--builder",
      podman,
    );
    host.write("shop/.dockerignore", ".env");
    host.write("shop/.containerignore", "unrelated");
    await shop.assertRefused(
      { dockerfile: "Dockerfile" },
      /in \.containerignore/,
      "--builder",
      podman,
    );
    Deno.removeSync(`${host.folder}/shop/.containerignore`);
    // A wrapper may print something itself, which would corrupt an archive in a pipe.
    Deno.writeTextFileSync(podman, script.replace(/case .*/, "echo Starting podman"));
    await shop.deploy({ dockerfile: "Dockerfile" }, "--builder", podman);
    Deno.writeTextFileSync(podman, script);
    assertEquals(await page(), "built");
    assertMatch(await shop.sh(`${podman} inspect localhost/muster:shop`), /"CMD-SHELL",\s+"true"/);
  });

  await t.step("a build gets its context, its target and its arguments", async () => {
    const args = { PAGES: "pages", PAGE: null };
    const source = { dockerfile: "web/Dockerfile", context: "web", target: "site", args };
    const steps = [
      "FROM scratch AS site",
      "ARG PAGES PAGE",
      "ADD base.tar /",
      "COPY $PAGES/$PAGE/ /www/",
      "FROM scratch",
    ];
    host.write("shop/web/Dockerfile", steps.join("\n"));
    host.write("shop/web/pages/hidden/index.html", "chosen");
    host.write("shop/web/pages/hidden/.env", "KEY=other");
    Deno.writeFileSync(`${host.folder}/shop/web/base.tar`, BASE);
    shop.env = { PAGE: "absent" };
    await shop.assertRefused(source, /pages\/\*\*\*/, "--builder", podman);
    shop.env = { PAGE: "hidden" };
    await shop.assertRefused(source, /in web\/\.dockerignore/, "--builder", podman);
    host.write("shop/web/.dockerignore", "**/.env");
    await shop.deploy(source, "--builder", podman);
    assertEquals(await page(), "chosen");
    await shop.sh("rm -r shop/web");
  });

  await t.step("only the missing layers of an archive are uploaded", async () => {
    host.write("shop/index.html", "saved");
    await shop.sh(
      `${podman} build --format docker -t localhost/shop shop; ${podman} save localhost/shop | gzip -1 >shop/shop.tgz`,
    );
    const { upload } = JSON.parse(await shop.deploy({ archive: "shop.tgz" }, "--json"));
    assert(upload.bytes < 20_000, `${upload.bytes} bytes`);
    assertEquals(await page(), "saved");
  });

  await t.step("an environment's layers are neither uploaded nor stored again", async () => {
    const staging = new Shop(host);
    staging.fields = STAGING;
    // This archive states the digest of production's layer, but has other contents.
    // Without `.env`, the check of excluded files does not read the layers.
    await shop.sh("cd shop; rm .env; gunzip <shop.tgz | LC_ALL=C sed s/saved/faked/ >forged.tar");
    await staging.assertRefused({ archive: "forged.tar" }, /corrupt/, "--environment", "staging");
    await shop.sh("rm shop/forged.tar");
    const out = await staging.deploy({ archive: "shop.tgz" }, "--environment", "staging", "--json");
    assert(JSON.parse(out).upload.bytes < 5_000, out);
    const links = await shop.sh("find */apps/shop-staging/objects -size +500k -printf %n");
    assertEquals(links.trim(), "22");
    await host.muster("undeploy shop-staging");
  });

  await t.step("an undeploy deletes the layers, but remembers the image's digest", async () => {
    const digest = await host.shown("releases shop --json", /(sha256:\w{64})/);
    await host.muster("undeploy shop");
    const isEmpty = () =>
      shop.stored(".layers").join() === "users" && !shop.stored("").includes("shop");
    await eventually("the deletion", isEmpty);
    // The volumes remain, and the tag may by now name a newer image that would migrate their data.
    const refusal = new RegExp(`volumes from before its undeploy.*--pull.*${digest}`);
    await shop.assertRefused(`${ADDRESS}/shop:1`, refusal);
    shop.fields = { ...shop.fields, install: "exit 1" };
    await shop.assertRefused({ archive: "shop.tgz" }, /install/);
    await shop.assertRefused(`${ADDRESS}/shop:1`, refusal);
  });
}
