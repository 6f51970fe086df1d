import { assertEquals } from "@std/assert";
import {
  type AuthorityRecord,
  chainOf,
  checkAuthority,
  checkToken,
  type TokenRecord,
} from "../../../../lib/cluster/security/rules/mod.ts";
import {
  AUTHORITY_CHARACTERS,
  NOTE_CHARACTERS,
  ROLE_NAME_CHARACTERS,
  ROLES_PER_TOKEN,
} from "../../../../lib/cluster/security/rules/limits.ts";

const AUTHORITY: AuthorityRecord = {
  pin: "a".repeat(64),
  certificate: "C".repeat(AUTHORITY_CHARACTERS),
  sealedKey: "K",
  seal: "S",
};
const TOKEN: TokenRecord = {
  id: "j0000000001",
  hash: "c".repeat(64),
  usesLeft: 1,
  expiresAt: 1_800_000_000_000,
  roles: Array(ROLES_PER_TOKEN).fill("r".repeat(ROLE_NAME_CHARACTERS)),
  note: "n".repeat(NOTE_CHARACTERS),
  createdAt: 0,
};

Deno.test("a member's chain includes the cross-signed earlier CAs", () => {
  assertEquals(chainOf("M", { certificate: "C" }), ["M", "C"]);
  assertEquals(chainOf("M", { certificate: "C", bridge: ["B", "A"] }), ["M", "B", "A"]);
});

Deno.test("an authority's record is taken up to its limits, and one with a fault says which", () => {
  for (const bridge of [undefined, ["B", "A"], ["D", "C", "B", "A"]]) {
    assertEquals(checkAuthority({ ...AUTHORITY, bridge }), undefined);
  }
  const table: [unknown, string][] = [
    [undefined, "object"],
    [[AUTHORITY], "object"],
    [{ ...AUTHORITY, pin: "a".repeat(63) }, "pin"],
    [{ ...AUTHORITY, pin: "A".repeat(64) }, "pin"],
    [{ ...AUTHORITY, certificate: "C".repeat(AUTHORITY_CHARACTERS + 1) }, "certificate"],
    [{ ...AUTHORITY, sealedKey: "" }, "sealed key"],
    [{ ...AUTHORITY, seal: 7 }, "seal"],
    [{ ...AUTHORITY, bridge: ["B"] }, "two certificates"],
    [{ ...AUTHORITY, bridge: ["B", ""] }, "two certificates"],
    [{ ...AUTHORITY, bridge: "BA" }, "two certificates"],
    [{ ...AUTHORITY, bridge: ["E", "D", "C", "B", "A"] }, "two certificates"],
  ];
  for (const [wrong, fault] of table) {
    assertEquals(
      checkAuthority(wrong)?.includes(fault),
      true,
      `${fault}: ${checkAuthority(wrong)}`,
    );
  }
});

Deno.test("a token's record is taken up to its limits, and one with a fault says which", () => {
  for (const sound of [TOKEN, { ...TOKEN, usesLeft: null, expiresAt: null, roles: [], note: "" }]) {
    assertEquals(checkToken(sound), undefined);
  }
  const table: [unknown, string][] = [
    [null, "object"],
    ["j0000000001", "object"],
    [{ ...TOKEN, id: "j000000001" }, "id"],
    [{ ...TOKEN, id: "x0000000001" }, "id"],
    [{ ...TOKEN, id: 7 }, "id"],
    [{ ...TOKEN, hash: "c" }, "hash"],
    [{ ...TOKEN, usesLeft: 0.5 }, "usesLeft"],
    [{ ...TOKEN, expiresAt: "soon" }, "expiresAt"],
    [{ ...TOKEN, createdAt: null }, "createdAt"],
    [{ ...TOKEN, note: "n".repeat(NOTE_CHARACTERS + 1) }, "note"],
    [{ ...TOKEN, note: undefined }, "note"],
    [{ ...TOKEN, roles: [...TOKEN.roles, "r"] }, "roles"],
    [{ ...TOKEN, roles: ["r".repeat(ROLE_NAME_CHARACTERS + 1)] }, "roles"],
    [{ ...TOKEN, roles: "admin" }, "roles"],
  ];
  for (const [wrong, fault] of table) {
    assertEquals(checkToken(wrong)?.includes(fault), true, `${fault}: ${checkToken(wrong)}`);
  }
});
