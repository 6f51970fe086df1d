import type { HeaderMap, ProxyRequest, ResponseHead } from "./message_types.ts";
import { queryStart } from "./request_path.ts";

/** Headers that describe one connection (RFC 9110, section 7.6.1). */
export const HOP_BY_HOP: ReadonlySet<string> = new Set([
  ...["connection", "keep-alive", "proxy-connection", "proxy-authenticate", "proxy-authorization"],
  ...["te", "trailer", "transfer-encoding", "upgrade"],
]);
/** Headers that only a trusted proxy may set. CGI and WSGI servers read `_` as `-`. */
const FORWARDING = /^(?:x[-_]forwarded[-_]|x[-_]real[-_]ip$|forwarded$)/;
const HOST = /^([\w.-]*|\[[\da-f:.]+\])(?::\d{0,5})?$/i;
/** A target in absolute form, whose host replaces the `Host` header (RFC 9112, 3.2.2). */
const ABSOLUTE = /^https?:\/\/([^/?]+)\/?(.*)$/i;
/** With other methods, a server may demand a length (RFC 9110, 8.6). */
const BODILESS: ReadonlySet<string> = new Set(["GET", "HEAD", "DELETE", "OPTIONS", "TRACE"]);
/** The methods that ask for no change (RFC 9110, 9.2.1). Their responses wait for no standby. */
export const SAFE_METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS", "TRACE"]);
/** The headers that the proxy reads, and that cannot be lists. The first of each counts. */
const SINGLE: ReadonlySet<string> = new Set(["authorization", "content-type", "host"]);
/** Latin-1's white space, where it cannot be a part of a UTF-8 character. */
const LATIN1_BLANKS = /(?<![\x80-\xff])[\x85\xa0]+/g;
/** The methods that change where a response ends, in any case. */
const FRAMING_METHOD = /^(?:head|connect)$/i;
const NONE: ReadonlySet<string> = new Set();

/** What the proxy needs from a request's headers. */
export interface RequestHead {
  /** The path and the query, or the `*` of an OPTIONS request about the server as a whole. */
  readonly path: string;
  /** The host and port that it names. HTTP/1.0 may omit them. */
  readonly authority: string | undefined;
  /** The host name in lower case, without a port. */
  readonly host: string;
  /** The `X-Forwarded-For` header, whoever has set it. */
  readonly forwardedFor: string | undefined;
  readonly authorization: string | undefined;
  readonly hasBody: boolean;
  /** The `Content-Length`, if it has one. */
  readonly bodyBytes: number | undefined;
  /** Whether it may be sent again after a worker may have executed it. */
  readonly isRepeatable: boolean;
  /** Whether the client may wait for a 100 before it sends the body. */
  readonly expectsContinue: boolean;
  /** Whether a worker gets nothing of it until its body begins. */
  readonly waitsForBody: boolean;
}

/** Where a request came from. */
export interface Origin {
  readonly address: string;
  readonly isSecure: boolean;
  /** The address and port that it connected to. */
  readonly authority: string;
  readonly port: string;
}

/** Indexes alternating names and values. A repeated header becomes a list. */
export function headerMap(fields: readonly string[]): HeaderMap {
  const headers: HeaderMap = Object.create(null);
  for (let index = 0; index < fields.length; index += 2) {
    const name = (fields[index] as string).toLowerCase();
    const earlier = headers[name];
    if (earlier === undefined) headers[name] = fields[index + 1];
    else if (!SINGLE.has(name)) headers[name] = `${earlier}, ${fields[index + 1]}`;
  }
  return headers;
}

/**
 * Checks what the parser lets through and a worker might read differently.
 *
 * @returns the reason for a 400, if the request is invalid.
 */
export function readHead(request: ProxyRequest): RequestHead | string {
  const { headers, rawHeaders, httpVersion, method, url } = request;
  if (httpVersion !== "1.1" && httpVersion !== "1.0") return "Only HTTP/1.0 and 1.1 are supported";
  if (hasUnclearFraming(method)) return `${method} is not supported`;
  const isPath = url.startsWith("/") || (url === "*" && method === "OPTIONS");
  const absolute = isPath ? undefined : ABSOLUTE.exec(url);
  if (absolute === null) return "The request target must be a path or an HTTP URL";
  const authority = absolute?.[1] ?? headers["host"];
  let hosts = 0;
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] as string;
    if (name.length === 4 && name.toLowerCase() === "host") hosts++;
  }
  const host = HOST.exec(authority ?? "")?.[1]?.toLowerCase();
  if (host === undefined || hosts > 1 || (hosts === 0 && httpVersion === "1.1")) {
    return "The request needs exactly one valid Host header";
  }
  const length = headers["content-length"];
  const encoding = headers["transfer-encoding"];
  const isChunked = encoding?.toLowerCase() === "chunked" && httpVersion === "1.1";
  if (encoding !== undefined && (!isChunked || length !== undefined)) {
    return "The length of the request body is ambiguous";
  }
  const hasBody = isChunked || Number(length) > 0;
  return {
    path: withoutBlanks(absolute === undefined ? url : `/${absolute[2]}`),
    authority,
    host: host.endsWith(".") ? host.slice(0, -1) : host,
    forwardedFor: headers["x-forwarded-for"],
    authorization: headers["authorization"],
    hasBody,
    bodyBytes: length === undefined ? undefined : Number(length),
    isRepeatable: (method === "GET" || method === "HEAD") && !hasBody,
    expectsContinue: headers["expect"] !== undefined && httpVersion === "1.1",
    waitsForBody: hasBody && headers["expect"] === undefined,
  };
}

