import { assertEquals } from "@std/assert";
import type { JsonObject } from "../../../lib/base/core/mod.ts";
import {
  COMMAND_FAULTS,
  type SecurityCommand,
} from "../../../lib/cluster/security/security_commands.ts";
import { ADA } from "./agreed_security.ts";

const AUTHORITY = { pin: "a".repeat(64), certificate: "C", sealedKey: "K", seal: "S" };
const TOKEN = {
  ...{ id: "j0000000001", hash: "c".repeat(64), usesLeft: 1, expiresAt: 1, roles: [] },
  ...{ note: "", createdAt: 0 },
};
const ISSUE = { node: ADA, kind: "voter", key: "1".repeat(64), notAfter: 1, at: 0 };

/** A sound command of each type, and what makes it unsound. */
const COMMANDS: readonly [
  type: SecurityCommand["type"],
  sound: object,
  wrong: readonly object[],
][] = [
  [
    "security-found",
    { authority: AUTHORITY, founder: ISSUE, tokens: [TOKEN], lifeMs: 1, roles: [["ops", ["see"]]] },
    [
      ...[{ authority: {} }, { founder: { ...ISSUE, at: -1 } }, { lifeMs: 0 }, { lifeMs: "1" }],
      ...[{ tokens: [TOKEN, {}] }, { tokens: {} }, { roles: [["admin", []]] }, { roles: {} }],
    ],
  ],
  ["security-token", { token: TOKEN }, [{ token: { ...TOKEN, id: "j" } }]],
  ["security-revoke", { id: "j" }, [{ id: 5 }]],
  ["security-role", { name: "ops", rules: ["see"] }, [{ name: "Ops" }, { rules: ["x"] }]],
  ["security-role", { name: "ops", rules: null }, [{ name: "" }]],
  [
    "security-announce",
    { authority: AUTHORITY, overMs: 0, at: 0, admin: TOKEN },
    [{ authority: null }, { overMs: -1 }, { at: "now" }, { admin: { ...TOKEN, hash: "" } }],
  ],
  ["security-advance", { from: "announced", at: 0 }, [{ from: "done" }, { at: 0.5 }]],
  ["security-advance", { from: "switched", at: 0 }, [{ from: undefined }]],
  ["security-remove", { node: ADA, at: 0 }, [{ node: "ada" }, { at: null }]],
  [
    "security-issue",
    { issue: { ...ISSUE, token: TOKEN.id } },
    [
      ...[[], { ...ISSUE, node: "ada" }, { ...ISSUE, kind: "client" }, { ...ISSUE, key: 5 }],
      ...[{ ...ISSUE, key: "1".repeat(63) }, { ...ISSUE, notAfter: "" }, { ...ISSUE, at: "" }],
      { ...ISSUE, token: 5 },
    ].map((issue) => ({ issue })),
  ],
];

Deno.test("a command is sound or says what is wrong with it, whatever it has", () => {
  for (const [type, sound, wrong] of COMMANDS) {
    const faultOf = (data: object) => COMMAND_FAULTS[type](data as JsonObject);
    assertEquals(faultOf(sound), undefined, type);
    for (const fault of wrong) {
      assertEquals(typeof faultOf({ ...sound, ...fault }), "string", JSON.stringify(fault));
    }
  }
  // What may be left out.
  const { admin: _, ...announce } = COMMANDS[5]?.[1] as JsonObject;
  assertEquals(COMMAND_FAULTS["security-announce"](announce), undefined);
  assertEquals(COMMAND_FAULTS["security-issue"]({ issue: { ...ISSUE, kind: "node" } }), undefined);
});
