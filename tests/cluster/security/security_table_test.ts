import { assert, assertEquals } from "@std/assert";
import {
  ADMIT_AGAIN_MS,
  type AuthorityRecord,
  EXPIRED_KEPT_MS,
  type IssueRecord,
  REMOVED_NODES,
  RENEWAL_GRACE_MS,
  ROLES,
  ROLES_BYTES,
  type TokenRecord,
  TOKENS,
} from "../../../lib/cluster/security/mod.ts";
import { SECURITY_TABLE, SecurityTable } from "../../../lib/cluster/security/security_table.ts";
import { CommandError } from "../../../lib/cluster/state/store/mod.ts";
import { SnapshotContents } from "../../../lib/cluster/state/store/snapshot_chunk.ts";

const NOW = 1_800_000_000_000;
const [ADA, BOB, EVE] = ["a", "b", "e"].map((digit) =>
  `0193a000-0000-7000-8000-00000000000${digit}`
);
const TOKEN: TokenRecord = {
  id: "j0000000001",
  hash: "c".repeat(64),
  usesLeft: 1,
  expiresAt: NOW + 1_000,
  roles: [],
  note: "",
  createdAt: NOW,
};

function issue(
  node: string | undefined,
  key: string,
  more: Partial<IssueRecord> = {},
): IssueRecord {
  return {
    node: node as string,
    kind: "node",
    key: key.repeat(64),
    notAfter: NOW,
    at: NOW,
    ...more,
  };
}

function founded(...tokens: TokenRecord[]): SecurityTable {
  const table = new SecurityTable();
  const authority = { pin: "a".repeat(64), certificate: "C", sealedKey: "K", seal: "S" };
  const founder = issue(ADA, "1", { kind: "voter" });
  assertDone(
    table.apply({ type: "security-found", authority, founder, tokens, lifeMs: 1_000, roles: [] }),
  );
  return table;
}

Deno.test("a token lets in as many as it may, each once", () => {
  const table = founded(TOKEN);
  const { id: token } = TOKEN;
  const admit = (record: IssueRecord) => table.apply({ type: "security-issue", issue: record });
  assertDone(admit(issue(BOB, "2", { token })));
  // The answer was lost: the same machine asks again, and needs no use for it.
  assertDone(admit(issue(BOB, "2", { token, at: NOW + 999 })));
  assertDone(admit(issue(BOB, "2", { token, at: NOW + ADMIT_AGAIN_MS - 1 })));
  assertCode(admit(issue(EVE, "3", { token, at: NOW + 1 })), "TOKEN_USED_UP");
  // Later it is a further use, and the token's time is over.
  assertCode(admit(issue(BOB, "2", { token, at: NOW + ADMIT_AGAIN_MS })), "TOKEN_EXPIRED");
});

Deno.test("a member without a valid certificate is forgotten, unless it may vote", () => {
  const forever = { ...TOKEN, usesLeft: null, expiresAt: null };
  const voter = { ...forever, id: "v0000000001" };
  const table = founded(forever, voter);
  const admit = (node: string | undefined, record: Partial<IssueRecord>) =>
    assertDone(table.apply({ type: "security-issue", issue: issue(node, "2", record) }));
  admit(BOB, { token: forever.id });
  const known = [RENEWAL_GRACE_MS - 1, RENEWAL_GRACE_MS].map((laterMs) => {
    admit(EVE, { token: voter.id, kind: "voter", at: NOW + laterMs });
    return table.issued.size;
  });
  assertEquals(known, [3, 2]);
  assertEquals([...table.issued.keys()], [ADA, EVE]);
});

