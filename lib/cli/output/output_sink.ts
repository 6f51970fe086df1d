import type { FileSink, Output } from "../context.ts";

/** The standard output, as a file that is written. */
export function outputSink({ out, flush }: Output): FileSink {
  return {
    write: async (text) => {
      out(text.replace(/\n$/, ""));
      await flush();
    },
    finish: () => Promise.resolve(),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}
