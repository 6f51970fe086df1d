/**
 * Calls one worker, either through a node that supervises it or over a bare pipe.
 *
 *     worker_caller.ts node|pipe COMMAND…   runs the measurements on stdin, one JSON object per line
 *
 * @module
 */
import { TextLineStream } from "@std/streams/text-line-stream";
import { join } from "../../lib/mod.ts";
import { measureRequests } from "./measure.ts";

/** More than any measurement has outstanding: how fast the worker is, is its own matter. */
const CONCURRENCY = 64;

async function throughNode(command: string[]): Promise<void> {
  await using node = await join({ port: 0, clusterip: [], makeMasterOnError: true });
  await node.serve("reflect", { command, concurrency: CONCURRENCY });
  console.log("ready");
  await measureRequests((body) => node.call("reflect", body as never));
}

async function overPipe([program = "", ...args]: string[]): Promise<void> {
  const worker = new Deno.Command(program, { args, stdin: "piped", stdout: "piped" }).spawn();
  const writer = worker.stdin.getWriter();
  const encoder = new TextEncoder();
  const waiting = new Map<number, (body: unknown) => void>();
  let queued = "";
  let last = 0;
  const flush = async () => {
    // What one turn of the event loop asks for goes out in one write.
    await undefined;
    const text = queued;
    queued = "";
    await writer.write(encoder.encode(text));
  };
  const call = (body: unknown) =>
    new Promise((resolve) => {
      const id = ++last;
      waiting.set(id, resolve);
      if (queued === "") void flush();
      queued += `${JSON.stringify({ type: "call", id, service: "reflect", body })}\n`;
    });
  const read = async () => {
    const lines = worker.stdout.pipeThrough(new TextDecoderStream())
      .pipeThrough(new TextLineStream());
    for await (const line of lines) {
      const message = JSON.parse(line);
      if (message.type === "ready") console.log("ready");
      waiting.get(message.id)?.(message.body);
      waiting.delete(message.id);
    }
  };
  const reading = read();
  await measureRequests(call);
  await writer.close();
  await reading;
}

if (import.meta.main) {
  const [way, ...command] = Deno.args;
  if (way === "node") await throughNode(command);
  else if (way === "pipe") await overPipe(command);
  else {
    console.error("Usage: worker_caller.ts node|pipe COMMAND…");
    Deno.exit(2);
  }
}
