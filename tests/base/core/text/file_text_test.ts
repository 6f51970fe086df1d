import { Buffer } from "node:buffer";
import { assertEquals, assertThrows } from "@std/assert";
import { decodeFile } from "../../../../lib/base/core/mod.ts";

function utf16(text: string): Buffer {
  return Buffer.from(text, "utf16le");
}

Deno.test("a file is decoded by its byte order mark, which is removed", () => {
  for (const text of ["", "a=é\r\n数据😀\ufffd\n"]) {
    const marked = `\ufeff${text}`;
    const saved = [Buffer.from(text), Buffer.from(marked), utf16(marked), utf16(marked).swap16()];
    for (const bytes of saved) assertEquals(decodeFile(bytes), text);
  }
});

Deno.test("a file in any other encoding is refused, with the line and the fix", () => {
  const files = [
    { saved: "as Latin-1", bytes: Buffer.from("a\r\nb\rcafé\n", "latin1"), line: 3 },
    { saved: "as Latin-1, like half a mark", bytes: Buffer.from("ÿa", "latin1"), line: 1 },
    { saved: "as UTF-16 without a mark", bytes: utf16("a\n"), line: 1 },
    { saved: "as UTF-32", bytes: Buffer.from("fffe000061000000", "hex"), line: 1 },
    { saved: "in two encodings", bytes: Buffer.concat([Buffer.from("a\n"), utf16("b")]), line: 2 },
    { saved: "incompletely", bytes: utf16("\ufeffa\nb").subarray(0, -1), line: 2 },
  ];
  for (const { saved, bytes, line } of files) {
    const { message } = assertThrows(() => decodeFile(bytes), SyntaxError, "", saved);
    assertEquals(message, `line ${line}: not valid text; save the file as UTF-8`, saved);
  }
});
