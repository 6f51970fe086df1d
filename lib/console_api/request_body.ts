import {
  carriedJson,
  type CarriedPaths,
  type Clock,
  ClusterError,
  decodeUtf8,
  type Json,
  lossIn,
  messageOf,
} from "../base/core/mod.ts";
import { carriedBody } from "../base/wire/mod.ts";
import { HTTP_BODY_BYTES, HTTP_BODY_MS } from "./limits.ts";

/**
 * Parses a request's JSON body; `undefined` if it is empty.
 *
 * @param carried where large values may stay `EncodedJson`; `body` is the whole.
 * @throws {ClusterError} `TOO_LARGE`, `TIMEOUT`, or `BAD_REQUEST` if invalid or lossy to parse.
 */
export async function jsonOf(
  request: Request,
  clock: Clock,
  carried: CarriedPaths = [],
): Promise<Json | undefined> {
  const bytes = await bytesOf(request, clock);
  const checked = carriedBody(bytes, carried);
  if (checked !== undefined) return checked;
  const text = textOf(bytes);
  return text === "" ? undefined : parse(text, "body");
}

/**
 * The values of an NDJSON body of any length. Only the first has a deadline. Large ones may be
 * `EncodedJson`.
 *
 * @throws {ClusterError} as `jsonOf`, for each line.
 */
export async function* jsonLinesOf(
  { body }: Request,
  clock: Clock,
): AsyncGenerator<Json, undefined> {
  if (body === null) return;
  const reader = body.pipeThrough(new TextDecoderStream("utf-8", { fatal: true })).getReader();
  const stop = () => void reader.cancel().catch(() => {});
  let isLate = false;
  const timer = clock.setTimer(HTTP_BODY_MS, () => {
    isLate = true;
    stop();
  });
  try {
    for (let rest = "", number = 0, isOver = false; !isOver;) {
      const { done, value = "\n" } = await reader.read().catch((cause) => {
        throw new ClusterError("BAD_REQUEST", `Invalid body: ${messageOf(cause)}`, { cause });
      });
      if (isLate) throw new ClusterError("TIMEOUT", `No line within ${HTTP_BODY_MS / 1_000} s`);
      isOver = done;
      const lines = value.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop() as string;
      if (rest.length > HTTP_BODY_BYTES) throw tooLarge();
      for (const line of lines) {
        number++;
        if (line.trim() === "") continue;
        timer.cancel();
        yield carriedJson(line) as Json | undefined ?? parse(line, `line ${number}`);
      }
    }
  } finally {
    timer.cancel();
    stop();
  }
}

function parse(text: string, what: string): Json {
  try {
    const value = JSON.parse(text) as Json;
    const loss = lossIn(text);
    if (loss === undefined) return value;
    throw new TypeError(loss);
  } catch (error) {
    throw new ClusterError("BAD_REQUEST", `Invalid ${what}: ${messageOf(error)}`, { cause: error });
  }
}

function textOf(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  if (text === undefined) throw new ClusterError("BAD_REQUEST", "Invalid body: it is not UTF-8");
  return text.startsWith("\ufeff") ? text.slice(1) : text;
}

/** Reads a whole body, with a deadline so that a stalled one cannot hold its slot forever. */
async function bytesOf(request: Request, clock: Clock): Promise<Uint8Array> {
  const { headers } = request;
  const length = headers.get("content-length");
  // Refuse a body declared as too large without reading it.
  if (Number(length) > HTTP_BODY_BYTES) throw tooLarge();
  // The server ends a body at its declared length, and reads it far faster than a stream does.
  const isBounded = length !== null && /^\d+$/.test(length) && !headers.has("transfer-encoding");
  const reader = isBounded ? undefined : request.body?.getReader();
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  const timer = clock.setTimer(HTTP_BODY_MS, () => {
    reject(new ClusterError("TIMEOUT", `The body did not arrive within ${HTTP_BODY_MS / 1_000} s`));
  });
  (reader === undefined ? request.bytes() : readWithinLimit(reader)).then(resolve, reject);
  try {
    return await promise;
  } finally {
    timer.cancel();
    void reader?.cancel().catch(() => {});
  }
}

async function readWithinLimit(
  reader: ReadableStreamDefaultReader<Uint8Array>,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    bytes += next.value.length;
    if (bytes > HTTP_BODY_BYTES) throw tooLarge();
    chunks.push(next.value);
  }
  const whole = new Uint8Array(bytes);
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}

function tooLarge(): ClusterError {
  return new ClusterError("TOO_LARGE", `The body must be at most ${HTTP_BODY_BYTES} bytes`);
}

/**
 * The decoded path after `prefix`: a key, member or service name with any characters. Throws
 * `BAD_REQUEST` if it is not percent-encoded UTF-8.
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
