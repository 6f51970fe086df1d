import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, type JsonObject } from "../../../lib/base/core/mod.ts";
import { BUILT_IN_ROLES, parseToken, type TokenRecord } from "../../../lib/cluster/security/mod.ts";
import { SecurityTable } from "../../../lib/cluster/security/security_table.ts";
import { isSecurityOperation, TokenAdmin } from "../../../lib/cluster/security/token_admin.ts";
import { AgreedSecurity, codeOf } from "./agreed_security.ts";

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
  const refusal = async (op: string, body: JsonObject) => {
    const error = await assertRejects(() => made.serve(op as never, body), ClusterError);
    return [error.code, error.message];
  };
  return { made, proposed, refusal };
}

Deno.test("a token that makes no sense is not made, and the error names the field", async () => {
  const { proposed, refusal } = adminWith();
  const table: [wish: JsonObject, message: string][] = [
    [{ kind: "king" }, '"kind" must be one of voter, join, admin, client'],
    [{ kind: "join", uses: 0 }, '"uses" must be an integer from 1, or null for any'],
    [{ kind: "join", lifeMs: 0.5 }, '"lifeMs" must be milliseconds, or null for no expiry'],
    [{ kind: "client", roles: ["read-only", "shop"] }, 'There is no role "shop"'],
    [{ kind: "client", roles: "shop" }, 'There is no role "shop"'],
  ];
  for (const [wish, message] of table) {
    assertEquals(await refusal("token-create", wish), ["BAD_REQUEST", message]);
  }
  assertEquals(proposed, []);
});

Deno.test("a token is revoked by its id, and the last one of an admin is not", async () => {
  const { made, proposed, refusal } = adminWith("a0000000001", "c0000000001");
  for (const id of ["c0000000009", "", 5, undefined]) {
    const [code, message] = await refusal("token-revoke", { id } as JsonObject);
    assertEquals([code, message], ["BAD_REQUEST", `There is no token "${id}"`]);
  }
  assertEquals(
    (await refusal("token-revoke", { id: "a0000000001" }))[1],
    "That is the last admin token: create another first",
  );
  assertEquals(await made.serve("token-revoke", { id: "c0000000001" }), { revoked: "c0000000001" });
  assertEquals(proposed, [{ type: "security-revoke", id: "c0000000001" }]);
  const two = adminWith("a0000000001", "a0000000002");
  assertEquals(await two.made.serve("token-revoke", { id: "a0000000001" }), {
    revoked: "a0000000001",
  });
});

Deno.test("a token's secret is returned once, and never listed", async () => {
  const agreed = await AgreedSecurity.founded();
  const { clock, certificates } = agreed;
  const made = new TokenAdmin(certificates, agreed, () => clock.wallTime());
  const wish = { kind: "join", uses: 1, lifeMs: 1, note: "for the shop" };
  const { token, ...shown } = await made.serve("token-create", wish) as JsonObject;
  const { id, secret, pin } = parseToken(String(token))!;
  const createdAt = clock.time;
  assertEquals(shown, {
    ...{ id, kind: "join", usesLeft: 1, expiresAt: createdAt + 1, roles: [] },
    ...{ note: "for the shop", createdAt },
  });
  const { hash } = agreed.copy.tokens.get(id)!;
  assertEquals([hash, pin], [certificates.digest(secret), agreed.copy.signing?.pin]);
  const { tokens } = await made.serve("token-list", {}) as { tokens: JsonObject[] };
  assertEquals([tokens.length, tokens.at(-1)], [3, shown]);
  assertEquals(JSON.stringify(tokens).includes(hash), false);
  agreed.copy.authorities.splice(0);
  assertEquals(await codeOf(made.serve("token-create", wish)), "NOT_READY");
});

Deno.test("roles are put, listed with those that every cluster has, and taken away", async () => {
  const agreed = await AgreedSecurity.founded();
  const made = new TokenAdmin(agreed.certificates, agreed, () => 1);
  const role = { name: "ops", rules: ["see"] };
  assertEquals(await made.serve("role-put", role), role);
  assertEquals(await made.serve("role-list", {}) as unknown, {
    roles: { ...BUILT_IN_ROLES, ops: ["see"] },
  });
  assertEquals(await made.serve("role-put", { name: "ops" }), { name: "ops", rules: null });
  assertEquals(agreed.copy.roles.size, 0);
  assertEquals(["role-put", "ca-rotate"].map(isSecurityOperation), [true, false]);
});

Deno.test("tokens that fill more than half a frame are listed in pages", async () => {
  const { made } = adminWith(...Array.from({ length: 1_024 }, (_, n) => `c${n}`.padEnd(600, "x")));
  const first = await made.serve("token-list", { after: "" }) as JsonObject;
  const rest = await made.serve("token-list", { after: first["next"]! }) as JsonObject;
  const count = (first["tokens"] as unknown[]).length + (rest["tokens"] as unknown[]).length;
  assertEquals([count, rest["next"]], [1_024, undefined]);
});
