import { createHash } from "node:crypto";
import { ClusterError, isInteger, isJsonObject, utf8Bytes } from "../../../base/core/mod.ts";
import {
  IMAGE_BYTES,
  IMAGE_LAYERS,
  MANIFEST_PAGES,
  NAME_BYTES,
  PAGE_BYTES,
  PAGE_ENTRIES,
  PATH_BYTES,
  RELEASE_BYTES,
  RELEASE_FILES,
} from "./limits.ts";
import type { ReleaseFiles } from "./release_store.ts";

/** A regular file. */
export type FileEntry = readonly [
  path: string,
  kind: "file",
  mode: number,
  size: number,
  hash: string,
];

/** One line of a manifest. Paths are relative, with `/` between names. */
export type Entry =
  | FileEntry
  | readonly [path: string, kind: "directory", mode: number]
  | readonly [path: string, kind: "link", target: string];

/** An encoded manifest. */
export interface Manifest {
  /** What a release records of it. */
  readonly files: ReleaseFiles;
  /** Its index and its pages, by hash. */
  readonly objects: ReadonlyMap<string, Uint8Array>;
}

/** A layer of a release's image. It is stored and sent like a file, but has no path. */
export type Layer = readonly [hash: string, bytes: number];

/** The object whose hash identifies a manifest. */
export interface ManifestIndex {
  /** The hashes of its pages. */
  readonly pages: string[];
  /** The layers of its image, lowest first. */
  readonly layers: readonly Layer[];
}

const FORMAT = 1;
/** The format of an index with layers, which a reader of `FORMAT` would not fetch or keep. */
const LAYERS_FORMAT = 2;
const ENCODER = new TextEncoder();
const DECODER = new TextDecoder("utf-8", { fatal: true });

/** The SHA-256 of some bytes, in hex. */
export function hashOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/** Whether a value has the form of a hash, which makes it safe as a file name. */
export function isHash(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{64}$/.test(value);
}

/** Whether a value describes the files of a release within the limits. */
export function isReleaseFiles(value: unknown): value is ReleaseFiles {
  return isJsonObject(value) && isHash(value["id"]) &&
    isInteger(value["count"], 0, RELEASE_FILES) && isInteger(value["bytes"], 0, RELEASE_BYTES);
}

/**
 * Encodes entries as pages and an index of them. Paths decide where a page ends, so that adding or
 * changing a file changes one page, and the others need not be sent again.
 *
 * @param entries depth first, each directory's sorted by name.
 * @throws {ClusterError} `BAD_REQUEST` if a member would refuse them.
 */
export function encodeManifest(entries: readonly Entry[]): Manifest {
  const writer = new ManifestWriter();
  for (const entry of entries) writer.add(entry);
  return writer.finish();
}

/** {@linkcode encodeManifest}, one entry at a time, so that a node can pause in between. */
export class ManifestWriter {
  readonly #check = new ManifestCheck();
  readonly #objects = new Map<string, Uint8Array>();
  readonly #pages: string[] = [];
  readonly #lines: string[] = [];
  #pageBytes = 1;

