import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../lib/base/core/mod.ts";
import { recordText, tornRecord, wholeRecord } from "../../support/simulation/disk_contents.ts";

const RECORD = { type: "identity", identity: "a text that is long enough to be torn" } as const;

Deno.test("a record round-trips, and is rejected if one character changes", () => {
  const text = recordText(RECORD);
  assertEquals(wholeRecord(text), RECORD);
  for (let at = 0; at < text.length; at++) {
    const other = text[at] === "x" ? "y" : "x";
    assertEquals(wholeRecord(text.slice(0, at) + other + text.slice(at + 1)), undefined, `${at}`);
  }
});

Deno.test("a record stands behind its checksum, FNV-1a of 32 bits", () => {
  const text = recordText({ type: "identity", identity: "a" });
  const body = '{"type":"identity","identity":"a"}';
  let sum = 2_166_136_261n;
  for (const letter of body) {
    sum = BigInt.asUintN(32, (sum ^ BigInt(letter.charCodeAt(0))) * 16_777_619n);
  }
  assertEquals(text, `${sum} ${body}`);
});

Deno.test("a torn record lacks its end or something before it, and counts as none", () => {
  const text = recordText(RECORD);
  const random = new SeededRandom(1);
  let cut = 0;
  for (let run = 0; run < 1_000; run++) {
    const torn = tornRecord(text, random);
    assertEquals(wholeRecord(torn), undefined);
    if (torn.length < text.length) cut++;
    else assertEquals([torn.length, torn.split("\0").length], [text.length, 2]);
    const [beginning = "", end = ""] = torn.split("\0");
    assert(text.startsWith(beginning) && text.endsWith(end), "the rest is as it was written");
  }
  assert(cut > 400 && cut < 600, `${cut} of 1000 were cut`);
});
