import type { FileSink, Output } from "../context.ts";

/** Wraps stdout as a `FileSink`. */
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
