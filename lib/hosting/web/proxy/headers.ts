import type { HeaderMap, ProxyRequest, ResponseHead } from "./message_types.ts";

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
/** The headers that the proxy reads, and that cannot be lists. The first of each counts. */
const SINGLE: ReadonlySet<string> = new Set(["authorization", "content-type", "host"]);
const NONE: readonly string[] = [];

/** What the proxy needs from a request's headers. */
export interface RequestHead {
  /** The path and the query. */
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
  const absolute = url.startsWith("/") ? undefined : ABSOLUTE.exec(url);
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
    path: absolute === undefined ? url : `/${absolute[2]}`,
    authority,
    host: host.endsWith(".") ? host.slice(0, -1) : host,
    forwardedFor: headers["x-forwarded-for"],
    authorization: headers["authorization"],
    hasBody,
    bodyBytes: length === undefined ? undefined : Number(length),
    isRepeatable: (method === "GET" || method === "HEAD") && !hasBody,
    expectsContinue: hasBody && headers["expect"] !== undefined && httpVersion === "1.1",
    waitsForBody: hasBody && headers["expect"] === undefined,
  };
}

/**
 * Whether a request's `Upgrade` is passed on. An HTTP/2 tunnel would carry requests that the proxy
 * cannot check, so such a request is served over HTTP/1.1.
 */
export function mayUpgrade(method: string, headers: HeaderMap): boolean {
  return method === "GET" && !/h2|http/i.test(headers["upgrade"] ?? "") &&
    headers["transfer-encoding"] === undefined && !(Number(headers["content-length"]) > 0);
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
    if (named.includes(key)) continue;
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
  const length = headers["content-length"];
  if (length !== undefined) result.push("Content-Length", length);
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
    if (key === "content-length" || HOP_BY_HOP.has(key) || named.includes(key)) continue;
    result.push(name, rawHeaders[index + 1] as string);
  }
  // The length is kept, whatever `Connection` names.
  const length = headers["content-length"];
  if (length !== undefined) result.push("Content-Length", length);
  if (status === 101) result.push("Connection", "Upgrade", "Upgrade", headers["upgrade"] ?? "");
  return result;
}

/** For trailers. Repeated ones stay apart: grpc-go cannot read joined binary values. */
export function withLowerCaseNames(fields: readonly string[]): string[] {
  return fields.map((each, index) => index % 2 === 0 ? each.toLowerCase() : each);
}

/** The header names that a `Connection` header declares hop-by-hop. */
function connectionOptions(value: string | undefined): readonly string[] {
  if (value === undefined || value === "keep-alive") return NONE;
  return value.toLowerCase().split(",").map((name) => name.trim());
}
