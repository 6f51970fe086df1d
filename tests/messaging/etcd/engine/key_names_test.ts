import { assertEquals } from "@std/assert";
import { EncodedJson } from "../../../../lib/base/core/mod.ts";
import { KeyNames } from "../../../../lib/messaging/etcd/engine/key_names.ts";
import { decodeValue, encodeValue } from "../../../../lib/messaging/etcd/engine/values.ts";

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

Deno.test("a page begins behind its last key, and never before the prefix", () => {
  const names = new KeyNames("");
  assertEquals(text(names.behind("a/", "a/7").key), "k/a/7\0");
  assertEquals(text(names.behind("b/", "a/7").key), "k/b/");
  assertEquals(text(names.behind("b/", "c").key), "k/c\0");
  assertEquals(text(names.behind("a\0b", "a").key), "k/a\0b");
  assertEquals(text(names.behind("a", "a").key), "k/a\0");
});

Deno.test("keys of any text come back as they were", () => {
  const names = new KeyNames("/é/");
  for (const key of ["a", "\u{feff}bom", "～", "😀", "a\0b"]) {
    assertEquals(names.nameOf(names.key(key)), key);
  }
});

Deno.test("equal values are the same text, and what is not JSON shows as bytes", () => {
  assertEquals(
    encodeValue({ b: { d: 1, c: 2 }, a: [-0, "ü"] }),
    '{"a":[0,"ü"],"b":{"c":2,"d":1}}',
  );
  assertEquals(encodeValue(1.0), encodeValue(1));
  assertEquals(decodeValue(new Uint8Array([0xff, 0x00])), { $bytes: "/wA=" });
  assertEquals(decodeValue(new TextEncoder().encode("plain")), { $bytes: "cGxhaW4=" });
  assertEquals(decodeValue(new TextEncoder().encode(encodeValue("\ud800"))), "\ud800");
});

Deno.test("a carried value is stored like the plain one", () => {
  const carried = new EncodedJson('{"b":1,"a":2}') as never;
  assertEquals(encodeValue(carried), '{"a":2,"b":1}');
  assertEquals(encodeValue({ list: [carried] }), '{"list":[{"a":2,"b":1}]}');
});
