/** Typed requests that create, list and revoke a secured cluster's join and access tokens. */
import { type Millis, readListing } from "../../base/core/mod.ts";
import type { TokenKind } from "../../cluster/security/rules/mod.ts";
import type { TokenView } from "../../cluster/security/rules/operations/mod.ts";
import { askSecurity } from "./security_request.ts";
import type { ClusterTarget } from "./with_client.ts";

export type { TokenView };

/** What a new token allows, and for how long. */
export interface TokenOptions {
  readonly kind: TokenKind;
  /** The roles of an access token. */
  readonly roles?: string[];
  /** How many machines it admits; `null`: any number. */
  readonly uses: number | null;
  /** Its lifetime; `null`: it never expires. */
  readonly lifeMs: Millis | null;
}

/** Creates a token. The reply is the only copy of its secret. */
export function createToken(
  target: ClusterTarget,
  options: TokenOptions,
  note: string,
): Promise<TokenView & { readonly token: string }> {
  return askSecurity(target, { op: "token-create", ...options, note });
}

/** Lists the valid tokens. */
export function listTokens(target: ClusterTarget): Promise<{ tokens: TokenView[] }> {
  return readListing("tokens", (page) => askSecurity(target, { op: "token-list", ...page }));
}

/** Revokes a token, which disconnects its clients. */
export function revokeToken(target: ClusterTarget, id: string): Promise<{ revoked: string }> {
  return askSecurity(target, { op: "token-revoke", id });
}

/** The pins (fingerprints) of the CAs that the cluster trusts. A token contains its CA's pin. */
export async function trustedPins(target: ClusterTarget): Promise<string[]> {
  const { authorities } = await askSecurity(target, { op: "ca-status" });
  return authorities.map(({ pin }) => pin);
}
