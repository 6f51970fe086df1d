import { assertEquals } from "@std/assert";
import { Script } from "node:vm";
import { HTTP2_DISCARDED_STREAMS } from "../../lib/web/limits.ts";
import { Http2Streams } from "../../lib/web/proxy/http2_streams.ts";

Deno.test("a runtime that cannot force a garbage collection does not crash the proxy", () => {
  const { runInNewContext } = Script.prototype;
  let lookups = 0;
  Script.prototype.runInNewContext = () => {
    lookups++;
    throw new ReferenceError("gc is not defined");
  };
  try {
    const streams = new Http2Streams(() => 1);
    streams.discarded = HTTP2_DISCARDED_STREAMS;
    streams.sweep();
    assertEquals([lookups, streams.discarded], [1, 0]);
  } finally {
    Script.prototype.runInNewContext = runInNewContext;
  }
});
