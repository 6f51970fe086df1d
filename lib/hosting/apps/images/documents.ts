/**
 * Parses and validates the JSON documents of a container image, in OCI's format or Docker's. An
 * index lists a manifest for each platform, a manifest lists the layers and a configuration, and
 * the configuration says how to run the image. All of them are untrusted input.
 */
import { posix } from "node:path";
import {
  ClusterError,
  isInteger,
  isJsonObject,
  type JsonObject,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import { HEALTHCHECK_FIELDS } from "../../workers/configuration/mod.ts";
import { DIGEST } from "../config/mod.ts";
import { IMAGE_BYTES, IMAGE_LAYERS, type Layer, layerBytes } from "../files/mod.ts";
import {
  IMAGE_RECORD_BYTES,
  type ImageCheck,
  type ImageConfig,
  type ReleaseImage,
  withoutCheck,
} from "../protocol/mod.ts";
import { INDEX_DEPTH, NAMED_PLATFORMS } from "./limits.ts";

/** The manifest of an image for one platform. */
export interface ImageManifest {
  /** The digest of the manifest itself. */
  readonly digest: string;
  /** The digest of its configuration. */
  readonly config: string;
  /** Its layers, the base layer first. */
  readonly layers: readonly Layer[];
}

/** This machine's architecture, in OCI's terms. */
export const ARCHITECTURE: string = Deno.build.arch === "aarch64" ? "arm64" : "amd64";

const LAYER_TYPE =
  /^application\/vnd\.(oci\.image\.layer\.v1|docker\.image\.rootfs\.diff)\.tar([+.](gzip|zstd))?$/;

/** The error for an image that cannot be deployed. The caller says which image. */
export function unusable(reason: string): ClusterError {
  return new ClusterError("BAD_REQUEST", reason);
}

/** Parses a document. */
export function parseDocument(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    throw unusable("its manifest or configuration is not valid JSON");
  }
}

/** A value's fields; none unless it is an object. */
export function fieldsIn(value: unknown): JsonObject {
  return isJsonObject(value) ? value : {};
}

/**
 * Follows indexes to the manifest for an architecture.
 *
 * @param read fetches a document by its digest, and verifies it.
 */
export async function findManifest(
  topDigest: string,
  architecture: string,
  read: (digest: string) => Promise<Uint8Array>,
): Promise<ImageManifest> {
  let digest = topDigest;
  for (let depth = 0; depth <= INDEX_DEPTH; depth++) {
    const { manifests, config, layers } = fieldsIn(parseDocument(await read(digest)));
    if (Array.isArray(layers)) {
      return { digest, config: digestOf(config), layers: layers.map(layerOf) };
    }
    if (!Array.isArray(manifests)) break;
    digest = chooseManifest(manifests.map(fieldsIn), architecture);
  }
  throw unusable("its manifest is neither OCI nor Docker schema 2: build it with a current tool");
}

/** The digest that an index lists for an architecture; `undefined` if this is not an index. */
export function entryOfIndex(document: Uint8Array, architecture: string): string | undefined {
  const { manifests, layers } = fieldsIn(parseDocument(document));
  if (Array.isArray(layers) || !Array.isArray(manifests)) return undefined;
  return chooseManifest(manifests.map(fieldsIn), architecture);
}

/** The digest of the index entry for an architecture, or else of the one without a platform. */
function chooseManifest(entries: readonly JsonObject[], architecture: string): string {
  const matching = entries.filter(({ platform }) => matchesPlatform(platform, architecture));
  // Variants are CPU levels, like amd64's `v2` and `v3`. The lowest runs on the most processors.
  const variantOf = ({ platform }: JsonObject) => textOf(fieldsIn(platform)["variant"]);
  const lowest = matching.map(variantOf).sort()[0];
  const candidates = lowest === undefined
    ? entries.filter(({ platform }) => platform === undefined)
    : matching.filter((each) => variantOf(each) === lowest).slice(0, 1);
  const [digest, other] = new Set(candidates.map(digestOf));
  if (other !== undefined) throw severalImages();
  if (digest !== undefined) return digest;
  throw wrongPlatform(entries.map(({ platform }) => platform), architecture);
}

/** The error for an archive with more than one image that could be meant. */
export function severalImages(): ClusterError {
  return unusable("it has several images: save only one, by its name and tag");
}

/** Whether a platform, or an image's configuration, is for Linux on an architecture. */
export function matchesPlatform(platform: unknown, architecture: string): boolean {
  return platformName(platform) === `linux/${architecture}`;
}

function platformName(platform: unknown): string {
  const { os, architecture } = fieldsIn(platform);
  return [os, architecture]
    .map((each) => /^\w{1,16}$/.test(textOf(each)) ? each : "unknown")
    .join("/");
}

function wrongPlatform(platforms: readonly unknown[], architecture: string): ClusterError {
  // Build attestations, such as provenance, are listed as images for an unknown platform.
  const names = [...new Set(platforms.map(platformName))].filter((name) =>
    name !== "unknown/unknown"
  );
  const listed = names.slice(0, NAMED_PLATFORMS).join(", ") || "no known platform";
  return unusable(
    `it is for ${listed}, and the members are linux/${architecture}: build it with ` +
      `--platform linux/${architecture}`,
  );
}

