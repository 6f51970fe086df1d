/**
 * Gzips the responses of routes with the option `compress`. It is not loaded lazily, because an
 * import without a free file descriptor can abort the process.
 *
 *     Exchange ─► Compression ─► GzipBody ─► ProxyResponse
 *                                   ⇅
 *                              GzipThreads
 *
 * | owns                                           | file              |
 * |------------------------------------------------|-------------------|
 * | what an exchange calls                         | `compression.ts`  |
 * | which responses; `Vary`, `ETag` and conditions | `negotiation.ts`  |
 * | one response's pieces, and their backpressure  | `gzip_body.ts`    |
 * | the threads, and the bound on their work       | `gzip_threads.ts` |
 * | pacing long bodies                             | `turns.ts`        |
 * | the bounds                                     | `limits.ts`       |
 *
 * It offers only gzip, in which pieces that were compressed separately form one stream. Zstandard
 * and Brotli would keep a compressor of a megabyte or more for each response in flight.
 *
 * @module
 */
export { Compression } from "./compression.ts";
export type { GzipBody } from "./gzip_body.ts";
