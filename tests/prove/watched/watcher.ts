/**
 * The monitoring load of `watched.ts`: 100 event streams, and 17 metrics scrapes a second (1,000 a
 * minute).
 *
 *     deno run --allow-net tests/prove/watched/watcher.ts
 *
 * Each input line is the URL of the node to monitor, or empty for none. It prints `watching` once
 * it has switched.
 *
 * @module
 */
import { TextLineStream } from "@std/streams/text-line-stream";

const STREAMS = 100;
const SCRAPE_EVERY_MS = 60;

/** Reads an answer to its end, or until nobody wants it any more. */
async function read(answer: Promise<Response>, signal: AbortSignal): Promise<void> {
  try {
    const response = await answer;
    if (!response.ok) throw new Error(await response.text());
    for await (const _ of response.body ?? []);
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** Watches a node until the signal. */
async function watch(url: string, signal: AbortSignal): Promise<void> {
  const streams = await Promise.all(
    Array.from({ length: STREAMS }, () => fetch(`${url}api/v1/stream`, { signal })),
  );
  for (const stream of streams) void read(Promise.resolve(stream), signal);
  const scrapes = setInterval(
    () => void read(fetch(`${url}metrics`, { signal }), signal),
    SCRAPE_EVERY_MS,
  );
  signal.addEventListener("abort", () => clearInterval(scrapes));
}

let end = new AbortController();
const lines = Deno.stdin.readable.pipeThrough(new TextDecoderStream())
  .pipeThrough(new TextLineStream());
for await (const url of lines) {
  end.abort();
  end = new AbortController();
  if (url !== "") await watch(url, end.signal);
  console.log("watching");
}
