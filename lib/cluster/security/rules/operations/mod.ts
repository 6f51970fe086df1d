/**
 * The operations on tokens, roles and the CA. This is a separate entry point so that an unsecured
 * node does not load it.
 *
 * @module
 */
import type { JsonObject, Listing, Millis } from "../../../../base/core/mod.ts";
import {
  array,
  boolean,
  integer,
  nullable,
  number,
  oneOf,
  openObject,
  type Operation,
  reply,
  type RequestOf,
  string,
  tableService,
  unchecked,
} from "../../../../base/core/shapes/mod.ts";
import { ROLES_PER_TOKEN, SECURITY_SERVICE, type TokenKind } from "../mod.ts";

/** A token as the cluster lists it, without its secret. */
export type TokenView = {
  readonly id: string;
  readonly kind: TokenKind;
  readonly roles: readonly string[];
  readonly usesLeft: number | null;
  readonly expiresAt: Millis | null;
  readonly note: string;
  readonly createdAt: Millis;
  /** Set if it was stored on a host that has since been removed. */
  readonly isOrphaned?: true;
};

/** The tokens on removed hosts: those just revoked, and those that the operator must revoke. */
export type HostTokens = {
  readonly revokedTokens?: readonly TokenView[];
  readonly keptTokens?: readonly TokenView[];
};

/** The trusted CAs, and the progress of a rotation. */
export type AuthorityView = {
  readonly authorities: readonly { pin: string; signs: boolean; certificate: string }[];
  readonly step: "announced" | "switched" | null;
  /** The names of the members that have not completed that step. */
  readonly awaited: readonly string[];
  /** As a rotation with `isStolen` begins: the only token that stays valid. */
  readonly admin?: string;
};

/** What an admin may ask. The member that has checked the token adds its `principal`. */
export const ADMIN_OPERATIONS = {
  "token-create": {
    request: openObject({ kind: oneOf<TokenKind>("voter", "join", "admin", "client") }, {
      uses: nullable(integer(1)),
      lifeMs: nullable(integer(1)),
      roles: array(string, ROLES_PER_TOKEN),
      note: string,
      node: string,
    }),
    reply: reply<TokenView & { readonly token: string }>(),
  },
  "token-revoke": { request: openObject({ id: string }), reply: reply<{ revoked: string }>() },
  "token-list": {
    request: openObject({}, { after: string }),
    reply: reply<Listing<"tokens", TokenView>>(),
  },
  "role-put": {
    request: openObject({ name: string }, { rules: unchecked<readonly string[] | null>() }),
    reply: reply<{ name: string; rules: readonly string[] | null }>(),
  },
  "role-list": {
    request: openObject({}),
    reply: reply<{ roles: Record<string, readonly string[]> }>(),
  },
  "ca-status": { request: openObject({}), reply: reply<AuthorityView>() },
  "ca-rotate": {
    request: openObject({}, {
      overMs: number,
      isStolen: boolean,
      principal: unchecked<string | null>(),
    }),
    reply: reply<AuthorityView & HostTokens & JsonObject>(),
  },
};

/** The service for admins. A voter's own process needs no token: it could read the keys anyway. */
export const SECURITY = tableService(
  SECURITY_SERVICE,
  { from: "anyone", token: "direct-or-self" },
  forAdmins(ADMIN_OPERATIONS),
);

/** An admin's request. */
export type SecurityRequest = RequestOf<typeof SECURITY>;

function forAdmins<Table extends Record<string, Operation>>(table: Table): Table {
  const rows = Object.entries(table).map(([op, row]) => [op, { ...row, rights: ["admin"] }]);
  return Object.fromEntries(rows);
}
