import { type IncomingHttpHeaders, METHODS } from "node:http";
import type { ServerHttp2Stream } from "node:http2";
import { REQUEST_HEADER_BYTES } from "../limits.ts";
import type { ProxyRequest } from "./headers.ts";

/** What the HTTP/1.1 parser accepts. `node:http` would turn another, like `head`, to upper case. */
const KNOWN_METHODS: ReadonlySet<string> = new Set(METHODS.filter((each) => each !== "CONNECT"));

/**
 * Presents a stream as the HTTP/1.1 request that it stands for (RFC 9113, 8.2 and 8.3), which then
 * passes the same checks as any other. nghttp2 has refused forbidden characters and headers, and
 * resets a stream whose body does not match its `content-length`.
 *
 * @returns the status of a refusal, where the HTTP/1.1 parser would have refused it.
 */
export function translateRequest(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  fields: readonly string[],
): ProxyRequest | number {
  const method = headers[":method"] as string;
  const url = headers[":path"] as string | undefined;
  const authority = headers[":authority"] as string | undefined ?? headers.host ?? "";
  if (!KNOWN_METHODS.has(method) || !url?.startsWith("/")) return 400;
  if (headers.expect !== undefined && headers.expect.toLowerCase() !== "100-continue") return 417;
  const rawHeaders = ["host", authority];
  let bytes = 0;
  for (let index = 0; index < fields.length; index += 2) {
    const name = fields[index] as string;
    const value = fields[index + 1] as string;
    bytes += name.length + value.length;
    if (name === "host" && value.toLowerCase() !== authority.toLowerCase()) return 400;
    if (name[0] !== ":" && name !== "host" && name !== "cookie") rawHeaders.push(name, value);
  }
  if (bytes > REQUEST_HEADER_BYTES) return 431;
  // Browsers send each cookie as a field of its own. `headers` has them joined.
  if (headers.cookie !== undefined) rawHeaders.push("cookie", headers.cookie);
  headers.host = authority;
  // An empty DATA frame that came with the headers has ended the stream already.
  const complete = stream.endAfterHeaders || stream.readableEnded;
  if (!complete && !("content-length" in headers)) headers["transfer-encoding"] = "chunked";
  const request = Object.assign(stream, {
    method,
    url,
    headers,
    rawHeaders,
    complete,
    httpVersion: "1.1",
  });
  if (!complete) stream.on("end", () => request.complete = true);
  return request;
}
