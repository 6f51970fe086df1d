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

Deno.test("resets beyond a burst delay only their address, and for a second at most", () => {
  const streams = new Http2Streams(() => 1);
  assertEquals([500, 100, 9_999].map((resets) => streams.pace("a", resets, 0)), [0, 200, 1_000]);
  streams.sweep(500);
  assertEquals([streams.pace("a", 0, 500), streams.pace("b", 500, 500)], [1_000, 500]);
  assertEquals(streams.pace("a", 500, 2_000), 2_000);
});
