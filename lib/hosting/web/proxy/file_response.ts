import type { Buffer } from "node:buffer";
import mime from "npm:mime@4.1.2";
import { parse as parseRange } from "npm:range-parser@2.0.0";
import type { ProxyRequest } from "./message_types.ts";

/** The code of `parseRange` for valid ranges that lie beyond the end. */
const UNSATISFIABLE = 2;
/** With these, a shared cache could keep one client's 412 or 416 in the place of the file. */
const CONTENT_ONLY = /(?:cache|surrogate)-control$|^(?:expires|content-encoding)$/;

/** Bytes to send at once, or in pieces. */
export type FileBody = Buffer | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** A file that the proxy may send. */
export interface ServedFile {
  /** Relative to its release. */
  readonly path: string;
  readonly size: number;
  readonly etag: string;
  /** Its bytes up to, but not including, `end`. Iterating throws if the file is corrupt. */
  read(start: number, end: number): FileBody;
}

/** A response with a file. */
export interface FileResponse {
  readonly status: number;
  /** Alternating names and values. */
  readonly headers: string[];
  readonly body: FileBody | undefined;
}

/** The default headers of a file with this name. */
export function fileHeaders(path: string): Record<string, string> {
  const type = mime.getType(`/${path}`) ?? "application/octet-stream";
  return {
    "content-type": type.startsWith("text/") ? `${type}; charset=utf-8` : type,
    "cache-control": "no-cache",
    "x-content-type-options": "nosniff",
  };
}

/** Answers a GET or HEAD, with its conditions and its range. */
export function fileResponse(
  file: ServedFile,
  request: ProxyRequest,
  given: readonly string[],
): FileResponse {
  const { etag, size } = file;
  const [status, start, end] = selectBytes(request, etag, size);
  const kept = status < 400
    ? given
    : given.filter((_, at) => !CONTENT_ONLY.test(given[at - at % 2] as string));
  const headers = [...kept, "accept-ranges", "bytes", "etag", etag];
  if (status === 206) headers.push("content-range", `bytes ${start}-${end - 1}/${size}`);
  if (status === 416) headers.push("content-range", `bytes */${size}`);
  if (status !== 304) headers.push("content-length", `${end - start}`);
  const isEmpty = request.method === "HEAD" || start === end;
  return { status, headers, body: isEmpty ? undefined : file.read(start, end) };
}

/** RFC 9110, 13.2.2 and 14. Several ranges, or an invalid one, select the whole file. */
function selectBytes(
  { method, headers }: ProxyRequest,
  etag: string,
  size: number,
): [status: number, start: number, end: number] {
  const { range, "if-match": wanted = "*", "if-none-match": known } = headers;
  if (wanted !== "*" && !wanted.split(",").some((each) => each.trim() === etag)) return [412, 0, 0];
  if (known === "*" || known?.includes(etag)) return [304, 0, 0];
  if (!range || method !== "GET" || (headers["if-range"] ?? etag) !== etag) return [200, 0, size];
  const { code, type, ranges: [first, second] } = parseRange(size, range);
  if (type !== "bytes" || second !== undefined) return [200, 0, size];
  if (first === undefined) return code === UNSATISFIABLE ? [416, 0, 0] : [200, 0, size];
  return code === 0 ? [206, first.start, first.end + 1] : [200, 0, size];
}
