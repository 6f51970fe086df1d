import { portsWithoutToken } from "../../messaging/client/mod.ts";
import {
  type Address,
  DIAL_MS,
  FIRST_DIAL_MS,
  formatAddress,
  isLoopback,
  type Millis,
  onAbort,
  parseTypedAddress,
} from "../../base/core/mod.ts";
import { parseToken, type Token } from "../../cluster/security/rules/mod.ts";
import { addressesOf, timeoutOf } from "../arguments/flag_values.ts";
import { hasFlag, type ParsedArguments } from "../arguments/flags.ts";
import type { CommandContext } from "../context.ts";
import { UsageError } from "../exit_code.ts";
import { readToken } from "../startup/security_flags.ts";
import { readContexts, type SavedCluster, type SavedClusters } from "./contexts.ts";

/** A saved login. */
export interface Login {
  readonly name: string;
  readonly saved: SavedCluster;
}

/**
 * Finds the login that a command means: the one of `--context`, else the one whose cluster is at
 * `--clusterip`, else the current one.
 *
 * @throws {UsageError} when `--context` names no login.
 */
export async function findLogin(
  args: ParsedArguments,
  context: CommandContext,
): Promise<Login | undefined> {
  const named = args.text("context");
  if (named === "none") return undefined;
  const addresses = named === undefined ? addressesOf(args, "clusterip") : [];
  const { current, contexts } = await readContexts(context).catch((error) => {
    // A corrupt file must not block access to a cluster that needs no login.
    if (addresses.length === 0) throw error;
    return { current: undefined, contexts: {} };
  });
  const logins = loginsOf({ current, contexts });
  if (addresses.length > 0 && logins.length > 0) {
    return await loginAt(addresses, logins, context, timeoutOf(args) ?? Infinity);
  }
  const found = logins.find(({ name }) => name === (named ?? current));
  if (found !== undefined || named === undefined) return found;
  const known = Object.keys(contexts).join(", ") || "none";
  throw new UsageError(
    `There is no login "${named}" (${known}): muster login --clusterip HOST:PORT --token @FILE`,
  );
}

/**
 * Finds the login whose addresses go with a given token: the one of `--context`, else one of the
 * token's own cluster.
 *
 * @throws {UsageError} when the flag `--context` names no login.
 */
export async function findLoginFor(
  token: Token,
  args: ParsedArguments,
  context: CommandContext,
): Promise<Login | undefined> {
  const isDefault = args.texts("clusterip").length === 0;
  if (isDefault && hasFlag(args, "context")) return await findLogin(args, context);
  const named = args.text("context");
  if (named === "none") return undefined;
  // The token needs no login, so a missing or corrupt one is no error.
  const { current, contexts = {} } = await readContexts(context)
    .catch((): Partial<SavedClusters> => ({}));
  return loginsOf({ current, contexts }).find(({ name, saved }) =>
    named === undefined ? parseToken(saved.token)?.pin === token.pin : name === named
  );
}

/** The current one comes first. */
function loginsOf({ current, contexts }: SavedClusters): Login[] {
  return Object.entries(contexts).map(([name, saved]) => ({ name, saved }))
    .sort((a, b) => Number(b.name === current) - Number(a.name === current));
}

async function loginAt(
  addresses: readonly Address[],
  logins: readonly Login[],
  context: CommandContext,
  withinMs: Millis,
): Promise<Login | undefined> {
  const texts = addresses.map(formatAddress);
  const listed = logins.find(({ saved }) =>
    [...saved.addresses, ...Object.keys(saved.ssh ?? {})].some((each) => texts.includes(each))
  );
  // Its port is private, so a direct attempt would only time out.
  if (listed?.saved.gateway !== undefined) return listed;
  // At an address that no login lists, only the node can tell, however slow it is.
  const isPatient = listed === undefined && withinMs > FIRST_DIAL_MS;
  const timeoutMs = isPatient ? FIRST_DIAL_MS : Math.min(DIAL_MS, withinMs);
  for (const login of logins) {
    const found = await identify(addresses, login, context, timeoutMs);
    if (found === "local" || found === "remote") return login;
    if (found === "nobody") return listed;
  }
  return undefined;
}

/** The login's members that answer on this machine. One at the default address hides the others. */
export async function localMembers(
  usual: Address,
  login: Login,
  context: CommandContext,
): Promise<Address[]> {
  const isLocal = async (address: Address) => {
    const timeoutMs = isLoopback(address.host) ? FIRST_DIAL_MS : DIAL_MS;
    return await identify([address], login, context, timeoutMs) === "local";
  };
  if (await isLocal(usual)) return [usual];
  const addresses = login.saved.addresses.map((text) => parseTypedAddress(text));
  const found = await Promise.all(addresses.map(isLocal));
  return addresses.filter((_, index) => found[index]);
}

/**
 * The address of the login's member on this machine: the default one, or else the only voter.
 *
 * @throws {UsageError} when there is none, or several.
 */
export async function localMember(
  usual: Address,
  login: Login,
  context: CommandContext,
): Promise<string> {
  const [only, ...more] = await localMembers(usual, login, context);
  if (only !== undefined && more.length === 0) return formatAddress(only);
  throw new UsageError(
    `Found ${only === undefined ? "no node" : "several nodes"} of "${login.name}" on this ` +
      "machine: name one with --clusterip HOST:PORT (see muster members)",
  );
}

/** A member of the login's cluster on this or another machine, another cluster's, or no node. */
type Responder = "local" | "remote" | "other" | "nobody";

/** Identifies the first node to answer by its TLS handshake, without sending the token. */
export async function identify(
  addresses: readonly Address[],
  { saved }: Pick<Login, "saved">,
  context: CommandContext,
  timeoutMs: Millis,
  signal?: AbortSignal,
): Promise<Responder> {
  const token = await readToken(saved.token, context);
  const { network } = await portsWithoutToken(await context.securedPorts(), context.ports(), token);
  if (signal?.aborted) return "nobody";
  const { promise, resolve } = Promise.withResolvers<Responder>();
  let pending = addresses.length;
  const dials = addresses.map((address) =>
    network.dial(address, timeoutMs, {
      connected(link): void {
        link.attach({ message: () => {}, closed: () => {} });
        link.close();
        const { host } = link.remote;
        resolve(isLoopback(host) || host === link.local.host ? "local" : "remote");
      },
      failed({ kind }): void {
        if (kind === "rejected") resolve("other");
        else if (--pending === 0) resolve("nobody");
      },
    })
  );
  const stopListening = onAbort(signal, () => resolve("nobody"));
  return await promise.finally(stopListening).finally(() => dials.forEach((dial) => dial.cancel()));
}
