/**
 * Earlier forms of role commands, token records and a member's credentials.
 *
 * @module
 */
import { isJsonObject, type JsonObject, type NodeId } from "../../core/mod.ts";

/** The actions that 0.1.0 accepts as it applies a role. */
const FIRST_ACTIONS: readonly string[] = [
  "see",
  "read",
  "write",
  "lock",
  "call",
  "offer",
  "operate",
  "admin",
];

/**
 * The actions that a logged command with roles may name. One without `anyAction` was refused for a
 * later action when it was first applied, and must be refused again when the log is replayed.
 */
export function actionsOfRoleCommand(anyAction: unknown): readonly string[] | "any" {
  return anyAction === true ? "any" : FIRST_ACTIONS;
}

/**
 * The host of a cluster's first tokens, whose records had no `node` up to 0.5.0. That is its first
 * node: the only member that was admitted without a token, unless it has since rejoined.
 */
export function hostOfFirstTokens(
  members: Iterable<{ readonly node: NodeId; readonly token?: string }>,
): NodeId | undefined {
  return [...members].find(({ token }) => token === undefined)?.node;
}

/**
 * A member's stored credentials in today's form. The first ones lacked the lists of CAs and of
 * removed members. A founder without `isUndelivered` may have kept its first tokens after it had
 * delivered them.
 */
export function upgradeCredentials(kept: JsonObject): JsonObject {
  const { founding } = kept;
  return {
    authorities: [],
    removed: [],
    ...kept,
    ...isJsonObject(founding) && { founding: { isUndelivered: false, ...founding } },
  };
}