Deno.test("a token is good for what its id says, for as long as it says", () => {
  const voters = { ...TOKEN, id: "v0000000001", usesLeft: null, expiresAt: null };
  const client = { ...TOKEN, id: "c0000000001", usesLeft: null };
  const table = founded(TOKEN, voters, client);
  const admit = (record: IssueRecord) => table.apply({ type: "security-issue", issue: record });
  assertCode(admit(issue(BOB, "2", { token: TOKEN.id, kind: "voter" })), "TOKEN_INVALID");
  assertCode(admit(issue(BOB, "2", { token: voters.id })), "TOKEN_INVALID");
  assertCode(admit(issue(BOB, "2", { token: client.id })), "TOKEN_INVALID");
  assertCode(admit(issue(BOB, "2", { token: "j0000000009" })), "TOKEN_INVALID");
  assertCode(admit(issue(BOB, "2", { token: TOKEN.id, at: NOW + 1_000 })), "TOKEN_EXPIRED");
  assertDone(admit(issue(BOB, "2", { token: voters.id, kind: "voter", at: NOW * 2 })));
  assertEquals(table.tokens.get(voters.id)?.usesLeft, null);
  assertDone(table.apply({ type: "security-revoke", id: TOKEN.id }));
  assertCode(admit(issue(EVE, "3", { token: TOKEN.id })), "TOKEN_INVALID");
});

Deno.test("nobody takes the place of a member, and none changes its kind", () => {
  const table = founded({ ...TOKEN, usesLeft: null });
  const admit = (record: IssueRecord) => table.apply({ type: "security-issue", issue: record });
  assertCode(admit(issue(ADA, "3", { token: TOKEN.id })), "IDENTITY_TAKEN");
  assertCode(admit(issue(BOB, "2")), "NOT_A_MEMBER");
  assertDone(admit(issue(BOB, "2", { token: TOKEN.id })));
  // Its next certificate has another key, and the same kind.
  assertDone(admit(issue(BOB, "4", { kind: "voter", notAfter: NOW + 1 })));
  const { kind, key, notAfter } = table.issued.get(BOB as string) as IssueRecord;
  assertEquals([kind, key, notAfter], ["node", "4".repeat(64), NOW + 1]);
});

Deno.test("security is founded once, and a snapshot has all of it", () => {
  const table = founded(TOKEN);
  const again = { pin: "b".repeat(64), certificate: "C", sealedKey: "K", seal: "S" };
  const founder = issue(EVE, "9");
  assertCode(
    table.apply({
      type: "security-found",
      authority: again,
      founder,
      tokens: [],
      lifeMs: 1,
      roles: [],
    }),
    "BAD_REQUEST",
  );
  assertDone(table.apply({ type: "security-role", name: "ops", rules: ["see"] }));
  assertCode(table.apply({ type: "security-role", name: "admin", rules: [] }), "BAD_REQUEST");
  assertDone(table.apply({ type: "security-remove", node: BOB as string, at: NOW }));
  assertEquals(copyOf(table), table);
  assertDone(announce(table, "b"));
  assertEquals([copyOf(table), table.revision, table.lifeMs], [table, 6, 1_000]);
});

/** The table of a replica that starts from a snapshot of that one. */
function copyOf(table: SecurityTable): SecurityTable {
  const items = new Map(
    table.snapshot().map(({ type, items: all }) => [type, [...all].map(({ item }) => item)]),
  );
  const copy = new SecurityTable();
  const header = {
    type: "header",
    format: 1,
    index: 1,
    revision: 1,
    compactedRevision: 0,
  } as const;
  copy.restore(new SnapshotContents(header, items));
  return copy;
}

/** An authority whose pin has but that digit. */
function authorityOf(digit: string): AuthorityRecord {
  return { pin: digit.repeat(64), certificate: digit, sealedKey: "K", seal: "S" };
}

/** Another authority is to take the place of the present one. */
function announce(table: SecurityTable, digit: string, admin?: TokenRecord): object {
  const more = admin === undefined ? {} : { admin };
  const authority = authorityOf(digit);
  return table.apply({ type: "security-announce", authority, overMs: 50, at: NOW, ...more });
}

