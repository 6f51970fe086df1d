/**
 * A machine that is removed from the cluster still has access tokens in its files. These rules find
 * those tokens, and decide which of them can be revoked automatically.
 *
 * @module
 */
import { isId, type Millis, type NodeId } from "../../../base/core/mod.ts";
import { hostOfFirstTokens } from "../../../base/migrations/security/mod.ts";
import type { IssueRecord, TokenRecord } from "./table_records.ts";
import { kindOf } from "./token.ts";

/**
 * The `note` (description) of the tokens that a cluster's first node writes to its data directory.
 */
export const FIRST_TOKEN_NOTE = "created with the cluster";
/**
 * The note of the token that `muster machine` writes on a host is this prefix and the node's ID.
 */
export const MACHINE_TOKEN_NOTE = "admin.token of node ";

/**
 * The node that a note from `muster machine` names. A user's `--note` may begin with the same
 * words, so they count only if an ID follows.
 */
export function machineInNote(note: string): NodeId | undefined {
  const node = note.slice(MACHINE_TOKEN_NOTE.length);
  return note.startsWith(MACHINE_TOKEN_NOTE) && isId(node) ? node : undefined;
}

/** The parts of the security table that tie tokens to hosts. */
export interface TokenHolders {
  /** The tokens, by ID. */
  readonly tokens: ReadonlyMap<string, TokenRecord>;
  /** The members that were admitted and not removed. */
  readonly issued: ReadonlyMap<NodeId, IssueRecord>;
}

/** What becomes of the usable tokens on removed hosts. */
export interface Revocations {
  /** The tokens to revoke now. */
  readonly revoked: TokenRecord[];
  /** The tokens that someone may depend on, which the operator must revoke. */
  readonly kept: TokenRecord[];
}

/** The tokens that were written on a member's host, and the one that it joined with. */
export function tokensOnHost(table: TokenHolders, node: NodeId): TokenRecord[] {
  return [...table.tokens.values()]
    .filter((token) => hostOf(table, token) === node || token.id === table.issued.get(node)?.token);
}

/**
 * Whether a token was written on a host that has been removed. That is assumed for a token of the
 * cluster's first node if `hostOf` cannot identify that node.
 */
export function isOrphaned(table: TokenHolders, token: TokenRecord): boolean {
  const host = hostOf(table, token);
  return host === undefined ? token.note === FIRST_TOKEN_NOTE : !table.issued.has(host);
}

/**
 * Decides which of the `exposed` tokens can be revoked without locking an operator out.
 *
 * @param exposed the tokens on removed hosts.
 * @param caller the ID of the token that the operator is using; `null` if the request is a
 *   member's own.
 */
export function planRevocations(
  table: TokenHolders,
  exposed: readonly TokenRecord[],
  caller: string | null,
  now: Millis,
): Revocations {
  const remainingAdmins = [...table.tokens.values()]
    .filter((token) => isPermanentAdmin(token) && !exposed.includes(token));
  const mayRevoke = (token: TokenRecord): boolean => {
    if (kindOf(token.id) === "voter") return true;
    if (token.id === caller) return false;
    // Other machines may need a token without a known host, such as one that they pass to `--join`
    // at every start.
    if (hostOf(table, token) === undefined) return false;
    if (machineInNote(token.note) !== undefined) return remainingAdmins.length > 0;
    // The node itself wrote this token to a file, and people may log in with copies of it. It is
    // revoked only if the caller is using another permanent admin token, which proves that they
    // still have one.
    return remainingAdmins.some(({ id }) => id === caller);
  };
  const usable = exposed
    .filter(({ usesLeft, expiresAt }) => usesLeft !== 0 && (expiresAt ?? Infinity) > now);
  return { revoked: usable.filter(mayRevoke), kept: usable.filter((token) => !mayRevoke(token)) };
}

/** The member on whose host Muster wrote a token, if that is known. */
function hostOf({ issued }: TokenHolders, { node, note }: TokenRecord): NodeId | undefined {
  if (node !== undefined) return node;
  return note === FIRST_TOKEN_NOTE ? hostOfFirstTokens(issued.values()) : machineInNote(note);
}

function isPermanentAdmin({ id, roles, expiresAt }: TokenRecord): boolean {
  return kindOf(id) === "admin" && roles.includes("admin") && expiresAt === null;
}
