import { METHODS } from "node:http";
import type { ServerHttp2Stream } from "node:http2";
import type { ProxyRequest } from "./headers.ts";
import type { Field } from "./hpack.ts";

/** What the HTTP/1.1 parser accepts. `node:http` would turn another, like `head`, to upper case. */
const KNOWN_METHODS: ReadonlySet<string> = new Set(METHODS.filter((each) => each !== "CONNECT"));
const PSEUDO_HEADERS: ReadonlySet<string> = new Set([":method", ":scheme", ":authority", ":path"]);
const CONNECTION_HEADER = /^(?:(?:proxy-)?connection|keep-alive|transfer-encoding|upgrade)$/;
const NAME = /^[a-z\d!#$%&'*+.^_`|~-]+$/;
const VALUE = /^[\t -~\x80-\xff]*$/;
const PATH = /^\/[!-~\x80-\xff]*$/;
const SCHEME = /^[a-z][a-z\d+.-]*$/i;
const LENGTH = /^0*\d{1,15}$/;

/** Whether a field may follow the pseudo-headers (RFC 9113, 8.2). */
export function isValidField([name, value]: Field): boolean {
  return NAME.test(name) && VALUE.test(value) && !CONNECTION_HEADER.test(name) &&
    (name !== "te" || value.toLowerCase() === "trailers");
}

/**
 * Presents a stream as the HTTP/1.1 request that it stands for (RFC 9113, 8.2 and 8.3), which then
 * passes the same checks as any other. Those cover the authority, and the length of the body.
 *
 * @returns the status of a refusal, if it is malformed or the HTTP/1.1 parser would refuse it.
 */
export function translateRequest(
  stream: ServerHttp2Stream,
  fields: readonly Field[],
): ProxyRequest | number {
  const headers: Record<string, string | undefined> = Object.create(null);
  const rawHeaders = ["host", ""];
  let isPseudo = true;
  for (const field of fields) {
    const [name, value] = field;
    const earlier = headers[name];
    isPseudo &&= PSEUDO_HEADERS.has(name);
    if (isPseudo ? earlier !== undefined : !isValidField(field)) return 400;
    if (!isPseudo && (isBlank(value[0]) || isBlank(value.at(-1)))) continue;
    // Browsers send each cookie as a field of its own. A repeated host or length becomes invalid.
    const separator = name === "cookie" ? "; " : ", ";
    headers[name] = earlier === undefined ? value : earlier + separator + value;
    if (!isPseudo && name !== "host" && name !== "cookie") rawHeaders.push(name, value);
  }
  const { ":method": method = "", ":path": url = "", ":scheme": scheme = "" } = headers;
  const { cookie, expect, host, ":authority": authority = host, "content-length": length } =
    headers;
  if (!KNOWN_METHODS.has(method) || !PATH.test(url) || !SCHEME.test(scheme)) return 400;
  if (!authority || (host ?? authority).toLowerCase() !== authority.toLowerCase()) return 400;
  if (expect !== undefined && expect.toLowerCase() !== "100-continue") return 417;
  if (cookie !== undefined) rawHeaders.push("cookie", cookie);
  headers["host"] = rawHeaders[1] = authority;
  // An empty DATA frame that came with the headers has ended the stream already.
  const complete = stream.endAfterHeaders || stream.readableEnded;
  if (length !== undefined) {
    const isWrong = complete ? Number(length) > 0 : Number(length) < stream.readableLength;
    if (isWrong || !LENGTH.test(length)) return 400;
  } else if (!complete) headers["transfer-encoding"] = "chunked";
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

function isBlank(character: string | undefined): boolean {
  return character === " " || character === "\t";
}
