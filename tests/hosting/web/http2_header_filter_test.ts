import { assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { connect } from "node:http2";
import { Duplex } from "node:stream";
import { randomBelow, SeededRandom } from "../../../lib/base/core/mod.ts";
import type { Field } from "../../../lib/hosting/web/proxy/hpack.ts";
import { Http2HeaderFilter } from "../../../lib/hosting/web/proxy/http2_header_filter.ts";
import { eventually } from "../../support/eventually.ts";
import { FRAME, frame, headersFrame, PREFACE } from "./http2_peers.ts";
import { test } from "./local_proxy.ts";

function recordingFilter(events: unknown[]): Http2HeaderFilter {
  return new Http2HeaderFilter({
    request: (_, fields) => events.push(fields),
    malformedTrailers: () => events.push("trailers"),
    failed: (code) => events.push(code),
  });
}

test("the fields that nghttp2 compresses are decoded, wherever the input is split", async () => {
  const random = new SeededRandom(1);
  const below = (bound: number) => randomBelow(random, bound);
  const decoded: Field[][] = [];
  const filter = recordingFilter(decoded);
  const socket = new Duplex({
    read() {},
    write(chunk: Buffer, _, done) {
      for (let at = 0; at < chunk.length;) filter.filter(chunk.subarray(at, at += 1 + below(40)));
      done();
    },
  });
  const session = connect("http://a.test", { createConnection: () => socket });
  // Mostly short codes, so that Huffman coding pays.
  const text = (length: number) =>
    Buffer.from(Array.from({ length }, () => below(9) ? 97 + below(9) : 33 + below(223)))
      .toString("latin1");
  const values = Array.from({ length: 20 }, () => text(below(300)));
  const sent = Array.from({ length: 90 }, (_, index): Field[] => [
    ...Object.entries({ ":method": "GET", ":scheme": "http", ":authority": "a", ":path": "/" }),
    ["accept-encoding", "gzip, deflate"],
    ...["cookie", "via", `x-${below(5)}`].map((name): Field => [name, values[below(20)] ?? ""]),
    ["x-new", text(index % 30 === 9 ? 30_000 : below(20))],
  ]);
  for (const fields of sent) session.request(Object.fromEntries(fields)).on("error", () => {});
  await eventually("all are decoded", () => decoded.length === sent.length);
  assertEquals(decoded, sent);
  session.destroy();
});

Deno.test("invalid framing or compression is a connection error, and ends the input", () => {
  const block = (bytes: string, flags = 5) => frame(FRAME.headers, flags, 1, bytes);
  const invalidBlocks = [
    ...["\x80", "\xbe", "\xff", "\xff\x80\x80\x80\x80\x80\0", "\x01\x05a", "\x01"],
    ...["\x82\x20", "\x3f\xe2\x1f", "\x20\x41\x01a\xbe"],
    ...["\x01\x81\0", "\x01\x81\xff", "\x01\x84\xff\xff\xff\xff"],
  ];
  const cases: [code: number, ...Buffer[]][] = [
    ...invalidBlocks.map((bytes): [number, Buffer] => [9, block(bytes)]),
    [1, headersFrame(2)],
    [1, block("\x02a", 0xd)],
    [1, block("abcd", 0x25)],
    [1, block("", 0), frame(FRAME.data, 0, 1)],
    [1, block("", 0), frame(FRAME.continuation, 4, 3)],
    [6, block("a".repeat(16_385))],
    [11, block("", 0), ...Array(9).fill(frame(FRAME.continuation, 0, 1))],
  ];
  for (const [index, [code, ...frames]] of cases.entries()) {
    const events: unknown[] = [];
    const input = Buffer.concat([PREFACE, ...frames, headersFrame(5)]);
    assertEquals([recordingFilter(events).filter(input), events], [PREFACE, [code]], `${index}`);
  }
  const events: unknown[] = [];
  recordingFilter(events).filter(Buffer.concat([PREFACE, block("\x02prior\x82\0\0", 0x2d)]));
  assertEquals(events, [[[":method", "GET"]]]);
});
