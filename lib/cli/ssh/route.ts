import { FIRST_DIAL_MS, parseTypedAddress, sleep } from "../../base/core/mod.ts";
import { type SavedCluster, updateLogin } from "../access/contexts.ts";
import { identify } from "../access/find_login.ts";
import type { CommandContext } from "../context.ts";
import { isDestination } from "./destination.ts";
import { Gateway } from "./gateway.ts";
import { SSH_BATCH_MS, SSH_DIAL_MS, SSH_FALLBACK_MS, SSH_QUICK_FALLBACK_MS } from "./limits.ts";
import { Ssh } from "./ssh.ts";

/** The way to a cluster. */
export interface Route {
  /** Its secured connections take that way. Pass it to `withToken`. */
  readonly context: CommandContext;
  /** The host that forwards them; absent if they are direct. */
  readonly gateway?: string;
}

/**
 * Connects directly if a member proves by TLS to be reachable, and otherwise through SSH. Prompts
 * are answered before it returns, so that they count against no timeout.
 *
 * @throws {ClusterError} `NO_CLUSTER` if neither a member nor a host can be reached.
 */
export async function throughSsh(
  context: CommandContext,
  ssh: Ssh,
  saved: SavedCluster,
): Promise<Route> {
  const destinations = [...new Set(Object.values(saved.ssh ?? {}))].filter(isDestination)
    .sort((a, b) => Number(b === saved.gateway) - Number(a === saved.gateway));
  if (destinations.length === 0) return { context };
  const addresses = saved.addresses.map((text) => parseTypedAddress(text));
  const over = new AbortController();
  const probe = (own: CommandContext, among = addresses) =>
    identify(among, { saved }, own, FIRST_DIAL_MS, over.signal);
  const { clock } = context.ports();
  const gateway = new Gateway(ssh, destinations);
  const relayed = relaying(context, gateway);
  const viaSsh = async (): Promise<Route> => {
    while (true) {
      const destination = await gateway.choose();
      // The host's own node answers or refuses at once. Members that are down fail the command
      // later, since it may want to wait for them.
      const own = Object.keys(saved.ssh ?? {}).find((each) => saved.ssh?.[each] === destination);
      await probe(relayed, [parseTypedAddress(own as string)]);
      if (!gateway.prohibited.has(destination)) return { context: relayed, gateway: destination };
    }
  };
  // Loading TLS must not use up the head start.
  await context.securedPorts();
  // A private address may belong to a stranger on this machine's network.
  const isDirect = probe(context).then((found) => found === "local" || found === "remote");
  const isDirectWithin = (ms: number) =>
    Promise.race([isDirect, sleep(clock, ms, over.signal).then(() => false)]);
  try {
    const headStartMs = saved.gateway === undefined ? SSH_FALLBACK_MS : SSH_QUICK_FALLBACK_MS;
    if (await isDirectWithin(headStartMs)) return { context };
    const forwarded = viaSsh();
    return await Promise.race([forwarded, isDirect.then((is) => is ? { context } : forwarded)]);
  } catch (error) {
    if (await isDirectWithin(SSH_FALLBACK_MS)) return { context };
    throw error;
  } finally {
    over.abort();
  }
}

function relaying(context: CommandContext, gateway: Gateway): CommandContext {
  const relay = { connect: gateway.connect.bind(gateway), delayMs: SSH_DIAL_MS };
  return { ...context, securedPorts: (other = relay) => context.securedPorts(other) };
}

/**
 * Finds the route of a login, and saves it for the next command. The caller disposes of `ssh`.
 *
 * @param more the addresses that the command names.
 * @param isBatch whether to give up quickly, and never prompt.
 */
export async function routeOf(
  context: CommandContext,
  { name, saved }: { readonly name: string; readonly saved: SavedCluster },
  more: readonly string[],
  isBatch: boolean,
): Promise<{ context: CommandContext; ssh?: Ssh }> {
  const ssh = new Ssh({ isBatch });
  const close = () => ssh[Symbol.asyncDispose]();
  const timer = isBatch ? context.ports().clock.setTimer(SSH_BATCH_MS, close) : undefined;
  const addresses = [...new Set([...more, ...saved.addresses])];
  let route: Route | undefined;
  try {
    route = await throughSsh(context, ssh, { ...saved, addresses });
  } finally {
    timer?.cancel();
    if (route?.gateway === undefined) await close();
  }
  const { gateway } = route;
  // It only saves time, so a read-only file is no error.
  if (gateway !== saved.gateway) await updateLogin(context, name, { gateway }).catch(() => {});
  return gateway === undefined ? { context } : { context: route.context, ssh };
}
