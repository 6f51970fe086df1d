import { assertEquals } from "@std/assert";
import { Http2Streams } from "../../../lib/hosting/web/proxy/http2_streams.ts";

Deno.test("resets beyond a burst delay only their address, and for a second at most", () => {
  const streams = new Http2Streams(() => 1);
  assertEquals([500, 100, 9_999].map((resets) => streams.pace("a", resets, 0)), [0, 200, 1_000]);
  streams.sweep(500);
  assertEquals([streams.pace("a", 0, 500), streams.pace("b", 500, 500)], [1_000, 500]);
  assertEquals(streams.pace("a", 500, 2_000), 2_000);
});