Deno.test("another authority signs once all trust it, and is the only one when all are certified by it", () => {
  const table = founded(TOKEN);
  const advance = (from: "announced" | "switched", at: number) =>
    (table.apply({ type: "security-advance", from, at }) as { changed: boolean }).changed;
  const pins = () => table.authorities.map(({ pin }) => pin[0]).join("");
  const remove = (node: string | undefined) =>
    table.apply({ type: "security-remove", node: node as string, at: NOW });
  remove(BOB);
  assertEquals([advance("announced", NOW), advance("switched", NOW)], [false, false]);
  assertDone(announce(table, "b"));
  assertCode(announce(table, "d"), "BAD_REQUEST");
  const rotation = { step: "announced", revision: 5, since: NOW, overMs: 50 };
  assertEquals([pins(), table.signing?.pin[0], table.rotation as unknown], ["ab", "a", rotation]);
  assertEquals([advance("switched", NOW), advance("announced", NOW + 1)], [false, true]);
  const { revision } = table;
  const switched = { ...rotation, step: "switched", revision, since: NOW + 1 };
  assertEquals([pins(), table.signing?.pin[0], table.rotation as unknown], ["ab", "b", switched]);
  // A repeated command changes nothing.
  assertEquals([advance("announced", NOW + 2), table.rotation?.since], [false, NOW + 1]);
  remove(EVE);
  assertEquals([...table.removed.keys()], [BOB, EVE]);
  assertEquals(advance("switched", NOW + 3), true);
  // The certificates of who was removed before are of nobody's any more.
  assertEquals([pins(), table.signing?.pin[0], table.rotation], ["b", "b", undefined]);
  assertEquals([[...table.removed.keys()], table.tokens.size], [[EVE], 1]);
});

Deno.test("when a key is stolen nothing but the new admin's token counts in the end", () => {
  const table = founded(TOKEN);
  const admin = { ...TOKEN, id: "a0000000009" };
  assertDone(announce(table, "b", admin));
  assertEquals([table.rotation?.admin, [...table.tokens.keys()]], [admin.id, [TOKEN.id, admin.id]]);
  table.apply({ type: "security-advance", from: "announced", at: NOW });
  assertEquals([table.rotation?.admin, [...table.tokens.keys()]], [admin.id, [admin.id]]);
});

Deno.test("every access change increments the policy revision, except admissions", () => {
  const table = founded({ ...TOKEN, usesLeft: null });
  const revisions = [table.revision];
  const issued = issue(BOB, "2", { token: TOKEN.id });
  table.apply({ type: "security-issue", issue: issued });
  revisions.push(table.revision);
  table.apply({ type: "security-role", name: "ops", rules: ["see"] });
  revisions.push(table.revision);
  assertEquals(revisions, [1, 1, 2]);
});

Deno.test("the number and size of roles are limited, but an existing role can still change", () => {
  const table = founded();
  const put = (name: string, rules: string[] | null) =>
    table.apply({ type: "security-role", name, rules }) as { changed: boolean };
  for (let number = 0; number < ROLES; number++) assertDone(put(`r${number}`, ["see"]));
  assertCode(put("more", []), "TOO_MANY");
  assertDone(put("r1", ["read:a"]));
  assertEquals([put("r0", null), put("r0", null)].map(({ changed }) => changed), [true, false]);
  const bytes = JSON.stringify([...table.roles, ["r0", [""]]]).length;
  const rule = "x".repeat(ROLES_BYTES - bytes);
  assertCode(put("r0", [`${rule}x`]), "NO_SPACE");
  assertEquals([table.roles.has("r0"), put("r0", [rule]).changed], [false, true]);
});

Deno.test("an expired token is kept for a day, for clients that still present it", () => {
  const table = founded(TOKEN);
  const expiresAt = TOKEN.expiresAt as number;
  const add = (number: number, createdAt: number) => {
    const token = { ...TOKEN, id: `c000000000${number}`, expiresAt: null, createdAt };
    assertDone(table.apply({ type: "security-token", token }));
    return table.tokens.has(TOKEN.id);
  };
  const laterMs = expiresAt + EXPIRED_KEPT_MS;
  assertEquals([add(1, laterMs - 1), add(2, laterMs)], [true, false]);
});

