import { assert, assertEquals, assertInstanceOf, assertStrictEquals } from "@std/assert";
import fc from "fast-check";
import {
  carriedJson,
  type Carrier,
  copyToSend,
  decodeUtf8,
  EncodedJson,
  encodedLength,
  encodedSize,
  encodeJson,
  inexactNumberIn,
  type Json,
  jsonFault,
  type Message,
  nestingFault,
  plainJson,
  tryParseJson,
  utf8Bytes,
} from "../../../lib/base/core/mod.ts";
import { decodedLength } from "../../../lib/base/core/text/utf8.ts";
import { ReadScheduler } from "../../../lib/base/io/read_scheduler.ts";
import { SCANNED_BYTES } from "../../../lib/base/io/tcp_limits.ts";
import { TimedParser } from "../../../lib/base/io/timed_parser.ts";
import {
  carriedLine,
  FrameDecoder,
  FrameEncoder,
  type Mode,
  parseCarrying,
} from "../../../lib/base/wire/mod.ts";
import { BATCH_BYTES } from "../../../lib/base/wire/limits.ts";
import { respelledJson } from "../../../lib/base/wire/respelled_json.ts";
import { jsonBytes, jsonEquals } from "../../../lib/cluster/state/store/mod.ts";
import { anyCodePoint } from "../../support/any_code_point.ts";
import { frame, join, takeAll } from "../../support/feed.ts";

const TEXT = new TextEncoder();
/** Large enough that any frame with it is scanned. */
const PAD = JSON.stringify("é".repeat(SCANNED_BYTES / 2));
const CARRIER: Carrier = {
  carries: (type) => type !== "other",
  carried: ({ type }) => ({ call: ["body"], put: ["body.jobs[].body"] })[type],
};
const TOKENS = [
  ...'"\\,:[]{}0159.-+eE \n\u0000\u007fé/u',
  ...["\\u0041", "\\u001f", "\\u001F", "\\u000a", "\\ud800", "\ud800", "null", "000000", "e+21"],
  ...[".0", ", ", ": ", "\\u00e9", "\\ud83d\\ude00", '"\\u005f_proto__":1,'],
  ...['"a":1,', '"1":1,', '"__proto__":1,', '"type":"x",', '"body":1,', '"b\\u006fdy":1,'],
];
const KEYS = ["a", "b", "0", "1", "01", "10", "4294967294", "4294967295", "\n", "\t", '"', ""];

/** JSON text whose keys may be repeated or out of order. */
const anyText: fc.Arbitrary<string> = fc.letrec<{ text: string }>((tie) => ({
  text: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(fc.double(), fc.integer(), fc.string({ unit: anyCodePoint }), fc.jsonValue())
      .map((value) => JSON.stringify(value)),
    fc.stringMatching(/^-?\d{1,18}(\.0{0,7}\d{1,12})?(e[+-]\d{1,3})?$/),
    fc.array(tie("text"), { maxLength: 3 }).map((items) => `[${items}]`),
    fc.array(fc.tuple(fc.constantFrom(...KEYS), tie("text")), { maxLength: 4 })
      .map((fields) => `{${fields.map(([key, text]) => `${JSON.stringify(key)}:${text}`)}}`),
  ),
})).text;
const anyEdits = fc.array(
  fc.record({ at: fc.nat(), drop: fc.nat(2), token: fc.constantFrom("", ...TOKENS) }),
  { maxLength: 2 },
);

/** Edits a text, then replaces each U+0001 with a large string. */
function mutated(text: string, edits: { at: number; drop: number; token: string }[]): string {
  for (const { at, drop, token } of edits) {
    const from = at % (text.length + 1);
    text = text.slice(0, from) + token + text.slice(from + drop);
  }
  return text.replaceAll("\u0001", PAD);
}

/** The messages of some bytes, or the error's message, and the number of extra steps. */
function read(bytes: Uint8Array, carrier?: Carrier): { result: unknown; steps: number } {
  const decoder = new FrameDecoder();
  for (let at = 0; at < bytes.length;) {
    const space = decoder.space();
    const piece = bytes.subarray(at, at + space.length);
    space.set(piece);
    decoder.filled(piece.length);
    at += piece.length;
  }
  const parser = new TimedParser(new ReadScheduler());
  let steps = 0;
  try {
    let result = parser.next(decoder, true, carrier);
    for (; parser.isUnfinished; steps++) parser.goOn();
    result ??= steps > 0 ? parser.next(decoder, true, carrier) : undefined;
    return { result, steps };
  } catch (error) {
    return { result: String(error), steps };
  }
}