/** Whether it is CONNECT, or a `head` that only some servers would take for HEAD. */
export function hasUnclearFraming(method: string): boolean {
  return method !== "HEAD" && FRAMING_METHOD.test(method);
}

/**
 * Percent-encodes the white space in a target's path. Python's `http.server` would trim it, and so
 * serve `/admin` for a path that the proxy does not route there.
 */
function withoutBlanks(target: string): string {
  if (target.search(LATIN1_BLANKS) < 0) return target;
  const end = queryStart(target);
  const encode = (run: string) => run.replaceAll("\x85", "%85").replaceAll("\xa0", "%A0");
  return target.slice(0, end).replace(LATIN1_BLANKS, encode) + target.slice(end);
}

/**
 * Whether an `Upgrade` header names a version of HTTP, or HTTP over TLS (RFC 2817). Such a tunnel
 * would carry requests that the proxy cannot check, so the request is served as an ordinary one.
 */
export function namesHttp(upgrade: string | undefined): boolean {
  return /h2|http|\btls\b/i.test(upgrade ?? "");
}

/** The headers that pass a request for an upgrade on. */
export function upgradeHeaders({ headers }: ProxyRequest, { hasBody }: RequestHead): string[] {
  // Some parsers take the body behind an `Upgrade` for the next request, unless none may follow.
  const options = hasBody ? "Upgrade, close" : "Upgrade";
  return ["Connection", options, "Upgrade", headers["upgrade"] as string];
}

/** The headers for the worker, as alternating names and values. */
export function requestHeaders(
  request: ProxyRequest,
  head: RequestHead,
  origin: Origin,
  isTrusted: boolean,
): string[] {
  const { rawHeaders, headers } = request;
  const authority = head.authority ?? origin.authority;
  const named = connectionOptions(headers["connection"]);
  const result = ["Host", authority];
  let chain = "";
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] as string;
    const value = rawHeaders[index + 1] as string;
    const key = name.toLowerCase();
    if (key === "host" || key === "content-length" || HOP_BY_HOP.has(key)) continue;
    if (named.has(key)) continue;
    // A load balancer overwrites only the spelling with `-`, and passes on its client's `_`.
    if (FORWARDING.test(key) && (!isTrusted || key.includes("_"))) continue;
    if (key === "x-forwarded-for") chain += `${value}, `;
    else result.push(name, value);
  }
  result.push("X-Forwarded-For", chain + origin.address);
  // A trusted proxy that names the scheme or the host may listen on another port than ours.
  const scheme = isTrusted && "x-forwarded-proto" in headers;
  const host = isTrusted && "x-forwarded-host" in headers;
  if (!scheme) result.push("X-Forwarded-Proto", origin.isSecure ? "https" : "http");
  if (!host) result.push("X-Forwarded-Host", authority);
  if (!isTrusted) result.push("X-Forwarded-Port", origin.port);
  // The framing is always ours, whatever `Connection` names.
  if (head.bodyBytes !== undefined) result.push("Content-Length", `${head.bodyBytes}`);
  else if (head.hasBody) result.push("Transfer-Encoding", "chunked");
  else if (!BODILESS.has(request.method)) result.push("Content-Length", "0");
  return result;
}

/** The headers that the first proxy has written for the worker, without those of the hop. */
export function forwardedHeaders({ rawHeaders }: ProxyRequest): string[] {
  const result: string[] = [];
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] as string;
    if (name === "Connection" || name === "Upgrade") continue;
    result.push(name, rawHeaders[index + 1] as string);
  }
  return result;
}

/** Tells a worker which prefix was stripped, after any that a trusted proxy has stripped. */
export function addForwardedPrefix(headers: string[], prefix: string): void {
  const at = headers.findIndex((each, at) => at % 2 === 0 && /^x-forwarded-prefix$/i.test(each));
  if (at < 0) headers.push("X-Forwarded-Prefix", prefix);
  else headers[at + 1] = (headers[at + 1] as string).replace(/\/$/, "") + prefix;
}

/** The headers for the client, as alternating names and values. */
export function responseHeaders({ status, rawHeaders, headers }: ResponseHead): string[] {
  const named = connectionOptions(headers["connection"]);
  const result: string[] = [];
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] as string;
    const key = name.toLowerCase();
    if (key === "content-length" || HOP_BY_HOP.has(key) || named.has(key)) continue;
    result.push(name, rawHeaders[index + 1] as string);
  }
  // The length is kept, whatever `Connection` names.
  const length = headers["content-length"];
  if (length !== undefined && status >= 200 && status !== 204) {
    result.push("Content-Length", length);
  }
  if (status === 101) result.push("Connection", "Upgrade", "Upgrade", headers["upgrade"] ?? "");
  return result;
}

/** The trailers for the client. Repeated ones stay apart: grpc-go cannot read joined values. */
export function responseTrailers(fields: readonly string[]): string[] {
  const result: string[] = [];
  for (let index = 0; index < fields.length; index += 2) {
    const key = (fields[index] as string).toLowerCase();
    if (key === "content-length" || HOP_BY_HOP.has(key)) continue;
    result.push(key, fields[index + 1] as string);
  }
  return result;
}

/** The header names that a `Connection` header declares hop-by-hop. */
function connectionOptions(value: string | undefined): ReadonlySet<string> {
  if (value === undefined || value === "keep-alive") return NONE;
  return new Set(value.toLowerCase().split(",").map((name) => name.trim()));
}