Deno.test("a full removal table drops the entry whose certificates end first", () => {
  const table = founded();
  for (let number = 1; number < REMOVED_NODES; number++) {
    // The second is the one that ends first.
    const until = NOW + (number === 2 ? 1 : 1 + number);
    table.removed.set(`${number}`, { until });
  }
  const remove = (node: string, at = NOW) => {
    assertDone(table.apply({ type: "security-remove", node, at }));
    return [table.removed.size, table.removed.has("1"), table.removed.has("2")];
  };
  assertEquals(remove("a"), [REMOVED_NODES, true, true]);
  assertEquals(remove("b"), [REMOVED_NODES, true, false]);
  // To remove one again takes no time away.
  const until = table.removed.get("a")?.until;
  remove("a", NOW - 9);
  assertEquals(table.removed.get("a")?.until, until);
});

Deno.test("tokens whose time is over make room for others", () => {
  const table = founded();
  const add = (number: number, expiresAt: number | null, createdAt = NOW) => {
    const id = `c${String(number).padStart(10, "0")}`;
    return table.apply({ type: "security-token", token: { ...TOKEN, id, expiresAt, createdAt } });
  };
  for (let number = 0; number < TOKENS; number++) assertDone(add(number, NOW + 1));
  assertCode(add(TOKENS, null), "TOO_MANY");
  assertDone(add(TOKENS, null, NOW + 1));
  assertEquals(table.tokens.size, 1);
  assertCode(add(TOKENS, null, NOW + 1), "ID_TAKEN");
});

Deno.test("a command that is not well-formed is refused before it is in the log", () => {
  const wrong = [
    { type: "security-token", token: { ...TOKEN, hash: "secret" } },
    { type: "security-token", token: { ...TOKEN, id: "x0000000001" } },
    { type: "security-token", token: { ...TOKEN, roles: [1] } },
    { type: "security-token", token: { ...TOKEN, usesLeft: -1 } },
    { type: "security-issue", issue: issue("ada", "1") },
    { type: "security-issue", issue: { ...issue(ADA, "1"), kind: "client" } },
    {
      type: "security-found",
      authority: {},
      founder: issue(ADA, "1"),
      tokens: [],
      lifeMs: 1,
      roles: [],
    },
    { type: "security-revoke" },
    { type: "security-role", name: "Ops", rules: [] },
    { type: "security-role", name: "ops", rules: ["everything"] },
  ];
  for (const command of wrong) {
    const rule = SECURITY_TABLE.commands[command.type];
    assertEquals(rule?.parse(command)?.error.code, "BAD_REQUEST", JSON.stringify(command));
    // Nobody but the leader proposes any of them.
    assertEquals(rule?.proposedBy, undefined);
  }
  const sound = { type: "security-token", token: { ...TOKEN } };
  assertEquals(SECURITY_TABLE.commands["security-token"]?.parse(sound), undefined);
});

function assertDone(result: object): void {
  assert(!(result instanceof CommandError), JSON.stringify(result));
}

function assertCode(result: object, code: string): void {
  assert(result instanceof CommandError, JSON.stringify(result));
  assertEquals(result.error.code, code);
}

Deno.test("a machine that was removed is known until its certificates have ended, and then makes room", () => {
  const table = founded({ ...TOKEN, usesLeft: null });
  const until = NOW + 5_000;
  assertDone(
    table.apply({
      type: "security-issue",
      issue: issue(BOB, "2", { token: TOKEN.id, notAfter: until }),
    }),
  );
  const remove = (node: string | undefined, at: number) =>
    assertDone(table.apply({ type: "security-remove", node: node as string, at }));
  remove(BOB, NOW);
  assertEquals([...table.removed], [[BOB, { until: until + RENEWAL_GRACE_MS }]]);
  assertCode(
    table.apply({ type: "security-issue", issue: issue(BOB, "2", { token: TOKEN.id }) }),
    "REMOVED",
  );
  remove(EVE, until + RENEWAL_GRACE_MS - 1);
  assertEquals([...table.removed.keys()], [BOB, EVE]);
  remove(ADA, until + RENEWAL_GRACE_MS);
  assertEquals([...table.removed.keys()], [EVE, ADA]);
});
