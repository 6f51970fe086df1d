/** Which response headers `static.headers` and `http.headers` may name. */
import { SITE_HEADER_BYTES } from "../limits.ts";

/** They describe the connection, or the bytes that the proxy selects. */
const FRAMING =
  /^(?:(?:proxy-)?connection|keep-alive|te|trailer|transfer-encoding|upgrade|content-(?:length|range))$/i;
/** The proxy gives them to each static file. */
const FILE_HEADER = /^(?:accept-ranges|etag)$/i;
/** Clients could not read a body or open a WebSocket without them, and the proxy adds `Date`. */
const PROTOCOL = /^(?:content-encoding|sec-websocket-.*|http2-settings|date)$/i;

/** Why a static site's files cannot have these headers. */
export function fileHeadersFault(names: readonly string[]): string | undefined {
  const name = names.find((each) => FRAMING.test(each) || FILE_HEADER.test(each));
  return name && `only the proxy sets ${name}`;
}

/** Why a site cannot set these headers, or remove those that are `null`; `undefined` if it can. */
export function siteHeadersFault(
  headers: Readonly<Record<string, string | null>>,
): string | undefined {
  const seen = new Set<string>();
  let bytes = 0;
  for (const [name, value] of Object.entries(headers)) {
    const key = name.toLowerCase();
    if (FRAMING.test(name) || PROTOCOL.test(name)) {
      const advice = key === "content-encoding" ? '; use "compress": true' : "";
      return `${name} cannot be changed, because HTTP depends on it${advice}`;
    }
    if (key === "etag" && value !== null) {
      return `${name} can only be removed: with a fixed one, caches would never see a change`;
    }
    if (seen.has(key)) return `it names ${name} twice`;
    seen.add(key);
    bytes += name.length + (value?.length ?? 0);
  }
  return bytes > SITE_HEADER_BYTES ? `expected at most ${SITE_HEADER_BYTES} bytes` : undefined;
}
