import { assert, assertEquals } from "@std/assert";
import { readPem, SeededRandom } from "../../../../lib/base/core/mod.ts";

function block(label: string, body: string): string {
  return `-----BEGIN ${label}-----\n${body}\n-----END ${label}-----\n`;
}

const CERTIFICATES = ["A", "b"].map((each) => block("CERTIFICATE", `${each.repeat(64)}\n+/8=`));
const KEY = block("EC PRIVATE KEY", "MHcCAQ==");
const BETWEEN = [
  ...[
    "",
    "\n",
    " \n\n",
    "# a comment\n",
    "Bag Attributes\n    localKeyID: 01 00\nsubject=CN = a\n",
  ],
  block("EC PARAMETERS", "BggqhkjOPQMBBw=="),
  block("CERTIFICATE", "old0").replace(/^(?=.)/gm, "# "),
];
const SAVED_AS: readonly ((text: string) => string)[] = [
  (text) => text,
  (text) => `\ufeff${text.replaceAll("\n", "\r\n")}`,
  (text) => text.replaceAll("\n", "\r"),
  (text) => text.replaceAll("\n", " \n\t"),
  (text) => text.replace(/^(-----END.*)\n(?=-)/gm, "$1").trimEnd(),
  (text) => `\ufffd\ufffd${text.replace(/[^]/g, "$&\0")}`,
];

Deno.test("a PEM file reads the same however it was put together and saved", () => {
  const random = new SeededRandom(1);
  const pick = <T>(among: readonly T[]) => among[Math.floor(random.next() * among.length)] as T;
  for (let round = 0; round < 500; round++) {
    const blocks = CERTIFICATES.toSpliced(pick([0, 1, 2]), 0, KEY);
    const text = pick(SAVED_AS)([...blocks, ""].map((each) => pick(BETWEEN) + each).join(""));
    const expected = { certificates: CERTIFICATES, key: KEY, isEncrypted: false, isDamaged: false };
    assertEquals(readPem(text), expected, JSON.stringify(text));
  }
});

Deno.test("a PEM block that has lost a character or its end is reported", () => {
  const [first = "", second = ""] = CERTIFICATES;
  for (let at = 0; at < second.length; at++) {
    if (second[at] === "\n") continue;
    const damaged = [second.slice(0, at) + second.slice(at + 1)];
    if (at > "-----BEGIN ".length) damaged.push(second.slice(0, at));
    for (const text of damaged) {
      const { certificates, isDamaged } = readPem(first + text);
      assertEquals([certificates, isDamaged], [[first], true], text);
    }
  }
});

Deno.test("an encrypted PEM key keeps its headers", () => {
  const key = block(
    "RSA PRIVATE KEY",
    "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,0A1B\n\nAAAA",
  );
  const read = readPem(key.replaceAll("\n", "\r\n"));
  assertEquals([read.key, read.isEncrypted, read.isDamaged], [key, true, false]);
  assert(readPem(block("ENCRYPTED PRIVATE KEY", "AAAA")).isEncrypted);
});
