import type { Asset } from "./assets.ts";
import { fileHeaders, type FileResponse, fileResponse } from "./file_response.ts";
import type { HeaderMap, ProxyRequest } from "./message_types.ts";

/** The headers that say which other origins may use a file. */
const CROSS_ORIGIN = /^(?:access-control-|cross-origin-|timing-allow-origin$|vary$)/;

/** The response that replaces a worker's 404, with the cross-origin headers among `workers`. */
export function assetResponse(
  asset: Asset,
  request: ProxyRequest,
  workers: HeaderMap,
): FileResponse {
  const kept = Object.entries(workers).filter(([name]) => CROSS_ORIGIN.test(name));
  const headers = { ...Object.fromEntries(kept), ...fileHeaders(asset.path) };
  return fileResponse(asset, request, Object.entries(headers).flat() as string[]);
}

/** Drops the conditions and ranges from a request's headers, so that they suit another file. */
export function unconditional(headers: readonly string[]): string[] {
  return headers.filter((_, at) => !/^(?:if-|range$)/i.test(headers[at - at % 2] as string));
}
