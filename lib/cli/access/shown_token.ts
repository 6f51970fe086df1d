import { Client, portsWithoutToken, portsWithToken, type Referral } from "../../client/mod.ts";
import {
  type Address,
  formatAddress,
  isAddress,
  type Millis,
  parseAddress,
} from "../../core/mod.ts";
import type { Token } from "../../security/rules/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { findLogin, findLoginFor, localMember, localMembers, type Login } from "./find_login.ts";
import { membersOf } from "./with_client.ts";
import { hasFlag, type ParsedArguments } from "../arguments/flags.ts";
import { readToken } from "../startup/security_flags.ts";
import { UsageError } from "../exit_code.ts";
import { lookUpVoters } from "./voter_addresses.ts";

/** How a command connects to a cluster. */
export interface Access {
  readonly context: CommandContext;
  /** The login's members. If empty, the flags name the members. */
  readonly addresses: readonly string[];
  /** To call after the command has run. */
  readonly done?: () => Promise<void>;
}

/**
 * Selects the token of `--token` or of a saved login, and the login's addresses.
 *
 * @throws {UsageError} for an invalid token or an unknown login.
 */
export async function accessOf(
  args: ParsedArguments,
  context: CommandContext,
  command: Pick<Command, "meansLocalNode" | "awaitsLocalNode" | "checksOneNode"> = {},
): Promise<Access> {
  const usual = () => membersOf(args)[0] as Address;
  const through = async (login: Login, own: CommandContext): Promise<Access> => {
    const isDefault = args.texts("clusterip").length === 0;
    if (isDefault && command.awaitsLocalNode) {
      const findLocalNode = async () => (await localMembers(usual(), login, context))[0];
      return { context: { ...own, findLocalNode }, addresses: [] };
    }
    const addresses = isDefault && command.meansLocalNode?.(args)
      ? [await localMember(usual(), login, context)]
      : login.saved.addresses;
    return { context: own, addresses };
  };
  const given = args.text("token");
  if (given !== undefined) {
    const token = await readToken(given, context);
    const own = await presenting(context, token);
    const login = await findLoginFor(token, args, context);
    if (login === undefined) return { context: own, addresses: [] };
    if (hasFlag(args, "context")) return await through(login, own);
    // With only a token, the local node comes first: `leave` and `run` use no other address.
    const addresses = new Set([formatAddress(usual()), ...login.saved.addresses]);
    return { context: own, addresses: command.checksOneNode ? [] : [...addresses] };
  }
  const login = await findLogin(args, context);
  if (login === undefined) return { context, addresses: [] };
  const { name, saved } = login;
  const own = await withToken(context, saved.token);
  const done = () => lookUpVoters(name, saved, own);
  return { ...await through(login, own), done };
}

/** Returns a context whose connections use TLS and present the token. */
export async function withToken(context: CommandContext, text: string): Promise<CommandContext> {
  return await presenting(context, await readToken(text, context));
}

async function presenting(context: CommandContext, token: Token): Promise<CommandContext> {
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
