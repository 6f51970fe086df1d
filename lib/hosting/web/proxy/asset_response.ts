import type { Asset } from "./assets.ts";
import { fileHeaders, type FileResponse, fileResponse } from "./file_response.ts";
import type { HeaderMap, ProxyRequest } from "./message_types.ts";
import type { WorkerRequest } from "./worker_request.ts";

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

/**
 * Static file servers such as WhiteNoise add CORS headers only to the files that they have. So they
 * come from a HEAD for a *sibling*: a file under the same prefix that the worker does have.
 */
export interface CorsProbe {
  /** What the client gets afterwards. */
  readonly asset: Asset;
  /** The sibling's path. */
  readonly path: string;
}

/** The probe that an asset needs, if the headers of the worker's 404 do not serve its client. */
export function corsProbeFor(
  asset: Asset,
  request: ProxyRequest,
  workers: HeaderMap,
): CorsProbe | undefined {
  const lacksCors = request.headers["origin"] && !workers["access-control-allow-origin"];
  const path = lacksCors && asset.sibling();
  return path ? { asset, path } : undefined;
}

/** Makes a request a probe's HEAD, without the conditions and ranges that suit only the asset. */
export function probeRequest({ path, headers }: WorkerRequest): WorkerRequest {
  const kept = headers.filter((_, at) => !/^(?:if-|range$)/i.test(headers[at - at % 2] as string));
  return { method: "HEAD", path, headers: kept };
}
