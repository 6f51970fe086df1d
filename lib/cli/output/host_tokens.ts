import type { HostTokens, TokenView } from "../../cluster/security/rules/operations/mod.ts";
import { sanitize } from "../terminal/mod.ts";

/**
 * Formats the reply to a member's removal or a CA rotation: which tokens stored on removed hosts
 * were revoked, and which are still valid and must be revoked by the user.
 */
export function hostTokenLines({ revokedTokens = [], keptTokens = [] }: HostTokens): string[] {
  const revoked = revokedTokens
    .map((token) => `Revoked the ${titleOf(token)}, which a removed host had`);
  const kept = keptTokens.map((token) => {
    const firstStep = token.kind === "admin"
      ? "log in with another (muster token create --role admin)"
      : "give the machines that need it another";
    return `warning: the ${titleOf(token)} stays valid, and a removed host may have it: ` +
      `${firstStep}, then run muster token revoke ${token.id}`;
  });
  return [...revoked, ...kept].map((line) => sanitize(line));
}

function titleOf({ kind, id, note }: TokenView): string {
  return `${kind} token ${id}${note ? ` (${note})` : ""}`;
}
