import { type Address, formatAddress, isLoopback } from "../../base/core/mod.ts";
import { addressesOf } from "../arguments/flag_values.ts";
import type { Token } from "../../cluster/security/rules/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { findLogin, findLoginFor, localMember, localMembers, type Login } from "./find_login.ts";
import { membersOf } from "./with_client.ts";
import { hasFlag, type ParsedArguments } from "../arguments/flags.ts";
import { readToken } from "../startup/security_flags.ts";
import { presenting } from "./with_token.ts";
import { lookUpVoters } from "./voter_addresses.ts";

/** How a command connects to a cluster. */
export interface Access {
  readonly context: CommandContext;
  /** The login's members. If empty, the flags name the members. */
  readonly addresses: readonly string[];
  /** To call after the command has run. */
  readonly done?: () => Promise<void>;
  /** The SSH connections that it goes through, to be closed after `done`. */
  readonly ssh?: AsyncDisposable | undefined;
}

/**
 * Selects the token of `--token` or of a saved login, and the login's addresses.
 *
 * @throws {UsageError} for an invalid token or an unknown login.
 */
export async function accessOf(
  args: ParsedArguments,
  context: CommandContext,
  command: Pick<Command, "meansLocalNode" | "awaitsLocalNode" | "checksOneNode" | "neverPrompts"> =
    {},
): Promise<Access> {
  const usual = () => membersOf(args)[0] as Address;
  const isDefault = args.texts("clusterip").length === 0;
  const connect = async (token: Token, login: Login | undefined): Promise<Access> => {
    const direct = { context: await presenting(context, token), addresses: [] };
    const known = login?.saved.ssh;
    if (login === undefined || !known) return direct;
    // Through SSH, a command for this machine's node would reach the other host's.
    const named = addressesOf(args, "clusterip");
    const isLocal = isDefault
      ? command.awaitsLocalNode || command.meansLocalNode?.(args)
      : named.some((each) => isLoopback(each.host) && known[formatAddress(each)] === undefined);
    if (isLocal) return direct;
    const { routeOf } = await import("../ssh/mod.ts");
    const route = await routeOf(context, login, named.map(formatAddress), !!command.neverPrompts);
    return { ...route, context: await presenting(route.context, token), addresses: [] };
  };
  const through = async (login: Login, token: Token): Promise<Access> => {
    const { context: own, ssh } = await connect(token, login);
    if (isDefault && command.awaitsLocalNode) {
      const findLocalNode = async () => (await localMembers(usual(), login, context))[0];
      return { context: { ...own, findLocalNode }, addresses: [] };
    }
    const addresses = isDefault && command.meansLocalNode?.(args)
      ? [await localMember(usual(), login, context)]
      : login.saved.addresses;
    return { context: own, addresses, ssh };
  };
  const given = args.text("token");
  if (given !== undefined) {
    const token = await readToken(given, context);
    const login = await findLoginFor(token, args, context);
    if (login === undefined || !isDefault) return await connect(token, login);
    if (hasFlag(args, "context")) return await through(login, token);
    if (command.checksOneNode) return await connect(token, undefined);
    const access = await connect(token, login);
    // With only a token, the local node comes first: `leave` and `run` use no other address.
    const local = access.ssh === undefined ? [formatAddress(usual())] : [];
    return { ...access, addresses: [...new Set([...local, ...login.saved.addresses])] };
  }
  const login = await findLogin(args, context);
  if (login === undefined) return { context, addresses: [] };
  const { name, saved } = login;
  const access = await through(login, await readToken(saved.token, context));
  return { ...access, done: () => lookUpVoters(name, saved, access.context) };
}
