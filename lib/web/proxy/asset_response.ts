import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { posix } from "node:path";
import { Readable } from "node:stream";
import type { Asset } from "./assets.ts";
import type { ProxyRequest } from "./headers.ts";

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

/** The headers that say which other origins may use a file. */
const CROSS_ORIGIN = /^(?:access-control-|cross-origin-|timing-allow-origin$|vary$)/;

/** The response that replaces a worker's 404, with the cross-origin headers among `workers`. */
export function assetResponse(
  { entry: [path, hash, size], read }: Asset,
  request: ProxyRequest,
  workers: IncomingHttpHeaders,
): IncomingMessage {
  const etag = `"${hash}"`;
  const [statusCode, start, end] = selectBytes(request, etag, size);
  const headers = {
    ...Object.fromEntries(Object.entries(workers).filter(([name]) => CROSS_ORIGIN.test(name))),
    "content-type": MEDIA_TYPES[posix.extname(path).toLowerCase()] ?? "application/octet-stream",
    ...statusCode !== 304 && { "content-length": `${end - start}` },
    ...statusCode === 206 && { "content-range": `bytes ${start}-${end - 1}/${size}` },
    ...statusCode === 416 && { "content-range": `bytes */${size}` },
    "accept-ranges": "bytes",
    etag,
    "cache-control": "no-cache",
    "x-content-type-options": "nosniff",
  };
  const body = request.method === "HEAD" || start === end ? [] : read(start, end);
  return Object.assign(Readable.from(body, { objectMode: false }), {
    ...{ statusCode, complete: true },
    ...{ headers, rawHeaders: Object.entries(headers).flat(), rawTrailers: [] },
  }) as unknown as IncomingMessage;
}

/** Drops the conditions and ranges from a request's headers, so that they suit another file. */
export function unconditional(headers: readonly string[]): string[] {
  return headers.filter((_, at) => !/^(?:if-|range$)/i.test(headers[at - at % 2] as string));
}

/** RFC 9110, 13.2.2 and 14. Several ranges, or an invalid one, select the whole file. */
function selectBytes(
  { method, headers }: ProxyRequest,
  etag: string,
  size: number,
): [status: number, start: number, end: number] {
  if (headers["if-none-match"]?.includes(etag)) return [304, 0, 0];
  const [, first, last] = /^bytes=(\d*)-(\d*)$/i.exec(headers.range ?? "") ?? [];
  const isValid = first && last ? Number(first) <= Number(last) : first || last;
  if (!isValid || method !== "GET" || (headers["if-range"] ?? etag) !== etag) return [200, 0, size];
  const start = first ? Number(first) : Math.max(0, size - Number(last));
  const end = first && last ? Math.min(Number(last) + 1, size) : size;
  return start < size ? [206, start, end] : [416, 0, 0];
}
