/**
 * Which responses are compressed, and what that means for their headers.
 *
 * The compressed variant has its own ETag: the worker's, with a suffix. The proxy strips that from
 * `If-Match` and `If-None-Match` for the worker. A weak tag, as nginx sends, would fail `If-Match`.
 */
import { acceptsCoding, variesByCoding } from "../accept_encoding.ts";
import { headerMap } from "../headers.ts";
import type { HeaderMap, ProxyRequest } from "../message_types.ts";
import { COMPRESSED_LEAST_BYTES } from "./limits.ts";

/** Not plain `-gzip`: some workers add that to their own tags, and must get it back. */
const TAG_SUFFIX = "-muster-gzip";
const SUFFIXED = new RegExp(`${TAG_SUFFIX}(?=["\\s,]|$)`, "g");
const TEXT =
  /^text\/|[/+.-](?:json|xml|yaml)$|\/(?:x-)?(?:javascript|ndjson|jsonl|json-seq|wasm|ttf|otf)$/;
/** Event streams and gRPC, whose clients read each message at once and may not decompress. */
const MESSAGE_STREAM = /^text\/event-stream$|^application\/grpc/;
const NO_TRANSFORM = /(?:^|,)\s*no-transform\s*(?:,|$)/i;
/** With one of these, a client can check that it has the worker's very bytes. */
const DIGESTS = ["content-digest", "repr-digest", "digest", "content-md5", "signature"];
/** Headers that are true only of the uncompressed bytes. */
const PLAIN_ONLY = ["content-length", "accept-ranges", "etag"];

/** The headers of a response, as alternating names and values. */
export interface Variants {
  /** For the body as the worker sends it. */
  readonly plain: string[];
  /** Set if the client should get the compressed variant. They have no length. */
  readonly compressed?: string[];
}

/** Decides from a response's head, and so in the same way for GET and HEAD. */
export function variantsOf(request: ProxyRequest, status: number, given: string[]): Variants {
  const headers = headerMap(given);
  if (status < 200 || status === 204 || status === 205 || status > 599 || isFixed(headers)) {
    return { plain: given };
  }
  const { etag, vary, "content-type": type, "content-length": length } = headers;
  const isAccepted = acceptsGzip(request);
  if (status === 304) {
    // A 304 seldom has a type. The client's condition shows which variant it has stored.
    const hasCompressed = isAccepted && etag !== undefined &&
      request.headers["if-none-match"]?.includes(suffixed(etag).replace(/^W\//, ""));
    if (hasCompressed) return { plain: forCompressed(withVary(given, vary), etag) };
    // Its `Vary` replaces the stored one, which may have had `Accept-Encoding`.
    const mayVary = type === undefined ? vary !== undefined : isText(type);
    return { plain: mayVary ? withVary(given, vary) : given };
  }
  if (!isText(type)) return { plain: given };
  const plain = withVary(given, vary);
  const isRange = status === 206 || "content-range" in headers;
  if (!isAccepted || isRange || Number(length) < COMPRESSED_LEAST_BYTES) return { plain };
  return { plain, compressed: [...forCompressed(plain, etag), "Content-Encoding", "gzip"] };
}

/** The request for the worker, whose conditions name the tags that the worker knows. */
export function withWorkerTags(request: ProxyRequest): ProxyRequest {
  const { headers, rawHeaders } = request;
  const names = ["if-match", "if-none-match"].filter((name) => headers[name]?.includes(TAG_SUFFIX));
  if (names.length === 0) return request;
  // The suffix stays in `If-Range`, and in `If-Match` with a range, so that those fail: a range of
  // the worker's plain bytes must not continue a compressed download.
  const applies = (name: string) =>
    name === "if-match" ? !("range" in headers) : acceptsGzip(request);
  const changed = names.filter(applies);
  const fields = rawHeaders.map((each, at) =>
    at % 2 === 1 && changed.includes((rawHeaders[at - 1] as string).toLowerCase())
      ? each.replace(SUFFIXED, "")
      : each
  );
  return { ...request, rawHeaders: fields, headers: headerMap(fields) };
}

/** The trailers that are still true of a compressed body. */
export function withoutDigests(trailers: readonly string[]): string[] {
  return without(trailers, DIGESTS);
}

function acceptsGzip({ headers }: ProxyRequest): boolean {
  return acceptsCoding(headers["accept-encoding"], "gzip") && !forbidsTransforms(headers);
}

/** Whether the body must reach every client as it is. */
function isFixed(headers: HeaderMap): boolean {
  return "content-encoding" in headers || forbidsTransforms(headers) ||
    DIGESTS.some((name) => name in headers);
}

function forbidsTransforms(headers: HeaderMap): boolean {
  return NO_TRANSFORM.test(headers["cache-control"] ?? "");
}

function isText(contentType = ""): boolean {
  const type = (contentType.split(";")[0] as string).trim().toLowerCase();
  return TEXT.test(type) && !MESSAGE_STREAM.test(type);
}

/** Adds `Accept-Encoding` to `Vary`, in a single header, since some caches read only one. */
function withVary(fields: string[], vary: string | undefined): string[] {
  if (variesByCoding(vary)) return fields;
  return [...without(fields, ["vary"]), "Vary", `${vary ? `${vary}, ` : ""}Accept-Encoding`];
}

function forCompressed(fields: readonly string[], etag: string | undefined): string[] {
  return [...without(fields, PLAIN_ONLY), ...etag ? ["ETag", suffixed(etag)] : []];
}

/** Adds the suffix inside the tag's quotes, which some servers leave out. */
function suffixed(etag: string): string {
  return etag.endsWith('"') ? `${etag.slice(0, -1)}${TAG_SUFFIX}"` : etag + TAG_SUFFIX;
}

function without(fields: readonly string[], names: readonly string[]): string[] {
  return fields.filter((_, at) => !names.includes((fields[at - at % 2] as string).toLowerCase()));
}
