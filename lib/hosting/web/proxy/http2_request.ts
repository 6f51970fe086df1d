import type { BodyBuffer } from "./body_buffer.ts";
import type { HeaderMap, ProxyRequest } from "./message_types.ts";

/**
 * Presents a stream as the HTTP/1.1 request that it stands for (RFC 9113, 8.2 and 8.3), which then
 * passes the same checks as any other. `Http2Machine` has validated the fields.
 *
 * @returns the status of a refusal, if it cannot be passed on in HTTP/1.1.
 */
export function translateRequest(
  fields: readonly string[],
  body: BodyBuffer,
): ProxyRequest | number {
  const headers: HeaderMap = Object.create(null);
  const rawHeaders = ["host", ""];
  for (let index = 0; index < fields.length; index += 2) {
    const name = fields[index] as string;
    const value = fields[index + 1] as string;
    const earlier = headers[name];
    // Browsers send each cookie as a field of its own. A repeated host becomes invalid.
    const separator = name === "cookie" ? "; " : ", ";
    headers[name] = earlier === undefined ? value : earlier + separator + value;
    if (name[0] !== ":" && name !== "host" && name !== "cookie") rawHeaders.push(name, value);
  }
  const { ":method": method = "", ":path": url = "" } = headers;
  const { cookie, expect, host, ":authority": authority = host } = headers;
  if (url[0] !== "/" && url !== "*") return 400;
  if (!authority || (host ?? authority).toLowerCase() !== authority.toLowerCase()) return 400;
  if (expect !== undefined && expect.toLowerCase() !== "100-continue") return 417;
  if (cookie !== undefined) rawHeaders.push("cookie", cookie);
  headers["host"] = rawHeaders[1] = authority;
  // An empty DATA frame that came with the headers has ended the stream already.
  const isEmpty = body.isComplete && body.length === 0;
  if (!isEmpty && headers["content-length"] === undefined) headers["transfer-encoding"] = "chunked";
  return { method, url, httpVersion: "1.1", headers, rawHeaders, body, tunnel: undefined };
}
