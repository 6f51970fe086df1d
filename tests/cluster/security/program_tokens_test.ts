import { assert, assertEquals, assertNotEquals, assertThrows } from "@std/assert";
import { ClusterError, OWNER_CHARACTERS } from "../../../lib/base/core/mod.ts";
import { ProgramTokens } from "../../../lib/cluster/security/program_tokens.ts";
import { parseToken, type SecuredIdentity, tokenText } from "../../../lib/cluster/security/mod.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { AgreedSecurity } from "./agreed_security.ts";

const agreed = await AgreedSecurity.founded();

function tokensOf(id: string): ProgramTokens {
  const identity = { cryptography: agreed.certificates, signer: "a".repeat(64), current: { id } };
  return new ProgramTokens(identity as unknown as SecuredIdentity);
}

Deno.test("a program's token works on its own node until it is revoked", () => {
  const [own, other] = [tokensOf("own"), tokensOf("other")];
  const mint = () => own.mint("shop/web", ["read:a", "admin", "operate"], () => {});
  const [token, sibling] = [mint(), mint()];
  const grant = { principal: "program:shop/web", rules: ["read:a"] };
  assertEquals(own.check(token.text), grant);
  const { id, secret } = parseToken(token.text) ?? {};
  const rights = own.begin(`${id}-${secret}`, new FakeLink());
  assertEquals(["a", "b"].map((name) => rights?.allows({ action: "read", name })), [true, false]);
  // A client that tries another member first must go on to its own.
  assert(assertThrows(() => other.check(token.text), ClusterError).retryable);
  assertEquals(own.check(tokenText(agreed.token("client"))), undefined);

  token.revoke();
  assertEquals([rights?.over?.code, token.rights.over?.code], ["TOKEN_INVALID", "TOKEN_INVALID"]);
  assertEquals(assertThrows(() => own.check(token.text), ClusterError).code, "TOKEN_INVALID");
  assertEquals(own.check(sibling.text), grant);
});

Deno.test("any program name gives a short principal without topic separators or wildcards", () => {
  const principalOf = (name: string, node = "one") =>
    tokensOf(node).mint(name, [], () => {}).rights.principal;
  assertEquals(principalOf("a.*.>"), "program:a%2E%2A%2E%3E");
  const long = "x".repeat(100);
  assertEquals(principalOf(`${long}a`).length, OWNER_CHARACTERS);
  assertEquals(principalOf(`${long}a`), principalOf(`${long}a`, "another"));
  assertNotEquals(principalOf(`${long}a`), principalOf(`${long}b`));
});
