import { assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { ETCD_CODES, EtcdError } from "../../../lib/base/etcd_protocol/mod.ts";
import { AnswerReader, statusOf } from "../../../lib/base/etcd_protocol/answer_reader.ts";
import {
  ETCD_ANSWER_BYTES,
  ETCD_REASON_CHARACTERS,
} from "../../../lib/base/etcd_protocol/limits.ts";

/** A message with the header that gRPC puts before it. */
function framed(message: Uint8Array, size = message.length): Uint8Array {
  const bytes = new Uint8Array(5 + message.length);
  new DataView(bytes.buffer).setUint32(1, size);
  bytes.set(message, 5);
  return bytes;
}

Deno.test("messages are whole and in order, however their bytes come", () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 12 }), { maxLength: 6 });
  fc.assert(fc.property(messages, fc.array(fc.integer({ min: 1, max: 9 })), (sent, cuts) => {
    const bytes = sent.flatMap((message) => [...framed(message)]);
    const got: Uint8Array[] = [];
    const reader = new AnswerReader((message) => got.push(message.slice()));
    for (let at = 0, cut = 0; at < bytes.length; cut++) {
      const size = cuts[cut] ?? 7;
      // As node gives them: a view into a larger buffer.
      const buffer = Uint8Array.from([9, 9, ...bytes.slice(at, at + size)]);
      reader.push(buffer.subarray(2));
      at += size;
      const isWhole = got.reduce((sum, { length }) =>
        sum + 5 + length, 0) >= Math.min(at, bytes.length);
      assertEquals(reader.isCutOff, !isWhole);
    }
    assertEquals(got, sent);
  }));
});

Deno.test("the largest allowed message is read, and a larger one is refused by its announced size", () => {
  const got: number[] = [];
  const read = (size: number) => {
    const reader = new AnswerReader(({ length }) => got.push(length));
    reader.push(framed(new Uint8Array(), size));
    return reader;
  };
  read(ETCD_ANSWER_BYTES).push(new Uint8Array(ETCD_ANSWER_BYTES));
  assertEquals(got, [ETCD_ANSWER_BYTES]);
  const { code, answerBytes } = assertThrows(() => read(ETCD_ANSWER_BYTES + 1), EtcdError);
  assertEquals([code, answerBytes], [ETCD_CODES.RESOURCE_EXHAUSTED, ETCD_ANSWER_BYTES + 1]);
});

Deno.test("a gRPC status is decoded into etcd's code and a readable message", () => {
  const { UNAUTHENTICATED, INTERNAL } = ETCD_CODES;
  const table: [headers: Record<string, string>, code: number | undefined, text?: string][] = [
    [{ "grpc-status": "0", "grpc-message": "fine" }, undefined],
    [{ "grpc-status": "9" }, 9, "status 9"],
    [{ "grpc-status": "9", "grpc-message": "gr%C3%BCn" }, 9, "grün"],
    [{ "grpc-status": "9", "grpc-message": "100 %" }, 9, "100 %"],
    [
      { "grpc-status": "9", "grpc-message": "x".repeat(ETCD_REASON_CHARACTERS + 1) },
      9,
      "x".repeat(ETCD_REASON_CHARACTERS),
    ],
    [
      { "grpc-status": "3", "grpc-message": "etcdserver: user name is empty" },
      UNAUTHENTICATED,
      "etcdserver: user name is empty",
    ],
    [{}, INTERNAL, "invalid response from etcd: it ends without a status"],
    [{ "grpc-status": "odd" }, INTERNAL, "invalid response from etcd: it ends without a status"],
  ];
  for (const [headers, code, text] of table) {
    const error = statusOf(headers);
    assertEquals([error?.code, error?.message], [code, text]);
  }
});
