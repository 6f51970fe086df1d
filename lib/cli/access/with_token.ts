import {
  Client,
  portsWithoutToken,
  portsWithToken,
  type Referral,
} from "../../messaging/client/mod.ts";
import { type Address, isAddress, type Millis, parseAddress } from "../../base/core/mod.ts";
import type { Token } from "../../cluster/security/rules/mod.ts";
import type { CommandContext } from "../context.ts";
import { UsageError } from "../exit_code.ts";
import { readToken } from "../startup/security_flags.ts";

/** Returns a context whose connections use TLS and present the token. */
export async function withToken(context: CommandContext, text: string): Promise<CommandContext> {
  return await presenting(context, await readToken(text, context));
}

/** Like `withToken`, for a parsed token. */
export async function presenting(context: CommandContext, token: Token): Promise<CommandContext> {
  if (token.kind === "voter" || token.kind === "join") {
    throw new UsageError(
      "That is a join token: clients need an access token (muster token create --role ROLE)",
    );
  }
  const ports = await portsWithToken(await context.securedPorts(), context.ports(), token);
  if (token.kind !== "admin") return { ...context, ports: () => ports };
  // A machine that cannot vote gets the token's ID, never its secret.
  const refer = async (nonVoter: Address, timeoutMs: Millis): Promise<Referral> => {
    const anonymous = await portsWithoutToken(await context.securedPorts(), ports, token);
    await using client = await Client.connect(anonymous, [nonVoter], timeoutMs);
    const { voters } = await client.request({ type: "find-voters", token: token.id }, timeoutMs);
    const addresses = Array.isArray(voters) ? voters.filter(isAddress) : [];
    return { node: client.node, voters: addresses.map(parseAddress) };
  };
  const referring = { ...ports, refer };
  return { ...context, ports: () => referring };
}
