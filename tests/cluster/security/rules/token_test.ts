import { assertEquals } from "@std/assert";
import {
  parseToken,
  type TokenKind,
  tokenOf,
  tokenText,
} from "../../../../lib/cluster/security/rules/mod.ts";

const PIN = "e4".repeat(32);
const TEXT = `muster-1-${PIN}-j0123456789-${"5a".repeat(20)}`;

Deno.test("a token is 126 characters of lower case, and reads as it was written", () => {
  for (const kind of ["voter", "join", "admin", "client"] satisfies TokenKind[]) {
    const token = tokenOf(kind, PIN, "0123456789", "5a".repeat(20));
    const text = tokenText(token);
    assertEquals([text.length, text === text.toLowerCase()], [126, true]);
    assertEquals(parseToken(text), token);
    assertEquals(parseToken(` ${text}\r\n`), token);
  }
});

Deno.test("a malformed token is read as none", () => {
  const wrong = [
    "",
    TEXT.slice(1),
    TEXT.slice(0, -1),
    `${TEXT}0`,
    TEXT.toUpperCase(),
    TEXT.replace("muster-1", "muster-2"),
    TEXT.replace("-j", "-x"),
    TEXT.replace("-j0", "-j"),
    TEXT.replace("-", " "),
    `${TEXT}\n${TEXT}`,
  ];
  for (const text of wrong) assertEquals(parseToken(text), undefined, text);
});