Deno.test("exactly the canonical texts are carried, with their size and depth", () => {
  const property = fc.property(anyText, anyEdits, (inner, edits) => {
    const text = `[${PAD},${mutated(inner, edits)}]`;
    const value = tryParseJson(text);
    const isCanonical = JSON.stringify(value) === text && nestingFault(value, 5) === undefined;
    const carried = carriedJson(text, 5);
    if (carried === undefined) return assert(!isCanonical || /\\ud[89a-f]/.test(text));
    assert(isCanonical);
    assertEquals(carried.bytes, utf8Bytes(text));
    assertEquals(nestingFault(value, carried.depth), undefined);
    assertEquals(nestingFault(value, carried.depth - 1), "too-deep");
  });
  fc.assert(property, { seed: 131, numRuns: 5_000 });
});

Deno.test("respelling changes neither a value nor whether it is valid", () => {
  const parts = [
    ...[
      '"',
      "\\",
      "\\u",
      "\\u00",
      "\\u0030",
      "\\u00E9",
      "\\u6771",
      "\\ud83d",
      "\\ude00",
      "\\u0022",
    ],
    ...["\\u005c", "\\u000a", "\\u00g0", "0", "1", ".0", "e", "-", ",", ", ", ": ", " ", "[", "]"],
    "12345678901234567",
  ];
  const anyParts = fc.array(fc.constantFrom(...parts), { maxLength: 5 });
  const property = fc.property(anyParts, fc.constantFrom("", '"', "1"), (inner, around) => {
    const text = `[${around}${inner.join("")}${around === "1" ? ".0" : around}]`;
    const respelled = new TextDecoder().decode(respelledJson(TEXT.encode(text)));
    if (respelled === "") return;
    assertEquals(tryParseJson(respelled), tryParseJson(text));
    if (tryParseJson(text)) assertEquals(inexactNumberIn(respelled), inexactNumberIn(text));
  });
  const examples: [string[], '"'][] = [[["\\u00", "\\u0030", "0"], '"']];
  fc.assert(property, { seed: 131, numRuns: 20_000, examples });
});

Deno.test("what Python and Go write is carried as JavaScript would write it", () => {
  const body = `[${PAD}, {"a": -12.0, "\\u003c": "1.0, \\u00e9\\u2028\\ud83d\\ude00\\\\u0041"}]`;
  const { result } = read(frame(`{"type": "call", "timeoutMs": 5000.0, "body": ${body}}`), CARRIER);
  assertEquals(((result as Message)["body"] as EncodedJson).text, JSON.stringify(JSON.parse(body)));
});

Deno.test("a repeated key among many, and invalid UTF-8, are not carried", () => {
  const fields = Array.from({ length: 500 }, (_, index) => `"k${index}":0`);
  assert(carriedJson(`{${fields}}`));
  assertEquals(carriedJson(`{${fields},"k7":0}`), undefined);
  const bytes = TEXT.encode(`{"type":"call","body":${PAD}}`);
  assert(carriedJson(bytes));
  bytes[100] = 0xff;
  assertEquals(carriedJson(bytes), undefined);
  assertEquals(read(frame(bytes), CARRIER), read(frame(bytes)));
});

Deno.test("UTF-8 is checked and measured as decoding it would", () => {
  const edges = [0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0, 0xc1, 0xc2, 0xdf, 0xe0, 0xed];
  const anyEdge = fc.constantFrom(...edges, 0xef, 0xf0, 0xf4, 0xf5);
  const anyPart = fc.oneof(
    fc.string({ unit: anyCodePoint }).map((text) => TEXT.encode(text)),
    fc.nat(17).map((count) => TEXT.encode("a".repeat(count))),
  );
  const check = (bytes: Uint8Array) =>
    assertEquals(decodedLength(bytes), decodeUtf8(bytes)?.length);
  const anyBytes = fc.array(anyEdge, { maxLength: 4 }).map((bytes) => Uint8Array.from(bytes));
  const property = fc.property(fc.tuple(anyPart, anyBytes, anyPart), (parts) => check(join(parts)));
  fc.assert(property, { seed: 131, numRuns: 3_000 });
  for (let first = 0xbf; first <= 0xff; first++) {
    for (const second of edges) {
      for (const size of [1, 2, 3, 4]) {
        check(Uint8Array.of(first, second, 0x80, 0xbf).slice(0, size));
      }
    }
  }
});

