/** Typed requests that create, list and revoke a secured cluster's join and access tokens. */
import {
  ClusterError,
  isInteger,
  isJsonObject,
  type JsonObject,
  type Millis,
  readListing,
} from "../../base/core/mod.ts";
import type { TokenKind } from "../../cluster/security/rules/mod.ts";
import { askSecurity } from "./security_request.ts";
import type { ClusterTarget } from "./with_client.ts";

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

/** A token as the cluster lists it, without its secret. */
export interface TokenView {
  readonly id: string;
  readonly kind: string;
  readonly roles: readonly string[];
  readonly usesLeft: number | null;
  readonly expiresAt: Millis | null;
  readonly note: string;
  /** Whether it was stored on a host that has since been removed. */
  readonly isOrphaned: boolean;
}

/** Creates a token. The reply is the only copy of its secret. */
export async function createToken(
  target: ClusterTarget,
  options: TokenOptions,
  note: string,
): Promise<JsonObject & { readonly token: string }> {
  const reply = await askSecurity(target, { op: "token-create", ...options, note });
  const { token } = reply;
  if (typeof token !== "string") throw new ClusterError("FAILED", "The reply contains no token");
  return { ...reply, token };
}

/** Lists the valid tokens. `reply` has all fields that the master sent, for `--json`. */
export async function listTokens(
  target: ClusterTarget,
): Promise<{ tokens: TokenView[]; reply: JsonObject }> {
  const reply = await readListing(
    "tokens",
    (page) => askSecurity(target, { op: "token-list", ...page }),
  );
  return { tokens: readTokens(reply["tokens"]), reply };
}

/** Revokes a token, which disconnects its clients. */
export function revokeToken(target: ClusterTarget, id: string): Promise<JsonObject> {
  return askSecurity(target, { op: "token-revoke", id });
}

/** The pins (fingerprints) of the CAs that the cluster trusts. A token contains its CA's pin. */
export async function trustedPins(target: ClusterTarget): Promise<string[]> {
  const { authorities } = await askSecurity(target, { op: "ca-status" });
  return objectsIn(authorities).map(({ pin }) => String(pin));
}

/** Reads a list of tokens in a reply. An older master may omit the list, or some fields. */
export function readTokens(list: unknown): TokenView[] {
  return objectsIn(list).map(({ id, kind, roles, usesLeft, expiresAt, note, isOrphaned }) => ({
    id: String(id),
    kind: String(kind),
    roles: Array.isArray(roles) ? roles.map(String) : [],
    usesLeft: isInteger(usesLeft) ? usesLeft : null,
    expiresAt: isInteger(expiresAt) ? expiresAt : null,
    note: String(note ?? ""),
    isOrphaned: isOrphaned === true,
  }));
}

function objectsIn(list: unknown): JsonObject[] {
  return Array.isArray(list) ? list.filter(isJsonObject) : [];
}
