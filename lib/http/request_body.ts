import { type Clock, ClusterError, type Json, lossIn, messageOf } from "../core/mod.ts";
import { HTTP_BODY_BYTES, HTTP_BODY_MS } from "./limits.ts";

/**
 * The JSON of a request; `undefined` when it has no body.
 *
 * @throws {ClusterError} `TOO_LARGE`, `TIMEOUT` when it comes too slowly, or `BAD_REQUEST` when it
 * is not JSON, or something of it would be lost.
 */
export async function jsonOf(request: Request, clock: Clock): Promise<Json | undefined> {
  const text = await textOf(request, clock);
  if (text === "") return undefined;
  try {
    const value = JSON.parse(text) as Json;
    const loss = lossIn(text);
    if (loss === undefined) return value;
    throw new TypeError(loss);
  } catch (error) {
    throw new ClusterError("BAD_REQUEST", `Invalid body: ${messageOf(error)}`, { cause: error });
  }
}

async function textOf({ headers, body }: Request, clock: Clock): Promise<string> {
  // What is announced as too large is not read at all.
  if (Number(headers.get("content-length")) > HTTP_BODY_BYTES) throw tooLarge();
  if (body === null) return "";
  const bytes = await bytesOf(body, clock);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch (error) {
    throw new ClusterError("BAD_REQUEST", "Invalid body: it is not UTF-8", { cause: error });
  }
}

/** All bytes of a body. One that never ends would keep its place among the requests for ever. */
async function bytesOf(
  body: ReadableStream<Uint8Array<ArrayBuffer>>,
  clock: Clock,
): Promise<Uint8Array> {
  const reader = body.getReader();
  let isLate = false;
  const timer = clock.setTimer(HTTP_BODY_MS, () => {
    isLate = true;
    // The read that waits ends with this.
    void reader.cancel().catch(() => {});
  });
  const chunks: Uint8Array<ArrayBuffer>[] = [];
  let bytes = 0;
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      bytes += next.value.length;
      if (bytes > HTTP_BODY_BYTES) throw tooLarge();
      chunks.push(next.value);
    }
  } finally {
    timer.cancel();
    void reader.cancel().catch(() => {});
  }
  if (!isLate) return await new Blob(chunks).bytes();
  throw new ClusterError("TIMEOUT", `The body did not arrive within ${HTTP_BODY_MS / 1_000} s`);
}

function tooLarge(): ClusterError {
  return new ClusterError("TOO_LARGE", `The body must be at most ${HTTP_BODY_BYTES} bytes`);
}

/**
 * What a path has behind a prefix, as text: a key, a member or a service, with any characters.
 *
 * @throws {ClusterError} `BAD_REQUEST` when it is not text in UTF-8.
 */
export function restOf(url: string, prefix: string): string {
  // `URL` would resolve `..` and turn `\` into `/`, and so name another key. Segments are counted
  // because the prefix may be percent-encoded, too.
  const [target = ""] = url.slice(url.indexOf("//") + 2).split("?", 1);
  const path = target.split("/").slice(prefix.split("/").length - 1).join("/");
  try {
    return decodeURIComponent(path);
  } catch (error) {
    const message = `"${path.slice(0, 100)}" is not percent-encoded UTF-8`;
    throw new ClusterError("BAD_REQUEST", message, { cause: error });
  }
}