Deno.test("a value too long for a batch is checked, and outlives the buffer that it was read from", () => {
  const body = { text: "aé東😀\ufffd".repeat(BATCH_BYTES / 4) };
  const text = JSON.stringify({ type: "call", body });
  const bytes = TEXT.encode(text);
  const message = parseCarrying(bytes, "frames", CARRIER, false).next().value as Message;
  assertInstanceOf(message["body"], EncodedJson);
  bytes[100] = 0xff;
  assertEquals(read(frame(bytes), CARRIER), read(frame(bytes)));
  bytes.fill(0);
  // The first round's `encodeJson` turns the value's bytes into text.
  for (let round = 0; round < 2; round++) {
    const encoder = new FrameEncoder();
    encoder.add(message);
    assertEquals(join(takeAll(encoder)).join(), frame(text).join());
    assertEquals([encodedLength(message), encodedSize(message)], [text.length, bytes.length]);
    assertEquals(plainJson(message["body"]), body);
    assertEquals(encodeJson(message), text);
  }
});

Deno.test("carrying changes no message and no error, in frames, batches and lines", () => {
  const property = fc.property(anyText, anyEdits, fc.nat(2), (inner, edits, shape) => {
    const call = `{"type":"call","id":1,"body":[\u0001,${inner}]}`;
    const put = `{"body":{"jobs":[{"body":1},{"body":\u0001,"n":${inner}}]},"id":2,"type":"put"}`;
    const text = mutated([call, put, `[${put},{"type":"a"},${call}]`][shape] as string, edits);
    for (const bytes of [frame(text), TEXT.encode(`${text}\n`)]) {
      assertEquals(plainJson(read(bytes, CARRIER).result), read(bytes).result);
    }
  });
  fc.assert(property, { seed: 131, numRuns: 1_000 });
});

Deno.test("a malformed number beside a large value is refused as usual", () => {
  for (const number of ["1e+", "-1.5e-", "1e", "1.", "-", "01"]) {
    const line = `{"type":"call","id":${number},"body":${PAD}}`;
    assertEquals(read(frame(line), CARRIER), read(frame(line)));
    assertEquals(carriedLine(line, CARRIER), undefined);
  }
});

Deno.test("only large values at the declared paths stay encoded", () => {
  const large = JSON.parse(PAD);
  const carried = new EncodedJson(PAD);
  const put = (body: unknown) => ({
    body: { "jobs[]": { body: large }, jobs: [{ body: [1] }, { body, key: large }] },
    type: "put",
  });
  const other = { type: "other", body: large };
  const batch = [other, put(large), { type: "call", body: large }];
  const expected = [other, put(carried), { type: "call", body: carried }];
  assertEquals(read(frame(JSON.stringify(batch)), CARRIER).result, expected);
  assertEquals(read(TEXT.encode(JSON.stringify(put(large))), CARRIER).result, put(carried));
});

Deno.test("a frame of many long numbers is checked in steps", () => {
  const body = Array.from({ length: 40_000 }, (_, index) => Math.sqrt(index + 0.5));
  const { result, steps } = read(frame(JSON.stringify({ type: "call", body })), CARRIER);
  assertInstanceOf((result as Message)["body"], EncodedJson);
  assert(steps > 1);
});

Deno.test("carried values are encoded, measured, copied and compared as their values", () => {
  const value = { a: ["é東😀".repeat(8_000)], b: 1 };
  const carried = carriedJson(JSON.stringify(value)) as EncodedJson;
  for (const note of ["", "\u0000carried", '"\u0000carried']) {
    const message = { type: "a", [note]: note, list: [carried, { carried }] };
    const text = JSON.stringify(plainJson(message));
    assertEquals(encodeJson(message), text);
    assertEquals(encodedSize(message), utf8Bytes(text));
    assertEquals(jsonBytes(message), utf8Bytes(text));
    assertEquals(JSON.stringify(copyToSend(message)), text);
    for (const mode of ["frames", "lines"] as Mode[]) {
      const encoder = new FrameEncoder();
      encoder.mode = mode;
      encoder.batch = true;
      for (let count = 0; count < 3; count++) encoder.add(message);
      const one = mode === "frames" ? frame(text) : TEXT.encode(`${text}\n`);
      assertEquals(join(takeAll(encoder)).join(), join([one, one, one]).join());
    }
  }
  assertStrictEquals(copyToSend({ list: [carried] }).list[0], carried);
  for (const levels of [2, 3]) {
    assertEquals(nestingFault([carried], levels), nestingFault([value], levels));
    assertEquals(jsonFault([carried], levels), jsonFault([value], levels));
    assertEquals(jsonBytes([carried], levels), jsonBytes([value], levels));
  }
  const encoded = (each: Json) => carriedJson(JSON.stringify(each)) as EncodedJson;
  assert(jsonEquals(value, carried) && jsonEquals(carried, encoded({ b: 1, a: value.a })));
  assert(!jsonEquals(carried, encoded({ ...value, b: 2 })) && !jsonEquals(carried, null));
});
