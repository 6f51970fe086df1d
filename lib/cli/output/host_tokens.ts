import { isJsonObject, type JsonObject } from "../../core/mod.ts";
import { sanitize } from "../terminal/mod.ts";

/** What a removal or a CA rotation did about the tokens on removed hosts. */
export function hostTokenLines({ revokedTokens, keptTokens }: JsonObject): string[] {
  const revoked = tokensIn(revokedTokens)
    .map((token) => `Revoked the ${titleOf(token)}, which a removed host had`);
  const kept = tokensIn(keptTokens).map((token) => {
    const first = token["kind"] === "admin"
      ? "log in with another (muster token create --role admin)"
      : "give the machines that need it another";
    return `warning: the ${titleOf(token)} stays valid, and a removed host may have it: ` +
      `${first}, then run muster token revoke ${token["id"]}`;
  });
  return [...revoked, ...kept].map((line) => sanitize(line));
}

/** The tokens in `revokedTokens` or `keptTokens`. */
export function tokensIn(list: unknown): JsonObject[] {
  return Array.isArray(list) ? list.filter(isJsonObject) : [];
}

function titleOf({ kind, id, note }: JsonObject): string {
  return `${kind} token ${id}${note ? ` (${note})` : ""}`;
}
