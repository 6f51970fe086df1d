/** Builds small OCI container images in memory, for tests. */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import zlib from "node:zlib";
import {
  encodeHeader,
  endMarker,
  padding,
  type WrittenHeader,
} from "../../lib/hosting/apps/images/unpack/tar_writer.ts";

const BUSYBOX = "/bin/busybox";
const OCI = "application/vnd.oci.image";
export const MANIFEST_TYPE = `${OCI}.manifest.v1+json`;

/**
 * An entry of a tar archive. By default, it is a directory if its path ends in a slash, a symbolic
 * link if it has a `link`, and otherwise a file, which is executable if it starts with `#!`.
 */
export interface Entry extends Partial<WrittenHeader> {
  readonly path: string;
  readonly contents?: string | Uint8Array;
}

/** The description of an image to build. */
export interface TestImage {
  /** Plain tar archives, the lowest first. */
  readonly layers: readonly Uint8Array[];
  /** `Cmd`, `Entrypoint`, `Env`, `ExposedPorts`, `User`, `Volumes`, `WorkingDir` and so on. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** The CPU architecture, such as `arm64`. Defaults to that of this machine. */
  readonly architecture?: string;
  /** The compression of the layers. Defaults to `gzip`. */
  readonly compression?: "none" | "gzip" | "zstd";
}

/** An image as a registry stores it. */
export interface BuiltImage {
  /** The digest of the manifest, which identifies the image. */
  readonly digest: string;
  readonly manifest: Uint8Array;
  /** The image's configuration and then its layers, by digest. */
  readonly blobs: ReadonlyMap<string, Uint8Array>;
}

/** Whether all these commands are installed. */
export function hasCommands(...names: string[]): boolean {
  const args = ["-c", 'for name do command -v "$name" || exit; done', "sh", ...names];
  return Deno.build.os === "linux" && new Deno.Command("sh", { args }).outputSync().success;
}

/** A plain tar archive of exactly these entries. */
export function layer(entries: readonly Entry[]): Uint8Array {
  const blocks = entries.flatMap(({ contents = "", ...entry }) => {
    const bytes = Buffer.from(contents);
    const kind = defaultKind(entry);
    const isScript = bytes.toString("latin1", 0, 2) === "#!";
    const mode = kind !== "file" || isScript ? 0o755 : 0o644;
    const size = bytes.length;
    const defaults = { kind, mode, size, link: "", uid: 0, gid: 0, modifiedAt: 1e9 };
    const header = encodeHeader({ ...defaults, ...entry });
    return [header, bytes, padding(size)];
  });
  return Buffer.concat([...blocks, endMarker()]);
}

function defaultKind({ path, link }: Entry): WrittenHeader["kind"] {
  if (path.endsWith("/")) return "directory";
  return link ? "symlink" : "file";
}

/**
 * A base layer of 2 MB with `sh`, `httpd`, `wget` and more in `/bin`. It needs `busybox-static`.
 */
export function busyboxLayer(): Uint8Array {
  const { stdout } = new Deno.Command(BUSYBOX, { args: ["--list"] }).outputSync();
  const commands = new TextDecoder().decode(stdout).trim().split("\n");
  return layer([
    { path: "bin/busybox", contents: Deno.readFileSync(BUSYBOX), mode: 0o755 },
    ...commands.filter((name) => name !== "busybox")
      .map((name) => ({ path: `bin/${name}`, link: "busybox" })),
    { path: "etc/passwd", contents: "root:x:0:0::/root:/bin/sh\nwww:x:33:33::/var/www:/bin/sh\n" },
    { path: "etc/group", contents: "root:x:0:\nwww:x:33:\n" },
    { path: "tmp/", mode: 0o1777 },
  ]);
}

export function digestOf(bytes: Uint8Array): string {
  return `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
}

export function compress(tar: Uint8Array, compression: TestImage["compression"]): Uint8Array {
  if (compression === "none") return tar;
  return compression === "zstd" ? zlib.zstdCompressSync(tar) : zlib.gzipSync(tar, { level: 1 });
}

export function buildImage(image: TestImage): BuiltImage {
  const { layers, config = {}, compression = "gzip" } = image;
  const architecture = image.architecture ?? (Deno.build.arch === "x86_64" ? "amd64" : "arm64");
  const blobs = new Map<string, Uint8Array>();
  function add(type: string, bytes: Uint8Array): object {
    const digest = digestOf(bytes);
    blobs.set(digest, bytes);
    return { mediaType: `${OCI}.${type}`, digest, size: bytes.length };
  }
  const rootfs = { type: "layers", diff_ids: layers.map(digestOf) };
  const layerType = compression === "none" ? "layer.v1.tar" : `layer.v1.tar+${compression}`;
  const manifest = json({
    schemaVersion: 2,
    mediaType: MANIFEST_TYPE,
    config: add("config.v1+json", json({ architecture, os: "linux", config, rootfs })),
    layers: layers.map((tar) => add(layerType, compress(tar, compression))),
  });
  return { digest: digestOf(manifest), manifest, blobs };
}

/** The contents of a file that skopeo and Podman read as `oci-archive:FILE`. */
export function ociArchive(image: TestImage): Uint8Array {
  const { digest, manifest, blobs } = buildImage(image);
  const manifests = [{ mediaType: MANIFEST_TYPE, digest, size: manifest.length }];
  return layer([
    { path: "oci-layout", contents: json({ imageLayoutVersion: "1.0.0" }) },
    { path: "index.json", contents: json({ schemaVersion: 2, manifests }) },
    ...[...new Map(blobs).set(digest, manifest)]
      .map(([name, contents]) => ({ path: `blobs/${name.replace(":", "/")}`, contents })),
  ]);
}

function json(value: object): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}
