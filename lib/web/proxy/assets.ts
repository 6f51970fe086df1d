import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import type { IncomingMessage } from "node:http";
import { posix } from "node:path";
import { Readable } from "node:stream";
import type { AssetEntry, AssetStore } from "../types.ts";

/** What bundlers emit. Browsers refuse a script or stylesheet of another type. */
const MEDIA_TYPES: Readonly<Record<string, string>> = {
  ".avif": "image/avif",
  ".css": "text/css; charset=utf-8",
  ".gif": "image/gif",
  ".html": "text/html; charset=utf-8",
  ".ico": "image/x-icon",
  ".jpeg": "image/jpeg",
  ".jpg": "image/jpeg",
  ".js": "text/javascript; charset=utf-8",
  ".json": "application/json",
  ".map": "application/json",
  ".mjs": "text/javascript; charset=utf-8",
  ".mp3": "audio/mpeg",
  ".mp4": "video/mp4",
  ".otf": "font/otf",
  ".pdf": "application/pdf",
  ".png": "image/png",
  ".svg": "image/svg+xml",
  ".ttf": "font/ttf",
  ".txt": "text/plain; charset=utf-8",
  ".wasm": "application/wasm",
  ".webm": "video/webm",
  ".webmanifest": "application/manifest+json",
  ".webp": "image/webp",
  ".woff": "font/woff",
  ".woff2": "font/woff2",
};

/**
 * The static files of an application's other releases. A request's path is only ever a key in the
 * index that the node writes from their manifests: files are opened by their hash.
 */
export class Assets {
  readonly #store: AssetStore;
  /** Longest prefix first. */
  readonly #directories: readonly (readonly [prefix: string, directory: string])[];
  #index = new Map<string, AssetEntry>();
  /** Identifies the file that the index was read from. */
  #stamp = "";

  constructor(store: AssetStore, directories: Readonly<Record<string, string>>) {
    this.#store = store;
    this.#directories = Object.entries(directories).sort(([a], [b]) => b.length - a.length);
  }

  /** The response that replaces a worker's 404, if another release has the file. */
  respond(method: string | undefined, target: string): IncomingMessage | undefined {
    const entry = method === "GET" || method === "HEAD" ? this.#find(target) : undefined;
    if (entry === undefined) return undefined;
    const [path, hash, size] = entry;
    const headers = {
      "content-type": MEDIA_TYPES[posix.extname(path).toLowerCase()] ?? "application/octet-stream",
      "content-length": `${size}`,
      "cache-control": "no-cache",
      "x-content-type-options": "nosniff",
    };
    const body = method === "HEAD" ? [] : verified(this.#pathOf(hash), hash);
    return Object.assign(Readable.from(body, { objectMode: false }), {
      ...{ statusCode: 200, statusMessage: "OK", complete: true },
      ...{ headers, rawHeaders: Object.entries(headers).flat(), rawTrailers: [] },
    }) as unknown as IncomingMessage;
  }

  #find(target: string): AssetEntry | undefined {
    const [prefix, directory = ""] = this.#directories.find(([each]) => target.startsWith(each)) ??
      [];
    if (prefix === undefined) return undefined;
    try {
      const name = decodeURIComponent(target.slice(prefix.length).split("?")[0] as string);
      // Web servers hide such files, and `..` is among them.
      if (/(^|\/)\./.test(name)) return undefined;
      const entry = this.#currentIndex().get(`${posix.join(directory, ".")}/${name}`);
      // A worker that has the file means its 404.
      if (entry === undefined || entry[3].includes(this.#store.release)) return undefined;
      const { isFile, size } = Deno.lstatSync(this.#pathOf(entry[1]));
      return isFile && size === entry[2] ? entry : undefined;
    } catch {
      // The path is malformed, nothing has been deployed, or the release has just been deleted.
      return undefined;
    }
  }

  #currentIndex(): ReadonlyMap<string, AssetEntry> {
    const path = `${this.#store.directory}/assets`;
    const { ino, size, mtime } = Deno.statSync(path);
    const stamp = `${ino} ${size} ${mtime?.getTime()}`;
    if (stamp === this.#stamp) return this.#index;
    const lines = Deno.readTextFileSync(path).split("\n").slice(0, -1);
    this.#stamp = stamp;
    const entries = lines.map((line): AssetEntry => JSON.parse(line));
    return this.#index = new Map(entries.map((entry) => [entry[0], entry]));
  }

  #pathOf(hash: string): string {
    return `${this.#store.directory}/objects/${hash}`;
  }
}

/** Holds back the last piece until the hash is known: a corrupt file never arrives whole. */
async function* verified(path: string, hash: string): AsyncGenerator<Uint8Array> {
  const digest = createHash("sha256");
  let last: Uint8Array | undefined;
  for await (const piece of createReadStream(path)) {
    if (last !== undefined) yield last;
    digest.update(last = piece);
  }
  if (digest.digest("hex") !== hash) throw new Error("it is corrupt");
  if (last !== undefined) yield last;
}
