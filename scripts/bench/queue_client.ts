/**
 * The client process of `--only queues --against REV`. It runs this tree's load through the library
 * of either tree.
 *
 *     queue_client.ts LIBRARY_URL ADDRESS  measures for the seconds on each line of stdin
 *
 * @module
 */
import { TextLineStream } from "@std/streams/text-line-stream";
import type * as Muster from "../../lib/mod.ts";
import { measureRates, type QueueUnderLoad } from "./queue_load.mjs";

/** Creates the benchmark's queue, and adapts it to the load. */
export async function underLoad(queue: Muster.Queue): Promise<QueueUnderLoad> {
  await queue.create();
  return {
    put: (body: string) => queue.put(body),
    putMany: (bodies: string[]) => queue.putMany(bodies.map((body) => ({ body }))),
    work: (concurrency: number, handler: () => void) => queue.work(handler, { concurrency }),
  };
}

if (import.meta.main) {
  const [library = "", address = ""] = Deno.args;
  const { connect }: typeof Muster = await import(library);
  await using client = await connect({ clusterip: [address] });
  const subject = await underLoad(client.queue("bench"));
  const lines = Deno.stdin.readable.pipeThrough(new TextDecoderStream())
    .pipeThrough(new TextLineStream());
  for await (const line of lines) {
    console.log(JSON.stringify(await measureRates(subject, Number(line))));
  }
}