  add(entry: Entry): void {
    const line = JSON.stringify(this.#check.add(entry));
    const bytes = utf8Bytes(line) + 1;
    if (this.#pageBytes + bytes > PAGE_BYTES) this.#endPage();
    this.#lines.push(line);
    this.#pageBytes += bytes;
    if (endsPage(entry[0])) this.#endPage();
  }

  finish(): Manifest {
    this.#endPage();
    if (this.#pages.length > MANIFEST_PAGES) throw refusal("its paths are too long in total");
    const id = this.#store(JSON.stringify({ format: FORMAT, pages: this.#pages }));
    const { count, bytes } = this.#check;
    return { files: { id, count, bytes }, objects: this.#objects };
  }

  #endPage(): void {
    if (this.#lines.length > 0) this.#pages.push(this.#store(`[${this.#lines.splice(0).join()}]`));
    this.#pageBytes = 1;
  }

  #store(text: string): string {
    const bytes = ENCODER.encode(text);
    const hash = hashOf(bytes);
    this.#objects.set(hash, bytes);
    return hash;
  }
}

/** FNV-1a, whose upper bits are well mixed. */
function endsPage(path: string): boolean {
  let hash = 0x811c9dc5;
  for (let at = 0; at < path.length; at++) hash = Math.imul(hash ^ path.charCodeAt(at), 0x01000193);
  return (Math.imul(hash, 0x9e3779b1) >>> 16) % PAGE_ENTRIES === 0;
}

/** Adds an image's layers to a manifest. They do not count as files. */
export function withLayers(manifest: Manifest, layers: readonly Layer[]): Manifest {
  if (layers.length === 0) return manifest;
  const { files, objects } = manifest;
  const { pages } = parseIndex(objects.get(files.id) as Uint8Array);
  const index = ENCODER.encode(JSON.stringify({ format: LAYERS_FORMAT, pages, layers }));
  const id = hashOf(index);
  return { files: { ...files, id }, objects: new Map(objects).set(id, index) };
}

/** The total size of some layers. */
export function layerBytes(layers: readonly Layer[]): number {
  return layers.reduce((sum, [, bytes]) => sum + bytes, 0);
}

/** What to call a layer in a message. */
export function layerName([hash]: Layer): string {
  return `layer ${hash.slice(0, 12)}`;
}

/** Whether a value lists layers within the limits. */
export function areLayers(value: unknown): value is Layer[] {
  const isLayer = (each: unknown) =>
    Array.isArray(each) && each.length === 2 && isHash(each[0]) && isInteger(each[1], 0);
  return Array.isArray(value) && value.length <= IMAGE_LAYERS && value.every(isLayer) &&
    layerBytes(value) <= IMAGE_BYTES;
}

/** Parses a manifest's index, or throws `BAD_REQUEST`. */
export function parseIndex(bytes: Uint8Array): ManifestIndex {
  const index = parse(bytes);
  if (!isJsonObject(index) || index["format"] !== ("layers" in index ? LAYERS_FORMAT : FORMAT)) {
    throw refusal("this version does not know the format of its manifest");
  }
  const { pages, layers = [] } = index as Record<string, unknown>;
  const arePages = Array.isArray(pages) && pages.length <= MANIFEST_PAGES && pages.every(isHash);
  if (arePages && areLayers(layers)) return { pages, layers };
  throw refusal("its manifest is malformed");
}

/** Returns a page's entries, which {@linkcode ManifestCheck} has yet to validate. */
export function parsePage(bytes: Uint8Array): unknown[] {
  const page = parse(bytes);
  if (Array.isArray(page) && page.length > 0) return page;
  throw refusal("its manifest is malformed");
}

function parse(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(DECODER.decode(bytes));
  } catch {
    throw refusal("its manifest is malformed");
  }
}

/**
 * Validates a manifest one entry at a time, so that nothing in it can leave the release.
 *
 * Each entry's parent is a directory listed before it, so nothing lies beneath a link. A link may
 * climb only at the start of its target, through those real directories, and then only descends. By
 * induction, every chain of links ends inside the release.
 */
export class ManifestCheck {
  /** The files and links so far. */
  count = 0;
  /** Their total size. */
  bytes = 0;
  #directories = 0;
  /** The root and the directories down to the last entry, each with the last name in it. */
  readonly #open = [{ prefix: "", last: "" }];

  /** Returns the next entry, or throws `BAD_REQUEST` naming its path. */
  add(given: unknown): Entry {
    if (!isEntry(given)) throw refusal("its manifest is malformed");
    const [path, kind, detail] = given;
    const fault = this.#placeFault(path) ??
      (kind === "link" ? targetFault(detail, this.#open.length - 1) : modeFault(kind, detail));
    if (fault !== undefined) throw refusal(`${JSON.stringify(path.slice(0, 200))} ${fault}`);
    if (kind === "directory") {
      this.#open.push({ prefix: `${path}/`, last: "" });
      this.#directories++;
    } else this.count++;
    if (kind === "file") this.bytes += given[3];
    checkSize(Math.max(this.count, this.#directories), this.bytes);
    return given;
  }

  #placeFault(path: string): string | undefined {
    if (!isPortable(path)) return `has a backslash, a NUL or over ${PATH_BYTES} bytes`;
    if (/(^|\/)\.{0,2}(\/|$)/.test(path)) return "is not a path inside the release";
    const name = path.slice(path.lastIndexOf("/") + 1);
    if (utf8Bytes(name) > NAME_BYTES) return `has a name of over ${NAME_BYTES} bytes`;
    const prefix = path.slice(0, -name.length);
    const depth = this.#open.findLastIndex((each) => each.prefix === prefix);
    const parent = this.#open[depth];
    if (parent === undefined) return "is not in a directory of the release";
    if (name <= parent.last) return "is listed twice, or out of order";
    this.#open.length = depth + 1;
    parent.last = name;
    return undefined;
  }
}

/** Throws `TOO_LARGE` if a release has too many files or directories, or too many bytes. */
export function checkSize(count: number, bytes: number): void {
  if (count <= RELEASE_FILES && bytes <= RELEASE_BYTES) return;
  const limit = count > RELEASE_FILES ? `${RELEASE_FILES} files or directories` : "1 GiB";
  const advice = "list what it does not need in .gitignore or .musterignore";
  throw new ClusterError("TOO_LARGE", `The release has over ${limit}: ${advice}`);
}

function isEntry(given: unknown): given is Entry {
  if (!Array.isArray(given) || typeof given[0] !== "string") return false;
  const [, kind, detail, size, hash] = given;
  if (kind === "link") return given.length === 3 && typeof detail === "string";
  if (!isInteger(detail, 0)) return false;
  if (kind === "directory") return given.length === 3;
  return kind === "file" && given.length === 5 && isInteger(size, 0) && isHash(hash);
}

/** Windows reads a backslash as a separator. */
function isPortable(path: string): boolean {
  return !/[\\\0]/.test(path) && path.isWellFormed() && utf8Bytes(path) <= PATH_BYTES;
}

function modeFault(kind: "file" | "directory", mode: number): string | undefined {
  if (mode > 0o777) return "has a setuid, setgid or sticky bit";
  if (kind === "directory" && (mode & 0o700) !== 0o700) return "is closed to its owner";
  return undefined;
}

/** `depth` is the number of directories between the release's root and the link. */
function targetFault(target: string, depth: number): string | undefined {
  const link = `is a link to ${JSON.stringify(target.slice(0, 200))}`;
  if (target === "" || !isPortable(target)) return `${link}, which is not a valid path`;
  const names = target.split("/").filter((name) => name !== "" && name !== ".");
  const climbs = names.lastIndexOf("..") + 1;
  if (names.slice(0, climbs).some((name) => name !== "..")) {
    return `${link}, which may leave the release: ".." is allowed only at the start`;
  }
  if (/^(\/|[a-z]:)/i.test(target) || climbs > depth) {
    return `${link}, which leaves the release: copy the file, or list the link in .gitignore or .musterignore`;
  }
  return undefined;
}

/** The error for files that no member may accept. */
export function refusal(reason: string): ClusterError {
  return new ClusterError("BAD_REQUEST", `The release is invalid: ${reason}`);
}