function digestOf(descriptor: unknown): string {
  const digest = textOf(fieldsIn(descriptor)["digest"]);
  if (DIGEST.test(digest)) return digest;
  throw unusable("its manifest has a digest that is not SHA-256");
}

/** The hex digits of a digest. */
export function hashIn(digest: string): string {
  return digest.slice("sha256:".length);
}

function layerOf(descriptor: unknown): Layer {
  const { mediaType, size } = fieldsIn(descriptor);
  // A foreign layer has `urls`, and skopeo does not download it.
  // Go's JSON parser, which skopeo uses, ignores the case of field names, so this check does too.
  const isForeign = Object.entries(fieldsIn(descriptor))
    .some(([name, urls]) => /^urls$/iu.test(name) && Array.isArray(urls) && urls.length > 0);
  if (isForeign) throw unusable("it has a foreign layer, which is outside the registry");
  if (!LAYER_TYPE.test(textOf(mediaType))) {
    const type = JSON.stringify(textOf(mediaType).slice(0, 100));
    throw unusable(`it has a layer of the type ${type}, which is not a container's file system`);
  }
  if (!isInteger(size, 1)) throw unusable("its manifest has a layer without a size");
  return [hashIn(digestOf(descriptor)), size];
}

/** Completes the record of an image from its configuration, and checks the limits. */
export function describeImage(
  known: Omit<ReleaseImage, "config">,
  document: unknown,
): ReleaseImage {
  const { architecture, layers } = known;
  if (!matchesPlatform(document, architecture)) throw wrongPlatform([document], architecture);
  checkLayers(layers);
  const image = { ...known, config: configOf(fieldsIn(fieldsIn(document)["config"])) };
  const settings = JSON.stringify(withoutCheck(image));
  checkLimit("bytes of settings", utf8Bytes(settings), IMAGE_RECORD_BYTES);
  return image;
}

/** Throws unless an image may have these layers. */
export function checkLayers(layers: readonly Layer[]): void {
  if (layers.length === 0) throw unusable("it has no layers");
  checkLimit("layers", layers.length, IMAGE_LAYERS);
  checkLimit("bytes of layers", layerBytes(layers), IMAGE_BYTES);
}

function checkLimit(what: string, actual: number, limit: number): void {
  if (actual <= limit) return;
  throw new ClusterError("TOO_LARGE", `it has ${actual} ${what}; the limit is ${limit}`);
}

function configOf(given: JsonObject): ImageConfig {
  const strings = (field: string, value: unknown = given[field]): string[] => {
    const all = [value ?? []].flat();
    if (all.every((each) => typeof each === "string" && !each.includes("\0"))) {
      return all as string[];
    }
    throw unusable(`its configuration has an invalid ${field}`);
  };
  const keys = (field: string) => strings(field, Object.keys(fieldsIn(given[field])));
  const absolute = (path: string) => posix.resolve("/", path);
  const variables = strings("Env").flatMap((line) => {
    const at = line.indexOf("=");
    return at > 0 ? [[line.slice(0, at), line.slice(at + 1)]] : [];
  });
  const ports = keys("ExposedPorts").map((port) => Number(/^(\d+)(\/tcp)?$/i.exec(port)?.[1]));
  const entrypoint = strings("Entrypoint");
  const [workingDir = ""] = strings("WorkingDir");
  const test = strings("Healthcheck", fieldsIn(given["Healthcheck"])["Test"] ?? []);
  return {
    // `[""]` clears the entrypoint of a base image.
    entrypoint: entrypoint.join() === "" ? [] : entrypoint,
    cmd: strings("Cmd"),
    env: Object.fromEntries(variables),
    workingDir: workingDir && absolute(workingDir),
    user: strings("User")[0] ?? "",
    stopSignal: strings("StopSignal")[0] ?? "",
    ports: [...new Set(ports.filter((port) => isInteger(port, 1, 65_535)))],
    volumes: [...new Set(keys("Volumes").map(absolute))],
    hasHealthcheck: (test[0] ?? "NONE") !== "NONE",
    healthcheck: checkOf(test, given),
  };
}

/** Leaves out what is unset or invalid, which must not refuse an image whose check is not used. */
function checkOf([kind, ...words]: readonly string[], config: JsonObject): ImageCheck {
  const { Interval, Timeout, StartPeriod, Retries } = fieldsIn(config["Healthcheck"]);
  const bounded = (value: unknown, like: "intervalMs" | "timeoutMs" | "retries") => {
    if (typeof value !== "number") return undefined;
    // Docker's durations are in nanoseconds, and 0 means the default.
    const number = Math.ceil(value / (like === "retries" ? 1 : 1e6));
    const { maximum = number } = HEALTHCHECK_FIELDS[like].schema;
    return number > 0 ? Math.min(number, maximum) : undefined;
  };
  const shell = [config["Shell"] ?? []].flat().map(textOf);
  const command = kind === "CMD-SHELL" ? words.join(" ") : kind === "CMD" ? words : [];
  const settings = {
    command: command.length > 0 ? command : undefined,
    shell: shell[0] && !shell.join().includes("\0") ? shell : undefined,
    intervalMs: bounded(Interval, "intervalMs"),
    timeoutMs: bounded(Timeout, "timeoutMs"),
    retries: bounded(Retries, "retries"),
    startPeriodMs: bounded(StartPeriod, "intervalMs"),
  };
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));
}

/** Returns the value if it is a string, and otherwise the empty string. */
export function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}
