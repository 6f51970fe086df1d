/**
 * The entry point of the subprocess that copies volumes to a standby. Each frame on its standard
 * input calls a method of its `Reader` or `Writer`, and gets a reply on its output, in order.
 */
import { encodeFrame, frameSplitter } from "./messages.ts";
import { Reader } from "./reader.ts";
import { Writer } from "./writer.ts";

/** A call. The frame's data, if it has any, is the last argument. */
export type Call = { readonly method: string; readonly args: readonly unknown[] };

/** These take effect during another call, and have no reply. */
const URGENT = ["answer", "interrupt"];

/** Takes `reader` or `writer`, and the JSON for its constructor. Exits at the end of its input. */
export async function main([role, options = ""]: readonly string[]): Promise<never> {
  const output = Deno.stdout.writable.getWriter();
  const send = (message: object, data?: Uint8Array): Promise<void> =>
    output.write(encodeFrame(message, data));
  const isReader = role === "reader";
  const served = Promise.try(() =>
    isReader ? new Reader(JSON.parse(options), send) : new Writer(JSON.parse(options))
  );
  const perform = async ({ method, args }: Call, data: Uint8Array): Promise<unknown> =>
    await Reflect.get(await served, method).call(await served, ...args, data);
  const split = frameSplitter<Call>();
  let last: Promise<unknown> = served.catch(() => {});
  for await (const bytes of Deno.stdin.readable) {
    for (const { message, data } of split(bytes)) {
      if (URGENT.includes(message.method)) await perform(message, data).catch(() => {});
      else {
        last = last.then(() => perform(message, data)).then(
          (value) => send({ op: "reply", value }),
          (error) => send({ op: "reply", error: (error.suppressed ?? error).message }),
        );
      }
    }
    // Backpressure: the sending member must wait while the standby's disk is behind.
    if (!isReader) await last;
  }
  Deno.exit(0);
}
