import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, type JsonObject } from "../../../lib/base/core/mod.ts";
import {
  BUILT_IN_ROLES,
  parseToken,
  ROLES_PER_TOKEN,
  type TokenRecord,
} from "../../../lib/cluster/security/mod.ts";
import { SecurityTable } from "../../../lib/cluster/security/security_table.ts";
import { TokenAdmin } from "../../../lib/cluster/security/token_admin.ts";
import { SECURITY } from "../../../lib/cluster/security/rules/operations/mod.ts";
import { AgreedSecurity, codeOf } from "./agreed_security.ts";

const POSITIVE = `an integer from 1 to ${Number.MAX_SAFE_INTEGER}`;

const token = (id: string): TokenRecord => ({
  ...{
    id,
    hash: "c".repeat(64),
    usesLeft: null,
    expiresAt: null,
    roles: id.startsWith("a") ? ["admin"] : [],
    note: "",
    createdAt: 1,
  },
});

/** A `TokenAdmin` of a cluster that has those tokens, and the commands that it proposes. */
function adminWith(...tokens: string[]) {
  const table = new SecurityTable();
  const proposed: unknown[] = [];
  const authority = { pin: "a".repeat(64), certificate: "C", sealedKey: "K", seal: "S" };
  table.authorities.push(authority);
  for (const id of tokens) table.tokens.set(id, token(id));
  const agreed = {
    read: () => Promise.resolve(table),
    propose: (command: unknown) => {
      proposed.push(command);
      return Promise.resolve({});
    },
  };
  const made = new TokenAdmin({} as never, agreed as never, () => 1);
  const refusal = async (attempt: () => Promise<unknown>) => {
    const error = await assertRejects(attempt, ClusterError);
    return [error.code, error.message];
  };
  return { made, proposed, refusal };
}

Deno.test("a token that makes no sense is not made, and the error names the field", async () => {
  const { made, proposed, refusal } = adminWith();
  const table: [wish: JsonObject, message: string][] = [
    [{ kind: "king" }, '"kind" must be one of voter, join, admin, client'],
    [{ kind: "join", uses: 0 }, `"uses" must be ${POSITIVE}`],
    [{ kind: "join", lifeMs: 0.5 }, `"lifeMs" must be ${POSITIVE}`],
    [{ kind: "join", node: "nobody" }, '"node" must be the id of a member'],
    [{ kind: "client", roles: ["read-only", "shop"] }, 'There is no role "shop"'],
    [
      { kind: "client", roles: "shop" },
      `"roles" must be an array of at most ${ROLES_PER_TOKEN} items`,
    ],
  ];
  for (const [wish, message] of table) {
    const create = async () =>
      await made.create(SECURITY.parse({ op: "token-create", ...wish }) as never);
    assertEquals(await refusal(create), ["BAD_REQUEST", message]);
  }
  assertEquals(proposed, []);
});

Deno.test("a token is revoked by its id, and the last one of an admin is not", async () => {
  const { made, proposed, refusal } = adminWith("a0000000001", "c0000000001");
  for (const id of ["c0000000009", ""]) {
    const [code, message] = await refusal(() => made.revoke(id));
    assertEquals([code, message], ["BAD_REQUEST", `There is no token "${id}"`]);
  }
  assertEquals(
    (await refusal(() => made.revoke("a0000000001")))[1],
    "That is the last admin token: create another first",
  );
  assertEquals(await made.revoke("c0000000001"), { revoked: "c0000000001" });
  assertEquals(proposed, [{ type: "security-revoke", id: "c0000000001" }]);
  const two = adminWith("a0000000001", "a0000000002");
  assertEquals(await two.made.revoke("a0000000001"), {
    revoked: "a0000000001",
  });
});

Deno.test("a token's secret is returned once, and never listed", async () => {
  const agreed = await AgreedSecurity.founded();
  const { clock, certificates } = agreed;
  const made = new TokenAdmin(certificates, agreed, () => clock.wallTime());
  const wish = { kind: "join", uses: 1, lifeMs: 1, note: "for the shop" } as const;
  const { token, ...shown } = await made.create(wish);
  const { id, secret, pin } = parseToken(token)!;
  const createdAt = clock.time;
  assertEquals(shown, {
    id,
    kind: "join",
    usesLeft: 1,
    expiresAt: createdAt + 1,
    roles: [],
    note: "for the shop",
    createdAt,
  });
  const { hash } = agreed.copy.tokens.get(id)!;
  assertEquals([hash, pin], [certificates.digest(secret), agreed.copy.signing?.pin]);
  const { tokens } = await made.list();
  assertEquals([tokens.length, tokens.at(-1)], [3, shown]);
  assertEquals(JSON.stringify(tokens).includes(hash), false);
  agreed.copy.authorities.splice(0);
  assertEquals(await codeOf(made.create(wish)), "NOT_READY");
});

Deno.test("roles are put, listed with those that every cluster has, and taken away", async () => {
  const agreed = await AgreedSecurity.founded();
  const made = new TokenAdmin(agreed.certificates, agreed, () => 1);
  await made.putRole("ops", ["see"]);
  assertEquals(await made.roles(), { ...BUILT_IN_ROLES, ops: ["see"] });
  await made.putRole("ops", null);
  assertEquals(agreed.copy.roles.size, 0);
});

Deno.test("tokens that fill more than half a frame are listed in pages", async () => {
  const { made } = adminWith(...Array.from({ length: 1_024 }, (_, n) => `c${n}`.padEnd(600, "x")));
  const first = await made.list("");
  const rest = await made.list(first.next);
  assertEquals([first.tokens.length + rest.tokens.length, rest.next], [1_024, undefined]);
});
