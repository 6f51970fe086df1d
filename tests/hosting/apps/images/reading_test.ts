/**
 * Tests the parsers for container images: references, registry logins, indexes, manifests,
 * configurations and archives.
 */
import fc from "fast-check";
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { parseReference, readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { concatenated } from "../../../../lib/hosting/apps/files/mod.ts";
import {
  describeImage,
  findManifest,
  hashIn,
} from "../../../../lib/hosting/apps/images/documents.ts";
import {
  ARCHIVE_HEADER_BLOCKS,
  ARCHIVE_HEADER_BYTES,
} from "../../../../lib/hosting/apps/images/limits.ts";
import { type ArchivedImage, openArchive } from "../../../../lib/hosting/apps/images/mod.ts";
import { parseLogin } from "../../../../lib/hosting/apps/images/skopeo.ts";
import { checkRequestedImages } from "../../../../lib/hosting/apps/master/requests/release_image.ts";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { compress, digestOf, layer, ociArchive } from "../../../support/images.ts";

const SEEDED = { seed: 80, numRuns: 300 };
const DIGEST = `sha256:${"a".repeat(64)}`;
const LINUX = { os: "linux", architecture: "amd64" };
const FILE = { name: "shop", programs: { web: { command: "true" } } };
const LAYER = layer([{ path: "hello", contents: "world" }]);
const IMAGE = {
  source: "a.tar",
  digest: DIGEST,
  architecture: "amd64",
  layers: [[hashIn(DIGEST), 1]],
} as const;

/** Opens an image archive that is in memory. */
function open(bytes: Uint8Array): Promise<ArchivedImage> {
  const readAt = (_path: string, at: number, into: Uint8Array) =>
    Promise.resolve(Buffer.from(bytes.subarray(at, at + into.length)).copy(into));
  return openArchive({ readAt }, { path: "", size: bytes.length }, IMAGE);
}

Deno.test("short image references expand as in Docker", () => {
  const expanded = {
    "node": "docker.io/library/node:latest",
    "acme/shop:1.4": "docker.io/acme/shop:1.4",
    "index.docker.io/node:24": "docker.io/library/node:24",
    "localhost:5000": "docker.io/library/localhost:5000",
    "localhost/shop": "localhost/shop:latest",
    "[::1]:5000/a/b": "[::1]:5000/a/b:latest",
    [`GHCR.io/a:V1@${DIGEST}`]: `ghcr.io/a:V1@${DIGEST}`,
  };
  for (const [given, full] of Object.entries(expanded)) {
    assertEquals(parseReference(given).full, full);
  }
  const unit = fc.constantFrom(..."aab1./:@-_ A\n", `@${DIGEST}`);
  fc.assert(
    fc.property(fc.string({ unit }), (given) => {
      try {
        parseReference(given);
      } catch (error) {
        return assert(error instanceof TypeError);
      }
      const parsed = parseReference(given);
      assertEquals(parseReference(parsed.full), parsed);
      assert(/^\w\S+$/.test(parsed.full));
    }),
    SEEDED,
  );
});

Deno.test("an invalid image setting in services.json is refused with the reason", () => {
  const mistakes = {
    "leave out the scheme": { image: "https://ghcr.io/a" },
    "lowercase": { runtime: "Node 24" },
    "a tag has": { runtime: "node:" },
    '{"archive": PATH}': { image: "shop.tar" },
    '{"dockerfile": PATH}': { image: "./Dockerfile" },
    'either "archive"': { image: { archive: "a", dockerfile: "b" } },
    '"runtime" does not go': { image: "a", runtime: "b" },
    '"install" does not go': { image: "a", install: "npm ci" },
    "No program gets": { secrets: ["MUSTER_REGISTRY_LOGIN"] },
  };
  for (const [reason, fields] of Object.entries(mistakes)) {
    assertThrows(() => readApplication({ ...FILE, ...fields }), TypeError, reason);
  }
});

Deno.test("a login's registry follows the last @, so the password may have any character", () => {
  assertEquals(parseLogin("a@b.c:p@:\nx@index.docker.io\n"), {
    registry: "docker.io",
    credentials: "a@b.c:p@:\nx",
  });
  assertThrows(() => parseLogin("ann:secret"), ClusterError, "USER:PASSWORD@REGISTRY");
});

Deno.test("an index resolves to the members' platform; unusable images are refused", async () => {
  const documents = new Map<string, Uint8Array>();
  const add = (document: object) => {
    const bytes = Buffer.from(JSON.stringify(document));
    documents.set(digestOf(bytes), bytes);
    return digestOf(bytes);
  };
  const find = (digest: string, architecture = "amd64") =>
    findManifest(digest, architecture, (each) => Promise.resolve(documents.get(each)!));
  const mediaType = "application/vnd.docker.image.rootfs.diff.tar.gzip";
  const manifest = (more: object) =>
    add({ config: { digest: DIGEST }, layers: [{ mediaType, digest: DIGEST, size: 1, ...more }] });
  const index = add({
    manifests: [
      { digest: DIGEST, platform: { os: "unknown", architecture: "unknown" } },
      { digest: DIGEST, platform: { ...LINUX, os: "windows" } },
      { digest: DIGEST, platform: { ...LINUX, variant: "v3" } },
      { digest: manifest({}), platform: LINUX },
    ],
  });
  assertEquals((await find(add({ manifests: [{ digest: index }] }))).digest, manifest({}));
  await assertRejects(
    () => find(index, "arm64"),
    ClusterError,
    "for windows/amd64, linux/amd64, and",
  );
  const refused = {
    "foreign layer": manifest({ URLs: ["https://example.invalid"] }),
    "not SHA-256": manifest({ digest: "sha256:../x" }),
    "not a container's": manifest({ mediaType: "application/vnd.cncf.helm.chart.content.v1.tar" }),
    "several images": add({ manifests: [{ digest: index }, { digest: DIGEST }] }),
    "schema 2": add({ schemaVersion: 1 }),
  };
  for (const [reason, digest] of Object.entries(refused)) {
    await assertRejects(() => find(digest), ClusterError, reason);
  }
  const huge = { ...IMAGE, layers: [[hashIn(DIGEST), 1e10]] } as const;
  assertThrows(() => describeImage(huge, LINUX), ClusterError, "bytes of layers; the limit is");
});

Deno.test("a random image configuration either fails to parse, or the master accepts it", () => {
  const application = readApplication({ ...FILE, image: { archive: IMAGE.source } });
  const text = fc.string({ unit: fc.constantFrom(..."a8=/. ") });
  const field = fc.constantFrom(
    "Env",
    "Cmd",
    "Entrypoint",
    "WorkingDir",
    "User",
    "Volumes",
    "ExposedPorts",
    "Healthcheck",
    "Shell",
  );
  const value = fc.oneof(
    text,
    fc.array(text),
    fc.dictionary(text, fc.constant({})),
    fc.jsonValue(),
    fc.record({
      Test: fc.tuple(fc.constantFrom("CMD", "CMD-SHELL", "NONE"), text),
      Interval: fc.jsonValue(),
      Retries: fc.double(),
    }),
  );
  fc.assert(
    fc.property(fc.dictionary(field, value, { maxKeys: 2 }), (config) => {
      let image;
      try {
        image = describeImage(IMAGE, { ...LINUX, config });
      } catch (error) {
        return assert(error instanceof ClusterError);
      }
      checkRequestedImages({ op: "plan", application: FILE, image }, application);
    }),
    SEEDED,
  );
});

Deno.test("a layer in a `docker save` archive may be a symbolic link, or compressed", async () => {
  const gzipped = compress(LAYER, "gzip");
  const config = { ...LINUX, rootfs: { diff_ids: [LAYER, LAYER, LAYER].map(digestOf) } };
  const { image, read } = await open(layer([
    { path: "./b/layer.tar", link: "../a/layer.tar" },
    { path: "./a/layer.tar", contents: LAYER },
    { path: "c.tar.gz", contents: gzipped },
    { path: "config", contents: JSON.stringify(config) },
    {
      path: "manifest.json",
      contents: JSON.stringify([{
        Config: "config",
        Layers: ["a/layer.tar", "b/layer.tar", "c.tar.gz"],
      }]),
    },
  ]));
  const contents = await Promise.all(image.layers.map(([hash]) => concatenated(read(hash)!)));
  assertEquals(contents.map(digestOf), [LAYER, LAYER, gzipped].map(digestOf));
  await assertRejects(() => open(LAYER), ClusterError, "not docker export");
});

Deno.test("an archive is refused at a header that is too large, or one too many", async () => {
  const image = ociArchive({ layers: [LAYER], architecture: "amd64" });
  const after = (entries: { path: string }[]) =>
    open(Buffer.concat([layer(entries).subarray(0, -1_024), image]));
  await after([{ path: "a".repeat(ARCHIVE_HEADER_BYTES - 1) }]);
  const long = [{ path: "a".repeat(ARCHIVE_HEADER_BYTES) }];
  await assertRejects(() => after(long), ClusterError, "is damaged");
  const many = Array(ARCHIVE_HEADER_BLOCKS).fill({ path: "a" });
  await assertRejects(() => after(many), ClusterError, "not docker export");
});

Deno.test("a damaged archive is refused, or gives the same image", async () => {
  const archive = ociArchive({ layers: [LAYER], architecture: "amd64" });
  const { image: intact } = await open(archive);
  await fc.assert(
    fc.asyncProperty(fc.nat(archive.length - 1), fc.option(fc.nat(255)), async (at, byte) => {
      try {
        const { image, read } = await open(
          // The archive is either truncated, or has one byte replaced.
          byte === null ? archive.subarray(0, at) : archive.with(at, byte),
        );
        await concatenated(read(image.layers[0]![0])!);
        assertEquals(image, intact);
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
      }
    }),
    SEEDED,
  );
});

Deno.test("an image is refused if its digest differs from the one in its reference", () => {
  const source = `ghcr.io/a@sha256:${"b".repeat(64)}`;
  const request = {
    op: "plan",
    application: FILE,
    image: describeImage({ ...IMAGE, source }, LINUX),
  } as const;
  assertThrows(
    () => checkRequestedImages(request, readApplication({ ...FILE, image: source })),
    ClusterError,
    "must describe",
  );
});
