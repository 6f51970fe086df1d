/** Tests the rules that decide which access tokens are revoked when a machine is removed. */
import { assertEquals } from "@std/assert";
import {
  isOrphaned,
  type IssueRecord,
  planRevocations,
  type TokenHolders,
  type TokenRecord,
  tokensOnHost,
} from "../../../../lib/cluster/security/rules/mod.ts";

const GRACE = "01900000-0000-7000-8000-000000000002";

// Version 0.5.0 stored tokens without a `node`, so only the note ties them to a host. These are the
// cluster's first token, the token on the machine grace, and the operator's own.
const FIRST = admin("a0000000001", "created with the cluster");
const MACHINE = admin("a0000000002", `admin.token of node ${GRACE}`);
const OWN = admin("a0000000003", "muster machine");

function admin(id: string, note: string): TokenRecord {
  return { id, note, hash: "", usesLeft: null, expiresAt: null, roles: ["admin"], createdAt: 0 };
}

/**
 * A security table. A member's `token` is the ID of the token that it joined with. The founder,
 * which created the cluster and has `FIRST` in its files, has none unless it has rejoined.
 */
function tableOf(tokens: TokenRecord[], ...members: Partial<IssueRecord>[]): TokenHolders {
  return {
    tokens: new Map(tokens.map((token) => [token.id, token])),
    issued: new Map(members.map((member) => [member.node!, member as IssueRecord])),
  };
}

Deno.test("the host of a token from version 0.5.0 is found from the token's note", () => {
  const table = tableOf([FIRST, MACHINE, OWN], { node: "ada" }, { node: GRACE, token: "v1" });
  assertEquals(tokensOnHost(table, "ada"), [FIRST]);
  assertEquals(tokensOnHost(table, GRACE), [MACHINE]);
  assertEquals([FIRST, MACHINE, OWN].filter((token) => isOrphaned(table, token)), []);
  assertEquals(planRevocations(table, [FIRST], OWN.id, 0), { revoked: [FIRST], kept: [] });
});

Deno.test("the cluster's first token is not revoked if its founder may have rejoined", () => {
  const table = tableOf([FIRST, MACHINE, OWN], { node: "ada", token: "v1" });
  // A token is orphaned if its host seems to have been removed. Here grace is gone, and no member
  // can be identified as the founder.
  const orphans = [FIRST, MACHINE, OWN].filter((token) => isOrphaned(table, token));
  assertEquals(planRevocations(table, orphans, OWN.id, 0), { revoked: [MACHINE], kept: [FIRST] });
});

Deno.test("a removed machine's token is kept only if revoking it could lock an admin out", () => {
  // `other` is the only other token. `caller` is the ID of the token that requests the removal:
  // `null` if a member asks for itself.
  const kept = (other: TokenRecord, caller: string | null) =>
    planRevocations(tableOf([MACHINE, other]), [MACHINE], caller, 0).kept;
  assertEquals(kept(OWN, null), []);
  assertEquals(kept(OWN, MACHINE.id), [MACHINE]);
  assertEquals(kept({ ...OWN, expiresAt: 1 }, OWN.id), [MACHINE]);
  assertEquals(kept({ ...OWN, roles: ["operator"] }, OWN.id), [MACHINE]);
});
