import { assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import {
  decodeMessage,
  encodeMessage,
  type Field,
  type Schema,
  schemaOf,
} from "../../../lib/base/etcd_protocol/protobuf.ts";
import { METHODS } from "../../../lib/base/etcd_protocol/schemas.ts";
import { anyCodePoint } from "../../support/any_code_point.ts";

const HEADER_BYTES = 5;

/** Encodes, and reads what came of it, without the header of gRPC. */
function thereAndBack(schema: Schema, message: object): object {
  const bytes = encodeMessage(schema, message);
  const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(1);
  assertEquals([bytes[0], length], [0, bytes.length - HEADER_BYTES]);
  return decodeMessage(schema, bytes.subarray(HEADER_BYTES));
}

/** Any message of a layout, as it is read: with defaults, and without what is absent. */
function anyMessage(schema: Schema, depth = 0): fc.Arbitrary<object> {
  const fields = schema.fields.filter(({ type }) =>
    depth < 4 || !(typeof type === "object" && "fields" in type)
  );
  const some = fields.map((field) => [field.name, anyField(field, depth)] as const);
  const optional = fields.filter(({ isOptional }) => isOptional).map(({ name }) => name);
  const requiredKeys = fields.map(({ name }) => name).filter((name) => !optional.includes(name));
  return fc.record(Object.fromEntries(some), { requiredKeys }).map((message) => ({
    ...schema.defaults,
    ...message,
  }));
}

function anyField(field: Field, depth: number): fc.Arbitrary<unknown> {
  const { type, isOptional, isRepeated } = field;
  const value = anyValue(type, depth);
  if (isRepeated) return fc.array(value, { minLength: isOptional ? 1 : 0, maxLength: 3 });
  return value;
}

function anyValue(type: Field["type"], depth: number): fc.Arbitrary<unknown> {
  const large = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
  const number = fc.oneof(fc.nat(), fc.maxSafeNat());
  if (typeof type === "object") {
    return "fields" in type ? anyMessage(type, depth + 1) : fc.constantFrom(...type);
  }
  switch (type) {
    case "bytes":
      return fc.uint8Array({ maxLength: 700 });
    case "text":
      return fc.string({ unit: anyCodePoint });
    case "flag":
      return fc.boolean();
    case "whole":
      return fc.oneof(number, fc.constant(-1), fc.constant(Number.MIN_SAFE_INTEGER));
    case "id":
      return large.map(String);
    case "lease":
      return fc.oneof(number, fc.bigInt({ min: 2n ** 53n, max: 2n ** 63n - 1n }).map(String));
  }
}

for (const [name, { request, response }] of Object.entries(METHODS)) {
  Deno.test(`any ${name} is read as it was written`, () => {
    for (const schema of [request, response]) {
      fc.assert(
        fc.property(anyMessage(schema), (message) => {
          assertEquals(thereAndBack(schema, message), message);
        }),
        { seed: 1, numRuns: 50 },
      );
    }
  });
}

Deno.test("bytes are laid out as protobuf says", () => {
  const put = encodeMessage(METHODS.put.request, {
    key: Uint8Array.of(97),
    value: Uint8Array.of(1, 2),
    lease: 300,
    ignoreValue: true,
  });
  const fields = [[0x0a, 1, 97], [0x12, 2, 1, 2], [0x18, 0xac, 2], [0x28, 1]];
  assertEquals([...put], [0, 0, 0, 0, 12, ...fields.flat()]);
});

Deno.test("a bytes field of a request accepts a string", () => {
  const { request } = METHODS.put;
  for (const text of ["", "a", "x".repeat(256), "x".repeat(257), "ü", "xx😀", "～".repeat(300)]) {
    const bytes = new TextEncoder().encode(text);
    const put = { key: text, value: text };
    assertEquals(encodeMessage(request, put), encodeMessage(request, { key: bytes, value: bytes }));
  }
});

Deno.test("a message stays as it was written, whatever is written after it", () => {
  const { request } = METHODS.put;
  const sizes = [10, 5_000, 12_000, 100, 40_000, 16_384, 3, 1_000_000, 9];
  const messages = sizes.map((size, index) => ({
    key: Uint8Array.of(index + 1),
    value: new Uint8Array(size).fill(index),
  }));
  const written = messages.map((message) => encodeMessage(request, message));
  for (const [index, bytes] of written.entries()) {
    assertEquals(decodeMessage(request, bytes.subarray(HEADER_BYTES)), messages[index]);
  }
});

Deno.test("arbitrary input is either decoded or refused", () => {
  const { response } = METHODS.txn;
  const bytes = fc.uint8Array({ maxLength: 200 });
  const damaged = fc.tuple(anyMessage(response), fc.nat(), fc.nat(255)).map(
    ([message, at, byte]) => {
      const encoded = encodeMessage(response, message).slice(HEADER_BYTES);
      if (encoded.length > 0) encoded[at % encoded.length] = byte;
      return encoded;
    },
  );
  fc.assert(
    fc.property(fc.oneof(bytes, damaged), (hostile) => {
      try {
        decodeMessage(response, hostile);
      } catch (error) {
        if (!(error instanceof SyntaxError)) throw error;
      }
    }),
    { seed: 1, numRuns: 500 },
  );
});

Deno.test("unknown fields are skipped, and malformed ones refused", () => {
  const schema = schemaOf<{ count: number; kind: string; name: string }>({
    count: { number: 1, type: "whole" },
    kind: { number: 2, type: ["a", "b"] },
    name: { number: 3, type: "text" },
  });
  const read = (...bytes: number[]) => decodeMessage(schema, Uint8Array.from(bytes));
  const later = [0x50, 5, 0x5a, 1, 9, 0x61, 1, 2, 3, 4, 5, 6, 7, 8, 0x6d, 1, 2, 3, 4];
  assertEquals(read(...later, 8, 7), { count: 7, kind: "a", name: "" });
  const refused = [
    [8],
    [8, 0x80],
    [0x61, 1],
    [0x1a, 5, 65],
    [0x1a, 0xff, 0xff, 0xff, 0xff, 0x0f],
    [8, ...Array(11).fill(0xff)],
    [8, ...Array(7).fill(0xff), 0x7f],
    [0x10, 2],
    [0x0a, 0],
    [0x53],
  ];
  for (const bytes of refused) assertThrows(() => read(...bytes), SyntaxError);
});

Deno.test("a nested field cannot extend past its message", () => {
  const inner = schemaOf<{ count: number; name: string }>({
    count: { number: 1, type: "whole" },
    name: { number: 2, type: "text" },
  });
  const outer = schemaOf<{ inner: object; count: number }>({
    inner: { number: 1, type: inner },
    count: { number: 2, type: "whole" },
  });
  const read = (...bytes: number[]) => decodeMessage(outer, Uint8Array.from(bytes));
  assertEquals(read(0x0a, 2, 8, 7, 0x10, 5), { inner: { count: 7, name: "" }, count: 5 });
  // The same bytes follow each time, and are no part of what was begun before.
  const cut = [
    [0x0a, 1, 8],
    [0x0a, 2, 8, 0x80],
    [0x0a, 2, 0x12, 1],
    [0x0a, 2, 0x5a, 1],
    [0x0a, 1, 0x61],
  ];
  const after = [0x10, 5, 0x10, 5, 0x10, 5, 0x10, 5, 0x10, 5];
  for (const bytes of cut) assertThrows(() => read(...bytes, ...after), SyntaxError);
});

Deno.test("nesting depth is limited", () => {
  const { response } = METHODS.txn;
  let nested: object = {};
  for (let depth = 0; depth < 20; depth++) nested = { responses: [{ responseTxn: nested }] };
  const bytes = encodeMessage(response, nested).subarray(HEADER_BYTES);
  const why = "nested too deeply";
  assertThrows(() => decodeMessage(response, bytes), SyntaxError, why);
});
